package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/history"
)

// Where a value was written more than once, a read does not name its write. It is wrong for
// certain all the same if whoever may have written what it found had returned before
// something else was there, and that before the read was called. That needs no search, and
// most of what is wrong with the registers of other tools, into which few different values
// are written, is of this kind.

// left returns the state that an operation leaves.
func left(o *op) *string {
	if o.writes() {
		return o.Value
	}
	return o.Result
}

// recent holds, of the operations that it was given, the one that was called last, and the one
// that was called last of those that left another state.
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

// not returns the one that was called last of those that did not leave v.
func (r *recent) not(v *string) *op {
	if r.first != nil && equal(left(r.first), v) {
		return r.other
	}
	return r.first
}

// writers are those of one value, in the order of their calls; last is, of those up to each
// place, the one that returned last.
type writers struct{ all, last []*op }

func (w *writers) add(o *op) {
	last := o
	if n := len(w.last); n > 0 && w.last[n-1].ret > o.ret {
		last = w.last[n-1]
	}
	w.all = append(w.all, o)
	w.last = append(w.last, last)
}

// repeated finds reads that no write of what they found explains, where there are several.
func (f *finder) repeated() {
	if len(f.w.elem) > 0 { // what was found may be made in many ways
		f.fewer()
		return
	}
	of := map[string]*writers{}
	var deletes writers
	var done []*op // what was completed, in the order of returns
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
	refused := map[string]*op{} // by what was not there, a swap that was told so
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
		if by == nil || len(by.all) < 2 && z.Result != nil || len(by.all) == 0 { // told by other rules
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

// over tells of z, which found what n wrote, the last of whom to return was since, although
// b had then found or written something else.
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

// fewer finds reads of a list that lack an element which was appended several times: it is there fewer
// times than it had been appended when the read was called. Only where clients do nothing but
// append, so that nothing goes away.
func (f *finder) fewer() {
	appends := map[string][]*op{} // those that had certainly taken effect by their return, in that order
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
