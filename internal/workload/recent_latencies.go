package workload

import (
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
)

// latencyWindow is the number of requests in a [recentLatencies].
const latencyWindow = 16

// recentLatencies holds the times of the latest successful requests of one kind. The zero value is empty.
type recentLatencies struct {
	sentAt, took [latencyWindow]time.Duration // rings
	count        int                          // of all requests that were added
	sum          time.Duration                // of took
}

func (r *recentLatencies) add(op *history.Op) {
	i := r.count % latencyWindow
	took := time.Duration(op.Return - op.Call)

	r.sum += took - r.took[i]
	r.sentAt[i] = time.Duration(op.Call)
	r.took[i] = took
	r.count++
}

func (r *recentLatencies) latest() time.Duration {
	return r.took[(r.count+latencyWindow-1)%latencyWindow]
}

// typical returns the mean latency, or the latest one if that is higher: a fault may just have begun.
func (r *recentLatencies) typical() time.Duration {
	return max(r.sum/time.Duration(min(max(r.count, 1), latencyWindow)), r.latest())
}

// maxHoldUp returns an upper bound on how long after its start a request can delay another one.
//
// Suppose that a request occupies the store for the time h, and that the next one is sent d later. That one takes h-d
// longer than the fastest. So h is at most d plus the spread of the latencies.
func (r *recentLatencies) maxHoldUp() time.Duration {
	if r.count < latencyWindow {
		return clock.Never
	}

	fastest, slowest, closest := clock.Never, time.Duration(0), clock.Never
	for i := range latencyWindow {
		fastest = min(fastest, r.took[i])
		slowest = max(slowest, r.took[i])
		closest = min(closest, (r.sentAt[i] - r.sentAt[(i+1)%latencyWindow]).Abs())
	}
	return slowest - fastest + closest
}
