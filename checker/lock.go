package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/history"
)

// A lock is a register that is free or held: to acquire it is a swap from the one to the other,
// to release it the way back. What is wrong with a lock is told by who held it.

// lock finds an acquisition of a held lock, or a release of a free one. By the return of one that
// succeeded, all that have returned have taken effect, and of the others at most those
// that were called. If more have acquired the lock than it was free at the start and
// released since, it was held twice.
func (f *finder) lock() {
	free := "" // as it is called; the lock starts free
	for i := range f.ops {
		if o := &f.ops[i]; o.Client < 0 && o.Kind == history.Put {
			free = *o.Value
		}
	}
	var called, done []*op
	for i := range f.ops {
		o := &f.ops[i]
		if o.Kind != history.CAS || o.Expect == nil || !o.writes() {
			continue
		}
		called = append(called, o)
		if o.completed() {
			done = append(done, o)
		}
	}
	slices.SortStableFunc(done, func(a, b *op) int { return cmp.Compare(a.ret, b.ret) })
	acquires := func(o *op) bool { return *o.Expect == free }
	// by whether they acquire: called, and completed
	next := 0
	may := map[bool]int{}
	has := map[bool]int{}
	for n, z := range done {
		for ; next < len(called) && called[next].Call <= z.ret; next++ {
			may[acquires(called[next])]++
		}
		has[acquires(z)]++
		if n+1 < len(done) && done[n+1].ret == z.ret {
			continue
		}
		switch before := done[:n]; {
		case has[true] > may[false]+1:
			holders := f.holders(before, called[:next], z, acquires)
			if len(holders) == 0 {
				return
			}
			var who []string
			for _, h := range holders {
				who = append(who, f.who(h))
			}
			f.conflict("lock held twice", fmt.Sprintf("%s acquired the lock although it was held: %s had acquired it, "+
				"with no release since", f.who(z), strings.Join(who, " and ")), z.ret, append(holders, z)...)
			return
		case has[false] > may[true]:
			f.conflict("release of a free lock", fmt.Sprintf("%s succeeded although the lock was free: it had been released as often as acquired", f.who(z)), z.ret, slices.Clone(done[:n+1])...)
			return
		}
	}
}

// holders are those of before who acquired the lock and had not begun to release it when z returned.
func (f *finder) holders(before, called []*op, z *op, acquires func(*op) bool) []*op {
	holds := map[int]*op{} // by client
	for _, o := range before {
		if o != z && acquires(o) {
			holds[o.Client] = o
		}
	}
	for _, o := range called {
		if a := holds[o.Client]; a != nil && !acquires(o) && o.Call >= a.ret {
			delete(holds, o.Client)
		}
	}
	out := []*op{}
	for _, o := range holds {
		out = append(out, o)
	}
	slices.SortFunc(out, func(a, b *op) int { return cmp.Compare(a.ret, b.ret) })
	return out
}
