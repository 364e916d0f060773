package checker

import (
	"slices"
	"testing"

	"brownout/internal/history"
)

// levelOfAllReads returns the consistency levels of a history whose reads all have the same mode.
func levelOfAllReads(h *testHistory) Level {
	return Levels(h.ops, func(*history.Op) string { return "all" })[0]
}

func TestSessionGuaranteeViolationIsReportedForTheAlphabeticallyFirstKey(t *testing.T) {
	var g Guarantee
	var firstKey string
	for i, key := range []string{"m", "c", "c", "x", "a"} {
		g.record(key != "a", &op{Op: &history.Op{ID: int64(i + 1), Key: key}}, &firstKey)
	}
	if want := (Guarantee{Checked: 5, Broken: 4, First: 2}); g != want {
		t.Errorf("%+v, want %+v", g, want)
	}
}

// The stale reads are 1, 2, 3 and so on ms out of date.
func TestStalenessP99IncludesFreshReads(t *testing.T) {
	for _, tt := range []struct{ stale, fresh, wantMs int64 }{
		{1, 98, 1}, {1, 99, 0}, {2, 98, 1}, {5, 95, 4}, {100, 0, 99}, {7, 193, 5}, {250, 0, 248},
	} {
		h := newTestHistory().put("a", 0, 1).put("b", 2, 3)
		for i := range tt.stale {
			h.get("a", 4+i, 4+i)
		}
		for range tt.fresh {
			h.get("b", 4, 5)
		}
		if got := levelOfAllReads(h); got.StaleP99 != tt.wantMs*1e6 || got.StaleMax != tt.stale*1e6 {
			t.Errorf("%+v: p99 is %d ns and the maximum %d ns", tt, got.StaleP99, got.StaleMax)
		}
	}
}

func TestOnlyTheLargestStalenessSamplesAreKept(t *testing.T) {
	var l readModeTotals
	for _, ns := range []int64{5, 9, 1, 7, 3} {
		l.addStale(ns, 2)
	}
	if want := []int64{7, 9}; !slices.Equal(l.staleness, want) || l.Stale != 5 {
		t.Errorf("%v of %d values are remembered, want %v of 5", l.staleness, l.Stale, want)
	}
}

func TestSessionGuaranteesCompareAReadWithTheNewestVersionItsClientSaw(t *testing.T) {
	const reader = 50
	// reads adds consecutive reads by one client, starting at 20 ms.
	reads := func(h *testHistory, values ...string) *testHistory {
		for i, v := range values {
			h.get(v, int64(20+2*i), int64(21+2*i)).byClient(reader, "")
		}
		return h
	}
	oneWriter := func() *testHistory {
		return newTestHistory().put("a", 0, 1).put("b", 2, 3).byClient(1, "").put("c", 4, 5).byClient(1, "")
	}
	// The writer of "x" had read "a", and the writer of "y" had read "c".
	writesAfterReads := func() *testHistory {
		return newTestHistory().put("a", 0, 1).get("a", 1, 2).put("x", 3, 4).byClient(2, "").put("b", 5, 6).
			put("c", 7, 8).get("c", 9, 10).put("y", 11, 12).byClient(6, "")
	}
	monotonicWrites := func(l Level) Guarantee { return l.MonotonicWrites }
	followReads := func(l Level) Guarantee { return l.WritesFollowReads }
	for _, tt := range []struct {
		name      string
		hist      *testHistory
		guarantee func(Level) Guarantee
		want      Guarantee
	}{
		{"writes are read in order", reads(oneWriter(), "a", "b", "c"), monotonicWrites, Guarantee{2, 0, 0}},
		{"newest write is read first", reads(oneWriter(), "c", "a", "b"), monotonicWrites, Guarantee{2, 2, 5}},
		{"same old write is read twice", reads(oneWriter(), "c", "a", "a"), monotonicWrites, Guarantee{1, 1, 5}},
		{"newest write is read again", reads(oneWriter(), "c", "a", "c"), monotonicWrites, Guarantee{1, 1, 5}},
		{
			"writes have the same call time",
			reads(newTestHistory().put("a", 0, 0).put("b", 0, 1).byClient(1, ""), "a", "b"), monotonicWrites,
			Guarantee{1, 0, 0},
		},
		{"newer dependency is seen last", reads(writesAfterReads(), "x", "y", "b"), followReads, Guarantee{2, 1, 10}},
		{"newer dependency is seen first", reads(writesAfterReads(), "y", "x", "b"), followReads, Guarantee{2, 2, 9}},
		{"version is newer than the dependency", reads(writesAfterReads(), "x", "b"), followReads, Guarantee{1, 0, 0}},
		{
			"own write has an unknown outcome",
			reads(newTestHistory().put("a", 0, 1).put("b", 2, 3).asUnknown().byClient(reader, ""), "a"),
			func(l Level) Guarantee { return l.ReadYourWrites },
			Guarantee{},
		},
	} {
		if got := tt.guarantee(levelOfAllReads(tt.hist)); got != tt.want {
			t.Errorf("%s: %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

// The result must be correct for every index at which the search starts.
func TestFirstWriteCalledAfterAGivenTimeIsFound(t *testing.T) {
	versions := make([]sessionVersion, 20) // two versions are called at each of the times 0 to 9
	for i := range versions {
		versions[i].call = int64(i / 2)
	}
	for n := range versions {
		for at := range 10 {
			if got, want := firstCalledAfter(versions, n, int64(at)), max(n+1, 2*at+2); got != want {
				t.Errorf("after version %d and time %d: version %d, want %d", n, at, got, want)
			}
		}
	}
}

func TestEachReadIsMatchedToItsWrite(t *testing.T) {
	h := newTestHistory
	for _, tt := range []struct {
		name string
		hist *testHistory
		want []int32 // -1 stands for any negative number
	}{
		{"puts", h().get("-", 0, 1).put("a", 2, 3).get("a", 4, 5).get("z", 6, 7), []int32{0, -1, 1, -1}},
		{
			"appends", h().get("-", 0, 1).append("a", 2, 3).get("a", 4, 5).append("b", 6, 7).get("ab", 8, 9),
			[]int32{0, -1, 1, -1, 2},
		},
		{"unwritten list", h().append("a", 0, 1).get("z", 2, 3), []int32{-1, -1}},
		{"two parses", h().append("a", 0, 1).append("aa", 2, 3).get("aa", 4, 5), []int32{-1, -1, -1}},
		{"repeated value", h().put("a", 0, 1).put("a", 2, 3).get("a", 4, 5), []int32{-1, -1, -1}},
	} {
		got, ok := observedVersions(keyInCallOrder(tt.hist))
		for i := range got {
			got[i] = max(got[i], -1)
		}
		if !ok || !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v, %t; want %v", tt.name, got, ok, tt.want)
		}
	}
}

// The first of the two reads is the more stale one.
func TestMaxStalenessComesFromTheStalestReadNotTheLast(t *testing.T) {
	h := newTestHistory().put("a", 0, 1).put("b", 2, 3).put("c", 7, 8).get("a", 9, 10).get("b", 11, 12)
	if got := levelOfAllReads(h).StaleMax; got != 6e6 {
		t.Errorf("the largest staleness is %d ns, want 6 ms", got)
	}
}

func TestConsistencyResultsAreSortedByReadModeName(t *testing.T) {
	h := newTestHistory().get("-", 0, 1).onNode("c").get("-", 2, 3).onNode("b").get("-", 4, 5).onNode("a")
	got := Levels(h.ops, func(o *history.Op) string { return o.Node })
	if want := []Level{{Mode: "a", Reads: 1}, {Mode: "b", Reads: 1}, {Mode: "c", Reads: 1}}; !slices.Equal(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestConsistencyLevelsAreEmptyAfterCancellation(t *testing.T) {
	all := newLevelAccumulator(func(*history.Op) string { return "all" }, 1)
	all.add(canceledCheckContext(t), newTestHistory().get("-", 0, 1).ops)
	if got := all.result(); len(got) > 0 {
		t.Errorf("%+v, want no levels", got)
	}
}
