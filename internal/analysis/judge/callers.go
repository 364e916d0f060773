package judge

import (
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/interference"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// This file evaluates the expectations on how an application's services react to faults on their calls.

const (
	// A retry storm multiplies a call's rate by at least stormFactor. Three nested calls with three attempts each
	// multiply it by 27.
	stormFactor = 50
	// minStormRate is the lowest rate of a retry storm, in requests per second. It keeps a worker that polls for a
	// rare job from counting as one.
	minStormRate = 100
	// proxyCatchUpTime is how long after a stall a proxy may take to notice that a caller has given up.
	proxyCatchUpTime = 500 * time.Millisecond
)

// evaluateCallers evaluates an expectation on callers. It returns false for any other expectation.
func (j *judgement) evaluateCallers(p expectation) (e run.Expectation, ok bool) {
	switch p.Kind {
	case expect.CallsTimeOut:
		e = j.rec.judgeCallTimeouts(j.res.Faults, p.CallTimeout)
	case expect.NoRetryStorm:
		e = judgeRetryRates(j.res.Faults)
	default:
		return e, false
	}
	e.Text = p.Text
	e.File = j.rec.plan.File
	e.Line = p.Line
	return e, true
}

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

// judgeRetryRates compares the rate of the matching requests during each request fault with their rate before it.
func judgeRetryRates(faults []run.Fault) run.Expectation {
	highest := -1.0
	for _, f := range faults {
		before := measuredNumber(f, run.RequestsBeforeKey)
		if before == 0 || f.Start <= 0 || f.End <= f.Start {
			continue
		}
		usual := before / time.Duration(f.Start).Seconds()
		rate := measuredNumber(f, run.RequestsMatchedKey) / time.Duration(f.End-f.Start).Seconds()
		highest = max(highest, rate/usual)
		if rate >= minStormRate && rate >= stormFactor*usual {
			why := fmt.Sprintf("during %s %s, the matching requests rose from %.3g/s to %.0f/s", f.ID, f.Kind, usual,
				rate)
			return run.Expectation{Verdict: run.Fail, Why: why, Since: f.Start}
		}
	}
	if highest < 0 {
		return lacksEvidence("no request fault matched requests that were also sent before it")
	}
	return run.Expectation{Verdict: run.Pass, Why: fmt.Sprintf("the matching requests rose at most %.1f×", highest)}
}

func lacksEvidence(why string) run.Expectation {
	return run.Expectation{Verdict: run.Inconclusive, Reason: run.TooLittleData, Why: why}
}

// measuredNumber returns a number that a fault's meter has recorded, or 0.
func measuredNumber(f run.Fault, key string) float64 {
	n, _ := f.Measured[key].(float64)
	return n
}
