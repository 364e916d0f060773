package html

import (
	"slices"

	"brownout/internal/history"
)

// Indices into the colour palette of package theme. Kinds of operation use the indices 0 to 4. Further kinds get
// generated colours, starting at firstGeneratedColour.
const (
	grey                 = 6
	brown                = 7
	purple               = 8
	slate                = 9
	totalColour          = 11 // the colour of the line for all operations together
	firstGeneratedColour = 12
)

// seriesColours are the colours of chart lines that stand for phases or nodes, and not for kinds of operation.
var seriesColours = []int{grey, purple, brown, totalColour, slate}

// fixedColourKinds lists the operations that have the same colour in every report. An operation's index is its colour.
var fixedColourKinds = []history.Kind{history.Put, history.Get, history.CAS, history.Append, history.Delete}

// operationColours returns a distinct colour for each of the given kinds of operation, including kinds with
// user-defined names.
func operationColours(kinds []history.Kind) map[string]int {
	var free []int
	for i, k := range fixedColourKinds {
		if !slices.Contains(kinds, k) {
			free = append(free, i)
		}
	}
	colours := map[string]int{string(allKinds): totalColour}
	for n, k := range slices.Sorted(slices.Values(kinds)) {
		switch i := slices.Index(fixedColourKinds, k); {
		case k == allKinds:
		case i >= 0:
			colours[string(k)] = i
		case len(free) > 0:
			colours[string(k)] = free[0]
			free = free[1:]
		default:
			colours[string(k)] = firstGeneratedColour + n
		}
	}
	return colours
}
