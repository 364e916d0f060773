package txn

import (
	"cmp"
	"iter"
	"slices"
)

// An edgeKind is the reason why one transaction precedes another. The lower the kinds in a cycle are, the more
// isolation levels the cycle violates.
type edgeKind uint8

const (
	writeWriteEdge   edgeKind = iota // ww: the second transaction appended after the first
	writeReadEdge                    // wr: the second transaction read the first one's append
	readWriteEdge                    // rw: the first transaction read a list without the second one's append
	realTimeEdge                     // the first transaction committed before the second began
	fromJunctionEdge                 // leaves an auxiliary node (a junction), and continues the edge that entered it
)

func (k edgeKind) String() string { return [...]string{"ww", "wr", "rw", "realtime", "onward"}[k] }

// An edge is a dependency between two nodes of the graph: from must precede to.
type edge struct {
	from, to int32
	key      int32 // the index of the key that causes the dependency; noIndex for a real-time edge
	kind     edgeKind
}

// A dependencyGraph records which transactions must precede which. Its first nodes are the transactions. The other
// nodes are junctions: auxiliary nodes that connect m transactions to n others with m+n edges instead of m*n. No path
// leads from a transaction back to itself through junctions alone.
type dependencyGraph struct {
	head     []int32                      // for each node, the number of its most recently added outgoing edge, or 0
	numEdges int32                        // the number of edges, which are numbered from 1
	chunks   []*[edgesPerChunk]edgeRecord // edge storage; a single growing slice would be copied many times
}

const edgesPerChunk = 512

// An edgeRecord stores an edge in the linked list of its source node's outgoing edges.
type edgeRecord struct {
	next, to, key int32
	kind          edgeKind
}

func (g *dependencyGraph) add(e edge) {
	g.numEdges++
	if int(g.numEdges/edgesPerChunk) == len(g.chunks) {
		g.chunks = append(g.chunks, new([edgesPerChunk]edgeRecord))
	}
	*g.edgeAt(g.numEdges) = edgeRecord{g.head[e.from], e.to, e.key, e.kind}
	g.head[e.from] = g.numEdges
}

func (g *dependencyGraph) edgeAt(n int32) *edgeRecord {
	return &g.chunks[n/edgesPerChunk][n%edgesPerChunk]
}

// addJunction adds an auxiliary node that is not a transaction, and returns its index.
func (g *dependencyGraph) addJunction() int32 {
	g.head = append(g.head, 0)
	return int32(len(g.head)) - 1
}

// edgesFrom yields the outgoing edges of a node.
func (g *dependencyGraph) edgesFrom(node int32) iter.Seq[edge] {
	return func(yield func(edge) bool) {
		for n := g.head[node]; n != 0; {
			l := g.edgeAt(n)
			if !yield(edge{node, l.to, l.key, l.kind}) {
				return
			}
			n = l.next
		}
	}
}

// addDependency adds an edge between two transactions, unless one of them failed.
//
// A transaction with an unknown outcome gets an outgoing edge only if one of its appends was read. So it is part of a
// cycle only if it committed, or if it was read after an abort.
func (a *analysis) addDependency(from, to int32, k *keyHistory, reason edgeKind) {
	if from == noIndex || to == noIndex || from == to || a.txns[from].failed || a.txns[to].failed {
		return
	}
	a.graph.add(edge{from, to, k.index, reason})
	if !a.txns[to].isFinalRead {
		a.txns[from].hasDependency = true
		a.txns[to].hasDependency = true
	}
}

// addDependencies adds the edges that key k causes. If the reads disagree on the order of its appends, the order in the
// longest read is used, and no read-write edges are added.
func (a *analysis) addDependencies(k *keyHistory, ordered bool) {
	var longest int32
	for at, v := range k.versions {
		if v.length >= k.versions[longest].length {
			longest = int32(at)
		}
	}
	seen := a.zeroedScratch(len(k.accesses))
	later := int32(noIndex)
	for v := range k.versionsBackward(longest) {
		if v.write != noIndex && seen[v.write] == 0 && !a.txns[k.accesses[v.write].txn].failed {
			seen[v.write] = 1
			a.addDependency(k.accesses[v.write].txn, later, k, writeWriteEdge)
			later = k.accesses[v.write].txn
		}
	}
	for _, read := range k.accesses {
		if read.isAppend {
			continue
		}
		a.addDependency(k.writerTxn(read.version), read.txn, k, writeReadEdge)
		if ordered && read.version < longest {
			a.addDependency(read.txn, k.writerTxn(read.version+1), k, readWriteEdge)
		}
	}
	if ordered {
		a.addUnreadAppendEdges(k, longest)
	}
}

// addUnreadAppendEdges adds edges that order the appends that were never read after the last version and its readers.
func (a *analysis) addUnreadAppendEdges(k *keyHistory, last int32) {
	var writers, readers, both []int32
	for own := range k.accessesByTransaction {
		t := own[0].txn
		reads := slices.ContainsFunc(own, func(s keyAccess) bool { return !s.isAppend && s.version == last })
		writes := slices.ContainsFunc(own, func(s keyAccess) bool { return s.isAppend && s.version == noIndex })
		if writes && !a.txns[t].failed {
			writers = append(writers, t)
			a.addDependency(k.writerTxn(last), t, k, writeWriteEdge)
		}
		if reads && writes {
			both = append(both, t)
		} else if reads {
			readers = append(readers, t)
		}
	}
	// A transaction that both reads the last version and appends cannot use the auxiliary node (junction) below, which
	// would link it to itself. Give the first such transaction direct edges instead. The others need none, because two
	// such transactions already violate snapshot isolation.
	if both != nil {
		for _, w := range writers {
			a.addDependency(both[0], w, k, readWriteEdge)
		}
	}
	if readers == nil || writers == nil {
		return
	}
	junction := a.graph.addJunction()
	committed := false
	for _, w := range writers {
		a.graph.add(edge{junction, w, k.index, fromJunctionEdge})
		a.txns[w].hasDependency = true
		committed = committed || a.txns[w].committed
	}
	for _, r := range readers {
		a.graph.add(edge{r, junction, k.index, readWriteEdge})
		a.txns[r].hasDependency = a.txns[r].hasDependency || committed
	}
}

// addRealTimeEdges links each commit to the transactions that began after it, through a chain of auxiliary nodes
// (junctions) in time order. Commits share a junction if no transaction began between them.
func (a *analysis) addRealTimeEdges() {
	calls := make([]int32, 0, len(a.txns))
	commits := make([]int32, 0, len(a.txns))
	for i := range a.txns {
		if !a.txns[i].failed {
			calls = append(calls, int32(i))
		}
		if a.txns[i].committed {
			commits = append(commits, int32(i))
		}
	}
	// Both slices are nearly sorted, and for such input the stable sort is faster.
	slices.SortStableFunc(calls, func(i, j int32) int { return cmp.Compare(a.txns[i].call, a.txns[j].call) })
	slices.SortStableFunc(commits, func(i, j int32) int { return cmp.Compare(a.txns[i].ret, a.txns[j].ret) })
	junction := int32(noIndex)
	for _, t := range calls {
		previous := junction
		for ; len(commits) > 0 && a.txns[commits[0]].ret < a.txns[t].call; commits = commits[1:] {
			if junction == previous {
				junction = a.graph.addJunction()
			}
			a.graph.add(edge{commits[0], junction, noIndex, realTimeEdge})
		}
		if previous != noIndex && previous != junction {
			a.graph.add(edge{previous, junction, noIndex, fromJunctionEdge})
		}
		if junction != noIndex {
			a.graph.add(edge{junction, t, noIndex, fromJunctionEdge})
		}
	}
}
