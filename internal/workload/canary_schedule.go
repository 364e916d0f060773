package workload

import (
	"sync"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
)

// Limits on the time between two canaries. The [pacer] may stretch it.
const (
	minCanaryInterval = 100 * time.Millisecond
	maxCanaryInterval = 250 * time.Millisecond // applies unless the load is too long for maxCanaries
)

// A replica that was down or cut off rejoins from a snapshot and a log, and may lose just a few writes where the two
// meet. So the canaries are denser during such an outage, and for rejoinTime after it.
const (
	writesPerDenseCanary   = 5
	minDenseCanaryInterval = 20 * time.Millisecond
	rejoinTime             = time.Second
)

const (
	// insertsPerRewrite is the number of canaries that are inserted between two rewrites.
	insertsPerRewrite = 4
	// rewritesPerFault follow the start of a fault: one changes a canary, and one deletes a canary.
	rewritesPerFault = 2
)

// A canarySchedule decides when a canary is due, and whether it rewrites an earlier one. Its times are on the run's
// clock.
type canarySchedule struct {
	due chan struct{}

	mu          sync.Mutex
	dueAt       time.Duration
	denseDueAt  time.Duration
	denseUntil  time.Duration
	loadWrites  int // since the latest canary
	inserts     int
	rewritesDue int
}

// noteLoadWrite wakes the writer if a canary is due.
func (s *canarySchedule) noteLoadWrite(write *history.Op) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Duration(write.Return)
	s.loadWrites++
	isDense := now < s.denseUntil && now >= s.denseDueAt
	if now >= s.dueAt || (isDense && s.loadWrites >= writesPerDenseCanary) {
		wake(s.due)
	}
}

// scheduleNext sets the time of the canary after the one that is about to be written.
func (s *canarySchedule) scheduleNext(spec *Spec, now time.Duration, remaining int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	// The remaining writes must last for the rest of the load, and some for a load that lasts longer than planned.
	timeLeft := max(spec.End-now, (now-spec.Start)/4)
	affordable := timeLeft / time.Duration(remaining)
	interval := max(untimedInterval(1, spec.Rate, minCanaryInterval, maxCanaryInterval), affordable)

	s.dueAt = min(max(s.dueAt, now-interval/2), now) + interval // A canary that is a little late delays no other.
	s.denseDueAt = now + max(minDenseCanaryInterval, affordable)
	s.loadWrites = 0
	select {
	case <-s.due: // a second signal for this canary
	default:
	}
}

// takeRewrite reports whether the canary that is about to be written should rewrite an earlier one.
func (s *canarySchedule) takeRewrite() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.rewritesDue > 0 {
		s.rewritesDue--
		return true
	}

	s.inserts++
	if s.inserts%insertsPerRewrite == 0 {
		s.rewritesDue++
	}
	return false
}

func (s *canarySchedule) handleNotice(n AuditNotice) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.denseUntil = min(s.denseUntil, n.At+rejoinTime)
	if n.ReplicaOutage {
		s.denseUntil = clock.Never
	}
	if n.Faulty {
		s.rewritesDue = rewritesPerFault
	}
}
