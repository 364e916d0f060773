package experiment

import (
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// minFaultFreeStall is how long a store must have stalled without any fault before the next one begins.
const minFaultFreeStall = int64(time.Second)

// FindFaultAfterCollapse returns a finding if a fault met a store that had already stopped acknowledging writes, and
// never acknowledged one again under the load. That fault tested nothing. A recovery phase that is long enough shows a
// hang instead.
func FindFaultAfterCollapse(rec *record.Record, res *run.Result) findings.Finding {
	stall := res.Progress
	lastsToTheEnd := stall.End >= rec.LoadEnd()-int64(rec.Plan.Load.Timeout)
	// The scenario itself may keep nodes down.
	endsProcess := func(f run.Fault) bool { return record.EffectsOf(f).Any(plan.EndsProcess) }
	if stall.Verdict != findings.Stalled || !lastsToTheEnd || slices.ContainsFunc(res.Faults, endsProcess) {
		return findings.Finding{}
	}

	for _, f := range res.Faults {
		before := run.Span{Start: f.Start - minFaultFreeStall, End: f.Start}
		wasActiveBefore := func(other run.Fault) bool { return other.Start < before.End && other.End > before.Start }
		if before.Start < stall.Start || slices.ContainsFunc(res.Faults, wasActiveBefore) {
			continue
		}

		why := fmt.Sprintf("fault %s tested nothing: no write was acknowledged from %s to the end of the load",
			f.ID, quantity.TimeOffset(stall.Start))
		return findings.Finding{Reason: run.NoProgress, Why: why}
	}
	return findings.Finding{}
}
