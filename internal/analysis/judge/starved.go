package judge

import (
	"fmt"

	"brownout/internal/analysis/interference"
	"brownout/internal/history"
	"brownout/internal/run"
)

// maxStarvedOpsShare is the fraction of a period's operations that may time out while brownout saturates the CPUs.
const maxStarvedOpsShare = 0.10

// starvationFailureShare returns the fraction of the selected operations in s that may have failed because the testbed
// was starved for most of their time.
func (rec *record) starvationFailureShare(s run.Span, selected func(*history.Op) bool) float64 {
	var starved []run.Span
	for _, l := range rec.interference().Only(interference.Starvation).Losses {
		starved = append(starved, l.Span)
	}
	starved = mergeSpans(starved)
	if interference.Overlap(starved, s) == 0 {
		return 0
	}

	var all, failed float64
	for o := range rec.opsDuring(s.Start, s.End) {
		if !selected(o) || !s.Contains(o.Call) {
			continue
		}
		all++
		wasStarved := 2*overlapWith(starved, o.Call, o.Return+1) > o.Return-o.Call
		if wasStarved && interference.FailedByOverload(o, int64(rec.plan.Load.Timeout)) {
			failed++
		}
	}
	return failed / max(all, 1)
}

// findStarvationInBaseline returns a message if the load overloaded the host's CPUs before any fault.
func (rec *record) findStarvationInBaseline(phases []run.Phase) (_ interference.Loss, why string) {
	b, _ := findPhase(phases, "baseline")
	return rec.findStarvationIn(run.Span{Start: b.Start, End: b.End}, "the baseline's operations")
}

// findStarvationAtUnverifiedFault returns a message if the nodes were starved of CPU time around a fault that could not
// be verified.
func (rec *record) findStarvationAtUnverifiedFault(faults []run.Fault) (_ interference.Loss, why string) {
	for _, f := range faults {
		if f.Bit == run.EffectVerified || f.MetNoCluster() || f.End <= f.Start {
			continue
		}
		// A probe also measures before the fault, and waits for its effect to end.
		around := run.Span{Start: f.Start, End: f.End}.Widen(lateEffectNanos)
		if loss, why := rec.findStarvationIn(around, "the operations around "+f.ID); why != "" {
			return loss, why
		}
	}
	return interference.Loss{}, ""
}

// findStarvationIn returns a message if many operations in s, which opsText describes, timed out because of starvation.
func (rec *record) findStarvationIn(s run.Span, opsText string) (_ interference.Loss, why string) {
	share := rec.starvationFailureShare(s, func(*history.Op) bool { return true })
	if share <= maxStarvedOpsShare {
		return interference.Loss{}, ""
	}
	worst, _ := rec.interference().Only(interference.Starvation).Worst(s)
	return worst, fmt.Sprintf("%s, and %.0f %% of %s timed out", worst, share*100, opsText)
}
