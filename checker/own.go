package checker

import (
	"cmp"
	"slices"
	"time"

	"brownout/internal/history"
)

// With a coarse clock, such as one in milliseconds, a client's next operation is often called at the same timestamp at
// which its previous operation returned. Such operations are called back-to-back here. By their times alone they are
// concurrent, so a client could miss its own write without a violation. But a client runs its operations one at a time,
// so this file enforces their order.
//
// If values are unique, the block engine decides with that order in addition to the times (order.go). To explain a
// violation, and if values repeat, the key is checked on a finer clock. At each timestamp, the finer clock puts one
// client's return before that client's next call, and keeps all other operations concurrent. This adds only constraints
// that are certain. Ordering two clients at one timestamp would add too much, because the first client's return would
// also precede the second client's call. So the key is checked on as many clocks as there are back-to-back clients at
// one timestamp, and it must be linearizable on each clock.
//
// If values repeat, a violation that needs the order of several clients at one timestamp is left to a search. That
// search runs only for keys with up to 1000 operations. In a longer key, such a violation is not found.

// Limits on the number of finer clocks that a key is checked on, and on the operations of a key that is searched with
// all clients' orders at once.
const (
	maxClocks   = 32
	maxSearched = 1000
)

// A fineClock divides each distinct timestamp of a history into several ticks.
type clock struct {
	times []int64 // the history's distinct timestamps, in ascending order
	ticks int64   // the number of ticks per timestamp
}

// historyTime converts tick t back to the history's timestamp. It returns t unchanged if c is nil or t is out of range.
func (c *clock) time(t int64) int64 {
	if c == nil || t < 0 || t/c.ticks >= int64(len(c.times)) {
		return t
	}
	return c.times[t/c.ticks]
}

// backToBackClients is the set of clients that may have called an operation at the timestamp at which their previous
// operation returned.
type touching struct {
	all  bool
	some map[int]bool
}

func (t *touching) add(client int) {
	if t.some == nil {
		t.some = map[int]bool{}
	}
	t.some[client] = true
}

// A backToBackRun is a sequence of one client's operations on one key, each of which was called at the timestamp at
// which the previous one returned.
type touch struct {
	at  int64
	ops []int32
}

// findBackToBackRuns returns a key's back-to-back runs, sorted by time and then by client number. It returns nil if
// their order cannot affect the verdict.
func touches(k *keyed, who touching) []touch {
	if !who.all && len(who.some) == 0 {
		return nil
	}
	order := []int32{}
	for i := range k.ops {
		if who.all || who.some[k.ops[i].Client] {
			order = append(order, int32(i))
		}
	}
	slices.SortStableFunc(order, func(a, b int32) int {
		x, y := &k.ops[a], &k.ops[b]
		return cmp.Or(cmp.Compare(x.Client, y.Client), cmp.Compare(x.Call, y.Call), cmp.Compare(x.Return, y.Return), cmp.Compare(last(x.Op), last(y.Op)))
	})
	var out []touch
	matters := false
	for n := 1; n < len(order); n++ {
		a, b := &k.ops[order[n-1]], &k.ops[order[n]]
		if a.Client != b.Client || a.Return != b.Call || !a.completed() {
			continue
		}
		if t := len(out) - 1; t >= 0 && out[t].at == b.Call && out[t].ops[len(out[t].ops)-1] == order[n-1] {
			out[t].ops = append(out[t].ops, order[n])
		} else {
			out = append(out, touch{b.Call, []int32{order[n-1], order[n]}})
		}
		// The order does not matter for a read that found the state that the previous operation left.
		matters = matters || b.writes() || !b.observes() || a.Blind || a.Kind == history.Append || !equal(left(a), b.Result)
	}
	if !matters {
		return nil
	}
	slices.SortStableFunc(out, func(a, b touch) int { return cmp.Compare(a.at, b.at) })
	return out
}

// onFineClock returns a copy of a key's history on a finer clock, on which the operations of each given run do not
// overlap.
func retime(k *keyed, some []touch) (*keyed, *clock) {
	c := &clock{ticks: 2}
	see := func(o *history.Op) { c.times = append(c.times, o.Call, o.Return) }
	for i := range k.ops {
		see(k.ops[i].Op)
	}
	for _, o := range k.failed {
		see(o)
	}
	slices.Sort(c.times)
	c.times = slices.Compact(c.times)
	for _, t := range some {
		c.ticks = max(c.ticks, int64(len(t.ops)))
	}
	first := func(t int64) int64 {
		n, _ := slices.BinarySearch(c.times, t)
		return int64(n) * c.ticks
	}
	fine := func(o *history.Op) *history.Op {
		f := *o
		f.Call, f.Return = first(o.Call), first(o.Return)+c.ticks-1
		return &f
	}
	out := *k
	out.ops = make([]op, len(k.ops))
	out.failed = make([]*history.Op, len(k.failed))
	for i := range k.ops {
		out.ops[i] = op{fine(k.ops[i].Op), never}
	}
	for i, o := range k.failed {
		out.failed[i] = fine(o)
	}
	for _, t := range some {
		for n, i := range t.ops {
			o := out.ops[i]
			if n > 0 {
				o.Call = first(t.at) + int64(n)
			}
			if n+1 < len(t.ops) {
				o.Return = first(t.at) + int64(n)
			}
		}
	}
	for i := range out.ops {
		if o := &out.ops[i]; o.completed() {
			o.ret = o.Return
		}
	}
	return &out, c
}

// checkKey checks one key. In addition to the times, it enforces the order of each client's operations.
func checkKey(k *keyed, l *limit, who touching) answer {
	all := touches(k, who)
	if len(all) == 0 {
		return judgeKey(k, l)
	}
	right, known := inOrder(k, all)
	if !known { // the values are not unique
		strict, _ := retime(k, all)
		sortOps(strict.ops)
		v, _, _ := settle(piece{ops: strict.ops}, l, l.moment())
		right = v == OK
	}
	if right {
		return judgeKey(k, l)
	}
	a := answer{verdict: OK}
	for n := range maxClocks {
		var some []touch // the nth run at each timestamp
		for i := range all {
			if i >= n && all[i-n].at == all[i].at && (i == n || all[i-n-1].at != all[i].at) {
				some = append(some, all[i])
			}
		}
		if n > 0 && len(some) == 0 || l.ctx.Err() != nil {
			break
		}
		fine, c := retime(k, some)
		a = judgeKey(fine, l.by(c))
		if a.verdict == Illegal {
			a.conflict.on(k, c)
		}
		if a.verdict != OK {
			return a
		}
	}
	if !known && (len(k.ops) > maxSearched || !l.disordered(k.ops, all, k.ops)) {
		return a
	}
	a.verdict = Illegal
	a.blocks = known
	a.conflict = l.together(k, all)
	return a
}

// shortDeadline returns the deadline for an optional search: 200 ms from now, or the end of the budget if that is
// earlier.
func (l *limit) moment() time.Time { return earlier(time.Now().Add(200*time.Millisecond), l.deadline) }

// violatesClientOrder reports whether subset, a part of a key's operations, is proven to have no linearization that
// keeps back-to-back operations in order. The indexes in runs refer to all.
func (l *limit) disordered(all []op, touches []touch, some []op) bool {
	at := make(map[*history.Op]int32, len(some))
	k := keyed{ops: some}
	for i := range some {
		at[some[i].Op] = int32(i)
		if some[i].writes() {
			k.writes++
		}
		k.appends = k.appends || some[i].Kind == history.Append
		k.blind = k.blind || some[i].Blind
	}
	var pairs []touch
	before := make([]int32, len(some))
	for i := range before {
		before[i] = -1
	}
	for _, t := range touches {
		for n := 1; n < len(t.ops); n++ {
			a, first := at[all[t.ops[n-1]].Op]
			b, second := at[all[t.ops[n]].Op]
			if first && second {
				pairs = append(pairs, touch{t.at, []int32{a, b}})
				before[b] = a
			}
		}
	}
	if right, known := inOrder(&k, pairs); known {
		return !right
	}
	return searchInOrder(some, before, l, l.moment()) == Illegal
}

// clientOrderConflict describes a violation in which the back-to-back operations of several clients cannot all be in
// order. It shrinks the counterexample for up to 500 ms.
func (l *limit) together(k *keyed, touches []touch) Conflict {
	stop := earlier(time.Now().Add(500*time.Millisecond), l.deadline)
	illegal := func(some []op) bool { return len(some) > 0 && l.disordered(k.ops, touches, some) }
	ops := slices.Clone(k.ops)
	sortOps(ops)
	ops = minimize(ops, newWords(ops), illegal, func() bool { return l.ctx.Err() != nil || time.Now().After(stop) })
	ops = ops[:min(len(ops), maxWhole)]
	c := Conflict{Key: k.key, Label: "not linearizable"}
	for i := range ops {
		c.Ops = append(c.Ops, ops[i].ID)
		c.Core = append(c.Core, *ops[i].Op)
		if ops[i].completed() {
			c.At = max(c.At, ops[i].Return)
		}
	}
	c.Text = l.listed(k.key, k.start(nil),
		guilt{text: "some operations have equal timestamps, and they conflict if each client's order is kept"}, ops)
	return c
}

// restoreTimes converts a conflict that was found on fine clock c back to the history's times.
func (x *Conflict) on(k *keyed, c *clock) {
	x.At = c.time(x.At)
	byID := map[int64]*history.Op{}
	for i := range k.ops {
		byID[k.ops[i].ID] = k.ops[i].Op
	}
	for _, o := range k.failed {
		byID[o.ID] = o
	}
	for i := range x.Core {
		x.Core[i] = *byID[x.Core[i].ID]
	}
}
