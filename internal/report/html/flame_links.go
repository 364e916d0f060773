package html

import (
	"slices"

	"brownout/internal/run"
)

// A flameLink leads from a cause to the flame graph of its node and time.
type flameLink struct{ Node, Period string }

// LinksTo returns a link for each node that a slowdown's causes name, if that node has graphs. f may be nil.
func (f *flameGraphs) LinksTo(slowdown run.SlowTime) (links []flameLink) {
	if f == nil {
		return nil
	}

	period := f.periodOf(run.Span{Start: slowdown.Start, End: slowdown.End})
	for _, suspect := range slowdown.Suspects {
		link := flameLink{suspect.Node, period}
		if period != "" && slices.Contains(f.Nodes, link.Node) && !slices.Contains(links, link) {
			links = append(links, link)
		}
	}
	return links
}

// periodOf returns the title of the period that agrees best with a span, or "" if none overlaps it. The reference of
// the other periods is left out.
func (f *flameGraphs) periodOf(span run.Span) (title string) {
	best := 0.0
	for _, p := range f.periods[min(1, len(f.periods)-1):] {
		for _, s := range p.spans {
			shared := span.Overlap(run.Span{Start: s[0], End: s[1]})
			if agreement := float64(shared) / float64(span.Length()+s[1]-s[0]-shared); agreement > best {
				title, best = p.title, agreement
			}
		}
	}
	return title
}
