// Package suspects decides which faults can have lost the data that a failure is about. A power loss that merely came
// earlier in the run would be a wrong lead.
package suspects

import (
	"slices"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// OfViolation returns the faults that ended after the write that the named check found missing. It returns all faults
// if the violation is not about one write.
func OfViolation(rec *record.Record, res *run.Result, check string, faults []run.Fault) []run.Fault {
	var writeID int64
	switch conflicts := res.Consistency.Violations; {
	case check == run.DurableCheck && len(res.Durability.Lost) > 0:
		writeID = res.Durability.Lost[0].Op
	case check == run.LinearizableCheck && len(conflicts) > 0 && conflicts[0].Overtaken != nil:
		writeID = conflicts[0].Overtaken.Write
	default:
		return faults
	}

	for o := range record.ConcatOps(rec.MeasuredOps.All(), rec.BackgroundOps.All()) {
		if o.ID == writeID && o.Outcome == history.OK {
			return slices.DeleteFunc(slices.Clone(faults), func(f run.Fault) bool { return !MayHaveLost(f, o.Return) })
		}
	}
	return faults
}

// MayHaveLost reports whether a fault can have discarded a write that was acknowledged at the given time. It cannot if
// it had ended by then, or if all that it discarded was written later.
func MayHaveLost(f run.Fault, acknowledgedAt int64) bool {
	age := int64(plan.Params(f.Measured).Float(run.LostDataAgeKey))
	return f.End >= acknowledgedAt && (age == 0 || f.Start-age <= acknowledgedAt)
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
