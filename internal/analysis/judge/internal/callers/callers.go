package callers

import "brownout/internal/run"

func LacksEvidence(why string) run.Expectation {
	return run.Expectation{Verdict: run.Inconclusive, Reason: run.TooLittleData, Why: why}
}

// measuredNumber returns a number that a fault's meter has recorded, or 0.
func measuredNumber(f run.Fault, key string) float64 {
	n, _ := f.Measured[key].(float64)
	return n
}
