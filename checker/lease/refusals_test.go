package lease

import (
	"math"
	"slices"
	"testing"

	"brownout/checker/internal/anomaly"
	"brownout/internal/history"
)

// No unobserved lease can explain a refusal if the lock was observed shortly before and shortly after it.
func TestUnobservedLeaseCannotFitBetweenTwoCloseReadsOfTheLock(t *testing.T) {
	refusal := anomaly.OpRef{Sent: 50, Returned: 55}
	const leaseLength = 30
	for _, tt := range []struct {
		name   string
		sentAt []int64 // the call time of each observation of the lock, which takes 5 ns
		want   bool
	}{
		{"close observations on both sides", []int64{0, 40, 60, 90}, true},
		{"a lease fits between the observations", []int64{35, 60}, false},
		{"no observation before the refusal", []int64{60}, false},
		{"no observation after the refusal", []int64{40}, false},
		{"earlier observation overlaps the refusal", []int64{48, 60}, false},
		{"later observation overlaps the refusal", []int64{40, 52}, false},
	} {
		var lock lockLog
		for _, at := range tt.sentAt {
			lock.observations = append(lock.observations,
				lockObservation{OpRef: anomaly.OpRef{Sent: at, Returned: at + 5}, notBefore: at})
		}
		if got := lock.noLeaseFitsAround(refusal, leaseLength); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}

func TestAcquiresRaceIfTheyAreInFlightTogether(t *testing.T) {
	for _, tt := range []struct {
		name     string
		attempts []timeSpan
		want     []bool // in the order of the calls
	}{
		{"one after the other", []timeSpan{{0, 9}, {10, 19}}, []bool{false, false}},
		{"recorded out of order", []timeSpan{{10, 19}, {0, 9}}, []bool{false, false}},
		{"second is sent as the first returns", []timeSpan{{0, 10}, {10, 19}}, []bool{true, true}},
		{"slow one spans two others", []timeSpan{{0, 30}, {1, 2}, {10, 11}, {40, 41}}, []bool{true, true, true, false}},
	} {
		var lock lockLog
		for _, s := range tt.attempts {
			lock.attempts = append(lock.attempts, acquireAttempt{OpRef: anomaly.OpRef{Sent: s.start, Returned: s.end}})
		}
		lock.sortAttempts()
		var got []bool
		for _, a := range lock.attempts {
			got = append(got, a.raced)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

// A lease may hold the lock from the call of its acquire until the lease has certainly ended.
func TestLockMayBeHeldFromAnAcquireUntilItsLeaseHasCertainlyEnded(t *testing.T) {
	const never = math.MaxInt64
	for _, tt := range []struct {
		name            string
		addOps          func(s *leaseHistory) // adds the operations after an inspect found the lock free at time 0
		wantHeld        timeSpans             // the periods after that inspect
		wantUnknownFrom int64
	}{
		{"refused acquire", func(s *leaseHistory) { s.refuse(100, "a") }, nil, never},
		{"refused acquire is seen to hold the lock", func(s *leaseHistory) {
			s.refuse(100, "a")
			s.findHolder(200, "a")
		}, timeSpans{{100 * ms, never}}, never},
		{"timed-out acquires are never seen", func(s *leaseHistory) {
			s.failAcquire(100, "a", history.Unknown)
			s.failAcquire(200, "b", history.Unknown)
		}, nil, 100 * ms},
		{"timed-out acquire may take effect after its release", func(s *leaseHistory) {
			s.failAcquire(100, "a", history.Unknown)
			s.release(200, "a", history.OK)
		}, timeSpans{{100 * ms, never}}, never},
		{"lease is not seen to end", func(s *leaseHistory) {
			s.acquire(100, "a", 5)
		}, timeSpans{{100 * ms, never}}, never},
		{"expired lease lingers for 500 ms of slack and 22 ms of tolerance", func(s *leaseHistory) {
			s.acquire(100, "a", 5)
			s.findFree(2200)
		}, timeSpans{{100 * ms, 2723 * ms}}, never},
		{"released lease lingers for 500 ms of slack", func(s *leaseHistory) {
			s.acquire(100, "a", 5)
			s.release(200, "a", history.OK)
		}, timeSpans{{100 * ms, 701 * ms}}, never},
		{"released lease comes back", func(s *leaseHistory) {
			s.acquire(100, "a", 5)
			s.release(200, "a", history.OK)
			s.findHolder(1000, "a")
		}, timeSpans{{100 * ms, 1001 * ms}}, never},
	} {
		var s leaseHistory
		s.findFree(0)
		tt.addOps(&s)
		c, lock := checkedLock(t, s, Options{})
		held, unknownFrom := c.possiblyHeldPeriods(lock)
		want := append(timeSpans{{math.MinInt64, 1 * ms}}, tt.wantHeld...)
		if !slices.Equal(held, want) || unknownFrom != tt.wantUnknownFrom {
			t.Errorf("%s: got %v and %d, want %v and %d", tt.name, held, unknownFrom, want, tt.wantUnknownFrom)
		}
	}
}

// inspectOtherLock adds an inspect of another lock every 100 ms in [from, to], so that the store does not seem stalled.
func (h *leaseHistory) inspectOtherLock(from, to int64) {
	for at := from; at <= to; at += 100 {
		h.findFree(at).Key = "other"
	}
}

// The cases without a violation cover the situations in which a correct store may refuse.
func TestRefusingAFreeLockIsAViolation(t *testing.T) {
	// releaseUnobserved releases the lock, which no operation then observes.
	releaseUnobserved := func(s *leaseHistory) {
		s.release(100, "a", history.OK)
		s.inspectOtherLock(200, 2000)
	}
	refusedAfterRelease := []string{
		"free lock refused: r0 was refused k0 at 1.5s, although no lease held it",
		"101ms n1: release of a acknowledged",
		"1.501s n1: acquire of r0 refused",
	}
	runLeaseCases(t, []leaseCase{
		{"refusal exactly the slack after the release", nil, func(s *leaseHistory) {
			s.addRefusalsAfterRelease(601)
		}, nil},
		{"refusal more than the slack after the release", nil, func(s *leaseHistory) {
			s.addRefusalsAfterRelease(602)
		}, []string{
			"free lock refused: r0 was refused k0 at 0.602s, although no lease held it",
			"551ms n1: inspect found the lock free",
			"603ms n1: acquire of r0 refused",
		}},
		{"elections are not monitored", &Options{}, func(s *leaseHistory) { s.addRefusalsAfterRelease(602) }, []string{
			"needs_monitoring: availability undecided: r0 was refused k0 at 0.602s, although no lease held it, " +
				"which a fault or an election would explain",
		}},
		{"failure is no refusal", nil, func(s *leaseHistory) {
			releaseUnobserved(s)
			s.failAcquire(1500, "r0", history.Fail)
		}, nil},
		{"only the release shows that the lock is free", nil, func(s *leaseHistory) {
			releaseUnobserved(s)
			s.refuse(1500, "r0")
		}, refusedAfterRelease},
		{"earlier timed-out acquire may hold the lock", nil, func(s *leaseHistory) {
			releaseUnobserved(s)
			s.failAcquire(1400, "b", history.Unknown)
			s.refuse(1500, "r0")
		}, nil},
		{"later timed-out acquire is no reason", nil, func(s *leaseHistory) {
			releaseUnobserved(s)
			s.refuse(1500, "r0")
			s.failAcquire(1600, "b", history.Unknown)
		}, refusedAfterRelease},
		{"inspects rule out that a timed-out acquire holds the lock", nil, func(s *leaseHistory) {
			s.addRefusalsAfterRelease(1500)
			s.failAcquire(1400, "b", history.Unknown)
		}, []string{
			"free lock refused: r0 was refused k0 at 1.5s, although no lease held it",
			"1.451s n1: inspect found the lock free",
			"1.501s n1: acquire of r0 refused",
		}},
	})
}

// The last holder never released the lock, so there is no release to cite.
func TestReportOfARefusedExpiredLockCitesTheLastReadOfTheLock(t *testing.T) {
	var s leaseHistory
	s.acquire(0, "a", 5)
	s.findHolder(100, "a")
	_, lock := checkedLock(t, s, Options{})
	if got := lock.freeLockStep(5000 * ms); got.Op != 2 || got.Text != "n1: inspect found a" {
		t.Errorf("got %+v, want the inspect", got)
	}
}

func TestFreeLockThatIsNeverGrantedAgainIsUndecided(t *testing.T) {
	const neverGranted = "unknown: availability undecided: k0 was free, but its last 2 acquires, from 1s on, " +
		"failed or were refused"
	failTwice := func(s *leaseHistory, secondAt int64) {
		s.release(100, "a", history.OK)
		s.failAcquire(1000, "b", history.Fail)
		s.failAcquire(secondAt, "c", history.Fail)
	}
	runLeaseCases(t, []leaseCase{
		{"acquires fail for exactly 1 s", nil, func(s *leaseHistory) { failTwice(s, 2000) }, nil},
		{"acquires fail for more than 1 s", nil, func(s *leaseHistory) {
			failTwice(s, 2001)
		}, []string{neverGranted + "; the last one failed with: no quorum"}},
		{"grant follows the failures", nil, func(s *leaseHistory) {
			failTwice(s, 2001)
			s.acquire(2500, "d", 6)
		}, nil},
		{"last acquire is refused after an election", faultDuring(500, 500), func(s *leaseHistory) {
			s.addRefusalsAfterRelease(2001)
			s.failAcquire(1000, "b", history.Fail)
		}, []string{neverGranted}},
	})
}
