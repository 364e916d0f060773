package checker

import (
	"math"
	"slices"

	"brownout/internal/history"
)

// A block is one version of a key, as the conflict rules see it: the state from one write to the next. In any
// linearization it is a single time interval that starts with its write. minReturnOp is the block's operation with the
// earliest return, and maxCallOp the one with the latest call. The version was current at least from that return to
// that call.
//
// (Blocks are the zones of Gibbons and Korach 1997 and of Golab, Li and Shah 2011, except that a version is identified
// by its write instead of its value.)
type block struct {
	writer      *op // nil for the initial version
	first, last *op // nil for an initial version that no read observed
	f, s        int64
	ops         []*op       // the write and all reads of the version
	next        []*op       // the writes that are known to follow this version directly
	proof       map[*op]*op // by successor: the read that proves the succession; a cas needs none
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

// firstCalledAfter returns the block's first operation that was called after t, ignoring except. It returns nil if
// there is none.
func (b *block) after(t int64, not *op) *op {
	var first *op
	for _, o := range b.ops {
		if o != not && o.Call > t && (first == nil || o.Call < first.Call) {
			first = o
		}
	}
	return first
}

// buildBlocks creates a block for each version, and records the version's readers and direct successors.
func (f *finder) build() {
	add := func(b *block) {
		f.blocks[b.writer] = b
		f.order = append(f.order, b)
	}
	if !f.w.bare { // otherwise the absent state is not a unique version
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
	for _, b := range f.order { // add the writers last, so that readers win ties as witnesses
		if b.writer != nil {
			b.add(b.writer)
		}
	}
}

// linkAppends records which append follows which version, according to the value that reader found. done holds the
// values that were already processed.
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
