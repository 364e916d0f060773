package lease

import (
	"fmt"
	"testing"

	"brownout/checker/internal/checktest"
	"brownout/internal/history"
)

// A reply counts only if it could have shown that the lease ended early.
func TestRepliesDuringALeaseAreEvidenceOfMutualExclusion(t *testing.T) {
	for _, tt := range []struct {
		name   string
		addOps func(s *leaseHistory) // adds the operations after "a" acquired the lock at time 0 for 2 s
		wantAt int64                 // in ms, or 0 if there is no evidence
	}{
		{"only the acquire", func(*leaseHistory) {}, 0},
		{"renewal", func(s *leaseHistory) { s.renew(500, "a", true) }, 501},
		{"denied renewal returns as the TTL ends", func(s *leaseHistory) { s.renew(1999, "a", false) }, 2000},
		{"denied renewal returns after the TTL", func(s *leaseHistory) { s.renew(2000, "a", false) }, 0},
		{"inspect is sent as the grant returns", func(s *leaseHistory) { s.findHolder(1, "a") }, 2},
		{"instant inspect as the TTL ends", func(s *leaseHistory) { s.findFree(2000).Return = 2000 * ms }, 2000},
		{"slow inspect returns after the TTL", func(s *leaseHistory) { s.findFree(100).Return = 2001 * ms }, 0},
		{"inspect follows the release", func(s *leaseHistory) {
			s.release(500, "a", history.OK)
			s.findFree(600)
		}, 0},
		{"rival is sent before the acquire", func(s *leaseHistory) { s.refuse(-1, "b").Return = 5 * ms }, 0},
		{"rival is sent with the acquire", func(s *leaseHistory) { s.refuse(0, "b").Return = 5 * ms }, 5},
		{"instant rival as the TTL ends", func(s *leaseHistory) { s.refuse(2000, "b").Return = 2000 * ms }, 2000},
		{"slow rival returns after the TTL", func(s *leaseHistory) { s.refuse(100, "b").Return = 2001 * ms }, 0},
		{"rival fails", func(s *leaseHistory) { s.failAcquire(100, "b", history.Fail) }, 0},
	} {
		var s leaseHistory
		s.acquire(0, "a", 5)
		tt.addOps(&s)
		_, lock := checkedLock(t, s, Options{})
		at, ok := lock.firstExclusionEvidence(lock.leasesByName["a"])
		if at != tt.wantAt*ms || ok != (tt.wantAt > 0) {
			t.Errorf("%s: got %d ms and %t, want %d ms", tt.name, at/ms, ok, tt.wantAt)
		}
	}
}

// A lease counts only for the guarantees that its operations could have violated.
func TestLeaseCountsOnlyTowardTheGuaranteesThatItCouldHaveViolated(t *testing.T) {
	type counts struct{ exclusion, expiry, availability, renewals, lateRenewals, lateReleases, races int }
	for _, tt := range []struct {
		name   string
		opt    *Options
		addOps func(s *leaseHistory) // adds the operations after "a" acquired the lock at time 0 for 2 s
		want   counts
	}{
		{"expiry exactly at the tolerance", &Options{}, func(s *leaseHistory) {
			s.findFree(1977)
		}, counts{exclusion: 1, expiry: 1, availability: 1}},
		{"early end is no expiry", &Options{}, func(s *leaseHistory) {
			s.findFree(1976)
		}, counts{exclusion: 1, availability: 1}},
		{"clock was wrong", clockFaultDuring(500, 600), func(s *leaseHistory) {
			s.findFree(1977)
		}, counts{availability: 1}},
		{"release is no expiry", &Options{}, func(s *leaseHistory) {
			s.release(100, "a", history.OK)
			s.findFree(2100)
		}, counts{availability: 1}},
		{"renewals are late once the expiry was observed", &Options{}, func(s *leaseHistory) {
			s.findFree(2100)
			s.renew(2100, "a", false)
			s.renew(2101, "a", false)
			s.renew(2200, "a", false)
		}, counts{expiry: 1, availability: 1, lateRenewals: 2}},
		{"renewal of a timed-out acquire", &Options{}, func(s *leaseHistory) {
			s.failAcquire(3000, "b", history.Unknown)
			s.renew(3100, "b", true)
		}, counts{availability: 1}},
		{"free lock is refused", &Options{Monitored: true}, func(s *leaseHistory) {
			s.addRefusalsAfterRelease(1500)
		}, counts{availability: 2}},
	} {
		var s leaseHistory
		s.acquire(0, "a", 5)
		tt.addOps(&s)
		c, _ := checkedLock(t, s, *tt.opt)
		got := counts{
			exclusion: c.exclusionCheck.evidenceCount, expiry: c.expiryCheck.evidenceCount,
			availability: c.availabilityCheck.evidenceCount, renewals: c.numRenewals,
			lateRenewals: c.numLateRenewals, lateReleases: c.numLateReleases, races: c.numRaces,
		}
		if got != tt.want {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

func TestLeaseVerdictsSayWhatWasCheckedOrWhyNothingWas(t *testing.T) {
	const noExpiry = "expires not_checked: nothing observed: no lease was seen to expire"
	for _, tt := range []struct {
		name   string
		addOps func(s *leaseHistory)
		want   []string
	}{
		{"three leases exercise everything", func(s *leaseHistory) {
			for i := range int64(3) {
				at, name := 10_000*i, fmt.Sprint("h", i)
				s.acquire(at, name, i+1)
				s.refuse(at, "rival of "+name)
				s.renew(at+100, name, true)
				s.findFree(at + 2200)
				s.renew(at+2300, name, false)
				s.release(at+2400, name, history.OK)
			}
		}, []string{
			"exclusive ok: none of 3 leases ended early (3 renewals, 3 races, 3 late releases)",
			"expires ok: no lease outlived its TTL (3 expired, 3 late renewals)",
			"fenced ok: 2 fencing tokens rise",
			"available ok: 3 acquires of a free lock granted",
		}},
		{"leases without tokens are only inspected", func(s *leaseHistory) {
			for i, name := range []string{"a", "b"} {
				at := 10_000 * int64(i)
				s.acquireWithReply(at, name, Acquisition{Acquired: true})
				s.findHolder(at+100, name)
				s.findFree(at + 2200)
			}
		}, []string{
			"exclusive ok: none of 2 leases ended early (0 renewals, races not tried, late releases not tried)",
			"expires ok: no lease outlived its TTL (2 expired, late renewals not tried)",
			"available ok: 2 acquires of a free lock granted",
		}},
		{"two locks are granted once, and only the first with a token", func(s *leaseHistory) {
			s.acquire(0, "a", 5)
			s.acquireWithReply(0, "b", Acquisition{Acquired: true}).Key = "k1"
		}, []string{
			"exclusive not_checked: nothing observed: " +
				"no lease was inspected, renewed or contested while it had to hold",
			noExpiry,
			"fenced not_checked: nothing observed: no lock was granted twice",
			"available ok: 2 acquires of a free lock granted",
		}},
		{"one acquire fails and the next is refused", func(s *leaseHistory) {
			s.failAcquire(0, "a", history.Fail)
			s.refuse(100, "b")
		}, []string{
			"exclusive not_checked: nothing observed: no acquire succeeded; the last one failed with: no quorum",
			noExpiry,
			"available not_checked: nothing observed: no acquires of a free lock",
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var s leaseHistory
			tt.addOps(&s)
			report, _ := checktest.RunChecker(t, s, newMonitoredChecker())
			var got []string
			for _, f := range report {
				got = append(got, fmt.Sprintf("%s %s: %s", f.Name, f.Verdict, f.Why))
			}
			assertLines(t, got, tt.want)
		})
	}
}
