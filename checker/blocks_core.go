package checker

import (
	"slices"
	"strings"

	"brownout/internal/history"
)

// tell ends the engine with the collisions that were found.
func (e *blockEngine) tell() {
	if e.collided == 0 {
		return
	}
	if around := e.complete(e.hits); around != nil {
		e.bad.around = around
		e.bad.more = max(e.collided-maxCollisions, 0)
	}
}

func (e *blockEngine) collision(a, b span) {
	// One wrong read makes its block collide with all that it reaches over: that
	// is one contradiction, not many.
	known := e.told[a.fOp] || e.told[b.fOp]
	e.told[a.fOp] = true
	e.told[b.fOp] = true
	if known {
		return
	}
	e.collided++
	if e.collided > maxCollisions {
		return
	}
	var is []int32
	for _, x := range []span{a, b} {
		if x.root < 0 {
			is = append(is, x.fOp)
			continue
		}
		ends := []int32{x.sOp}
		if x.fOp >= 0 {
			ends = append(ends, x.fOp)
		}
		first, last := e.stretch(x.root, ends)
		is = append(is, ends...)
		if x.root == 0 { // it begins before everything, whoever was first to look
			is = append(is, e.ancestry(0, e.facts[last].version())...)
			continue
		}
		is = append(is, e.path(first, e.facts[last].version())...)
	}
	e.hits = append(e.hits, is...)
	e.illegal("two versions would each have to precede the other", is...)
}

// stretch says which of a chain's operations is of its earliest, and which of its latest version.
func (e *blockEngine) stretch(root int32, is []int32) (first, last int32) {
	if len(is) == 1 {
		return is[0], is[0]
	}
	a, b := e.facts[is[0]].version(), e.facts[is[1]].version()
	for v := root; ; v = e.versions[v].succ {
		switch {
		case v == a:
			return is[0], is[1]
		case v == b:
			return is[1], is[0]
		case e.versions[v].succ == 0:
			return is[0], is[1]
		}
	}
}

// strange returns a read of a value that no operation wrote, and the writes that could be parts of that value.
func (e *blockEngine) strange(i int32) []op {
	if e.words == nil {
		return e.pick([]int32{i})
	}
	is, other := e.makers(i)
	if other >= 0 { // who found an element of it in another place: that is what contradicts
		more, _ := e.makers(other)
		is = append(is, more...)
	}
	return unique(e.pick(is))
}

// makers are an operation and those that wrote the words of what it found; other is one that found
// one of them elsewhere, or -1.
func (e *blockEngine) makers(i int32) (is []int32, other int32) {
	is = []int32{i}
	other = -1
	found := e.ops[i].Result
	if !e.ops[i].observes() {
		found = e.ops[i].Expect
	}
	p := e.words.parse(found)
	at := int32(0)
	for n, w := range p.words {
		id := e.ids.version(&w)
		if id == 0 {
			continue
		}
		x := &e.versions[id]
		is = append(is, x.writer)
		if other < 0 && (n > 0 || !p.based) && x.linked && x.pred != at && e.linker[id] != i {
			other = e.linker[id]
		}
		at = id
	}
	return is, other
}

func (e *blockEngine) pick(is []int32) (out []op) {
	for _, i := range is {
		out = append(out, e.ops[i])
	}
	return out
}

// Bounds of what is told of a contradiction: operations of a counterexample, and
// of what it is looked for in.
const (
	maxWhole  = 200
	maxAround = 20_000
)

// relaxed reports whether operation i of a core says nothing there of the version that it was
// made of: that is not in it.
func (e *blockEngine) relaxed(i int32, core map[int32]bool) bool {
	if !e.facts[i].writes {
		return false
	}
	x := &e.versions[e.facts[i].wrote]
	return x.linked && x.pred != 0 && !core[e.versions[x.pred].writer]
}

// core makes a history of some operations that is illegal by itself. A swap or an
// append whose predecessor is left out becomes the put of what it made, which
// constrains less; predecessors are taken in as far as so many operations go.
func (e *blockEngine) core(is []int32, most int) []op {
	in := e.closure(is, most)
	var out []op
	for i := range in {
		o := e.ops[i]
		if o.writes() {
			if x := &e.versions[e.facts[i].wrote]; x.linked && x.pred != 0 && !in[e.versions[x.pred].writer] {
				put := *o.Op
				put.Kind = history.Put
				put.Value = e.text(e.facts[i].wrote)
				put.Expect = nil
				put.Result = nil
				put.Swapped = false
				o.Op = &put
			}
		}
		out = append(out, o)
	}
	return unique(out)
}

// complete are operations with all that their versions are made of; nil if that is too much.
func (e *blockEngine) complete(is []int32) (out []op) {
	in := e.closure(is, maxAround)
	if len(in) >= maxAround {
		return nil
	}
	for i := range in {
		out = append(out, e.ops[i])
	}
	return unique(out)
}

// closure adds to operations those that show what they show, and up to so many
// that made what they are made of.
func (e *blockEngine) closure(is []int32, most int) map[int32]bool {
	in := map[int32]bool{}
	for len(is) > 0 {
		i := is[0]
		is = is[1:]
		if in[i] {
			continue
		}
		in[i] = true
		v := e.facts[i].version()
		if v < 0 {
			continue
		}
		if w := e.versions[v].writer; w >= 0 {
			is = append(is, w) // a read without its write would be another contradiction
		}
		if x := &e.versions[v]; x.linked && x.pred != 0 && len(in) < most {
			is = append(is, e.versions[x.pred].writer)
		}
		if o := &e.ops[i]; o.writes() && (!o.completed() || o.Kind == history.Append && e.versions[v].linked) {
			is = append(is, e.witnesses(v)...) // who shows that it took effect, and where
		}
	}
	return in
}

// text is the whole value of a version.
func (e *blockEngine) text(v int32) *string {
	var parts []string
	for {
		x := &e.versions[v]
		if x.writer < 0 {
			break
		}
		o := &e.ops[x.writer]
		parts = append(parts, *o.Value)
		if o.Kind != history.Append {
			break
		}
		v = x.pred
	}
	slices.Reverse(parts)
	whole := strings.Join(parts, "")
	return &whole
}

func unique(ops []op) []op {
	sortOps(ops)
	return slices.CompactFunc(ops, func(a, b op) bool { return a.Op == b.Op })
}
