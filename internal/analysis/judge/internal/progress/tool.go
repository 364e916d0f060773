package progress

import (
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// ToolProgress judges whether a load tool's requests kept succeeding until the end of the load. The verdict is never a
// hang of the store, because the tool may be stuck on a dead connection or connected to a former leader.
func ToolProgress(rec *record.Record, faults []run.Fault) run.Progress {
	if rec.Plan.Load.IsSteered() {
		return run.Progress{Verdict: run.NotChecked, Why: "the test decides when it sends requests"}
	}

	faultFree := faultFreeSpans(rec, faults)
	end := rec.LoadEnd()
	first := FirstFaultTime(rec)
	if rec.Testbed.Tool == nil || len(rec.Plan.Phases) == 0 {
		return run.Progress{Verdict: run.NotChecked, Why: "the load tool did not run to the end"}
	}
	// last is the time of the last success, and normalGap the longest time between successes before any fault.
	last := int64(0)
	normalGap := rec.Testbed.Tool.Interval
	var acks []int64
	for part := range rec.SplitForSorting(record.AllTime) {
		acks = acks[:0]
		for o := range rec.OpsDuring(part.Start, part.End) {
			if o.Outcome == history.OK && part.Contains(o.Return) {
				acks = append(acks, o.Return)
			}
		}
		slices.Sort(acks)
		for _, at := range acks {
			if at < first {
				normalGap = max(normalGap, at-last)
			}
			last = at
		}
	}
	if len(faultFree) == 0 || faultFree[len(faultFree)-1].End != end {
		recovery := rec.Plan.Phases[len(rec.Plan.Phases)-1].Name == "recovery"
		if recovery && end-last >= max(int64(time.Second), 3*normalGap) {
			return run.Progress{
				Verdict: findings.Stalled, Start: last, End: end,
				Why: fmt.Sprintf("the load tool completed no "+
					"request in the last %s, and the timeline ended before the nodes were back",
					quantity.Time(end-last)),
			}
		}
		return run.Progress{Verdict: run.NotChecked, Why: "a fault lasted to the end of the load"}
	}
	since := max(last, faultFree[len(faultFree)-1].Start)
	silent := end-since >= max(int64(loadResumeTimeout), 3*normalGap)
	// Also look at the tool's exits, because a tool that keeps failing still completes some requests each time it
	// connects.
	failing := slices.DeleteFunc(slices.Clone(rec.Testbed.ToolExits), func(e record.ToolExit) bool {
		return e.At < max(faultFree[len(faultFree)-1].Start, end-int64(HangThreshold))
	})
	p := run.Progress{Verdict: findings.Stalled, Start: last, End: end}
	switch n := len(failing); {
	case n >= 2 && end-failing[n-1].At < int64(loadResumeTimeout)*3/5 &&
		failing[n-1].At-failing[0].At >= int64(time.Second):
		p.Start = failing[0].At
		p.Why = fmt.Sprintf("the load tool kept failing from %s to the end, with no fault active%s",
			quantity.TimeOffset(p.Start), findings.OutputTail(run.Lines(failing[n-1].Output)))
	case silent:
		p.Why = fmt.Sprintf("the load tool completed no request in the last %s, although no fault was active for %s",
			quantity.Time(end-last), quantity.Time(end-since))
	default:
		return run.Progress{Verdict: findings.OK}
	}
	return p
}

// WasToolActiveJustBefore reports whether a load tool completed a request just before a fault. If so, its requests in
// flight overlapped the fault, even though its output does not show them.
func WasToolActiveJustBefore(rec *record.Record, f *run.Fault) bool {
	t := rec.Testbed.Tool
	if t == nil || rec.Plan.Load.IsSteered() {
		return false
	}
	before := run.Span{Start: f.Start - t.Interval - int64(100*time.Millisecond), End: f.Start + 1}
	return rec.FindOp(before, func(o *history.Op) bool { return before.Contains(o.Return) }) != nil
}

// FirstFaultTime returns the time at which the first fault was injected, or the end of the load if there was none.
func FirstFaultTime(rec *record.Record) int64 {
	first := rec.LoadEnd()
	for _, e := range rec.Events {
		if e.Type == run.FaultFired {
			first = min(first, e.T)
		}
	}
	return first
}

const (
	// MinExitsForBrokenTool is how often a load tool must exit with an error, before any fault, to count as broken.
	MinExitsForBrokenTool = 3
	// loadResumeTimeout is the minimum time after the last fault that a load tool is given to complete a request again.
	loadResumeTimeout = 2 * time.Second
)
