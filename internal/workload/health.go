package workload

import (
	"sync"
	"sync/atomic"
	"time"
)

// Health describes whether a store served the operations that the clients sent after a given time.
type Health struct {
	Served bool `json:"served"` // at least one write succeeded, or Stable is true
	Stable bool `json:"steady"` // a series of consecutive requests all succeeded; see [successStreak]
}

// The length of a [successStreak]. It takes no more requests after streakWrites writes or after streakDuration,
// whichever comes first.
const (
	streakWrites   = 8
	streakDuration = 500 * time.Millisecond
)

// A successStreak detects when a store has recovered. It tracks a series of consecutive requests, which starts again
// when any of them fails. The store counts as healthy once every request of a complete series has succeeded. Simply
// counting successes would miss a shard or a node that hangs while the others reply.
type successStreak struct {
	tracking atomic.Bool // if false, begin and end return without taking the lock

	mu sync.Mutex
	// since is the time from which requests count; see [successStreak.healthSince].
	since     time.Duration
	number    int           // identifies the current streak; counts from 1
	firstCall time.Duration // call time of the streak's first request; 0 until there is one
	// writes is the number of writes in the current streak.
	writes          int
	pendingRequests int
	health          Health
}

// healthSince returns the store's health, judged by the requests sent after the time since. A new value of since starts
// a new streak.
func (s *successStreak) healthSince(since, now time.Duration) Health {
	s.mu.Lock()
	defer s.mu.Unlock()
	if since != s.since || s.number == 0 {
		s.since = since
		s.health = Health{}
		s.restart()
	}
	s.health.Stable = s.isComplete(now) && s.pendingRequests == 0
	s.health.Served = s.health.Served || s.health.Stable
	s.tracking.Store(!s.health.Stable)
	return s.health
}

func (s *successStreak) restart() {
	s.number++
	s.firstCall = 0
	s.writes = 0
	s.pendingRequests = 0
}

func (s *successStreak) isComplete(now time.Duration) bool {
	return s.writes == streakWrites || (s.firstCall != 0 && now-s.firstCall >= streakDuration)
}

// begin registers a request that is about to be sent. It returns the number of the streak that the request joins, or 0
// if no streak is taking requests.
func (s *successStreak) begin(call time.Duration, write bool) int {
	if !s.tracking.Load() {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isComplete(call) {
		return 0
	}
	if s.firstCall == 0 {
		s.firstCall = call
	}
	if write {
		s.writes++
	}
	s.pendingRequests++
	return s.number
}

// end records the outcome of a request. number is the value that [successStreak.begin] returned for the request.
func (s *successStreak) end(number int, call time.Duration, write, served bool) {
	if !s.tracking.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.health.Served = s.health.Served || (write && served && call >= s.since)
	switch {
	case number != s.number:
	case served:
		s.pendingRequests--
	default:
		s.restart()
	}
}
