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
	ww           edgeKind = iota // ww: the second transaction appended after the first
	wr                           // wr: the second transaction read the first one's append
	rw                           // rw: the first transaction read a list without the second one's append
	realtime                     // the first transaction committed before the second began
	fromJunction                 // leaves an auxiliary node (a junction), and continues the edge that entered it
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
type graph struct {
	head     []int32                  // for each node, the number of its most recently added outgoing edge, or 0
	numEdges int32                    // the number of edges, which are numbered from 1
	chunks   []*[chunkSize]edgeRecord // edge storage; a single growing slice would be copied many times
}

const chunkSize = 512

// An edgeRecord stores an edge in the linked list of its source node's outgoing edges.
type edgeRecord struct {
	next, to, key int32
	kind          edgeKind
}

func (g *graph) add(e edge) {
	g.numEdges++
	if int(g.numEdges/chunkSize) == len(g.chunks) {
		g.chunks = append(g.chunks, new([chunkSize]edgeRecord))
	}
	*g.record(g.numEdges) = edgeRecord{g.head[e.from], e.to, e.key, e.kind}
	g.head[e.from] = g.numEdges
}

func (g *graph) record(n int32) *edgeRecord { return &g.chunks[n/chunkSize][n%chunkSize] }

// addJunction adds an auxiliary node that is not a transaction, and returns its index.
func (g *graph) addJunction() int32 {
	g.head = append(g.head, 0)
	return int32(len(g.head)) - 1
}

// edgesFrom yields the outgoing edges of a node.
func (g *graph) edgesFrom(node int32) iter.Seq[edge] {
	return func(yield func(edge) bool) {
		for n := g.head[node]; n != 0; {
			l := g.record(n)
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
func (a *analysis) addDependency(from, to int32, k *key, reason edgeKind) {
	if from == none || to == none || from == to || a.txns[from].failed || a.txns[to].failed {
		return
	}
	a.graph.add(edge{from, to, k.index, reason})
	if !a.txns[to].final {
		a.txns[from].hasDependency = true
		a.txns[to].hasDependency = true
	}
}

// addDependencies adds the edges that key k causes. If the reads disagree on the order of its appends, the order in the
// longest read is used, and no read-write edges are added.
func (a *analysis) addDependencies(k *key, ordered bool) {
	var longest int32
	for at, v := range k.versions {
		if v.length >= k.versions[longest].length {
			longest = int32(at)
		}
	}
	seen := a.zeros(len(k.accesses))
	later := int32(none)
	for v := range k.backwards(longest) {
		if v.write != none && seen[v.write] == 0 && !a.txns[k.accesses[v.write].txn].failed {
			seen[v.write] = 1
			a.addDependency(k.accesses[v.write].txn, later, k, ww)
			later = k.accesses[v.write].txn
		}
	}
	for _, read := range k.accesses {
		if read.write {
			continue
		}
		a.addDependency(k.writer(read.version), read.txn, k, wr)
		if ordered && read.version < longest {
			a.addDependency(read.txn, k.writer(read.version+1), k, rw)
		}
	}
	if ordered {
		a.addUnreadAppends(k, longest)
	}
}

// addUnreadAppends adds edges that order the appends that were never read after the last version and its readers.
func (a *analysis) addUnreadAppends(k *key, last int32) {
	var writers, readers, both []int32
	for own := range k.byTransaction {
		t := own[0].txn
		reads := slices.ContainsFunc(own, func(s access) bool { return !s.write && s.version == last })
		writes := slices.ContainsFunc(own, func(s access) bool { return s.write && s.version == none })
		if writes && !a.txns[t].failed {
			writers = append(writers, t)
			a.addDependency(k.writer(last), t, k, ww)
		}
		if reads && writes {
			both = append(both, t)
		} else if reads {
			readers = append(readers, t)
		}
	}
	// An auxiliary node (junction) would connect a transaction that both reads and appends to itself. Two such
	// transactions already violate snapshot isolation, so direct edges from one of them are enough.
	if both != nil {
		for _, w := range writers {
			a.addDependency(both[0], w, k, rw)
		}
	}
	if readers == nil || writers == nil {
		return
	}
	junction := a.graph.addJunction()
	committed := false
	for _, w := range writers {
		a.graph.add(edge{junction, w, k.index, fromJunction})
		a.txns[w].hasDependency = true
		committed = committed || a.txns[w].ok
	}
	for _, r := range readers {
		a.graph.add(edge{r, junction, k.index, rw})
		a.txns[r].hasDependency = a.txns[r].hasDependency || committed
	}
}

// addRealTimeEdges links each commit to the transactions that began after it, through a chain of auxiliary nodes
// (junctions) in time order. Commits share a junction if no transaction began between them.
func (a *analysis) addRealTime() {
	calls := make([]int32, 0, len(a.txns))
	commits := make([]int32, 0, len(a.txns))
	for i := range a.txns {
		if !a.txns[i].failed {
			calls = append(calls, int32(i))
		}
		if a.txns[i].ok {
			commits = append(commits, int32(i))
		}
	}
	// Both slices are nearly sorted, and for such input the stable sort is faster.
	slices.SortStableFunc(calls, func(i, j int32) int { return cmp.Compare(a.txns[i].call, a.txns[j].call) })
	slices.SortStableFunc(commits, func(i, j int32) int { return cmp.Compare(a.txns[i].ret, a.txns[j].ret) })
	junction := int32(none)
	for _, t := range calls {
		previous := junction
		for ; len(commits) > 0 && a.txns[commits[0]].ret < a.txns[t].call; commits = commits[1:] {
			if junction == previous {
				junction = a.graph.addJunction()
			}
			a.graph.add(edge{commits[0], junction, none, realtime})
		}
		if previous != none && previous != junction {
			a.graph.add(edge{previous, junction, none, fromJunction})
		}
		if junction != none {
			a.graph.add(edge{junction, t, none, fromJunction})
		}
	}
}
