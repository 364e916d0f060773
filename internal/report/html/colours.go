package html

import (
	"slices"

	"brownout/internal/history"
)

// Indices into the palette of web/page.css. Operations use 0 to 4, and then generated colours from firstGeneratedColour
// on.
const (
	grey           = 6
	brown          = 7
	purple         = 8
	slate          = 9
	ink            = 11 // the colour of the line for all operations together
	firstGenerated = 12
)

// seriesColours are for lines that are not operations, such as phases and nodes.
var seriesColours = []int{grey, purple, brown, ink, slate}

// fixedColourKinds lists the operations that have the same colour in every report. An operation's index is its colour.
var fixedColours = []history.Kind{history.Put, history.Get, history.CAS, history.Append, history.Delete}

// operationColours returns a distinct colour for each of a run's operations, whatever their names.
func operationColours(kinds []history.Kind) map[string]int {
	var free []int
	for i, k := range fixedColours {
		if !slices.Contains(kinds, k) {
			free = append(free, i)
		}
	}
	colours := map[string]int{string(all): ink}
	for n, k := range slices.Sorted(slices.Values(kinds)) {
		switch i := slices.Index(fixedColours, k); {
		case k == all:
		case i >= 0:
			colours[string(k)] = i
		case len(free) > 0:
			colours[string(k)] = free[0]
			free = free[1:]
		default:
			colours[string(k)] = firstGenerated + n
		}
	}
	return colours
}
