package compare

import (
	"fmt"

	"brownout/internal/quantity"
)

// whyClientsBusy checks whether a shortage of load clients makes the comparison of metric i, an error rate,
// inconclusive. That is the case if the operations that failed while waiting for a free client could change the
// finding. It returns the explanation, or "" if they could not.
func (e *Experiment) whyClientsBusy(i int) string {
	// queuedA and queuedB are the mean percentages of operations that failed only by waiting for a client. increase is
	// the mean of b's error rate minus a's, in percentage points.
	var queuedA, queuedB, increase float64
	a, b := e.measurements(i)
	for k := range a {
		queuedA += a[k].Queued / float64(len(a))
		queuedB += b[k].Queued / float64(len(a))
		increase += (b[k].Value - a[k].Value) / float64(len(a))
	}
	// With enough clients, the difference would be between increase-queuedB and increase+queuedA.
	limit := e.primaryMetrics[i].Limit
	if queuedA+queuedB == 0 || increase-queuedB > limit || increase+queuedA < limit {
		return ""
	}
	return fmt.Sprintf("%s %% of the operations in a and %s %% in b are errors only because all clients were busy: "+
		"raise workload.load.clients, or the store's connection limit",
		quantity.ThreeDigits(queuedA), quantity.ThreeDigits(queuedB))
}
