package cluster

import (
	"sync"
	"time"
)

// A claimAge tracks [Status.ClaimedAfter] of one node. A leader that misses some queries keeps the age of its claim.
type claimAge struct {
	mu    sync.Mutex
	life  int // the [Node.Lives] of the latest answer
	after time.Time
}

// observe applies the answer to a query that was sent at a time, and returns the node's [Status.ClaimedAfter].
func (a *claimAge) observe(st Status, life int, sentAt time.Time) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()

	denies := st.Role != RoleLeader && !st.RoleAssumed
	if (denies || life > a.life) && sentAt.After(a.after) {
		a.after = sentAt
	}
	a.life = max(a.life, life)
	return a.after
}

// supersede makes the claim just later than another, unless it is later already. A claim that follows both still wins.
func (a *claimAge) supersede(other *claimAge) {
	other.mu.Lock()
	earliest := other.after.Add(time.Nanosecond)
	other.mu.Unlock()

	a.mu.Lock()
	defer a.mu.Unlock()
	if a.after.Before(earliest) {
		a.after = earliest
	}
}
