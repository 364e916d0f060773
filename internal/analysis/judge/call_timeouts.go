package judge

import (
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// proxyCatchUpTime is how long after a stall a proxy may take to notice that a caller has given up.
const proxyCatchUpTime = 500 * time.Millisecond

// judgeCallTimeouts decides whether all callers gave up on their dropped replies within the limit.
func (rec *record) judgeCallTimeouts(faults []run.Fault, limit time.Duration) run.Expectation {
	waits := rec.testbed.waits
	switch {
	case waits == nil:
		return lacksEvidence("the run ended before its callers were checked")
	case len(waits.Longest) == 0:
		return lacksEvidence("no reply to a node was dropped; add a lose_reply fault with mode: drop")
	}
	var longest time.Duration
	for _, w := range waits.Longest {
		waited := time.Duration(w.Until - w.Since)
		longest = max(longest, waited)
		if waited < limit {
			continue
		}
		why := fmt.Sprintf("%s waited at least %s for a dropped reply to %s, without closing its connection or stream",
			w.From, quantity.Time(int64(waited)), w.Describe())
		if i := slices.IndexFunc(faults, func(f run.Fault) bool { return mayHideGivingUp(f, w) }); i >= 0 {
			return lacksEvidence(fmt.Sprintf("%s, but %s %s may be the cause", why, faults[i].ID, faults[i].Kind))
		}
		lastMoments := run.Span{Start: w.Until - int64(proxyCatchUpTime), End: w.Until}
		if interference.New(rec.proxyStalls(), interference.Load{}).LostTime(lastMoments) > 0 {
			return lacksEvidence(why + ", but brownout's proxy stalled at the end of that time")
		}
		return run.Expectation{Verdict: run.Fail, Why: why, Since: w.Since}
	}
	return run.Expectation{Verdict: run.Pass, Why: "the longest wait was " + quantity.Time(int64(longest))}
}

// mayHideGivingUp reports whether a fault may have stalled a waiting caller, or kept the end of its connection from
// reaching the callee. The kernel closes the connections of a killed process.
func mayHideGivingUp(f run.Fault, w run.Wait) bool {
	overlaps := f.End >= w.Since && f.Start <= w.Until
	return overlaps && !plan.IsRequestFault(f.Kind) && !plan.OnlyKills(f.Kind, f.Requested)
}
