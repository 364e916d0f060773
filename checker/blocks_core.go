package checker

import (
	"slices"
	"strings"

	"brownout/internal/history"
)

// attachCollisionOps adds the operations of the recorded ordering contradictions (collisions) to the engine's result.
func (e *blockEngine) attachCollisionOps() {
	if e.numCollisions == 0 {
		return
	}
	if relevant := e.withAncestors(e.collisionOps); relevant != nil {
		e.failure.relevantOps = relevant
		e.failure.omittedContradictions = max(e.numCollisions-maxCollisions, 0)
	}
}

// recordCollision records that blocks a and b must each precede the other.
func (e *blockEngine) recordCollision(a, b blockSpan) {
	// A single wrong read makes its block contradict every block that it spans. Count all of these as one
	// contradiction.
	known := e.collidedBlocks[a.minReturnOp] || e.collidedBlocks[b.minReturnOp]
	e.collidedBlocks[a.minReturnOp] = true
	e.collidedBlocks[b.minReturnOp] = true
	if known {
		return
	}
	e.numCollisions++
	if e.numCollisions > maxCollisions {
		return
	}
	var indexes []int32
	for _, x := range []blockSpan{a, b} {
		if x.root < 0 {
			indexes = append(indexes, x.minReturnOp)
			continue
		}
		ends := []int32{x.maxCallOp}
		if x.minReturnOp >= 0 {
			ends = append(ends, x.minReturnOp)
		}
		first, last := e.orderByVersion(x.root, ends)
		indexes = append(indexes, ends...)
		if x.root == 0 { // version 0 exists before any operation, so include the chain from its start
			indexes = append(indexes, e.writersBetween(0, e.packedOps[last].version())...)
			continue
		}
		indexes = append(indexes, e.writersFromOp(first, e.packedOps[last].version())...)
	}
	e.collisionOps = append(e.collisionOps, indexes...)
	e.recordContradiction("two versions would each have to precede the other", indexes...)
}

// orderByVersion takes one or two operations of the chain that starts at root, and returns them in the order of their
// versions.
func (e *blockEngine) orderByVersion(root int32, indexes []int32) (first, last int32) {
	if len(indexes) == 1 {
		return indexes[0], indexes[0]
	}
	a, b := e.packedOps[indexes[0]].version(), e.packedOps[indexes[1]].version()
	for v := root; ; v = e.versions[v].succ {
		switch {
		case v == a:
			return indexes[0], indexes[1]
		case v == b:
			return indexes[1], indexes[0]
		case e.versions[v].succ == 0:
			return indexes[0], indexes[1]
		}
	}
}

// unwrittenValueCounterexample returns operation i, which found a value that no operation wrote, and the writes that
// could be parts of that value.
func (e *blockEngine) unwrittenValueCounterexample(i int32) []op {
	if e.values == nil {
		return e.opsAt([]int32{i})
	}
	indexes, other := e.writersOfFoundValue(i)
	if other >= 0 { // another operation found one of the elements in a different position
		more, _ := e.writersOfFoundValue(other)
		indexes = append(indexes, more...)
	}
	return sortAndDeduplicate(e.opsAt(indexes))
}

// writersOfFoundValue returns operation i, and the writes that make up the value that i found or expected. If another
// operation found one of that value's elements at a different position, other is its index. Otherwise other is -1.
func (e *blockEngine) writersOfFoundValue(i int32) (indexes []int32, other int32) {
	indexes = []int32{i}
	other = -1
	found := e.ops[i].Result
	if !e.ops[i].observesState() {
		found = e.ops[i].Expect
	}
	p := e.values.parse(found)
	at := int32(0)
	for n, w := range p.parts {
		id := e.table.version(&w)
		x := &e.versions[id]
		indexes = append(indexes, x.writer)
		if other < 0 && (n > 0 || !p.hasBase) && x.hasPred && x.pred != at && e.predRevealedBy[id] != i {
			other = e.predRevealedBy[id]
		}
		at = id
	}
	return indexes, other
}

func (e *blockEngine) opsAt(indexes []int32) (out []op) {
	for _, i := range indexes {
		out = append(out, e.ops[i])
	}
	return out
}

// These constants limit the number of operations in a counterexample, and in the set that is searched for a
// counterexample.
const (
	maxCounterexampleOps = 200
	maxRelevantOps       = 20_000
)

// lacksPredecessor reports whether operation i is a cas or an append that modified a value whose write is not among the
// given operations (contradiction). These operations then contradict each other whichever value i modified.
func (e *blockEngine) lacksPredecessor(i int32, contradiction map[int32]bool) bool {
	if !e.packedOps[i].mayWrite {
		return false
	}
	x := &e.versions[e.packedOps[i].writtenVersion]
	return x.hasPred && x.pred != 0 && !contradiction[e.versions[x.pred].writer]
}

// buildCounterexample extends the given operations to a history that is not linearizable by itself. It adds the writers
// of predecessor versions until it has maxOps operations. A cas or an append whose predecessor is left out is replaced
// by a put of the resulting value, which is a weaker constraint.
func (e *blockEngine) buildCounterexample(indexes []int32, maxOps int) []op {
	in := e.withSupportingOps(indexes, maxOps)
	var out []op
	for i := range in {
		o := e.ops[i]
		if o.mayWrite() {
			if x := &e.versions[e.packedOps[i].writtenVersion]; x.hasPred && x.pred != 0 && !in[e.versions[x.pred].writer] {
				put := *o.Op
				put.Kind = history.Put
				put.Value = e.fullValue(e.packedOps[i].writtenVersion)
				put.Expect = nil
				put.Result = nil
				put.Swapped = false
				o.Op = &put
			}
		}
		out = append(out, o)
	}
	return sortAndDeduplicate(out)
}

// withAncestors returns the given operations and all writes that their versions derive from. It returns nil if the
// result reaches maxRelevantOps.
func (e *blockEngine) withAncestors(indexes []int32) (out []op) {
	in := e.withSupportingOps(indexes, maxRelevantOps)
	if len(in) >= maxRelevantOps {
		return nil
	}
	for i := range in {
		out = append(out, e.ops[i])
	}
	return sortAndDeduplicate(out)
}

// withSupportingOps returns the given operations, the writers of the versions that they read, and the operations that
// prove that appends and writes with an unknown outcome took effect. While the set is smaller than maxOps, it also adds
// the writers of predecessor versions.
func (e *blockEngine) withSupportingOps(indexes []int32, maxOps int) map[int32]bool {
	in := map[int32]bool{}
	for len(indexes) > 0 {
		i := indexes[0]
		indexes = indexes[1:]
		if in[i] {
			continue
		}
		in[i] = true
		v := e.packedOps[i].version()
		if v < 0 {
			continue
		}
		if w := e.versions[v].writer; w >= 0 {
			indexes = append(indexes, w) // without its write, the read would seem to have found an unwritten value
		}
		if x := &e.versions[v]; x.hasPred && x.pred != 0 && len(in) < maxOps {
			indexes = append(indexes, e.versions[x.pred].writer)
		}
		if o := &e.ops[i]; o.mayWrite() && (!o.completed() || (o.Kind == history.Append && e.versions[v].hasPred)) {
			// These operations prove that the write took effect, and which version it followed.
			indexes = append(indexes, e.opsProvingVersion(v)...)
		}
	}
	return in
}

// fullValue returns the key's whole value at version v: the base and all appended elements.
func (e *blockEngine) fullValue(v int32) *string {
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

func sortAndDeduplicate(ops []op) []op {
	sortOps(ops)
	return slices.CompactFunc(ops, func(a, b op) bool { return a.Op == b.Op })
}
