package html

import (
	"fmt"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// A titledList is a list on the page, such as that of the operator actions. Omitted counts the items that were left
// out.
type titledList struct {
	Title   string
	Facts   []ListItem
	Omitted int
}

// entryLists returns the lists of scheduled load changes, operator actions and fixes. It omits empty lists.
func entryLists(res run.Result) (out []titledList) {
	load := titledList{Title: "Load"}
	actions := titledList{Title: "Actions"}
	entries, omitted := keepMostImportant(res.LoadEntries, func(e run.LoadEntry) int64 {
		return entryRank(e.ID, e.Verified == run.EffectVerified, e.Recovery)
	})
	for _, e := range entries {
		when := fmt.Sprintf("at %s for %s", quantity.TimeOffset(e.Start), quantity.Time(e.End-e.Start))
		load.Facts = append(load.Facts,
			ListItem{
				verdictMark(e.Verified), e.Label() + ": " + e.Requested,
				joinClauses(when, text.DescribeOfferedLoad(e)),
			})
	}
	load.Omitted = omitted
	listedActions, omitted := keepMostImportant(res.Actions, func(a run.Action) int64 {
		return entryRank(a.ID, a.Verified == run.EffectVerified, max(a.Done-a.Start, 0))
	})
	for _, a := range listedActions {
		actions.Facts = append(actions.Facts,
			ListItem{
				verdictMark(a.Verified), a.Label() + " " + text.DescribeAction(a),
				joinClauses(text.DescribeActionOutcome(a), text.DescribeActionImpact(a)),
			})
	}
	actions.Omitted = omitted
	for _, l := range []titledList{load, actions, {Title: "Fixes", Facts: fixItems(res)}} {
		if len(l.Facts) > 0 {
			out = append(out, l)
		}
	}
	return out
}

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
