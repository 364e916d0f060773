package checker

import (
	"math"
	"slices"

	"brownout/internal/history"
)

// A block is one version of a key: the state from the write that made it to
// the next write. In any linearization it is one stretch of time, in which its
// write comes first. first is the operation of the block with the earliest
// return, last the one with the latest call; the version held from the one to
// the other at least.
//
// (Zones of Gibbons and Korach 1997, Golab, Li and Shah 2011, with a version
// named by its write instead of its value.)
type block struct {
	writer      *op // nil for the initial version
	first, last *op // nil for an initial version that no read observed
	f, s        int64
	ops         []*op       // all of them
	next        []*op       // writes known to follow immediately
	proof       map[*op]*op // of next, the read that shows it; a cas shows it itself
}

func (b *block) add(o *op) {
	if o.ret < b.f || b.first == nil && b.f != math.MinInt64 {
		b.f = o.ret
		b.first = o
	}
	if o.Call > b.s || b.last == nil {
		b.s = o.Call
		b.last = o
	}
	b.ops = append(b.ops, o)
}

// after returns the operation of the block that was called first after t, other than not.
func (b *block) after(t int64, not *op) *op {
	var first *op
	for _, o := range b.ops {
		if o != not && o.Call > t && (first == nil || o.Call < first.Call) {
			first = o
		}
	}
	return first
}

// build collects the versions, who observed them, and which follow each other.
func (f *finder) build() {
	add := func(b *block) {
		f.blocks[b.writer] = b
		f.order = append(f.order, b)
	}
	if !f.w.bare { // else absent is no single version
		add(&block{f: math.MinInt64, s: math.MinInt64})
	}
	for i := range f.ops {
		if o := &f.ops[i]; o.writes() && o.ret != never {
			add(&block{writer: o, f: never, s: math.MinInt64})
		}
	}
	parsed := map[string]bool{}
	for i := range f.ops {
		o := &f.ops[i]
		if f.outOfTime() {
			return
		}
		if o.observes() {
			if b := f.version(o.Result); b != nil {
				b.add(o)
			}
			f.adjacent(o, parsed)
		}
		if o.Kind == history.CAS && o.writes() && o.ret != never {
			if b := f.version(o.Expect); b != nil {
				b.next = append(b.next, o)
			}
		}
	}
	for _, b := range f.order { // after the observers, so that they are preferred as witnesses
		if b.writer != nil {
			b.add(b.writer)
		}
	}
}

// adjacent notes which append follows which version, from one value found.
func (f *finder) adjacent(reader *op, done map[string]bool) {
	found := reader.Result
	if found == nil || len(f.w.elem) == 0 || done[*found] {
		return
	}
	done[*found] = true
	p := f.w.parse(found)
	if p.ways != 1 {
		return
	}
	at := f.blocks[nil]
	for n, v := range p.words {
		i, only := f.w.owner(v)
		if !only {
			return
		}
		o := &f.ops[i]
		if (n > 0 || !p.based) && at != nil && !slices.Contains(at.next, o) {
			at.next = append(at.next, o)
			if at.proof == nil {
				at.proof = map[*op]*op{}
			}
			at.proof[o] = reader
		}
		at = f.blocks[o]
		if at == nil {
			return
		}
	}
}
