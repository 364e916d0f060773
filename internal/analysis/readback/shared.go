package readback

import (
	"cmp"
	"slices"

	"brownout/checker"
	"brownout/internal/plan"
)

// A sharedPath describes an effect whose read-back has the same path as that of another request, because the
// application put the same id into both replies. An application does that if it has lost the first request and its
// counter. It may also do that on purpose, as in an update of an existing record.
type sharedPath struct {
	// takenBy is the later request that got the id, if that proves this request lost. Otherwise it is nil.
	takenBy *request
	// isLatest is set if the other requests are proven lost, so that the path now shows this request's effect.
	isLatest bool
}

// findSharedPaths returns the effects whose paths are shared. A repeated id proves a loss only if the application never
// repeats one without a disruption in between, and if the requests do not concern the same key.
func (c *Checker) findSharedPaths() map[effectID]sharedPath {
	type target struct {
		verify *plan.HTTPVerify
		id     string
	}
	groups := map[target][]*request{}
	for _, r := range c.inOrder {
		for i, e := range r.effects {
			if v := &r.planned.Verify[i]; e.isRead && r.last.acknowledged && !v.AddressesOwnID() {
				groups[target{v, e.Path + e.replyFields}] = append(groups[target{v, e.Path + e.replyFields}], r)
			}
		}
	}
	repeatsOnPurpose := map[*plan.HTTPVerify]bool{}
	for t, group := range groups {
		slices.SortStableFunc(group, func(a, b *request) int { return cmp.Compare(a.last.ret, b.last.ret) })
		for i := 1; i < len(group); i++ {
			if !c.isDisrupted(min(group[i-1].call, group[i].call), group[i].last.ret) {
				repeatsOnPurpose[t.verify] = true
			}
		}
	}
	shared := map[effectID]sharedPath{}
	for t, group := range groups {
		if len(group) == 1 {
			continue
		}
		provesLoss := !repeatsOnPurpose[t.verify] && !repeatsKey(group)
		for i, r := range group {
			s := sharedPath{isLatest: provesLoss && i == len(group)-1}
			if provesLoss && !s.isLatest {
				s.takenBy = group[i+1]
			}
			shared[effectID{r.id, t.verify}] = s
		}
	}
	return shared
}

// isDisrupted reports whether a disruption overlaps the period from start to end.
func (c *Checker) isDisrupted(start, end int64) bool {
	return slices.ContainsFunc(c.opt.Disruptions, func(s checker.Span) bool { return s.Start <= end && start <= s.End })
}

// repeatsKey reports whether two of the requests sent the same key. All of them have the same name.
func repeatsKey(group []*request) bool {
	if p := group[0].planned; !p.Sends("{key}") && !p.Sends("{key.number}") {
		return false
	}
	keys := map[string]bool{}
	for _, r := range group {
		keys[r.key] = true
	}
	return len(keys) < len(group)
}
