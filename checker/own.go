package checker

import (
	"cmp"
	"slices"
	"time"

	"brownout/internal/history"
)

// A clock of milliseconds often says that a client's next operation was called at the time at which
// the one before returned. Operations that touch like that count as open at once, so a client
// might overlook its own write. But a client does one thing after the other, whatever the
// clock says.
//
// Where values are unique, blocks decide with that order in addition to the times (order.go). To
// say what is wrong, and where values repeat, a key is judged on a finer clock: at each time one
// client's return comes before its next call, and all else is still at once. That adds
// nothing that is not certain. Two clients at one time would be too much, as the first one's
// return would come before the second one's call too. So there are as many clocks as clients that
// did so at one time, and the key must be right on each of them. Where values repeat, an order of
// several clients at one time that only contradicts itself as a whole is left to a search, which
// keys of up to 1000 operations get; in a longer one it is not found.

// Bounds of that: clocks by which a key is judged, and operations of a key that is searched.
const (
	maxClocks   = 32
	maxSearched = 1000
)

// A clock has several ticks for each time of a history.
type clock struct {
	times []int64 // ascending
	ticks int64   // for each
}

// time returns the history's time. Others than the clock's stay.
func (c *clock) time(t int64) int64 {
	if c == nil || t < 0 || t/c.ticks >= int64(len(c.times)) {
		return t
	}
	return c.times[t/c.ticks]
}

// touching are clients that may have called an operation when the one before returned.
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

// A touch are operations of one client on one key, each of which was called when the one before
// returned.
type touch struct {
	at  int64
	ops []int32
}

// touches returns those of a key, by time; at each time the clients in the order of their numbers.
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
		// A read of what the operation before it left is right in any case.
		matters = matters || b.writes() || !b.observes() || a.Blind || a.Kind == history.Append || !equal(left(a), b.Result)
	}
	if !matters {
		return nil
	}
	slices.SortStableFunc(out, func(a, b touch) int { return cmp.Compare(a.at, b.at) })
	return out
}

// retime returns a key on a finer clock, on which some clients do one thing after the other.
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

// checkKey judges a key, and each client's operations as one after the other.
func checkKey(k *keyed, l *limit, who touching) answer {
	all := touches(k, who)
	if len(all) == 0 {
		return judgeKey(k, l)
	}
	right, known := inOrder(k, all)
	if !known { // values repeat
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
		var some []touch // the nth of each time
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

// moment is by when a search ends that only may help.
func (l *limit) moment() time.Time { return earlier(time.Now().Add(200*time.Millisecond), l.deadline) }

// disordered reports whether some operations of a key have no linearization that keeps touches, which are
// those of all operations, in order.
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

// together tells of operations of several clients at one time that cannot all be in order, and of
// as few as will do, as far as there is time.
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

// on gives a conflict that was found on a clock the times of the history.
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
