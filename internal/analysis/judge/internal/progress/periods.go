package progress

import (
	"cmp"
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/experiment"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

// A servicePeriod is a part of the load in which the store has to serve.
type servicePeriod struct {
	run.Span
	followerAway string   // "" if no fault is active
	remaining    []string // the other replicas, if a follower is away
}

// isOwedBy reports whether a node had to serve in the period. A proxy need not, since it may use the absent follower.
func (p servicePeriod) isOwedBy(node string) bool {
	return p.followerAway == "" || slices.Contains(p.remaining, node)
}

// servicePeriods returns the periods without a fault, and those in which a majority has to serve without a follower.
func servicePeriods(rec *record.Record, faults []run.Fault) (periods []servicePeriod) {
	for _, span := range faultFreeSpans(rec, faults) {
		periods = append(periods, servicePeriod{Span: span})
	}
	if !claimsToServeWithoutFollower(rec) {
		return periods
	}

	for i, f := range faults {
		follower, remaining := experiment.FollowerLostTo(rec, f)
		if follower == "" || f.End-f.Start < int64(HangThreshold) {
			continue
		}

		otherFaults := slices.Delete(slices.Clone(faults), i, i+1)
		for _, span := range spansWithout(rec, otherFaults, unavailablePeriods(rec, rec.LoadEnd(), follower)) {
			during := run.Span{Start: max(span.Start, f.Start), End: min(span.End, f.End)}
			periods = append(periods, servicePeriod{during, follower, remaining})
		}
	}
	return periods
}

// claimsToServeWithoutFollower reports whether the run tests a store that tolerates the loss of a node, as a timeline
// of failovers and a search do.
func claimsToServeWithoutFollower(rec *record.Record) bool {
	expectsStall := func(e record.Expectation) bool { return e.Kind == expect.MajorityStalls }
	isClaimed := rec.Plan.NeedsFailover || rec.Plan.ToleratesFollowerLoss ||
		record.ValueOrZero(rec.Plan.Search).WithoutFollower > 0
	return isClaimed && whyProgressIsNotChecked(rec) == "" && !slices.ContainsFunc(rec.Expectations, expectsStall)
}

// faultFreeSpans returns the periods of the load in which no fault was active, and every node was up and not stalled.
func faultFreeSpans(rec *record.Record, faults []run.Fault) []run.Span {
	return spansWithout(rec, faults, unavailablePeriods(rec, rec.LoadEnd(), ""))
}

// spansWithout returns the periods of the load outside the faults, the stalls of nodes and the given outages.
func spansWithout(rec *record.Record, faults []run.Fault, outages []run.Span) []run.Span {
	end := rec.LoadEnd()
	busy := []run.Span{}
	for _, f := range faults {
		if f.End > 0 {
			until := f.End
			// A restart is over when its nodes are ready again, which unavailablePeriods accounts for.
			_, restarts := f.Requested["restart_ns"]
			if f.Healed != run.HealedYes && !restarts {
				until = end // the fault may have lasted until the end
			}
			busy = append(busy, run.Span{Start: f.Start, End: until})
		}
	}
	for _, stall := range rec.Interference().Only(interference.Nodes).Losses {
		busy = append(busy, stall.Span)
	}
	busy = append(busy, outages...)
	slices.SortFunc(busy, func(a, b run.Span) int { return cmp.Compare(a.Start, b.Start) })
	var out []run.Span
	at := int64(0)
	for _, b := range busy {
		if until := min(b.Start, end); until > at {
			out = append(out, run.Span{Start: at, End: until})
		}
		at = max(at, b.End)
	}
	if at < end {
		out = append(out, run.Span{Start: at, End: end})
	}
	return out
}

// unavailablePeriods returns the periods up to end in which the store may stall without a fault: a node is down, an
// action is running, or the membership is unknown. A removed node counts as down only until its removal, and
// exceptNode never does.
func unavailablePeriods(rec *record.Record, end int64, exceptNode string) (busy []run.Span) {
	since := map[string]int64{}
	removed := map[string]bool{}
	begin := func(key string, t int64) {
		if _, already := since[key]; !already {
			since[key] = t
		}
	}
	finish := func(key string, t int64) {
		if from, ok := since[key]; ok {
			busy = append(busy, run.Span{Start: from, End: t})
			delete(since, key)
		}
	}
	for _, e := range rec.Index().SortedEvents {
		switch {
		case e.Type == run.NodeExited && !removed[e.Node] && e.Node != exceptNode:
			begin("down "+e.Node, e.T)
		case e.Type == run.NodeReady:
			finish("down "+e.Node, e.T)
		case e.Type == run.ActionStarted:
			begin("action "+e.Fix, e.T)
		case e.Type == run.ActionEnded:
			finish("action "+e.Fix, e.T)
		case e.Type != run.MemberChanged:
		case e.Kind == run.MemberJoining || e.Kind == run.MemberLeaving:
			begin("member "+e.Node, e.T)
			removed[e.Node] = false
		default:
			finish("member "+e.Node, e.T)
			removed[e.Node] = e.Kind == run.MemberRemoved
			if removed[e.Node] {
				finish("down "+e.Node, e.T)
			}
		}
	}
	for _, t := range since {
		busy = append(busy, run.Span{Start: t, End: end})
	}
	return slices.DeleteFunc(busy, func(s run.Span) bool { return s.Start >= end })
}
