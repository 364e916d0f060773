// Package suspects decides which faults can have lost the data that a failure is about. A power loss that merely came
// earlier in the run would be a wrong lead.
package suspects

import (
	"slices"
	"strings"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// OfViolation returns the faults that can explain the first violation of the named check. Those struck after the
// missing write, and after the last correct read of its key. It returns all faults if the violation is not about one
// key.
func OfViolation(rec *record.Record, res *run.Result, check string, faults []run.Fault) []run.Fault {
	var key string
	var missed run.Overtaken
	var conflictOps []int64
	switch conflicts := res.Consistency.Violations; {
	case check == run.DurableCheck && len(res.Durability.Lost) > 0:
		lost := res.Durability.Lost[0]
		key = lost.Key
		missed = run.Overtaken{Op: lost.Read, Write: lost.Op}
	case check == run.LinearizableCheck && len(conflicts) > 0:
		key = conflicts[0].Key
		missed = record.ValueOrZero(conflicts[0].Overtaken)
		conflictOps = conflicts[0].Ops
	default:
		return faults
	}

	write, lastCorrect := findLastCorrectRead(rec, key, missed, conflictOps)
	return slices.DeleteFunc(slices.Clone(faults), func(f run.Fault) bool {
		isBeforeWrite := write != nil && write.Outcome == history.OK &&
			!MayHaveLost(rec.Events, f, run.Span{Start: write.Call, End: write.Return})
		return isBeforeWrite || lastStrike(rec.Events, f) < lastCorrect
	})
}

// findLastCorrectRead returns the missed write, if there is one, and the call of the last read before the miss that
// returned it or a later value. Without such a write, that is the last read before those among conflictOps.
func findLastCorrectRead(
	rec *record.Record, key string, missed run.Overtaken, conflictOps []int64,
) (write *history.Op, calledAt int64) {
	isWrong := func(o *history.Op) bool { return o.ID == missed.Op }
	hasWrite := missed != run.Overtaken{}
	if !hasWrite {
		isWrong = func(o *history.Op) bool { return slices.Contains(conflictOps, o.ID) }
	}

	// The history is in the order of calls. The judge has read it before, and has reported any error.
	hasMetWrongRead := false
	isLaterValue := map[string]bool{}
	_, _ = history.Scan(rec.Fsys, func(o *history.Op) {
		if write != nil && o.Key == key && o.Value != nil && o.Kind != history.Append && o.Call > write.Return {
			isLaterValue[strings.Clone(*o.Value)] = true
		}

		base, _, _ := strings.Cut(record.ValueOrZero(o.Result), "+") // without its appends
		isRead := o.Key == key && o.Outcome == history.OK && (o.Kind == history.Get || o.Kind == history.CAS)
		switch {
		case hasWrite && o.ID == missed.Write:
			write = new(o.Clone())
		case !isRead, hasMetWrongRead, o.Phase == history.Unchecked:
		case isWrong(o):
			hasMetWrongRead = true
		case !hasWrite, write != nil && o.Returns(write), isLaterValue[base]:
			calledAt = o.Call
		}
	}, run.HistoryFile, run.SpoolFile)
	return write, calledAt
}

// MayHaveLost reports whether a fault can have discarded a write, given the time from its call to its acknowledgement.
// It cannot if it struck before the call, or if all that it discarded was written after the acknowledgement.
func MayHaveLost(events []run.Event, f run.Fault, write run.Span) bool {
	age := int64(plan.Params(f.Measured).Float(run.LostDataAgeKey))
	return lastStrike(events, f) >= write.Start && (age == 0 || f.Start-age <= write.End)
}

// lastStrike returns the last time at which a fault can have discarded data. A fault that ends its nodes lasts until
// they have started again, but a node loses nothing while it is down.
func lastStrike(events []run.Event, f run.Fault) int64 {
	for _, e := range slices.Backward(events) {
		if e.Type == run.NodeExited && f.Start <= e.T && e.T <= f.End && f.Site().Touches(e.Node) {
			return e.T
		}
	}
	return f.End
}

// OfFailure returns the faults from which the store did not restart, for a run that failed for the given reason.
func OfFailure(events []run.Event, stall run.Progress, reason run.Reason, faults []run.Fault) []run.Fault {
	if reason == run.CheckFailed { // A check of the final data depends on all writes.
		return faults
	}

	isOutage := reason == run.Hang || reason == run.NotRecovered
	return slices.DeleteFunc(slices.Clone(faults), func(f run.Fault) bool {
		settled := f.End + record.LateEffectNanos
		stallFollows := isOutage && stall.Start <= settled && settled < stall.End
		return !stallFollows && !hasFailedRestart(events, f)
	})
}

// hasFailedRestart reports whether a node that f took down crashed as it started again, or never became ready.
func hasFailedRestart(events []run.Event, f run.Fault) bool {
	nodes := f.Site().Nodes
	isStarting := map[string]bool{}

	for _, e := range events {
		if e.T < f.Start || !slices.Contains(nodes, e.Node) {
			continue
		}

		followsFault := e.T <= f.End+record.LateEffectNanos
		switch e.Type {
		case run.NodeStarted:
			isStarting[e.Node] = isStarting[e.Node] || followsFault
		case run.NodeReady:
			isStarting[e.Node] = false
		case run.NodeExited:
			exit, err := run.Unpack[run.ExitData](e)
			if err == nil && exit.Crashed() && (followsFault || isStarting[e.Node]) {
				return true
			}
		}
	}
	return slices.ContainsFunc(nodes, func(node string) bool { return isStarting[node] })
}
