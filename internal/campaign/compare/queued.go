package compare

import (
	"fmt"

	"brownout/internal/quantity"
)

// whyClientsBusy returns a reason to withhold the answer to question i, an error rate, if operations that waited for a
// free brownout client could change it. Otherwise it returns "".
func (e *Experiment) whyClientsBusy(i int) string {
	// mean queueing errors of a and of b, and the mean of b's errors minus a's, in percentage points
	var inA, inB, more float64
	a, b := e.measurements(i)
	for k := range a {
		inA += a[k].Queued / float64(len(a))
		inB += b[k].Queued / float64(len(a))
		more += (b[k].Value - a[k].Value) / float64(len(a))
	}
	// With enough clients, the difference is between more-inB and more+inA.
	limit := e.questions[i].Limit
	if inA+inB == 0 || more-inB > limit || more+inA < limit {
		return ""
	}
	return fmt.Sprintf("%s %% of the operations in a and %s %% in b are errors only because all clients were busy: "+
		"raise workload.load.clients", quantity.Digits(inA), quantity.Digits(inB))
}
