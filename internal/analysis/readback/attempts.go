package readback

import "brownout/internal/run"

// Attempts accounts for every attempt of the requests that have read-backs. Call Findings first.
func (c *Checker) Attempts() (all run.Attempts) {
	for _, r := range c.inOrder {
		proved, refuted := c.accountFor(r)
		all.Sent += int(r.attempts + r.unreached)
		all.Proved += int(proved)
		all.Refuted += int(refuted)
		if !c.hasOldOutcomes {
			all.Refuted += int(r.unreached)
		}
	}

	all.Unobserved = all.Sent - all.Proved - all.Refuted
	return all
}

// accountFor returns how many of a request's attempts had all their effects, and how many lack one.
func (c *Checker) accountFor(r *request) (proved, refuted int64) {
	if c.wasIDInUse(r) {
		return 0, 0
	}

	proved = r.attempts
	for i := range r.effects {
		present, absent := c.accountForEffect(r, i)
		proved = min(proved, present)
		refuted = max(refuted, absent)
	}
	return proved, refuted
}

// accountForEffect returns how many of a request's attempts had its effect i, and how many did not.
func (c *Checker) accountForEffect(r *request, i int) (present, absent int64) {
	e, verify := &r.effects[i], &r.planned.Verify[i]
	if c.shared[effectID{r.id, verify}].takenBy != nil {
		return 0, 1
	}
	if c.whyUnread(r, i) != "" {
		return 0, 0
	}

	covered := r.attempts
	if !verify.AddressesOwnID() { // The id in one reply leads only to that attempt.
		covered = 1
	}
	if e.Count > 0 {
		present = min(c.totalOf(r, i).Count, covered)
	}

	isExact := len(e.byNode) >= e.nodes && (present == 0 || verify.Count != "")
	if present == 0 && r.last.acknowledged {
		isExact = e.waited > 0 && !e.lastFailed
	}
	if !isExact {
		return present, 0
	}
	return present, covered - present
}
