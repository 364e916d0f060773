package disk

import (
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/run"
)

// minQueueSightings is the number of samples that must show a queue. One may have caught a brief wait.
const minQueueSightings = 2

// A lockQueue sums up samples of the threads that wait for the lock of a file or directory. The kernel holds that lock
// during some operations that slowfs delays, so the threads get the delays of all operations ahead of them.
type lockQueue struct {
	Samples   int
	Sightings int // the samples in which a thread waited for a lock
	Delayed   int // the operations that were being delayed, summed over the samples
	Queued    int // the threads that waited for a lock, likewise
	Longest   int // the most threads that waited in one sample
}

func (q *lockQueue) add(delayed, queued int) {
	q.Samples++
	q.Sightings += min(queued, 1)
	q.Delayed += delayed
	q.Queued += queued
	q.Longest = max(q.Longest, queued)
}

func (q lockQueue) isEvident() bool { return q.Sightings >= minQueueSightings }

func (q lockQueue) maxWait(d faultfs.Delay) time.Duration {
	return time.Duration(q.Longest) * d.Quantile(0.9)
}

// addValues adds the measured values of an evident queue, and returns the mean wait for each delayed operation. By
// Little's law, the times spent in the queue and in the delay are proportional to the numbers of operations in each.
func (q lockQueue) addValues(values map[string]any, d faultfs.Delay) time.Duration {
	wait := scale(d.Quantile(0.5), float64(q.Queued)/float64(q.Delayed))
	values[run.LockWaitKey] = int64(wait)
	values[run.MaxLockWaitKey] = int64(q.maxWait(d))
	values[run.LockWaitShareKey] = fault.Round1(100 * float64(q.Queued) / float64(q.Queued+q.Delayed))
	values[run.LockBusyKey] = fault.Round1(100 * float64(q.Sightings) / float64(q.Samples))
	return wait
}

// orLonger returns other if that queue is evident and more time was spent in it, and otherwise q.
func (q lockQueue) orLonger(other lockQueue) lockQueue {
	if other.isEvident() && other.Queued > q.Queued {
		return other
	}
	return q
}
