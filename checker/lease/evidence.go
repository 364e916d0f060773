package lease

import (
	"fmt"
	"sort"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
)

// countEvidence adds lease l to the evidence counts of the guarantees that it exercised.
func (c *leaseChecker) countEvidence(k *lockLog, l *lease) {
	if l.expired() && l.endObservation.Returned >= l.acquire.Sent+l.ttl-clockTolerance(l.ttl) &&
		!c.clockFaults.overlaps(l.acquire.Sent, l.endObservation.Returned) {
		c.expiryCheck.evidenceCount++
	}
	if !l.acquired {
		return
	}
	c.numRenewals += len(l.renewals)
	if at, ok := k.firstExclusionEvidence(l); ok && !c.clockFaults.overlaps(l.acquire.Sent, at) {
		c.exclusionCheck.evidenceCount++
	}
	if !l.expired() {
		return
	}
	for _, sent := range l.deniedRenewalCalls {
		if sent >= l.endObservation.Returned {
			c.numLateRenewals++
		}
	}
	if l.ackedRelease != nil {
		c.numLateReleases++
	}
}

// firstExclusionEvidence returns the time of a reply that would have revealed it if lease l had ended early. Such a
// reply answers a renewal of l, or else an inspect or another client's acquire during l's TTL.
func (ll *lockLog) firstExclusionEvidence(l *lease) (at int64, ok bool) {
	if len(l.renewals) > 0 {
		return l.renewals[0].Returned, true
	}
	until := l.acquire.Sent + l.ttl
	if l.firstRelease != nil {
		until = min(until, l.firstRelease.Sent)
	}
	if l.firstDeniedRenewal != nil && l.firstDeniedRenewal.Returned <= until {
		return l.firstDeniedRenewal.Returned, true
	}
	for _, s := range ll.observations[ll.observationIndexFrom(l.acquire.Returned):] {
		if s.notBefore > until {
			break
		}
		if s.OpRef != l.acquire && s.Returned <= until {
			return s.Returned, true
		}
	}
	from := sort.Search(len(ll.attempts), func(i int) bool { return ll.attempts[i].Sent >= l.acquire.Sent })
	for _, a := range ll.attempts[from:] {
		if a.Sent > until {
			break
		}
		if a.lease != l && a.replied && a.Returned <= until {
			return a.Returned, true
		}
	}
	return 0, false
}

// observationIndexFrom returns the index of the first observation that certainly shows the state of the lock at time t
// or later.
func (ll *lockLog) observationIndexFrom(t int64) int {
	return sort.Search(len(ll.observations), func(i int) bool { return ll.observations[i].notBefore >= t })
}

func (c *leaseChecker) buildFindings() []checker.Finding {
	missing := "no lease was inspected, renewed or contested while it had to hold"
	if c.numGranted == 0 {
		missing = "no acquire succeeded" + anomaly.LastErrorSuffix(c.lastAcquireError)
	}
	all := []checker.Finding{
		c.exclusionCheck.finding(anomaly.Check{
			Name: "exclusive", Main: true, Unit: "leases", Missing: missing,
			PassedReason: fmt.Sprintf("none of %d leases ended early (%d renewals, %s, %s)",
				c.exclusionCheck.evidenceCount, c.numRenewals,
				formatAttempts(c.numRaces, "races"), formatAttempts(c.numLateReleases, "late releases")),
		}),
		c.expiryCheck.finding(anomaly.Check{
			Name: "expires", Unit: "expired leases", Missing: "no lease was seen to expire",
			PassedReason: fmt.Sprintf("no lease outlived its TTL (%d expired, %s)", c.expiryCheck.evidenceCount,
				formatAttempts(c.numLateRenewals, "late renewals")),
		}),
	}
	if c.hasFencingTokens {
		all = append(all, c.fencingCheck.finding(anomaly.Check{
			Name: "fenced", Unit: "fencing tokens", Missing: "no lock was granted twice",
			PassedReason: fmt.Sprintf("%d fencing tokens rise", c.fencingCheck.evidenceCount),
		}))
	}
	return append(all, c.availabilityCheck.finding(anomaly.Check{
		Name: "available", Unit: "acquires of a free lock",
		PassedReason: fmt.Sprintf("%d acquires of a free lock granted", c.numGranted),
	}))
}

// formatAttempts returns a count for a summary, such as "3 races", or "races not tried" if n is 0.
func formatAttempts(n int, noun string) string {
	if n == 0 {
		return noun + " not tried"
	}
	return fmt.Sprint(n, " ", noun)
}
