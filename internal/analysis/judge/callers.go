package judge

import (
	"fmt"
	"time"

	"brownout/internal/analysis/expect"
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
