package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/history"
)

// This file has the conflict rules for values that are written more than once, so that a read does not identify its
// write. Such a read is still certainly wrong if all possible writers of its value returned before the key held a
// different value, and the key held that value before the read was called. Proving this needs no search. It covers most
// violations in the register histories of other tools, which write only a few distinct values.

// stateAfter returns the key's value after an operation: the value that it wrote, or else the value that it found.
func left(o *op) *string {
	if o.writes() {
		return o.Value
	}
	return o.Result
}

// A latestOps tracks two of the operations added to it: the one that was called last, and the last-called one among
// those that left a different state than that one.
type recent struct{ first, other *op }

func (r *recent) add(o *op) {
	switch {
	case r.first == nil:
		r.first = o
	case equal(left(o), left(r.first)):
		if o.Call > r.first.Call {
			r.first = o
		}
	case o.Call > r.first.Call:
		r.first, r.other = o, r.first
	case r.other == nil || o.Call > r.other.Call:
		r.other = o
	}
}

// latestExcept returns the last-called operation that left a state other than v, or nil.
func (r *recent) not(v *string) *op {
	if r.first != nil && equal(left(r.first), v) {
		return r.other
	}
	return r.first
}

// A valueWriters lists the writes of one value. all is in call order, and lastReturned[i] is the write in all[:i+1]
// that returned last.
type writers struct{ all, last []*op }

func (w *writers) add(o *op) {
	last := o
	if n := len(w.last); n > 0 && w.last[n-1].ret > o.ret {
		last = w.last[n-1]
	}
	w.all = append(w.all, o)
	w.last = append(w.last, last)
}

// findRepeatedValueConflicts finds reads of a repeatedly written value that none of its writes can explain.
func (f *finder) repeated() {
	if len(f.w.elem) > 0 { // with appends, an observed value can have many derivations
		f.fewer()
		return
	}
	of := map[string]*writers{}
	var deletes writers
	var done []*op // the completed operations, sorted by return time below
	for i := range f.ops {
		o := &f.ops[i]
		if o.completed() {
			done = append(done, o)
		}
		switch {
		case !o.writes():
		case o.bare():
			deletes.add(o)
		default:
			if of[*o.Value] == nil {
				of[*o.Value] = &writers{}
			}
			of[*o.Value].add(o)
		}
	}
	slices.SortStableFunc(done, func(a, b *op) int { return cmp.Compare(a.ret, b.ret) })
	var puts, seen recent
	refused := map[string]*op{} // by expected value: the last-called blind cas that was refused
	for i := range f.ops {
		z := &f.ops[i]
		if f.outOfTime() {
			return
		}
		for ; len(done) > 0 && done[0].ret < z.Call; done = done[1:] {
			switch o := done[0]; {
			case o.Blind && o.Expect != nil:
				if r := refused[*o.Expect]; r == nil || o.Call > r.Call {
					refused[*o.Expect] = o
				}
			case o.Blind:
			default:
				seen.add(o)
				if o.Kind == history.Put || o.Kind == history.Delete {
					puts.add(o)
				}
			}
		}
		if !z.observes() || z.writes() && equal(z.Value, z.Result) {
			continue
		}
		by := &deletes
		since := (*op)(nil)
		if z.Result != nil {
			by = of[*z.Result]
		}
		// the rules for unique values cover this read
		if by == nil || len(by.all) < 2 && z.Result != nil || len(by.all) == 0 {
			continue
		}
		n, _ := slices.BinarySearchFunc(by.all, z.Return+1, func(o *op, t int64) int { return cmp.Compare(o.Call, t) })
		if n == 0 && z.Result != nil {
			if !f.full() {
				f.conflict("read from the future", fmt.Sprintf("%s found %s before it was written, first by %s", f.who(z), f.saw(z.Result), f.who(by.all[0])), by.all[0].Call, z, by.all[0])
			}
			continue
		}
		if n > 0 {
			since = by.last[n-1]
		}
		blocks := []*op{puts.not(z.Result), seen.not(z.Result)}
		if z.Result != nil {
			blocks = append(blocks, refused[*z.Result])
		}
		for _, b := range blocks {
			if b != nil && (since == nil || since.ret < b.Call) && !f.full() {
				f.over(z, since, b, n)
				break
			}
		}
	}
}

// reportOverwrittenValue reports that z found a value after operation b had found or written a different one. n writes
// of z's value were called before z returned, and lastWriter is the one that returned last.
func (f *finder) over(z, since, b *op, n int) {
	label := labelBackwards
	what := fmt.Sprintf("%s had found %s", f.who(b), f.saw(left(b)))
	switch {
	case b.Blind:
		label = labelStale
		what = fmt.Sprintf("%s had been rejected because the value was not %s", f.who(b),
			f.show(b.Expect))
	case b.writes():
		label = labelStale
		what = f.did(b) + " had been acknowledged"
		if f.neverSeen(&block{writer: b, f: b.ret}, z) {
			label = lostLabel(b)
		}
	}
	if z.writes() {
		label = "lost update"
	}
	wrote, past := "wrote "+f.saw(z.Result), "written "+f.saw(z.Result)
	if z.Result == nil {
		wrote = "deleted the key"
		past = "deleted the key"
	}
	before := fmt.Sprintf("no operation had %s by then", past)
	switch {
	case n == 1:
		before = fmt.Sprintf("only op %d had %s by then, and it returned at %s, before that operation was called",
			since.ID, past, f.sec(since.ret))
	case n > 1:
		before = fmt.Sprintf("the %d operations that had %s by then all returned before that operation was called, "+
			"the last, op %d, at %s", n, past, since.ID, f.sec(since.ret))
	}
	f.conflict(label, fmt.Sprintf("%s found %s %s %s; %s", f.who(z), f.saw(z.Result), f.later(b.ret, z.Call), what, before), z.Return, z, since, b)
	if !b.Blind && b.writes() {
		f.markOvertaken(z, b)
	}
	f.arrows(fmt.Sprintf("an operation that %s before operation %d: %s", wrote, b.ID, before),
		fmt.Sprintf("operation %d before operation %d: it returned at %s, and the other was called at %s", b.ID, z.ID, f.sec(b.ret), f.sec(z.Call)))
}

// findMissingRepeatedAppends finds reads of a list that contain a repeated element fewer times than it had been
// appended when the read was called. It applies only if all writes are appends, so that no element can be removed.
func (f *finder) fewer() {
	appends := map[string][]*op{} // by element: the appends that certainly took effect, sorted by return below
	for i := range f.ops {
		switch o := &f.ops[i]; {
		case !o.writes():
		case o.Kind != history.Append:
			return
		case o.ret != never && len(f.w.owners[*o.Value]) > 1:
			appends[*o.Value] = append(appends[*o.Value], o)
		}
	}
	for _, by := range appends {
		slices.SortStableFunc(by, func(a, b *op) int { return cmp.Compare(a.ret, b.ret) })
	}
	for i := range f.ops {
		z := &f.ops[i]
		if len(appends) == 0 || f.outOfTime() {
			return
		}
		p := f.w.parse(z.Result)
		if !z.observes() || p.ways != 1 {
			continue
		}
		has := map[string]int{}
		for _, v := range p.words {
			has[v]++
		}
		for v, by := range appends {
			n, _ := slices.BinarySearchFunc(by, z.Call, func(o *op, t int64) int { return cmp.Compare(o.ret, t) })
			if n <= has[v] || f.full() {
				continue
			}
			label := "lost append"
			if slices.ContainsFunc(f.ops, func(o op) bool {
				return o.observes() && o.Result != nil && strings.Count(*o.Result, v) > has[v]
			}) {
				label = labelStale
			}
			f.conflict(label, fmt.Sprintf("%s found %s, which has %s %s, although it had been appended %s before, the last time by %s",
				f.who(z), f.saw(z.Result), f.show(&v), times(has[v]), times(n), f.who(by[n-1])), z.Return, append([]*op{z}, by[:n]...)...)
		}
	}
}

func times(n int) string {
	switch n {
	case 0:
		return "not at all"
	case 1:
		return "once"
	case 2:
		return "twice"
	}
	return fmt.Sprint(n, " times")
}
