package lease

import (
	"testing"

	"brownout/checker/internal/anomaly"
	"brownout/checker/internal/checktest"
	"brownout/internal/history"
)

// checkedLock checks a history, and returns the checker and its log of the lock k0.
func checkedLock(t *testing.T, s leaseHistory, opt Options) (*leaseChecker, *lockLog) {
	t.Helper()
	c := New(opt).(*leaseChecker)
	checktest.RunChecker(t, s, c)
	return c, c.locks["k0"]
}

// That holds only if the reply arrives before the lease may expire, and before a release is sent. Otherwise the lock
// may have been held at any time since the acquire was sent.
func TestAcquireProvesOwnershipUntilItsReplyArrives(t *testing.T) {
	// The acquire is sent at time 0, and its lease is guaranteed until 1978 ms. Times are in ms.
	for _, tt := range []struct {
		name                 string
		returned, releasedAt int64 // releasedAt is 0 if the lease is not released
		wantNotBefore        int64
	}{
		{"reply arrives before the lease may expire", 1977, 0, 1977},
		{"reply arrives when the lease may expire", 1978, 0, 0},
		{"release is sent after the reply", 100, 101, 100},
		{"release is sent as the reply arrives", 100, 100, 0},
	} {
		var s leaseHistory
		s.acquire(0, "a", 5).Return = tt.returned * ms
		if tt.releasedAt > 0 {
			s.release(tt.releasedAt, "a", history.OK)
		}
		_, lock := checkedLock(t, s, Options{})
		if got := lock.observations[0].notBefore / ms; got != tt.wantNotBefore {
			t.Errorf("%s: the lock was held at %d ms or later, want %d", tt.name, got, tt.wantNotBefore)
		}
	}
}

// Among several observations, the one that returned first counts.
func TestFirstRepliesThatShowALeaseAsHeldAndAsEndedAreRecorded(t *testing.T) {
	for _, tt := range []struct {
		name string
		// addOps adds the operations after op 1, an acquire of "a" that timed out.
		addOps             func(s *leaseHistory)
		wantFirst, wantEnd int64 // operation IDs, or 0 for none
	}{
		{"lease is never seen", func(s *leaseHistory) { s.findFree(100) }, 0, 0},
		{"quick inspect of the holder overtakes a slow one", func(s *leaseHistory) {
			s.findHolder(100, "a").Return = 900 * ms
			s.findHolder(200, "a")
		}, 3, 0},
		{"two inspects of the holder return together", func(s *leaseHistory) {
			s.findHolder(100, "a").Return = 201 * ms
			s.findHolder(200, "a")
		}, 2, 0},
		{"lock may have been free before the lease began", func(s *leaseHistory) {
			s.findHolder(100, "a")
			s.findFree(101)
		}, 2, 0},
		{"lock is free after the lease began", func(s *leaseHistory) {
			s.findHolder(100, "a")
			s.findFree(102)
		}, 2, 3},
		{"quick inspect of the free lock overtakes a slow one", func(s *leaseHistory) {
			s.findHolder(100, "a")
			s.findFree(200).Return = 900 * ms
			s.findFree(300)
		}, 2, 4},
		{"two inspects of the free lock return together", func(s *leaseHistory) {
			s.findHolder(100, "a")
			s.findFree(200).Return = 301 * ms
			s.findFree(300)
		}, 2, 3},
		{"slow grant is sent before the lease is seen", func(s *leaseHistory) {
			s.acquire(50, "b", 6).Return = 500 * ms
			s.findHolder(100, "a")
		}, 3, 2},
	} {
		var s leaseHistory
		s.failAcquire(0, "a", history.Unknown)
		tt.addOps(&s)
		_, lock := checkedLock(t, s, Options{})
		l := lock.leasesByName["a"]
		first, end := observationID(l.firstObservation), observationID(l.endObservation)
		if first != tt.wantFirst || end != tt.wantEnd {
			t.Errorf("%s: first seen by op %d and gone in op %d, want %d and %d", tt.name, first, end,
				tt.wantFirst, tt.wantEnd)
		}
	}
}

// observationID returns the ID of the observing operation, or 0 for nil.
func observationID(s *lockObservation) int64 {
	if s == nil {
		return 0
	}
	return s.ID
}

func TestEarlierOfTwoOperationsIsChosenBySendTime(t *testing.T) {
	known := &anomaly.OpRef{ID: 1, Sent: 10}
	for call, wantID := range map[int64]int64{9: 2, 10: 1, 11: 1} {
		if got := firstSent(known, &history.Op{ID: 2, Call: call}); got.ID != wantID {
			t.Errorf("op 1 was sent at 10 and op 2 at %d: got op %d, want op %d", call, got.ID, wantID)
		}
	}
}

func TestLastReadOfALockBeforeAGivenTimeIsFound(t *testing.T) {
	var s leaseHistory
	s.inspect(100, 200, "") // ops 1 and 2, which return at 101 ms and 201 ms
	_, lock := checkedLock(t, s, Options{})
	for at, wantID := range map[int64]int64{100: 0, 101: 1, 200: 1, 201: 2} {
		if got := observationID(lock.observationBefore(at * ms)); got != wantID {
			t.Errorf("at %d ms: got op %d, want op %d", at, got, wantID)
		}
	}
}
