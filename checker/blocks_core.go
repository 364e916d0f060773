package checker

import (
	"slices"
	"strings"

	"brownout/internal/history"
)

// finishCollisions adds the operations of the recorded collisions to the engine's result.
func (e *blockEngine) tell() {
	if e.collided == 0 {
		return
	}
	if around := e.complete(e.hits); around != nil {
		e.bad.around = around
		e.bad.more = max(e.collided-maxCollisions, 0)
	}
}

// recordCollision records that blocks a and b must each precede the other.
func (e *blockEngine) collision(a, b span) {
	// A single wrong read makes its block collide with every block that it spans. Count that as one contradiction.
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
		if x.root == 0 { // version 0 exists before any operation, so include the chain from its start
			is = append(is, e.ancestry(0, e.facts[last].version())...)
			continue
		}
		is = append(is, e.path(first, e.facts[last].version())...)
	}
	e.hits = append(e.hits, is...)
	e.illegal("two versions would each have to precede the other", is...)
}

// orderByVersion takes one or two operations of the chain that starts at root, and returns them in the order of their
// versions.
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

// unwrittenValueCore returns operation i, which found a value that no operation wrote, and the writes that could be
// parts of that value.
func (e *blockEngine) strange(i int32) []op {
	if e.words == nil {
		return e.pick([]int32{i})
	}
	is, other := e.makers(i)
	if other >= 0 { // the contradiction is that other found one of the elements in a different position
		more, _ := e.makers(other)
		is = append(is, more...)
	}
	return unique(e.pick(is))
}

// writersOfFoundValue returns operation i and the writers of the parts of the value that it found or expected. other is
// an operation that found one of those parts after a different predecessor, or -1.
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

// Limits on the number of operations in a counterexample, and in the set that is searched for one.
const (
	maxWhole  = 200
	maxAround = 20_000
)

// lacksPredecessor reports whether operation i is a swap or an append whose predecessor's writer is not in core. The
// contradiction then does not depend on which version i was applied to.
func (e *blockEngine) relaxed(i int32, core map[int32]bool) bool {
	if !e.facts[i].writes {
		return false
	}
	x := &e.versions[e.facts[i].wrote]
	return x.linked && x.pred != 0 && !core[e.versions[x.pred].writer]
}

// buildCore extends the given operations to a history that is not linearizable by itself. It adds the writers of
// predecessor versions until it has maxOps operations. A swap or an append whose predecessor is left out is replaced by
// a put of the resulting value, which is a weaker constraint.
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

// withAncestors returns the given operations and all writes that their versions derive from. It returns nil if the
// result reaches maxRelevantOps.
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

// closure returns the given operations, the writers of the versions that they read, and the witnesses of appends and of
// writes with an unknown outcome. While the set is smaller than maxOps, it also adds the writers of predecessor
// versions.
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
			is = append(is, w) // a read without its write would be a different contradiction
		}
		if x := &e.versions[v]; x.linked && x.pred != 0 && len(in) < most {
			is = append(is, e.versions[x.pred].writer)
		}
		if o := &e.ops[i]; o.writes() && (!o.completed() || o.Kind == history.Append && e.versions[v].linked) {
			is = append(is, e.witnesses(v)...) // these prove that the write took effect, and after which version
		}
	}
	return in
}

// fullValue returns the key's whole value at version v: the base and all appended elements.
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
