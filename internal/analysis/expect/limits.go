package expect

import (
	"slices"

	"brownout/internal/run"
)

// LimitsReached requires that the store reached the limit of each fault on bandwidth, CPU, disk or memory.
const LimitsReached Kind = "limits are reached"

// EvalLimitsReached evaluates [LimitsReached].
func EvalLimitsReached(faults []run.Fault) run.Expectation {
	if i := slices.IndexFunc(faults, run.Fault.IsUnreachedLimit); i >= 0 {
		return run.Expectation{Verdict: run.Fail, Why: faults[i].ID + " was " + faults[i].DescribeUnreached()}
	}

	var reached []string
	for _, f := range faults {
		if f.Bit == run.EffectVerified && f.Measured[run.LimitReachedKey] == true {
			reached = append(reached, f.ID)
		}
	}
	if reached == nil {
		return run.Expectation{Verdict: run.Inconclusive, Reason: run.TooLittleData, Why: "no fault's limit was measured"}
	}
	return run.Expectation{Verdict: run.Pass, Why: "the store reached " + summarizeFindings(reached, 0, "")}
}
