package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/history"
)

// A lock is modeled as a register that is either free or held. Acquiring it is a compare-and-swap from free to held,
// and releasing it is the reverse. Violations are described in terms of the clients that held the lock.

// findLockViolation finds an acquisition of a held lock, or a release of a free lock. When a successful cas returns,
// every cas that has returned has taken effect, and a cas that has not been called yet has not. If there are more
// acquisitions at that time than possible releases plus one, the lock was held twice.
func (f *conflictFinder) findLockViolation() {
	free := "" // the value that means free, which is the lock's initial value
	for i := range f.ops {
		if o := &f.ops[i]; o.Client < 0 && o.Kind == history.Put {
			free = *o.Value
		}
	}
	var called, done []*op
	for i := range f.ops {
		o := &f.ops[i]
		if o.Kind != history.CAS || o.Expect == nil || !o.mayWrite() {
			continue
		}
		called = append(called, o)
		if o.completed() {
			done = append(done, o)
		}
	}
	slices.SortStableFunc(done, func(a, b *op) int { return cmp.Compare(a.ret, b.ret) })
	acquires := func(o *op) bool { return *o.Expect == free }
	// Count the cas operations that were called, and those that completed. The map key is true for acquisitions and
	// false for releases.
	next := 0
	calledCount := map[bool]int{}
	doneCount := map[bool]int{}
	for n, swap := range done {
		for ; next < len(called) && called[next].Call <= swap.ret; next++ {
			calledCount[acquires(called[next])]++
		}
		doneCount[acquires(swap)]++
		if n+1 < len(done) && done[n+1].ret == swap.ret {
			continue
		}
		switch before := done[:n]; {
		case doneCount[true] > calledCount[false]+1:
			holders := f.lockHolders(before, called[:next], acquires)
			if len(holders) == 0 {
				return
			}
			var names []string
			for _, h := range holders {
				names = append(names, f.opName(h))
			}
			f.addConflict("lock held twice",
				fmt.Sprintf("%s acquired the lock although it was held: %s had acquired it, "+
					"with no release since", f.opName(swap), strings.Join(names, " and ")), swap.ret, append(holders, swap)...)
			return
		case doneCount[false] > calledCount[true]:
			f.addConflict("release of a free lock",
				fmt.Sprintf("%s succeeded although the lock was free: it had been released as often as acquired",
					f.opName(swap)), swap.ret, slices.Clone(done[:n+1])...)
			return
		}
	}
}

// lockHolders returns the acquisitions whose clients still hold the lock. It takes each client's last acquisition from
// earlierOps, and drops it if calledOps has a later release by that client.
func (f *conflictFinder) lockHolders(earlierOps, calledOps []*op, acquires func(*op) bool) []*op {
	lastAcquire := map[int]*op{} // each client's last acquisition
	for _, o := range earlierOps {
		if acquires(o) {
			lastAcquire[o.Client] = o
		}
	}
	for _, o := range calledOps {
		if a := lastAcquire[o.Client]; a != nil && !acquires(o) && o.Call >= a.ret {
			delete(lastAcquire, o.Client)
		}
	}
	out := []*op{}
	for _, o := range lastAcquire {
		out = append(out, o)
	}
	slices.SortFunc(out, func(a, b *op) int { return cmp.Compare(a.ret, b.ret) })
	return out
}
