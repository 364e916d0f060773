package html

import (
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func actionLabel(a run.Action) string {
	return strings.TrimSpace(a.Label() + " " + a.Kind + " " + describeLocation(a.Nodes))
}

// addPlannedRate adds a line with the planned rate to the throughput chart, for comparison with the offered rate. It
// does nothing unless the plan changes the load over time.
func addPlannedRate(rate *Chart, load plan.Load, res run.Result, t *timeline) {
	if len(load.Entries) == 0 || len(res.Phases) == 0 {
		return
	}
	end := time.Duration(res.Phases[len(res.Phases)-1].End)
	width := time.Duration(t.width)
	planned := make(Numbers, len(t.slices))
	schedule := load.Calibrated(res.Load.MaxPerS).Schedule(0)
	for slot := schedule.Next(); slot.Start < end; slot = schedule.Next() {
		for i := slot.Start / width; i*width < slot.End && int(i) < len(planned); i++ {
			planned[i] += slot.Rate * float64(min(slot.End, (i+1)*width)-max(slot.Start, i*width)) / float64(width)
		}
	}
	rate.Lines[1].Text = "offered"
	rate.Lines = append(rate.Lines, Line{Text: "requested", Colour: brown, Dash: 2, Values: planned})
}
