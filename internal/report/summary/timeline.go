package summary

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/quantity"
	"brownout/internal/report/plot"
	"brownout/internal/run"
)

// A Timeline shows what happened to each node up to a failure. Its times are nanoseconds of run time.
type Timeline struct {
	run.Span // the time that is shown
	Bars     []Bar
	FailedAt int64
	Failure  string // a sentence on the line at FailedAt, without a full stop
	Caption  string
}

// A Bar is a period on one node. Bars with the same node and label share a lane.
type Bar struct {
	run.Span
	Node, Label string
	Style       string // "fault", "action" or "state"
	Detail      string // optional text for the tooltip
}

// A timelineLayout is a [Timeline] with its positions as percentages of the width.
type timelineLayout struct {
	*Timeline
	Lanes    []lane
	Ticks    []tick
	FailureX string
}

type lane struct {
	Node, Label   string
	IsFirstOfNode bool
	Bars          []placedBar
}

type placedBar struct{ X, Width, Style, Tooltip string }

type tick struct{ X, Text string }

const (
	maxTicks    = 5     // so that their labels fit on a phone
	minBarWidth = 0.006 // as a share of the axis, so that an instant is visible
)

func layOutTimeline(t *Timeline) timelineLayout {
	layout := timelineLayout{Timeline: t, Ticks: t.ticks(), FailureX: percent(t.position(t.FailedAt))}

	// Shorter names come first, so that n2 precedes n10.
	byNode := func(a, b Bar) int { return cmp.Or(len(a.Node)-len(b.Node), cmp.Compare(a.Node, b.Node)) }
	for _, bar := range slices.SortedStableFunc(slices.Values(t.Bars), byNode) {
		i := slices.IndexFunc(layout.Lanes, func(l lane) bool { return l.Node == bar.Node && l.Label == bar.Label })
		if i < 0 {
			i = len(layout.Lanes)
			isFirst := i == 0 || layout.Lanes[i-1].Node != bar.Node
			layout.Lanes = append(layout.Lanes, lane{Node: bar.Node, Label: bar.Label, IsFirstOfNode: isFirst})
		}
		layout.Lanes[i].Bars = append(layout.Lanes[i].Bars, t.place(bar))
	}

	marker := placedBar{
		X: percent(t.position(t.FailedAt) - minBarWidth), Width: percent(2 * minBarWidth), Style: "failure",
		Tooltip: t.Failure,
	}
	layout.Lanes = append(layout.Lanes, lane{Label: "failure", IsFirstOfNode: true, Bars: []placedBar{marker}})
	return layout
}

func (t *Timeline) place(bar Bar) placedBar {
	tooltip := fmt.Sprintf("%s: %s from %s to %s", bar.Node, bar.Label, quantity.TimeOffset(bar.Start),
		quantity.TimeOffset(bar.End))
	if bar.Detail != "" {
		tooltip += "; " + bar.Detail
	}

	left := t.position(bar.Start)
	width := max(t.position(bar.End)-left, minBarWidth)
	return placedBar{X: percent(left), Width: percent(width), Style: bar.Style, Tooltip: tooltip}
}

// position returns where a time lies on the axis, from 0 to 1.
func (t *Timeline) position(at int64) float64 {
	return min(max(float64(at-t.Start)/float64(max(t.End-t.Start, 1)), 0), 1)
}

// ticks returns the axis labels, at the multiples of a round step.
func (t *Timeline) ticks() (ticks []tick) {
	for _, at := range plot.TimeTicks(t.Start, t.End, maxTicks) {
		ticks = append(ticks, tick{X: percent(t.position(at)), Text: quantity.TimeOffset(at)})
	}
	return ticks
}

func percent(share float64) string { return fmt.Sprintf("%.1f%%", 100*share) }
