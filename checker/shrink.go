package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/history"
)

// shrinkCounterexample reduces an illegal part of a key's history to a small illegal history by delta debugging (Zeller
// and Hildebrandt 2002): it removes operations as long as the rest stays illegal. Every step only relaxes constraints
// (see [removeWithDependents]), so the reduction itself cannot introduce a violation. done is false if the time ran out
// first.
func shrinkCounterexample(k *keyHistory, p segment, l *checkBudget) (c Conflict, done bool) {
	stop := earlierTime(time.Now().Add(min(time.Duration(max(l.explainTimeLeft.Load(), 0)), time.Second)), l.deadline)
	defer func(start time.Time) { l.explainTimeLeft.Add(-int64(time.Since(start))) }(time.Now())
	illegal := func(ops []op) bool {
		now := time.Now()
		if len(ops) == 0 || now.After(stop) {
			return false
		}
		until := now.Add(200 * time.Millisecond)
		if until.After(stop) {
			until = stop
		}
		d, _ := decideSegment(segment{p.initialState, ops}, l, until)
		return d.verdict == Illegal
	}
	ops, at := shortestIllegalPrefix(p.ops, illegal)
	known := ops
	ops = minimizeOps(ops, newValueIndex(k.ops), illegal,
		func() bool { return l.ctx.Err() != nil || time.Now().After(stop) })
	g := l.diagnose(p.initialState, known, at)
	c = Conflict{
		Key: k.key, Label: g.label, At: at,
		Text: l.describeCounterexample(k.key, k.initialState(p.initialState), g, ops),
	}
	for i := range ops {
		c.Ops = append(c.Ops, ops[i].ID)
	}
	return c, time.Now().Before(stop)
}

// unshrunkConflict builds a conflict from the counterexample in r, without shrinking it.
func (cb *checkBudget) unshrunkConflict(k *keyHistory, r blockResult) Conflict {
	c := Conflict{Key: k.key, Label: "not linearizable"}
	byID := map[int64]*history.Op{}
	for i := range k.ops {
		byID[k.ops[i].ID] = k.ops[i].Op
	}
	ops := make([]op, len(r.counterexample))
	for i := range r.counterexample {
		ops[i] = r.counterexample[i]
		// use the original operation, since the counterexample may have turned it into a put
		ops[i].Op = byID[ops[i].ID]
		c.Ops = append(c.Ops, ops[i].ID)
		if ops[i].completed() {
			c.At = max(c.At, ops[i].Return)
		}
	}
	c.Text = cb.describeCounterexample(k.key, k.initialState(nil), diagnosis{}, ops)
	return c
}

// initialState returns the state to report as the start of a counterexample, for a segment that starts from init. The
// key's initial value may come from a synthetic write, which the counterexample need not contain.
func (k *keyHistory) initialState(init *string) *string {
	if init != nil || slices.ContainsFunc(k.ops, func(o op) bool { return o.isDeleteToAbsent() }) {
		return init
	}
	if at := slices.IndexFunc(k.ops, func(o op) bool { return o.Client < 0 }); at >= 0 {
		return k.ops[at].Value
	}
	return nil
}

func (f messageFormatter) describeOp(o *op) string {
	var b strings.Builder
	b.WriteString(f.opName(o))
	if o.Kind == history.CAS {
		fmt.Fprintf(&b, " %s→%s", f.formatWritten(o.Expect), f.formatWritten(o.Value))
	} else if o.Value != nil {
		fmt.Fprintf(&b, " %s", f.formatWritten(o.Value))
	}
	if o.observesState() {
		fmt.Fprintf(&b, " found %s", f.formatFound(o.Result))
	}
	if o.completed() && o.Kind == history.CAS && !o.Swapped {
		b.WriteString(", not swapped")
	}
	return b.String()
}

// shortestIllegalPrefix returns the shortest illegal prefix of a history, and the time at which it ends. Writes that
// are in flight at that time get an unknown outcome. A history is linearizable only if all its prefixes are (Herlihy
// and Wing 1990).
func shortestIllegalPrefix(ops []op, illegal func([]op) bool) ([]op, int64) {
	var ends []int64
	for i := range ops {
		if ops[i].completed() {
			ends = append(ends, ops[i].Return)
		}
	}
	slices.Sort(ends)
	n, _ := slices.BinarySearchFunc(ends, true, func(t int64, _ bool) int {
		if illegal(historyPrefixAt(ops, t)) {
			return 0
		}
		return -1
	})
	if n >= len(ends) { // no prefix was proven illegal, because the callback ran out of time
		return ops, ends[len(ends)-1]
	}
	return historyPrefixAt(ops, ends[n]), ends[n]
}

// historyPrefixAt returns the history as it was known at time t. Writes that are in flight at t get an unknown outcome,
// and reads that are in flight are left out.
func historyPrefixAt(ops []op, t int64) []op {
	var out []op
	for _, o := range ops {
		switch {
		case o.Call > t:
		case o.Return <= t && o.completed():
			out = append(out, o)
		case o.mayWrite():
			open := *o.Op
			open.Outcome = history.Unknown
			open.Result = nil
			open.Swapped = false
			out = append(out, op{&open, timeNever})
		}
	}
	return out
}

// minimizeOps removes as many operations as it can while the rest stays illegal. It stops early if timedOut returns
// true.
func minimizeOps(ops []op, w *valueIndex, illegal func([]op) bool, timedOut func() bool) []op {
	for size := (len(ops) + 1) / 2; size > 0; {
		smaller := false
		for at := 0; at < len(ops) && !timedOut(); {
			rest := removeWithDependents(ops, at, min(at+size, len(ops)), w)
			if len(rest) < len(ops) && illegal(rest) {
				ops = rest
				smaller = true
				continue
			}
			at += size
		}
		if !smaller || size > len(ops) {
			size /= 2
		}
	}
	slices.SortFunc(ops, func(a, b op) int { return cmp.Or(cmp.Compare(a.Call, b.Call), cmp.Compare(a.ID, b.ID)) })
	return ops
}

// removeWithDependents removes ops[from:to]. With each write, it also removes every operation that observed or expected
// the write's value.
//
// This only relaxes the history. In a linearization of the whole history, no remaining operation depends on a state
// that contains the removed value, so deleting the removed operations gives a linearization of the rest. Other writes
// of the same value can stay, since no remaining operation observes them. Writes that cannot be identified by their
// value are never removed. A rejected cas that returned no value may depend on any write, so every such cas is removed
// if any write is.
func removeWithDependents(ops []op, from, to int, w *valueIndex) []op {
	removed := map[string]bool{}
	drop := make([]bool, len(ops))
	take := func(i int) {
		o := &ops[i]
		if o.mayWrite() {
			if w.hasEmptyValue || o.Value == nil {
				return
			}
			removed[*o.Value] = true
		}
		drop[i] = true
	}
	for i := from; i < to; i++ {
		take(i)
	}
	for i := range ops {
		drop[i] = drop[i] || (len(removed) > 0 && ops[i].Blind)
	}
	for changed := true; changed; {
		changed = false
		for i := range ops {
			o := &ops[i]
			if drop[i] || (!w.containsAnyPart(o.Result, removed) && !w.containsAnyPart(o.Expect, removed)) {
				continue
			}
			take(i)
			changed = true
		}
	}
	out := make([]op, 0, len(ops))
	for i := range ops {
		if !drop[i] {
			out = append(out, ops[i])
		}
	}
	return out
}

// containsAnyPart reports whether value v may contain a part that is in removed.
func (i *valueIndex) containsAnyPart(v *string, removed map[string]bool) bool {
	return slices.ContainsFunc(i.parse(v).parts, func(part string) bool { return removed[part] })
}
