package process

import (
	"brownout/faults/internal/fault"
)

// An innerResult is the result of a check that another check builds on.
type innerResult struct {
	Values  map[string]any
	Answer  fault.Answer
	Samples any
}

func innerResultOf(r fault.Reading, a fault.Answer) innerResult {
	return innerResult{r.Values, a, r.Samples}
}

// unchanged returns the inner result as the result of the outer check.
func (r innerResult) unchanged() (fault.Reading, fault.Answer, error) {
	return fault.Reading{Values: r.Values}, r.Answer, nil
}
