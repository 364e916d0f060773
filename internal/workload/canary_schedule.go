package workload

import (
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
)

// On a slow disk or link, a write of the load would queue behind a canary, which raises the median latency. So a canary
// that is almost due takes the first gap in the load that is long enough for it. Without a gap, the store is busy anyway.

const (
	minCanaryInterval = 100 * time.Millisecond
	maxCanaryInterval = 400 * time.Millisecond // applies unless the load is too long for maxCanaries

	// minGap is shorter than a write. It spares the dispatcher the search for gaps at high rates.
	minGap = 100 * time.Microsecond
	// maxReadsInGap bounds that search.
	maxReadsInGap = 32
)

// A replica that was down or cut off rejoins from a snapshot and a log, and may lose just a few writes where the two
// meet. So the canaries are denser during such an outage, and for rejoinTime after it.
const (
	minWritesPerDenseCanary = 5
	maxWritesPerDenseCanary = 12
	minDenseCanaryInterval  = 20 * time.Millisecond
	rejoinTime              = time.Second
)

// A canarySchedule decides after which writes of the load a canary is written. Its times are on the run's clock.
type canarySchedule struct {
	due chan struct{}
	// nextWriteAt is a time before which the load sends no write. It stays 0 in a closed loop.
	nextWriteAt atomic.Int64

	mu                 sync.Mutex
	almostDueAt, dueAt time.Duration
	denseDueAt         time.Duration
	denseUntil         time.Duration
	loadWrites         int // since the latest canary
}

// noteUpcomingOps finds the next write of an open loop. next is the operation that the dispatcher will send next.
func (s *canarySchedule) noteUpcomingOps(next plannedOp, later *readAhead, now time.Duration) {
	if next.due-now >= minGap {
		for i := 0; i < maxReadsInGap && history.Kind(next.row.Kind).IsRead(); i++ {
			next = later.peek(i)
		}
	}
	s.nextWriteAt.Store(int64(next.due))
}

// noteLoadWrite wakes the writer if a canary is to follow this write. isIdle is set if no operation is in flight.
func (s *canarySchedule) noteLoadWrite(write *history.Op, isIdle bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Duration(write.Return)
	s.loadWrites++
	isDense := now < s.denseUntil && now >= s.denseDueAt
	isAlmostDue := now >= s.almostDueAt || (isDense && s.loadWrites >= minWritesPerDenseCanary)
	isDue := now >= s.dueAt || (isDense && s.loadWrites >= maxWritesPerDenseCanary)

	// A canary is a little faster than the write, which may have queued.
	canaryLatency := (write.Return - write.Call) * 3 / 4
	fitsInGap := isIdle && write.Return+canaryLatency < s.nextWriteAt.Load()
	if isDue || (isAlmostDue && fitsInGap) {
		wake(s.due)
	}
}

// scheduleNext sets the time of the canary after the one that is about to be written.
func (s *canarySchedule) scheduleNext(spec *Spec, now time.Duration, remaining int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	// The remaining canaries must last for the rest of the load, and some for a load that lasts longer than planned.
	timeLeft := max(spec.End-now, (now-spec.Start)/4)
	affordable := timeLeft / time.Duration(remaining)
	interval := max(untimedInterval(1, spec.Rate, minCanaryInterval, maxCanaryInterval), affordable)

	s.dueAt = min(max(s.dueAt, now-interval/2), now) + interval // A canary that is a little late delays no other.
	s.almostDueAt = max(s.dueAt-interval/3, now+affordable)
	s.denseDueAt = now + max(minDenseCanaryInterval, affordable)
	s.loadWrites = 0
	select {
	case <-s.due: // a second signal for this canary
	default:
	}
}

func (s *canarySchedule) handleNotice(n AuditNotice) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.denseUntil = min(s.denseUntil, n.At+rejoinTime)
	if n.ReplicaOutage {
		s.denseUntil = clock.Never
	}
}
