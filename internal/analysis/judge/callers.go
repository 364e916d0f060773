package judge

import (
	"brownout/internal/analysis/expect"
	"brownout/internal/run"
)

// This file evaluates the expectations on how an application's services react to faults on their calls.

// evaluateCallers evaluates an expectation on callers. It returns false for any other expectation.
func (j *judgement) evaluateCallers(p expectation) (e run.Expectation, ok bool) {
	switch p.Kind {
	case expect.CallsTimeOut:
		e = j.rec.judgeCallTimeouts(j.res.Faults, p.CallTimeout)
	case expect.NoRetryStorm:
		e = judgeRetries(j.rec.collectRetryEvidence(j.res.Faults))
	default:
		return e, false
	}
	e.Text = p.Text
	e.File = j.rec.plan.File
	e.Line = p.Line
	return e, true
}

func lacksEvidence(why string) run.Expectation {
	return run.Expectation{Verdict: run.Inconclusive, Reason: run.TooLittleData, Why: why}
}

// measuredNumber returns a number that a fault's meter has recorded, or 0.
func measuredNumber(f run.Fault, key string) float64 {
	n, _ := f.Measured[key].(float64)
	return n
}
