package checker

import (
	"cmp"
	"container/heap"
	"slices"
)

// decideWithClientOrder reports whether a key has a linearization that keeps each client's back-to-back operations in
// order (see own.go). ok is false if the block engine cannot decide the key.
//
// In addition to the time constraint of blocks.go, block A must precede block B if an operation of A comes directly
// before an operation of B in a back-to-back run. A linearization is an order of the blocks that satisfies all
// constraints, so one exists unless the constraints form a cycle. The function repeatedly removes a block that no
// remaining block must precede. It only needs to try the block with the smallest maxCall and the block with the
// smallest minReturn, because a time constraint that holds back these two holds back all others as well.
func inOrder(k *keyed, all []touch) (right, ok bool) {
	e := &blockEngine{ops: k.ops}
	if v := e.decide(k, false).verdict; v != OK {
		return false, v == Illegal
	}
	blocks := e.chains()
	// For each version, record its block and its position in the block's chain.
	of := make([]int32, len(e.versions))
	place := make([]int32, len(e.versions))
	alone := map[int32]int32{} // by operation: the block of an append that no read observed
	for i := range of {
		of[i] = -1
	}
	for n, b := range blocks {
		if b.root < 0 {
			alone[b.fOp] = int32(n)
			continue
		}
		for v, at := b.root, int32(0); ; v, at = e.versions[v].succ, at+1 {
			of[v] = int32(n)
			place[v] = at
			if e.versions[v].succ == 0 {
				break
			}
		}
	}
	block := func(i int32) int32 {
		if n, ok := alone[i]; ok {
			return n
		}
		return of[e.facts[i].version()]
	}
	then := make([][]int32, len(blocks))
	waits := make([]int32, len(blocks))
	for _, t := range all {
		for n := 1; n < len(t.ops); n++ {
			a, b := t.ops[n-1], t.ops[n]
			switch x, y := block(a), block(b); {
			case x < 0 || y < 0: // one of the two was never observed, and may be left out
			case x != y:
				then[x] = append(then[x], y)
				waits[y]++
			default:
				v := e.facts[a].version()
				w := e.facts[b].version()
				if place[v] > place[w] || v == w && e.facts[b].writes {
					return false, true
				}
			}
		}
	}
	return unwind(blocks, then, waits), true
}

// canOrderBlocks reports whether all blocks can be removed one by one, as [decideWithClientOrder] describes.
// successors[b] lists the blocks that must follow b in client order, and waits[b] counts the blocks that must precede
// b.
func unwind(blocks []span, then [][]int32, waits []int32) bool {
	byF := make([]int32, len(blocks))
	next := &byCall{blocks: blocks}
	for i := range blocks {
		byF[i] = int32(i)
		if waits[i] == 0 {
			next.all = append(next.all, int32(i))
		}
	}
	slices.SortFunc(byF, func(a, b int32) int { return cmp.Compare(blocks[a].f, blocks[b].f) })
	heap.Init(next)
	gone := make([]bool, len(blocks))
	// free reports whether the timestamps allow b to come before all other remaining blocks.
	free := func(b int32) bool {
		for _, other := range byF {
			if !gone[other] && other != b {
				return blocks[b].s <= blocks[other].f
			}
		}
		return true
	}
	for range blocks {
		for len(byF) > 0 && gone[byF[0]] {
			byF = byF[1:]
		}
		for next.Len() > 0 && gone[next.all[0]] {
			heap.Pop(next)
		}
		var b int32
		switch first := byF[0]; {
		case next.Len() > 0 && free(next.all[0]):
			b = next.all[0]
		case waits[first] == 0 && free(first):
			b = first
		default:
			return false
		}
		gone[b] = true
		for _, o := range then[b] {
			waits[o]--
			if waits[o] == 0 {
				heap.Push(next, o)
			}
		}
	}
	return true
}

// A blockHeap is a min-heap of block indexes, ordered by maxCall.
type byCall struct {
	blocks []span
	all    []int32
}

func (h *byCall) Len() int           { return len(h.all) }
func (h *byCall) Less(i, j int) bool { return h.blocks[h.all[i]].s < h.blocks[h.all[j]].s }
func (h *byCall) Swap(i, j int)      { h.all[i], h.all[j] = h.all[j], h.all[i] }
func (h *byCall) Push(x any)         { h.all = append(h.all, x.(int32)) }
func (h *byCall) Pop() any {
	last := h.all[len(h.all)-1]
	h.all = h.all[:len(h.all)-1]
	return last
}
