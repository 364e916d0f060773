package lease

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
	"brownout/internal/quantity"
)

// An acquireAttempt is an acquire of any outcome.
type acquireAttempt struct {
	anomaly.OpRef
	lease            *lease
	replied, granted bool
	raced            bool // set if another acquire of the lock was in flight at the same time
}

func (ll *lockLog) sortAttempts() {
	slices.SortStableFunc(ll.attempts, func(a, b acquireAttempt) int { return cmp.Compare(a.Sent, b.Sent) })
	busyUntil := int64(math.MinInt64)
	for i := range ll.attempts {
		a := &ll.attempts[i]
		a.raced = a.Sent <= busyUntil || (i+1 < len(ll.attempts) && ll.attempts[i+1].Sent <= a.Returned)
		busyUntil = max(busyUntil, a.Returned)
	}
}

// checkRefusals checks that each refused acquire had a valid reason. A correct store may refuse while a lease may hold
// the lock, and when acquires race. It may also refuse for one TTL after a fault, an election or a restart, while it
// waits for leases that it may not know about to expire.
func (c *leaseChecker) checkRefusals(k *lockLog) {
	held, unknownFrom := c.possiblyHeldPeriods(k)
	var unsuccessful []acquireAttempt // the unsuccessful acquires of the free lock since the last grant
	for _, a := range k.attempts {
		if a.granted {
			c.numGranted++
			c.availabilityCheck.evidenceCount++
			if a.raced {
				c.numRaces++
			}
			unsuccessful = unsuccessful[:0]
			continue
		}
		if held.overlaps(a.Sent, a.Returned) {
			continue
		}
		unsuccessful = append(unsuccessful, a)
		if !a.replied || a.raced || c.disturbedPeriods.overlaps(a.Sent-c.maxTTL-c.maxSlack-expiryGraceNs, a.Returned) ||
			(unknownFrom <= a.Returned && !k.noLeaseFitsAround(a.OpRef, c.maxTTL/2)) {
			continue
		}
		text := fmt.Sprintf("%s was refused %s at %s, although no lease held it", a.lease.name, k.key,
			quantity.TimeOffset(a.Sent))
		if c.mayHaveDeposedLeader() {
			c.availabilityCheck.markUnmonitored("availability undecided: " + text)
			continue
		}
		c.availabilityCheck.evidenceCount++
		c.availabilityCheck.Add("free lock refused", func() (string, []checker.Step) {
			return text, []checker.Step{
				k.freeLockStep(a.Sent),
				a.Step(a.Returned, "acquire of %s refused", a.lease.name),
			}
		})
	}
	// Each failed acquire may have had a valid reason. But if a free lock is never granted again, the check must not
	// pass.
	if n := len(unsuccessful); n > 0 && unsuccessful[n-1].Sent-unsuccessful[0].Sent > expiryGraceNs {
		c.availabilityCheck.markUndecided(fmt.Sprintf("availability undecided: %s was free, but its last %d acquires, from %s on, "+
			"failed or were refused", k.key, n, quantity.TimeOffset(unsuccessful[0].Sent)))
		if !unsuccessful[n-1].replied {
			c.availabilityCheck.undecidedReason += anomaly.LastErrorSuffix(c.lastAcquireError)
		}
	}
}

// possiblyHeldPeriods returns the periods in which a lease may have held the lock. The periods do not cover acquires
// that have an unknown outcome and were never observed. Such acquires may take effect at any time from unknownFrom on.
func (c *leaseChecker) possiblyHeldPeriods(k *lockLog) (held timeSpans, unknownFrom int64) {
	unknownFrom = math.MaxInt64
	if len(k.observations) == 0 {
		return timeSpans{{math.MinInt64, math.MaxInt64}}, unknownFrom
	}
	held = timeSpans{{math.MinInt64, k.observations[0].Returned}} // a lease from before the history may hold the lock
	for _, l := range k.leases {
		s := timeSpan{l.acquire.Sent, math.MaxInt64}
		switch {
		case l.firstObservation == nil && l.refused:
			continue
		case l.firstObservation == nil && l.firstRelease == nil:
			unknownFrom = min(unknownFrom, l.acquire.Sent)
			continue
		case l.endObservation != nil:
			s.end = l.endObservation.Returned + c.maxSlack + clockTolerance(c.maxTTL)
		}
		if l.acquired && l.ackedRelease != nil {
			s.end = min(s.end, l.ackedRelease.Returned+c.maxSlack)
		}
		// the lease was seen to hold the lock then; if that was after its end, checkLateEnd reports it
		if l.lastInspection != nil {
			s.end = max(s.end, l.lastInspection.Returned)
		}
		held = append(held, s)
	}
	return held.merged(), unknownFrom
}

// noLeaseFitsAround reports whether the observations of the lock before and after op are so close together that no
// lease of the given length fits between them.
func (ll *lockLog) noLeaseFitsAround(op anomaly.OpRef, length int64) bool {
	before := ll.observationBefore(op.Sent)
	next := ll.observationIndexFrom(op.Returned)
	return before != nil && next < len(ll.observations) && ll.observations[next].Returned-before.Sent < length
}

// observationBefore returns the last observation of the lock that had returned by time t, or nil.
func (ll *lockLog) observationBefore(t int64) *lockObservation {
	for i := ll.observationIndexFrom(t) - 1; i >= 0; i-- {
		if ll.observations[i].Returned <= t {
			return &ll.observations[i]
		}
	}
	return nil
}

// freeLockStep returns the step that shows that the lock was free at time t. The lock must have been observed before t.
func (ll *lockLog) freeLockStep(t int64) checker.Step {
	s := ll.observationBefore(t)
	if l := s.holder; l != nil && l.ackedRelease != nil {
		return l.ackedRelease.Step(l.ackedRelease.Returned, "release of %s acknowledged", l.name)
	}
	return s.conflictStep()
}
