package checker

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"sort"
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
// If values repeat, a violation that needs the order of several clients at one timestamp is left to a search. If that
// search exceeds the budget, the key is undecided.

// maxFineClocks limits how often a key is checked again with subdivided timestamps (see [fineClock]).
const maxFineClocks = 32

// A fineClock divides each distinct timestamp of a history into several ticks, so that operations with equal timestamps
// can be ordered.
type fineClock struct {
	times             []int64 // the history's distinct timestamps, in ascending order
	ticksPerTimestamp int64   // the number of ticks per timestamp
}

// historyTime converts tick t back to the history's timestamp. It returns t unchanged if c is nil or t is out of range.
func (c *fineClock) historyTime(t int64) int64 {
	if c == nil || t < 0 || t/c.ticksPerTimestamp >= int64(len(c.times)) {
		return t
	}
	return c.times[t/c.ticksPerTimestamp]
}

// backToBackClients is the set of clients that may have called an operation at the timestamp at which their previous
// operation returned.
type backToBackClients struct {
	allClients bool
	clients    map[int]bool
}

func (t *backToBackClients) add(client int) {
	if t.clients == nil {
		t.clients = map[int]bool{}
	}
	t.clients[client] = true
}

// A backToBackRun is a sequence of one client's operations on one key, each of which was called at the timestamp at
// which the previous one returned.
type backToBackRun struct {
	timestamp int64
	ops       []int32
}

// findBackToBackRuns returns a key's sequences of operations that one client ran with no time in between, sorted by
// time and then by client number. It returns nil if their order cannot affect the verdict.
func findBackToBackRuns(k *keyHistory, backToBack backToBackClients) []backToBackRun {
	if !backToBack.allClients && len(backToBack.clients) == 0 {
		return nil
	}
	order := []int32{}
	for i := range k.ops {
		if backToBack.allClients || backToBack.clients[k.ops[i].Client] {
			order = append(order, int32(i))
		}
	}
	slices.SortStableFunc(order, func(a, b int32) int {
		x, y := &k.ops[a], &k.ops[b]
		return cmp.Or(cmp.Compare(x.Client, y.Client), cmp.Compare(x.Call, y.Call), cmp.Compare(x.Return, y.Return),
			cmp.Compare(unknownSortKey(x.Op), unknownSortKey(y.Op)))
	})
	var out []backToBackRun
	matters := false
	for n := 1; n < len(order); n++ {
		a, b := &k.ops[order[n-1]], &k.ops[order[n]]
		if a.Client != b.Client || a.Return != b.Call || !a.completed() {
			continue
		}
		if t := len(out) - 1; t >= 0 && out[t].timestamp == b.Call && out[t].ops[len(out[t].ops)-1] == order[n-1] {
			out[t].ops = append(out[t].ops, order[n])
		} else {
			out = append(out, backToBackRun{b.Call, []int32{order[n-1], order[n]}})
		}
		// The order does not matter for a read that found the state that the previous operation left.
		matters = matters || b.mayWrite() || !b.observesState() || a.Blind || a.Kind == history.Append ||
			!equalValues(stateAfter(a), b.Result)
	}
	if !matters {
		return nil
	}
	slices.SortStableFunc(out, func(a, b backToBackRun) int { return cmp.Compare(a.timestamp, b.timestamp) })
	return out
}

// convertToFineClock returns a copy of a key's history on a finer clock, on which the operations of each given run do
// not overlap.
func convertToFineClock(k *keyHistory, runs []backToBackRun) (*keyHistory, *fineClock) {
	c := &fineClock{ticksPerTimestamp: 2}
	see := func(o *history.Op) { c.times = append(c.times, o.Call, o.Return) }
	for i := range k.ops {
		see(k.ops[i].Op)
	}
	for _, o := range k.failedOps {
		see(o)
	}
	slices.Sort(c.times)
	c.times = slices.Compact(c.times)
	for _, t := range runs {
		c.ticksPerTimestamp = max(c.ticksPerTimestamp, int64(len(t.ops)))
	}
	first := func(t int64) int64 {
		n, _ := slices.BinarySearch(c.times, t)
		return int64(n) * c.ticksPerTimestamp
	}
	fine := func(o *history.Op) *history.Op {
		f := *o
		f.Call, f.Return = first(o.Call), first(o.Return)+c.ticksPerTimestamp-1
		return &f
	}
	out := *k
	out.ops = make([]op, len(k.ops))
	out.failedOps = make([]*history.Op, len(k.failedOps))
	for i := range k.ops {
		out.ops[i] = op{fine(k.ops[i].Op), timeNever}
	}
	for i, o := range k.failedOps {
		out.failedOps[i] = fine(o)
	}
	for _, t := range runs {
		for n, i := range t.ops {
			o := out.ops[i]
			if n > 0 {
				o.Call = first(t.timestamp) + int64(n)
			}
			if n+1 < len(t.ops) {
				o.Return = first(t.timestamp) + int64(n)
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
func checkKey(k *keyHistory, l *checkBudget, backToBack backToBackClients) keyResult {
	all := findBackToBackRuns(k, backToBack)
	if len(all) == 0 {
		return checkKeyByTimes(k, l)
	}
	linearizable, known := decideWithClientOrder(k, all)
	if !known { // the values are not unique
		linearizable = l.passesOnOneClock(segment{ops: k.ops}, all)
	}
	if linearizable {
		return checkKeyByTimes(k, l)
	}
	a := keyResult{verdict: OK}
	for n := range maxFineClocks {
		var runs []backToBackRun // the nth sequence of back-to-back operations at each timestamp
		for i := range all {
			if i >= n && all[i-n].timestamp == all[i].timestamp &&
				(i == n || all[i-n-1].timestamp != all[i].timestamp) {
				runs = append(runs, all[i])
			}
		}
		if len(runs) == 0 || l.ctx.Err() != nil {
			break
		}
		fine, c := convertToFineClock(k, runs)
		a = checkKeyByTimes(fine, l.withClock(c))
		if a.verdict == Illegal {
			a.conflict.restoreTimes(k, c)
		}
		if a.verdict != OK {
			return a
		}
	}

	if !known {
		return l.searchClientOrders(k, all, a)
	}
	a.verdict = Illegal
	a.withoutSearch = true
	a.conflict = l.clientOrderConflict(k, all, segment{ops: k.ops})
	return a
}

// passesOnOneClock reports whether a short search finds a linearization on a clock that orders all runs at once. That
// clock adds too many constraints, so false proves nothing.
func (cb *checkBudget) passesOnOneClock(p segment, runs []backToBackRun) bool {
	strict, _ := convertToFineClock(&keyHistory{ops: p.ops}, runs)
	sortOps(strict.ops)
	d, _ := decideSegment(segment{p.initialState, strict.ops}, cb, cb.shortDeadline())
	return d.verdict == OK
}

// searchClientOrders completes the result a of a key with repeated values that is linearizable on each fine clock.
func (cb *checkBudget) searchClientOrders(k *keyHistory, all []backToBackRun, a keyResult) keyResult {
	for p, runs := range segmentsWithRuns(k, all) {
		within := runsWithin(k.ops, runs, p.ops)
		if !shareTimestamp(runs) || cb.passesOnOneClock(p, within) {
			continue
		}

		a.withoutSearch = false
		switch cb.decideClientOrder(p, within, cb.deadline) {
		case Illegal:
			a.verdict = Illegal
			a.conflict = cb.clientOrderConflict(k, runs, p)
			return a
		case Unknown:
			a.verdict = Unknown
			a.undecidedReason = fmt.Sprintf("the search for the clients' order at equal timestamps ran out of time "+
				"or memory at %d operations, up to %d concurrent", len(p.ops), maxConcurrency(p.ops))
			if cb.exhausted() {
				return a
			}
		}
	}
	return a
}

// segmentsWithRuns yields the segments of a key, each with those of the key's runs that lie in it. Segments end at
// instants without an operation, so no run spans two of them. k does not change.
func segmentsWithRuns(k *keyHistory, runs []backToBackRun) iter.Seq2[segment, []backToBackRun] {
	return func(yield func(segment, []backToBackRun) bool) {
		ops := slices.Clone(k.ops)
		sortOps(ops)
		if slices.ContainsFunc(ops, func(o op) bool { return !o.completed() }) { // pruning indexes all values
			ops, _, _, _ = pruneUnknownWrites(ops)
		}

		for _, p := range splitIntoSegments(ops, minSegmentOps) {
			n := sort.Search(len(runs), func(i int) bool { return runs[i].timestamp > p.ops[len(p.ops)-1].Call })
			if !yield(p, runs[:n]) {
				return
			}
			runs = runs[n:]
		}
	}
}

// shareTimestamp reports whether two of the sorted runs have the same timestamp. If not, one fine clock is exact.
func shareTimestamp(runs []backToBackRun) bool {
	for i := 1; i < len(runs); i++ {
		if runs[i-1].timestamp == runs[i].timestamp {
			return true
		}
	}
	return false
}

// shortDeadline returns the deadline for an optional search: 200 ms from now, or the end of the budget if that is
// earlier.
func (cb *checkBudget) shortDeadline() time.Time {
	return earlierTime(time.Now().Add(200*time.Millisecond), cb.deadline)
}

// runsWithin returns the parts of the runs that lie in subset. It converts their indexes from all to subset.
func runsWithin(all []op, runs []backToBackRun, subset []op) (within []backToBackRun) {
	if len(runs) == 0 {
		return nil
	}

	at := make(map[*history.Op]int32, len(subset))
	for i := range subset {
		at[subset[i].Op] = int32(i)
	}

	for _, t := range runs {
		part := backToBackRun{timestamp: t.timestamp}
		for _, i := range t.ops {
			if index, found := at[all[i].Op]; found {
				part.ops = append(part.ops, index)
			}
		}
		if len(part.ops) > 1 {
			within = append(within, part)
		}
	}
	return within
}

// decideClientOrder decides whether p has a linearization that keeps the operations of each of its runs in order.
func (cb *checkBudget) decideClientOrder(p segment, runs []backToBackRun, until time.Time) Verdict {
	k := keyHistory{ops: p.ops}
	for i := range p.ops {
		if p.ops[i].mayWrite() {
			k.numWrites++
		}
		k.hasAppends = k.hasAppends || p.ops[i].Kind == history.Append
		k.hasCASWithoutResult = k.hasCASWithoutResult || p.ops[i].Blind
	}
	if p.initialState == nil { // the block engine starts from an absent key
		if linearizable, known := decideWithClientOrder(&k, runs); linearizable {
			return OK
		} else if known {
			return Illegal
		}
	}

	order := newClientOrder(p.ops, runs)
	return cb.steps.decide(p, func(step segment) decision { return cb.searchAsFallback(step, order, until) }).verdict
}

// A clientOrder maps the ID of an operation to the ID of the previous operation in its run.
type clientOrder map[int64]int64

// newClientOrder returns the order of the runs, whose indexes refer to ops.
func newClientOrder(ops []op, runs []backToBackRun) clientOrder {
	order := clientOrder{}
	for _, t := range runs {
		for i := 1; i < len(t.ops); i++ {
			order[ops[t.ops[i]].ID] = ops[t.ops[i-1]].ID
		}
	}
	return order
}

// predecessors returns, for each of ops, the index of the previous operation in its run, or -1 if ops lacks that.
func (order clientOrder) predecessors(ops []op) []int32 {
	before := slices.Repeat([]int32{-1}, len(ops))
	if len(order) == 0 {
		return before
	}

	indexByID := make(map[int64]int32, len(ops))
	for i := range ops {
		indexByID[ops[i].ID] = int32(i)
	}
	for i := range ops {
		previous, hasPrevious := order[ops[i].ID]
		if index, found := indexByID[previous]; hasPrevious && found {
			before[i] = index
		}
	}
	return before
}

// violatesClientOrder reports whether a short search proves that p, a part of a key's operations, has no linearization
// that keeps the runs in order. The indexes in runs refer to the slice all.
func (cb *checkBudget) violatesClientOrder(all []op, runs []backToBackRun, p segment) bool {
	return cb.decideClientOrder(p, runsWithin(all, runs, p.ops), cb.shortDeadline()) == Illegal
}

// clientOrderConflict describes a violation in which operations with equal timestamps cannot be ordered so that every
// client's own order is kept. It shrinks the counterexample p for up to 500 ms.
func (cb *checkBudget) clientOrderConflict(k *keyHistory, runs []backToBackRun, p segment) Conflict {
	stop := earlierTime(time.Now().Add(500*time.Millisecond), cb.deadline)
	illegal := func(subset []op) bool {
		return len(subset) > 0 && cb.violatesClientOrder(k.ops, runs, segment{p.initialState, subset})
	}
	ops := slices.Clone(p.ops)
	sortOps(ops)
	ops = minimizeOps(ops, newValueIndex(ops), illegal,
		func() bool { return cb.ctx.Err() != nil || time.Now().After(stop) })
	ops = ops[:min(len(ops), maxCounterexampleOps)]
	c := Conflict{Key: k.key, Label: "not linearizable"}
	for i := range ops {
		c.Ops = append(c.Ops, ops[i].ID)
		c.Core = append(c.Core, *ops[i].Op)
		if ops[i].completed() {
			c.At = max(c.At, ops[i].Return)
		}
	}
	c.Text = cb.describeCounterexample(k.key, k.initialState(p.initialState),
		diagnosis{text: "some operations have equal timestamps, and they conflict if each client's order is kept"}, ops)
	return c
}

// restoreTimes converts the times of a conflict from the ticks of clock c back to the recorded times.
func (x *Conflict) restoreTimes(k *keyHistory, c *fineClock) {
	x.At = c.historyTime(x.At)
	byID := map[int64]*history.Op{}
	for i := range k.ops {
		byID[k.ops[i].ID] = k.ops[i].Op
	}
	for _, o := range k.failedOps {
		byID[o.ID] = o
	}
	for i := range x.Core {
		x.Core[i] = *byID[x.Core[i].ID]
	}
}
