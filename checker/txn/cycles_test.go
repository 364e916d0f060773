package txn

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"brownout/internal/history"
)

// parseEdges parses paths such as "0 ww 1 rw 0, 1 wr 2", whose numbers are nodes. All edges have the key 0.
func parseEdges(text string) (all []edge) {
	kinds := map[string]edgeKind{
		"ww": writeWriteEdge, "wr": writeReadEdge, "rw": readWriteEdge,
		"realtime": realTimeEdge, "onward": fromJunctionEdge,
	}
	for path := range strings.SplitSeq(text, ",") {
		for words := strings.Fields(path); len(words) >= 3; words = words[2:] {
			from, _ := strconv.Atoi(words[0])
			to, _ := strconv.Atoi(words[2])
			all = append(all, edge{from: int32(from), to: int32(to), kind: kinds[words[1]]})
		}
	}
	return all
}

// analyzeGraph returns an analysis of n concurrent commits with the given edges. Nodes from n on are junctions.
func analyzeGraph(n int, edges []edge) *analysis {
	a := &analysis{Checker: New(Options{}), graph: dependencyGraph{head: make([]int32, n)}}
	a.txns = slices.Repeat([]transaction{{committed: true}}, n)
	for _, e := range edges {
		for int(max(e.from, e.to)) >= len(a.graph.head) {
			a.graph.addJunction()
		}
		a.graph.add(e)
	}
	return a
}

// newCycleSearch returns a search that follows the edges up to maxKind.
func newCycleSearch(a *analysis, maxKind edgeKind) *cycleSearch {
	states := 2 * len(a.graph.head)
	return &cycleSearch{
		analysis: a, maxKind: maxKind, component: make([]int32, states), visitedInRound: make([]int32, states),
	}
}

// weakestLevelForbidding applies the definitions of the isolation levels to a cycle.
func weakestLevelForbidding(a *analysis, cycle []edge) Level {
	var kinds string
	for _, e := range append(slices.Clip(cycle), cycle[0]) {
		kinds += e.kind.String() + " "
	}
	switch {
	case strings.Contains(kinds, "realtime"):
		return StrictSerializable
	case strings.Contains(kinds, "rw rw"):
		return Serializable
	case strings.Contains(kinds, "rw"):
		return SnapshotIsolation
	case strings.Contains(kinds, "wr"):
		return ReadCommitted
	case slices.ContainsFunc(cycle, func(e edge) bool { return !a.txns[e.from].committed }):
		return ReadCommitted
	}
	return ReadUncommitted
}

// visitSimpleCycles visits each cycle that starts with path and repeats no node.
func visitSimpleCycles(edges, path []edge, visit func(cycle []edge)) {
	end := path[len(path)-1].to
	if end == path[0].from {
		visit(path)
		return
	}
	if slices.ContainsFunc(path, func(e edge) bool { return e.from == end }) {
		return
	}
	for _, e := range edges {
		if e.from == end {
			visitSimpleCycles(edges, append(path, e), visit)
		}
	}
}

// randomGraph returns the analysis of a small graph, and its edges including the real-time order.
func randomGraph(r *rand.Rand) (*analysis, []edge) {
	n := 2 + r.Int32N(5)
	var edges []edge
	for range n + r.Int32N(n) {
		from := r.Int32N(n)
		kind := min(edgeKind(r.IntN(4)), readWriteEdge)
		edges = append(edges, edge{from: from, to: (from + 1 + r.Int32N(n-1)) % n, kind: kind})
	}
	a := analyzeGraph(int(n), edges)
	for i := range a.txns {
		call := r.Int64N(8)
		a.txns[i] = transaction{call: call, ret: call + r.Int64N(8), committed: r.IntN(8) > 0}
	}
	a.addRealTimeEdges()
	for i, from := range a.txns {
		for j, to := range a.txns {
			if from.committed && from.ret < to.call {
				edges = append(edges, edge{from: int32(i), to: int32(j), kind: realTimeEdge})
			}
		}
	}
	return a, edges
}

// The most severe cycle is the shortest one among those that violate the weakest isolation level.
func TestCycleSearchFindsTheMostSevereCycle(t *testing.T) {
	// A result is the rank of a level and the length of a cycle. The lower result is the more important one.
	lower := func(x, y []int) []int { return slices.MinFunc([][]int{x, y}, slices.Compare) }
	for seed := range uint64(1500) {
		a, edges := randomGraph(rand.New(rand.NewPCG(seed, 3)))
		want := []int{len(history.IsolationLevels), 0}
		got := want
		for _, first := range edges {
			visitSimpleCycles(edges, []edge{first}, func(cycle []edge) {
				want = lower(want, []int{levelRank(weakestLevelForbidding(a, cycle)), len(cycle)})
			})
		}
		if err := a.findCycles(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, e := range a.examples {
			got = lower(got, []int{levelRank(e.level), e.size})
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: level and length %v, want %v\n%v", seed, got, want, edges)
		}
	}
}

// In each graph, every transaction of the forbidden cycle is also in a shorter cycle that the level allows.
func TestShorterAllowedCyclesDoNotHideAForbiddenCycle(t *testing.T) {
	for want, edges := range map[Level]string{
		ReadUncommitted:   "0 ww 1 ww 2 ww 0, 0 wr 3 wr 0, 1 wr 4 wr 1, 2 wr 5 wr 2",
		ReadCommitted:     "0 wr 1 wr 2 wr 0, 0 rw 3 wr 0, 1 rw 4 wr 1, 2 rw 5 wr 2",
		SnapshotIsolation: "0 wr 1 wr 2 rw 0, 0 rw 3 rw 0, 1 rw 4 rw 1, 2 rw 5 rw 2",
	} {
		a := analyzeGraph(6, parseEdges(edges))
		err := a.findCycles(t.Context())
		if err != nil || !slices.ContainsFunc(a.examples, func(e anomalyExample) bool { return e.level == want }) {
			t.Errorf("found no cycle that violates %s: %+v, %v", want, a.examples, err)
		}
	}
}

func TestCycleSearchStopsWhenItsContextHasEnded(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	a := analyzeGraph(2, parseEdges("0 ww 1 ww 0"))
	if err := a.findCycles(ctx); !errors.Is(err, context.Canceled) || a.examples != nil {
		t.Errorf("got %+v, %v; want no search and the context's error", a.examples, err)
	}
}

func TestStronglyConnectedComponentsIdentifyForbiddenCycles(t *testing.T) {
	for _, tt := range []struct {
		name, edges  string
		noAdjacentRW bool
		candidates   []bool
		want         []bool
	}{
		{"path", "3 ww 2 ww 1 ww 0, 3 ww 0", false, nil, []bool{false, false, false, false}},
		{"path into and out of a cycle", "3 ww 2 ww 1 ww 2, 1 ww 0", false, nil, []bool{false, true, true, false}},
		{"cycle through every node", "3 ww 2 ww 1 ww 0 ww 3", false, nil, []bool{true, true, true, true}},
		{"edge into a finished cycle", "3 ww 2 ww 3, 0 ww 1 ww 2", false, nil, []bool{false, false, true, true}},
		{"write skew", "0 rw 1 rw 0", true, nil, []bool{false, false, false, false}},
		{"write skew through a junction", "0 rw 4 onward 1 rw 0", true, nil, make([]bool, 5)},
		{"read skew through a junction", "0 rw 4 onward 1 wr 0", true, nil, []bool{true, true, false, false, true}},
		{"only the first node is a candidate", "0 ww 1", false, []bool{true, false, false, false}, make([]bool, 4)},
		{
			"one cycle has a node that is no candidate", "0 ww 1 ww 0, 2 ww 3 ww 2", false,
			[]bool{true, true, true, false},
			[]bool{true, true, false, false},
		},
	} {
		s := newCycleSearch(analyzeGraph(4, parseEdges(tt.edges)), readWriteEdge)
		s.noAdjacentRW = tt.noAdjacentRW
		s.candidates = tt.candidates
		cyclic := s.findComponents()
		if cyclic != slices.Contains(tt.want, true) || !slices.Equal(s.candidates, tt.want) {
			t.Errorf("%s: got %t, %v; want %v", tt.name, cyclic, s.candidates, tt.want)
		}
		for node, candidate := range tt.candidates {
			if visited := s.component[2*node] != 0; visited != candidate {
				t.Errorf("%s: node %d was visited: %t", tt.name, node, visited)
			}
		}
	}
}

// The cycle must stay within the length limit. Among parallel edges, it must use the one of the lowest kind.
func TestCycleSearchReturnsTheShortestCycle(t *testing.T) {
	for _, tt := range []struct {
		name, edges string
		limit       int
		want        string
	}{
		{"as long as the limit", "0 ww 1 wr 2 rw 0", 3, "0 ww 1 wr 2 rw 0"},
		{"longer than the limit", "0 ww 1 wr 2 rw 0", 2, ""},
		{"shorter of two", "0 ww 1 ww 2 ww 0, 0 wr 3 wr 0", 4, "0 wr 3 wr 0"},
		{"junctions do not count", "0 rw 4 onward 1 rw 5 onward 0", 2, "0 rw 1 rw 0"},
		{"parallel edges", "0 ww 1, 0 rw 1, 1 wr 0, 1 rw 0, 0 ww 2", 2, "0 ww 1 wr 0"},
	} {
		s := newCycleSearch(analyzeGraph(4, parseEdges(tt.edges)), readWriteEdge)
		s.findComponents()
		if got, want := s.shortestCycle(0, tt.limit), parseEdges(tt.want); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, want)
		}
	}
}

// The search must also stay within the strongly connected component of its start.
func TestCycleSearchVisitsEachNodeOnce(t *testing.T) {
	// Two paths lead to node 3. Nodes 5 and 6 form another component.
	edges := parseEdges("0 ww 1 ww 3 ww 4 ww 0, 0 ww 2 ww 3, 0 ww 5 ww 6 ww 5")
	s := newCycleSearch(analyzeGraph(7, edges), readWriteEdge)
	s.findComponents()
	if cycle := s.shortestCycle(0, math.MaxInt); len(cycle) != 4 || len(s.queue) != 5 {
		t.Errorf("found %v after reaching %d states, want 4 edges and 5 states", cycle, len(s.queue))
	}
}

// A search with a length limit finds a cycle with a real-time edge only if it starts at the target of that edge.
func TestLengthLimitedCycleSearchSkipsRealTimeEdges(t *testing.T) {
	// Transaction 0 commits before 1 begins. Transaction 2 is concurrent with both.
	a := analyzeGraph(3, parseEdges("1 rw 2 wr 0"))
	a.txns[1] = transaction{call: 5, ret: 9, committed: true}
	a.txns[2].ret = 9
	a.addRealTimeEdges()
	realTime := []edge{{0, 1, noIndex, realTimeEdge}}
	for _, tt := range []struct {
		start int32
		limit int
		want  []edge
	}{
		{0, math.MaxInt, slices.Concat(realTime, parseEdges("1 rw 2 wr 0"))},
		{0, 4, nil},
		{1, 4, slices.Concat(parseEdges("1 rw 2 wr 0"), realTime)},
	} {
		s := newCycleSearch(a, realTimeEdge)
		s.findComponents()
		if got := s.shortestCycle(tt.start, tt.limit); !slices.Equal(got, tt.want) {
			t.Errorf("from %d with limit %d: got %v, want %v", tt.start, tt.limit, got, tt.want)
		}
	}
}

func TestTransactionPrecedesAnotherInRealTimeOnlyIfAcknowledgedBeforeItBegins(t *testing.T) {
	for _, tt := range []struct {
		name             string
		first            transaction
		noRealTime, want bool
	}{
		{"returned earlier", transaction{ret: 4, committed: true}, false, true},
		{"returned at the time of the call", transaction{ret: 5, committed: true}, false, false},
		{"timed out earlier", transaction{ret: 4}, false, false},
		{"timestamps show no order", transaction{ret: 4, committed: true}, true, false},
	} {
		a := analyzeGraph(2, nil)
		a.txns = []transaction{tt.first, {call: 5, ret: 9}}
		a.opt.NoRealTime = tt.noRealTime
		if got := newCycleSearch(a, realTimeEdge).committedBefore(0, 1); got != tt.want {
			t.Errorf("%s: got %t", tt.name, got)
		}
	}
}

// The cycle splits in two at the repeated transaction. The part without two consecutive rw edges must be kept.
func TestCycleThatVisitsATransactionTwiceIsShortened(t *testing.T) {
	for _, tt := range []struct{ name, cycle, want string }{
		{"no repetition", "0 rw 1 wr 0", "0 rw 1 wr 0"},
		{"inner cycle starts with rw", "0 wr 1 rw 2 wr 1 wr 0", "1 rw 2 wr 1"},
		{"inner cycle ends with rw", "0 wr 1 wr 2 rw 1 wr 0", "1 wr 2 rw 1"},
		{"inner cycle starts and ends with rw", "0 wr 1 rw 2 wr 3 rw 1 ww 0", "0 wr 1 ww 0"},
	} {
		got := withoutRepeatedTransactions(parseEdges(tt.cycle))
		if want := parseEdges(tt.want); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, want)
		}
	}
}

func TestSnapshotIsolationSearchReturnsACycleWithoutRepetitions(t *testing.T) {
	// The only way back to 0 without adjacent rw edges passes transaction 1 twice.
	s := newCycleSearch(analyzeGraph(4, parseEdges("0 rw 1 wr 2 ww 1 rw 3 wr 0")), readWriteEdge)
	s.noAdjacentRW = true
	s.findComponents()
	if got, want := s.shortestCycle(0, math.MaxInt), parseEdges("1 wr 2 ww 1"); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestCycleIsClassifiedByItsEdgesAndKeys(t *testing.T) {
	for _, tt := range []struct {
		cycle   string // the outcome of transaction 4 is unknown
		twoKeys bool
		want    anomalyClass
	}{
		{"0 ww 1 ww 0", true, anomalyClass{"dirty write", "G0", ReadUncommitted}},
		{"4 ww 1 ww 4", true, anomalyClass{"dirty write", "G0", ReadCommitted}},
		{"0 ww 1 wr 0", true, anomalyClass{"circular information flow", "G1c", ReadCommitted}},
		{"0 ww 1 wr 0", false, anomalyClass{"circular information flow", "G1c", ReadCommitted}},
		{"0 ww 1 ww 0", false, anomalyClass{"dirty write", "G0", ReadUncommitted}},
		{"0 rw 1 ww 0", false, anomalyClass{"lost update", "G-single", SnapshotIsolation}},
		{"0 rw 1 wr 0", false, anomalyClass{"non-repeatable read", "G-single", SnapshotIsolation}},
		{"0 rw 1 ww 2 ww 0", true, anomalyClass{"read skew", "G-single", SnapshotIsolation}},
		{"0 rw 1 wr 2 rw 3 wr 0", true, anomalyClass{"long fork", "G-nonadjacent", SnapshotIsolation}},
		{"0 rw 1 rw 2 wr 0", true, anomalyClass{"write skew", "G2-item", Serializable}},
		{"0 rw 1 wr 2 rw 0", true, anomalyClass{"write skew", "G2-item", Serializable}},
		{"0 ww 1 realtime 0", true, anomalyClass{"reordered commits", "G0-realtime", StrictSerializable}},
		{"0 wr 1 realtime 0", true, anomalyClass{"read from the future", "G1c-realtime", StrictSerializable}},
		{"0 rw 1 rw 2 realtime 0", true, anomalyClass{"stale read", "G2-item-realtime", StrictSerializable}},
	} {
		a := analyzeGraph(5, nil)
		a.txns[4].committed = false
		cycle := parseEdges(tt.cycle)
		if tt.twoKeys {
			cycle[1].key = 1
		}
		if got := a.classifyCycle(cycle); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.cycle, got, tt.want)
		}
	}
}

// searchRings searches a graph of separate cycles with the given lengths. The cycles consist of ww edges, except for
// the first cycle, which has wr edges and so is of another class.
func searchRings(lengths ...int32) *cycleSearch {
	var edges []edge
	kind := writeReadEdge
	for _, length := range lengths {
		first := int32(len(edges))
		for i := range length {
			edges = append(edges, edge{from: first + i, to: first + (i+1)%length, kind: kind})
		}
		kind = writeWriteEdge
	}
	s := newCycleSearch(analyzeGraph(len(edges), edges), readWriteEdge)
	s.findComponents()
	s.findShortCycles()
	return s
}

// A further cycle is recorded only if it has at most four transactions, or is no longer than the best so far.
func TestCycleSearchSkipsLongCyclesOnceItHasAShorterOne(t *testing.T) {
	for _, tt := range []struct {
		name    string
		lengths []int32
		want    []int
	}{
		{"longer, but short", []int32{2, 4}, []int{2, 4}},
		{"longer", []int32{2, 5}, []int{2}},
		{"equally long", []int32{6, 6}, []int{6, 6}},
		{"ever shorter", []int32{6, 4, 2}, []int{6, 2}},
		// Searching a ring of 1024 from each of its transactions exceeds the work limit.
		{"not short, after the work limit", []int32{1024, 5}, []int{1024}},
		{"one short cycle is enough after the work limit", []int32{1024, 4, 2}, []int{1024, 4}},
	} {
		var got []int
		for _, e := range searchRings(tt.lengths...).examples {
			got = append(got, e.size)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: cycles of %v transactions, want %v", tt.name, got, tt.want)
		}
	}
}

// After the work limit, the search for shorter cycles may examine each edge only a constant number of times.
func TestCycleSearchDoesBoundedWork(t *testing.T) {
	// Five layers form a ring, and each transaction precedes the whole next layer. So no cycle is short, and each
	// search examines most of the edges.
	const width, layers, workLimit = 40, 5, 1 << 19
	var edges []edge
	for from := range int32(width * layers) {
		for i := range int32(width) {
			edges = append(edges, edge{from: from, to: (from/width+1)%layers*width + i})
		}
	}
	s := newCycleSearch(analyzeGraph(width*layers, edges), readWriteEdge)
	s.findComponents()
	s.edgesExamined = 2 * workLimit // findShortCycles must reset the count that the search of a stronger level left
	s.findShortCycles()
	if passes := (s.edgesExamined - workLimit) / len(edges); passes != 8 {
		t.Errorf("examined each edge %d times beyond the limit, want 8", passes)
	}
}

func TestSearchStartsOnlyFromTransactionsInACycle(t *testing.T) {
	s := newCycleSearch(analyzeGraph(4, parseEdges("0 ww 1 ww 2 ww 1")), readWriteEdge)
	s.candidates = []bool{true, true, true, false}
	s.findComponents()
	s.findShortCycles()
	if s.searchRound != 2 {
		t.Errorf("%d searches, want 2", s.searchRound)
	}
}
