package txn

import (
	"context"
	"math"
	"slices"

	"brownout/internal/history"
)

// A cycleSearch finds the dependency cycles that one isolation level forbids.
//
// It searches over states rather than nodes. A state is 2*node, plus 1 if the next edge must not be a read-write (rw)
// edge. Snapshot isolation allows exactly the cycles with two consecutive rw edges, so at that level an rw edge leads
// to an odd state. The other levels use only the even states.
type cycleSearch struct {
	*analysis
	maxKind      edgeKind // the search follows edges of this kind and of all lower kinds
	noAdjacentRW bool     // set if a read-write edge must not follow another read-write edge

	candidates []bool // marks the nodes in a cycle at the previous, stronger level; nil at first
	// component holds each state's strongly connected component: a negative ID if the component has a cycle,
	// acyclicComponent if it has no cycle, or 0 if the state was not visited.
	component []int32

	visitedInRound []int32 // for each state, the number of the last breadth-first search that reached it
	searchRound    int32
	queue          []queueEntry
	edgesExamined  int // the number of edges that the breadth-first searches have examined
}

// acyclicComponent is the entry in cycleSearch.component for a state that is not part of any cycle.
const acyclicComponent = math.MinInt32

// findCycles searches each level for cycles, from the strongest down, and stops at the first level that has none.
func (a *analysis) findCycles(ctx context.Context) error {
	s := cycleSearch{analysis: a, component: make([]int32, 2*len(a.graph.head))}
	follows := map[Level]edgeKind{
		ReadUncommitted: writeWriteEdge, ReadCommitted: writeReadEdge, SnapshotIsolation: readWriteEdge,
		Serializable: readWriteEdge, StrictSerializable: realTimeEdge,
	}
	for _, level := range slices.Backward(history.IsolationLevels) {
		s.maxKind = follows[level]
		s.noAdjacentRW = level == SnapshotIsolation
		if ctx.Err() != nil || !s.findComponents() {
			break
		}
		s.findShortCycles()
	}
	return ctx.Err()
}

// followEdge returns the state that edge e leads to from state, or noIndex if the search must not follow the edge.
func (s *cycleSearch) followEdge(state int32, e edge) int32 {
	switch {
	case s.candidates != nil && !s.candidates[e.to]:
		return noIndex
	case e.kind == fromJunctionEdge:
		return 2*e.to + state&1
	case e.kind > s.maxKind, e.kind == readWriteEdge && state&1 == 1:
		return noIndex
	case s.maxKind == writeWriteEdge && !s.txns[e.to].committed:
		// If dirty reads are allowed, a read does not prove that its writer committed.
		return noIndex
	case e.kind == readWriteEdge && s.noAdjacentRW:
		return 2*e.to + 1
	}
	return 2 * e.to
}

// findComponents runs Tarjan's algorithm without recursion, and reports whether there is a cycle. While a state is on
// the stack, its entry in component is its stack position, counted from 1.
func (s *cycleSearch) findComponents() (cyclic bool) {
	type frame struct{ state, next, low int32 }
	var path []frame
	var stack []int32
	push := func(state int32) {
		stack = appendGrow(stack, state)
		s.component[state] = int32(len(stack))
		path = appendGrow(path, frame{state, s.graph.head[state/2], int32(len(stack))})
	}
	clear(s.component)
	inCycle := make([]bool, len(s.graph.head))
	// Most edges point forward in time, so starting from the end keeps the path short.
	for root := int32(len(s.txns)) - 1; root >= 0; root-- {
		if s.component[2*root] == 0 && (s.candidates == nil || s.candidates[root]) {
			push(2 * root)
		}
		for len(path) > 0 {
			top := &path[len(path)-1]
			if top.next != 0 {
				l := s.graph.edgeAt(top.next)
				top.next = l.next
				to := s.followEdge(top.state, edge{to: l.to, kind: l.kind})
				if to != noIndex && s.component[to] == 0 {
					push(to)
				} else if to != noIndex && s.component[to] > 0 {
					top.low = min(top.low, s.component[to])
				}
				continue
			}
			path = path[:len(path)-1]
			if top.low < s.component[top.state] {
				parent := &path[len(path)-1]
				parent.low = min(parent.low, top.low)
				continue
			}
			members := stack[top.low-1:]
			stack = stack[:top.low-1]
			if len(members) == 1 {
				s.component[top.state] = acyclicComponent
				continue
			}
			cyclic = true
			for _, state := range members {
				s.component[state] = -1 - top.state
				inCycle[state/2] = true
			}
		}
	}
	s.candidates = inCycle
	return cyclic
}

// findShortCycles records the shortest cycle through each transaction of a strongly connected component that has a
// cycle. The first search has no length limit, so the verdict is certain. The later searches only look for clearer
// examples, and their total work is linear in the size of the graph.
func (s *cycleSearch) findShortCycles() {
	const (
		// the most transactions in a cycle that counts as short; every named anomaly has an example of this length
		maxShortLength = 4
		workLimit      = 1 << 19 // after examining this many edges, look only for short cycles
	)
	if s.visitedInRound == nil {
		s.visitedInRound = make([]int32, len(s.component))
	}
	s.edgesExamined = 0
	best := math.MaxInt
	for t := range int32(len(s.txns)) {
		if c := s.component[2*t]; c == 0 || c == acyclicComponent {
			continue
		}
		limit := max(best, maxShortLength)
		if s.edgesExamined > workLimit {
			if best <= maxShortLength || s.edgesExamined > workLimit+8*int(s.graph.numEdges) {
				return
			}
			limit = maxShortLength
		}
		if cycle := s.shortestCycle(t, limit); cycle != nil {
			best = min(best, len(cycle))
			s.recordCycle(s.classifyCycle(cycle), cycle)
		}
	}
}

// A queueEntry is a state that the breadth-first search has reached.
type queueEntry struct {
	state, parent int32 // parent is the index in the queue of the entry from which this entry was reached
	length        int32 // the number of transactions on the path, including both ends
	viaEdge       edge
}

// shortestCycle returns a short cycle of at most limit transactions through the transaction start, or nil. The cycle's
// first edge may be of any kind.
func (s *cycleSearch) shortestCycle(start int32, limit int) []edge {
	s.searchRound++
	s.queue = append(s.queue[:0], queueEntry{state: 2 * start, length: 1})
	for i := int32(0); int(i) < len(s.queue); i++ {
		at := s.queue[i]
		node := at.state / 2
		if s.maxKind == realTimeEdge && s.committedBefore(node, start) {
			return s.traceCycle(i, edge{node, start, noIndex, realTimeEdge})
		}
		for e := range s.graph.edgesFrom(node) {
			s.edgesExamined++
			to := s.followEdge(at.state, e)
			if to == 2*start {
				return s.traceCycle(i, e)
			}
			// A shortest cycle has at most one real-time edge. The committedBefore test above finds that edge when the
			// search starts at the edge's target.
			if to == noIndex || (e.kind == realTimeEdge && limit != math.MaxInt) {
				continue
			}
			next := queueEntry{to, i, at.length, e}
			if int(e.to) < len(s.txns) {
				next.length++
			}
			if s.visitedInRound[to] != s.searchRound && s.component[to] == s.component[2*start] &&
				int(next.length) <= limit {
				s.visitedInRound[to] = s.searchRound
				s.queue = appendGrow(s.queue, next)
			}
		}
	}
	return nil
}

// committedBefore reports whether node is a transaction that committed before transaction txn began. It returns false
// if the timestamps do not show real-time order.
func (s *cycleSearch) committedBefore(node, txn int32) bool {
	return !s.opt.NoRealTime && int(node) < len(s.txns) && s.txns[node].committed && s.txns[node].ret < s.txns[txn].call
}

// traceCycle returns the cycle that consists of the path to queue entry i and the closing edge. Paths through junctions
// (the graph's auxiliary nodes) are collapsed into single edges.
func (s *cycleSearch) traceCycle(i int32, closing edge) []edge {
	cycle := append(make([]edge, 0, s.queue[i].length), closing)
	for ; i > 0; i = s.queue[i].parent {
		e := s.queue[i].viaEdge
		if next := &cycle[len(cycle)-1]; next.kind == fromJunctionEdge {
			next.from = e.from
			next.kind = e.kind
		} else {
			cycle = append(cycle, e)
		}
	}
	slices.Reverse(cycle)
	if s.noAdjacentRW {
		cycle = withoutRepeatedTransactions(cycle)
	}
	for i := range cycle {
		for e := range s.graph.edgesFrom(cycle[i].from) {
			s.edgesExamined++
			if e.to == cycle[i].to && e.kind < cycle[i].kind {
				cycle[i] = e
			}
		}
	}
	return cycle
}

// withoutRepeatedTransactions shortens a cycle that visits a transaction twice. The cycle splits into two cycles at
// that transaction, and at most one of them has two consecutive read-write edges.
func withoutRepeatedTransactions(cycle []edge) []edge {
	position := map[int32]int{}
	for j, e := range cycle {
		i, repeated := position[e.from]
		switch {
		case !repeated:
			position[e.from] = j
		case cycle[i].kind == readWriteEdge && cycle[j-1].kind == readWriteEdge:
			return withoutRepeatedTransactions(slices.Delete(cycle, i, j))
		default:
			return cycle[i:j]
		}
	}
	return cycle
}

// classifyCycle returns the anomaly class of a cycle.
func (a *analysis) classifyCycle(cycle []edge) (c anomalyClass) {
	var count [fromJunctionEdge]int
	var adjacent, severalKeys, unknown bool
	for i, e := range cycle {
		count[e.kind]++
		adjacent = adjacent || (e.kind == readWriteEdge && cycle[(i+1)%len(cycle)].kind == readWriteEdge)
		severalKeys = severalKeys || e.key != cycle[0].key
		unknown = unknown || !a.txns[e.from].committed
	}
	inRealTime := "stale read"
	switch {
	case adjacent:
		c = anomalyClass{"write skew", "G2-item", Serializable}
	case count[readWriteEdge] > 1:
		c = anomalyClass{"long fork", "G-nonadjacent", SnapshotIsolation}
	case count[readWriteEdge] == 1 && !severalKeys && count[writeReadEdge] == 0:
		c = lostUpdate
	case count[readWriteEdge] == 1 && !severalKeys:
		c = anomalyClass{nonRepeatableRead.label, "G-single", SnapshotIsolation}
	case count[readWriteEdge] == 1:
		c = anomalyClass{"read skew", "G-single", SnapshotIsolation}
	case count[writeReadEdge] > 0:
		c = anomalyClass{"circular information flow", "G1c", ReadCommitted}
		inRealTime = "read from the future"
	default:
		c = anomalyClass{"dirty write", "G0", ReadUncommitted}
		inRealTime = "reordered commits"
		if unknown {
			c.level = ReadCommitted
		}
	}
	if count[realTimeEdge] > 0 {
		return anomalyClass{inRealTime, c.formalName + "-realtime", StrictSerializable}
	}
	return c
}
