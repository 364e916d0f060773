package text

import (
	"fmt"
	"io"
	"strings"

	hist "brownout/internal/history"
)

// These are the colours of the bars and arrows in an SVG timeline.
const (
	conflictFill    = "#f6c65b"
	otherFill       = "#cfe0f3"
	orderStroke     = "#333"
	readsFromStroke = "#2a7a3b"
)

// timelineLegend lists the symbols of an SVG timeline and their meanings. Each symbol is a format string that takes the
// y coordinate.
var timelineLegend = []struct{ sign, text string }{
	{`<rect x="20" y="%[1]d" width="36" height="8" transform="translate(0 -4)" fill="` + conflictFill +
		`" stroke="#333"/>`, "conflicting operations"},
	{`<rect x="20" y="%[1]d" width="36" height="8" transform="translate(0 -4)" fill="` + otherFill +
		`" stroke="#333"/>`, "writes of the values that were read"},
	{`<rect x="20" y="%[1]d" width="36" height="8" transform="translate(0 -4)" fill="#fff" stroke="#333" stroke-dasharray="4 3"/>`, "unknown outcome"},
	{
		`<path d="M20,%[1]d h36" stroke="` + orderStroke + `" marker-end="url(#head0)"/>`,
		"returned before the other was called",
	},
	{
		`<path d="M20,%[1]d h36" stroke="` + readsFromStroke + `" stroke-dasharray="5 3" marker-end="url(#head1)"/>`,
		"wrote the value that the other read",
	},
}

// drawArrows draws two kinds of arrow: from an operation to those that were called after it returned, and from a write
// to the operations that read its value.
func drawArrows(w io.Writer, ops []hist.Op, bars []opBar) {
	arrow := func(x1, y1, x2, y2 float64, style string) {
		bend := max((x2-x1)/2, 12)
		fmt.Fprintf(w, `<path d="M%.1f,%.1f C%.1f,%.1f %.1f,%.1f %.1f,%.1f" fill="none" %s/>`+"\n",
			x1, y1, x1+bend, y1, x2-bend, y2, x2, y2, style)
	}
	for _, p := range realTimeOrderPairs(ops) {
		a, b := bars[p[0]], bars[p[1]]
		arrow(a.right, a.y, b.left, b.y, `stroke="`+orderStroke+`" marker-end="url(#head0)"`)
	}
	for _, p := range readsFromPairs(ops) {
		a, b := bars[p[0]], bars[p[1]]
		arrow(a.left, a.y+5, b.left, b.y+5,
			`stroke="`+readsFromStroke+`" stroke-dasharray="5 3" marker-end="url(#head1)"`)
	}
}

// realTimeOrderPairs returns the index pairs of operations in which the first returned before the second was called. It
// omits pairs that follow from others by transitivity.
func realTimeOrderPairs(ops []hist.Op) (out [][2]int) {
	precedes := func(a, b int) bool { return ops[a].Outcome == hist.OK && ops[a].Return < ops[b].Call }
	for a := range ops {
	next:
		for b := range ops {
			if !precedes(a, b) {
				continue
			}
			for c := range ops {
				if precedes(a, c) && precedes(c, b) {
					continue next
				}
			}
			out = append(out, [2]int{a, b})
		}
	}
	return out
}

// readsFromPairs returns the index pair (write, read) for each operation that read a value. The write is the latest one
// that could have written that value or, for appends, its last element.
func readsFromPairs(ops []hist.Op) (out [][2]int) {
	for b := range ops {
		found := ops[b].Result
		if ops[b].Outcome != hist.OK || found == nil {
			continue
		}
		from := -1
		for a := range ops {
			w := &ops[a]
			wrote := w.Value != nil && (w.Kind != hist.CAS || w.Swapped || w.Outcome != hist.OK) &&
				(*w.Value == *found || (w.Kind == hist.Append && *w.Value != "" && strings.HasSuffix(*found, *w.Value)))
			if a != b && wrote && (from < 0 || (ops[from].Call < w.Call && w.Call <= ops[b].Return)) {
				from = a
			}
		}
		if from >= 0 {
			out = append(out, [2]int{from, b})
		}
	}
	return out
}
