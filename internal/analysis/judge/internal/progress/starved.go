package progress

import (
	"fmt"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

// maxStarvedOpsShare is the fraction of a period's operations that may time out while brownout saturates the CPUs.
const maxStarvedOpsShare = 0.10

// starvationFailureShare returns the fraction of the selected operations in s that may have failed because the testbed
// was starved for most of their time.
func starvationFailureShare(rec *record.Record, s run.Span, selected func(*history.Op) bool) float64 {
	var starved []run.Span
	for _, l := range rec.Interference().Only(interference.Starvation).Losses {
		starved = append(starved, l.Span)
	}
	starved = record.MergeSpans(starved)
	if interference.Overlap(starved, s) == 0 {
		return 0
	}

	var all, failed float64
	for o := range rec.OpsDuring(s.Start, s.End) {
		if !selected(o) || !s.Contains(o.Call) {
			continue
		}
		all++
		wasStarved := 2*record.OverlapWith(starved, o.Call, o.Return+1) > o.Return-o.Call
		if wasStarved && interference.FailedByOverload(o, int64(rec.Plan.Load.Timeout)) {
			failed++
		}
	}
	return failed / max(all, 1)
}

// FindStarvationInBaseline returns a message if the load overloaded the host's CPUs before any fault.
func FindStarvationInBaseline(rec *record.Record, phases []run.Phase) (_ interference.Loss, why string) {
	b, _ := record.FindPhase(phases, "baseline")
	return findStarvationIn(rec, run.Span{Start: b.Start, End: b.End}, "the baseline's operations")
}

// FindStarvationAtUnverifiedFault returns a message if the nodes were starved of CPU time around a fault that could not
// be verified.
func FindStarvationAtUnverifiedFault(rec *record.Record, faults []run.Fault) (_ interference.Loss, why string) {
	for _, f := range faults {
		if f.Bit == run.EffectVerified || f.MetNoCluster() || f.End <= f.Start {
			continue
		}
		// A probe also measures before the fault, and waits for its effect to end.
		around := run.Span{Start: f.Start, End: f.End}.Widen(record.LateEffectNanos)
		if loss, why := findStarvationIn(rec, around, "the operations around "+f.ID); why != "" {
			return loss, why
		}
	}
	return interference.Loss{}, ""
}

// findStarvationIn returns a message if many operations in s, which opsText describes, timed out because of starvation.
func findStarvationIn(rec *record.Record, s run.Span, opsText string) (_ interference.Loss, why string) {
	share := starvationFailureShare(rec, s, func(*history.Op) bool { return true })
	if share <= maxStarvedOpsShare {
		return interference.Loss{}, ""
	}
	worst, _ := rec.Interference().Only(interference.Starvation).Worst(s)
	return worst, fmt.Sprintf("%s, and %.0f %% of %s timed out", worst, share*100, opsText)
}
