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
	anomaly.Ref
	lease            *lease
	replied, granted bool
	raced            bool // set if another acquire of the lock was in flight at the same time
}

func (k *lockHistory0) sortAttempts() {
	slices.SortStableFunc(k.attempts, func(a, b acquireAttempt) int { return cmp.Compare(a.Sent, b.Sent) })
	busyUntil := int64(math.MinInt64)
	for i := range k.attempts {
		a := &k.attempts[i]
		a.raced = a.Sent <= busyUntil || (i+1 < len(k.attempts) && k.attempts[i+1].Sent <= a.Returned)
		busyUntil = max(busyUntil, a.Returned)
	}
}

// checkRefusals checks that each refused acquire had a valid reason. A correct store may refuse while a lease may hold
// the lock, and when acquires race. It may also refuse for one TTL after a fault, an election or a restart, while it
// waits for leases that it may not know about to expire.
func (c *leaseChecker) checkRefusals(k *lockHistory0) {
	held, unknownFrom := c.mayBeHeld(k)
	var unsuccessful []acquireAttempt // the unsuccessful acquires of the free lock since the last grant
	for _, a := range k.attempts {
		if a.granted {
			c.granted++
			c.available.evidence++
			if a.raced {
				c.races++
			}
			unsuccessful = unsuccessful[:0]
			continue
		}
		if held.overlaps(a.Sent, a.Returned) {
			continue
		}
		unsuccessful = append(unsuccessful, a)
		if !a.replied || a.raced || c.disturbed.overlaps(a.Sent-c.maxTTL-c.maxSlack-expiryGrace, a.Returned) ||
			(unknownFrom <= a.Returned && !k.closelyObserved(a.Ref, c.maxTTL/2)) {
			continue
		}
		text := fmt.Sprintf("%s was refused %s at %s, although no lease held it", a.lease.name, k.key,
			quantity.At(a.Sent))
		if c.mayHaveDeposedLeader() {
			c.available.markUnmonitored("availability undecided: " + text)
			continue
		}
		c.available.evidence++
		c.available.Add("free lock refused", func() (string, []checker.Step) {
			return text, []checker.Step{k.freeBefore(a.Sent), a.Step(a.Returned, "acquire of %s refused", a.lease.name)}
		})
	}
	// Each single failure may be justified, but a lock that is never granted again must not pass.
	if n := len(unsuccessful); n > 0 && unsuccessful[n-1].Sent-unsuccessful[0].Sent > expiryGrace {
		c.available.markUndecided(fmt.Sprintf("availability undecided: %s was free, but its last %d acquires, from %s on, "+
			"failed or were refused", k.key, n, quantity.At(unsuccessful[0].Sent)))
		if !unsuccessful[n-1].replied {
			c.available.undecided += anomaly.LastError(c.lastAcquireError)
		}
	}
}

// possiblyHeldPeriods returns the periods in which a lease may have held the lock. The periods do not cover acquires
// that have an unknown outcome and were never observed. Such acquires may take effect at any time from unknownFrom on.
func (c *leaseChecker) mayBeHeld(k *lockHistory0) (held timeSpans, unknownFrom int64) {
	unknownFrom = math.MaxInt64
	if len(k.sightings) == 0 {
		return timeSpans{{math.MinInt64, math.MaxInt64}}, unknownFrom
	}
	held = timeSpans{{math.MinInt64, k.sightings[0].Returned}} // a lease from before the history may hold the lock
	for _, l := range k.leases {
		s := timeSpan{l.acquire.Sent, math.MaxInt64}
		switch {
		case l.firstSeen == nil && l.refused:
			continue
		case l.firstSeen == nil && l.firstRelease == nil:
			unknownFrom = min(unknownFrom, l.acquire.Sent)
			continue
		case l.endSighting != nil:
			s.end = l.endSighting.Returned + c.maxSlack + clockError(c.maxTTL)
		}
		if l.acquired && l.ackedRelease != nil {
			s.end = min(s.end, l.ackedRelease.Returned+c.maxSlack)
		}
		if l.lastSeen != nil { // a lease that came back is reported by checkLateEnd
			s.end = max(s.end, l.lastSeen.Returned)
		}
		held = append(held, s)
	}
	return held.merged(), unknownFrom
}

// noLeaseFitsAround reports whether the observations of the lock before and after op are so close together that no
// lease of the given length fits between them.
func (k *lockHistory0) closelyObserved(op anomaly.Ref, length int64) bool {
	before := k.sightingBefore(op.Sent)
	next := k.sightingFrom(op.Returned)
	return before != nil && next < len(k.sightings) && k.sightings[next].Returned-before.Sent < length
}

// observationBefore returns the last observation of the lock that had returned by time t, or nil.
func (k *lockHistory0) sightingBefore(t int64) *sighting {
	for i := k.sightingFrom(t) - 1; i >= 0; i-- {
		if k.sightings[i].Returned <= t {
			return &k.sightings[i]
		}
	}
	return nil
}

// freeLockStep returns the step that shows that the lock was free at time t. The lock must have been observed before t.
func (k *lockHistory0) freeBefore(t int64) checker.Step {
	s := k.sightingBefore(t)
	if l := s.holder; l != nil && l.ackedRelease != nil {
		return l.ackedRelease.Step(l.ackedRelease.Returned, "release of %s acknowledged", l.name)
	}
	return s.step()
}
