package checker

import (
	"cmp"
	"container/heap"
	"slices"
)

// decideWithClientOrder reports whether a key has a linearization that keeps each client's operations in order, even if
// one is called at the timestamp at which the previous one returned (back-to-back, see own.go). ok is false if a
// [blockEngine] cannot decide the key.
//
// In addition to the time constraint of blocks.go, block A must precede block B if an operation of A comes directly
// before an operation of B in a back-to-back run. A linearization is an order of the blocks that satisfies all
// constraints, so one exists unless the constraints form a cycle. The function repeatedly removes a block that no
// remaining block must precede. It only needs to try the block with the smallest maxCall and the block with the
// smallest minReturn, because a time constraint that holds back these two holds back all others as well.
func decideWithClientOrder(k *keyHistory, runs []backToBackRun) (linearizable, ok bool) {
	e := &blockEngine{ops: k.ops}
	if v := e.decide(k, false).verdict; v != OK {
		return false, v == Illegal
	}
	blocks := e.buildBlocks()
	// For each version, record which block (chain of versions) it belongs to, and its position in that chain.
	blockOf := make([]int32, len(e.versions))
	position := make([]int32, len(e.versions))
	unobservedAppends := map[int32]int32{} // maps each append that no read observed to its block
	for i := range blockOf {
		blockOf[i] = -1
	}
	for n, b := range blocks {
		if b.root < 0 {
			unobservedAppends[b.minReturnOp] = int32(n)
			continue
		}
		for v, at := b.root, int32(0); ; v, at = e.versions[v].succ, at+1 {
			blockOf[v] = int32(n)
			position[v] = at
			if e.versions[v].succ == 0 {
				break
			}
		}
	}
	block := func(i int32) int32 {
		if n, ok := unobservedAppends[i]; ok {
			return n
		}
		return blockOf[e.packedOps[i].version()]
	}
	successors := make([][]int32, len(blocks))
	numPredecessors := make([]int32, len(blocks))
	for _, t := range runs {
		for n := 1; n < len(t.ops); n++ {
			a, b := t.ops[n-1], t.ops[n]
			switch x, y := block(a), block(b); {
			case x < 0 || y < 0: // one of the two operations is a write that was never observed, and may be left out
			case x != y:
				successors[x] = append(successors[x], y)
				numPredecessors[y]++
			default:
				v := e.packedOps[a].version()
				w := e.packedOps[b].version()
				if position[v] > position[w] || (v == w && e.packedOps[b].mayWrite) {
					return false, true
				}
			}
		}
	}
	return canOrderBlocks(blocks, successors, numPredecessors), true
}

// canOrderBlocks reports whether the blocks have an order that satisfies both their timestamps and each client's order,
// as [decideWithClientOrder] describes. successors[b] lists the blocks that must follow b in client order, and
// numPredecessors[b] counts the blocks that must precede b.
func canOrderBlocks(blocks []blockSpan, successors [][]int32, numPredecessors []int32) bool {
	byMinReturn := make([]int32, len(blocks))
	next := &blockHeap{blocks: blocks}
	for i := range blocks {
		byMinReturn[i] = int32(i)
		if numPredecessors[i] == 0 {
			next.indexes = append(next.indexes, int32(i))
		}
	}
	slices.SortFunc(byMinReturn, func(a, b int32) int { return cmp.Compare(blocks[a].minReturn, blocks[b].minReturn) })
	heap.Init(next)
	removed := make([]bool, len(blocks))
	// canGoFirst reports whether the timestamps allow b to come before all other remaining blocks.
	canGoFirst := func(b int32) bool {
		for _, other := range byMinReturn {
			if !removed[other] && other != b {
				return blocks[b].maxCall <= blocks[other].minReturn
			}
		}
		return true
	}
	for range blocks {
		for removed[byMinReturn[0]] {
			byMinReturn = byMinReturn[1:]
		}
		for next.Len() > 0 && removed[next.indexes[0]] {
			heap.Pop(next)
		}
		var b int32
		switch first := byMinReturn[0]; {
		case next.Len() > 0 && canGoFirst(next.indexes[0]):
			b = next.indexes[0]
		case numPredecessors[first] == 0 && canGoFirst(first):
			b = first
		default:
			return false
		}
		removed[b] = true
		for _, o := range successors[b] {
			numPredecessors[o]--
			if numPredecessors[o] == 0 {
				heap.Push(next, o)
			}
		}
	}
	return true
}

// A blockHeap is a min-heap of block indexes, ordered by maxCall.
type blockHeap struct {
	blocks  []blockSpan
	indexes []int32
}

func (h *blockHeap) Len() int { return len(h.indexes) }
func (h *blockHeap) Less(i, j int) bool {
	return h.blocks[h.indexes[i]].maxCall < h.blocks[h.indexes[j]].maxCall
}
func (h *blockHeap) Swap(i, j int) { h.indexes[i], h.indexes[j] = h.indexes[j], h.indexes[i] }
func (h *blockHeap) Push(x any)    { h.indexes = append(h.indexes, x.(int32)) }
func (h *blockHeap) Pop() any {
	last := h.indexes[len(h.indexes)-1]
	h.indexes = h.indexes[:len(h.indexes)-1]
	return last
}
