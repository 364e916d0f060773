package txn

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// listEdges returns the sorted edges of the graph, as in "T1 rw J1, J1 onward T2". J1 is the first junction.
func listEdges(a *analysis) string {
	name := func(node int32) string {
		if int(node) < len(a.txns) {
			return a.txnName(node)
		}
		return fmt.Sprint("J", int(node)-len(a.txns)+1)
	}
	var all []string
	for node := range a.graph.head {
		for e := range a.graph.edgesFrom(int32(node)) {
			all = append(all, fmt.Sprint(name(e.from), " ", e.kind, " ", name(e.to)))
		}
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// dependentTransactions returns the IDs of the transactions that are marked as having a dependency.
func dependentTransactions(a *analysis) (ids []int64) {
	for _, t := range a.txns {
		if t.hasDependency {
			ids = append(ids, t.id)
		}
	}
	return ids
}

func TestDependencyGraphKeepsAllEdgesWhenItsStorageGrows(t *testing.T) {
	g := dependencyGraph{head: make([]int32, 2)}
	var want []edge
	for i := range int32(2*edgesPerChunk + 1) {
		want = append(want, edge{from: 1, to: i, key: -i, kind: writeReadEdge})
		g.add(want[i])
	}
	slices.Reverse(want)
	if got := slices.Collect(g.edgesFrom(1)); !slices.Equal(got, want) {
		t.Errorf("got %d edges, want the %d that were added, newest first", len(got), len(want))
	}
}

func TestDependencyEdgesAreDerivedFromReadsAndAppends(t *testing.T) {
	for _, tt := range []struct {
		name, script, edges string
		dependent           []int64
	}{
		{"transaction reads its own appends", "x+1 x+2 x=1,2", "", nil},
		{"only reads", "x= | x=", "", nil},
		{"only appends", "x+1 | x+2", "", nil},
		{
			"reads of two versions", "x+1; x+2; x=1; x=1,2",
			"T1 wr T3, T1 ww T2, T2 wr T4, T3 rw T2",
			[]int64{1, 2, 3, 4},
		},
		{"final read is no evidence", "x+1; x=1 final", "T1 wr T2", nil},
		{"read of a failed append", "x+1 fail; x=1", "", nil},
		{"failed append between two others", "x+1 | x+2 fail | x+3; x=1,2,3", "T1 ww T3, T3 wr T4", []int64{1, 3, 4}},
		{"unwritten value between two others", "x+1 | x+2; x=1,7,2", "T1 ww T2, T2 wr T3", []int64{1, 2, 3}},
		{"duplicate counts at its last position", "x+1 | x+2; x=1,2,1", "T1 wr T3, T2 ww T1", []int64{1, 2, 3}},
		{
			"reads disagree on the order", "x+1 | x+2 | x+3 | x+4; x=1,2 | x=3 | x=",
			"T1 ww T2, T2 wr T5, T3 wr T6",
			[]int64{1, 2, 3, 5, 6},
		},
		{
			"later of two longest reads gives the order", "x+1 | x+2; x=1,2 | x=2,1",
			"T1 wr T4, T2 wr T3, T2 ww T1",
			[]int64{1, 2, 3, 4},
		},
		{
			"unread append follows the last version and its readers", "x+1; x= | x=1 | x+2",
			"J1 onward T4, T1 wr T3, T1 ww T4, T2 rw T1, T3 rw J1",
			[]int64{1, 2, 3, 4},
		},
		{"unread append failed", "x= | x+1 fail", "", nil},
		{"unread append has an unknown outcome", "x= | x+1 unknown", "J1 onward T2, T1 rw J1", []int64{2}},
		{
			"one of two unread appends committed", "x= | x+1 | x+2 unknown",
			"J1 onward T2, J1 onward T3, T1 rw J1",
			[]int64{1, 2, 3},
		},
		{
			"reader has another dependency", "x+1; x=1 | x+2 unknown",
			"J1 onward T3, T1 wr T2, T1 ww T3, T2 rw J1",
			[]int64{1, 2, 3},
		},
		{"reader also has an unread append", "x= x+1 | x+2", "T1 rw T2", []int64{1, 2}},
		{
			"two readers have unread appends", "x= x+1 | x= x+2 | x=",
			"J1 onward T1, J1 onward T2, T1 rw T2, T3 rw J1",
			[]int64{1, 2, 3},
		},
	} {
		a := analyzeScript(t, tt.script)
		k := a.keys[0]
		a.addDependencies(k, a.checkVersions(k))
		if got := listEdges(a); got != tt.edges {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.edges)
		}
		if got := dependentTransactions(a); !slices.Equal(got, tt.dependent) {
			t.Errorf("%s: transactions %v have a dependency, want %v", tt.name, got, tt.dependent)
		}
	}
}

func TestFailedTransactionGetsNoDependency(t *testing.T) {
	a := analyzeScript(t, "x+1 | x+2 fail")
	a.addDependency(0, 1, a.keys[0], writeWriteEdge)
	a.addDependency(1, 0, a.keys[0], writeWriteEdge)
	if got := listEdges(a); got != "" {
		t.Errorf("got %q, want no edges", got)
	}
}

// Commits share an auxiliary node (a junction) if no transaction began between their returns.
func TestRealTimeEdgesOfConcurrentCommitsPassThroughOneSharedVertex(t *testing.T) {
	a := analyzeScript(t, "x+1 | x+2; x+3 | x+4 unknown | x+5 fail; x+6")
	a.addRealTimeEdges()
	const want = "J1 onward J2, J1 onward T3, J1 onward T4, J2 onward T6, " +
		"T1 realtime J1, T2 realtime J1, T3 realtime J2"
	if got := listEdges(a); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// reachesThroughJunctions reports whether a path leads from a node to a transaction without passing another one.
func reachesThroughJunctions(a *analysis, from, to int32) bool {
	for e := range a.graph.edgesFrom(from) {
		if e.to == to || (int(e.to) >= len(a.txns) && reachesThroughJunctions(a, e.to, to)) {
			return true
		}
	}
	return false
}

func TestRealTimeEdgesLinkCommitsToLaterTransactions(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 200 {
		all := parseScript("x+1 | x+2 unknown | x+3 | x+4 fail | x+5 | x+6")
		for i := range all {
			all[i].Call = r.Int64N(10)
			all[i].Return = all[i].Call + r.Int64N(4)
		}
		a := analyzeTransactions(t, all)
		a.addRealTimeEdges()
		for i, from := range all {
			for j, to := range all {
				want := from.Outcome == "ok" && to.Outcome != "fail" && from.Return < to.Call
				if got := reachesThroughJunctions(a, int32(i), int32(j)); got != want {
					t.Fatalf("T%d precedes T%d: %t, want %t\n%+v", from.ID, to.ID, got, want, all)
				}
			}
		}
	}
}
