package checker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func conflictCoreIDs(t *testing.T, hist *testHistory, conflict []int64) []int64 {
	t.Helper()
	k := hist.unscaledKey()
	budget := newHourBudget(t.Context())
	return recordedIDs(buildConflictCore(conflict, k.ops, k.failedOps, newValueIndex(k.ops), budget))
}

// The cases with repeated values use appends, so that their results do not depend on a search finishing in time.
func TestCounterexampleIncludesTheWritesThatWereRead(t *testing.T) {
	h := newTestHistory
	for _, tt := range []struct {
		name           string
		hist           *testHistory
		conflict, want []int64
	}{
		{
			"stale read",
			h().put("z", 0, 1).put("a", 2, 3).put("b", 4, 5).get("a", 6, 7),
			[]int64{3, 4},
			[]int64{2, 3, 4},
		},
		{"read of a swap", h().put("a", 0, 1).cas("a", "b", "a", 2, 3).get("b", 4, 5), []int64{3}, []int64{1, 2, 3}},
		{
			"cas with an unknown outcome",
			h().put("a", 0, 1).cas("a", "b", "a", 2, 3).asUnknown(),
			[]int64{2},
			[]int64{1, 2},
		},
		{
			"cas that found another value",
			h().put("a", 0, 1).put("b", 2, 3).cas("a", "c", "b", 4, 5),
			[]int64{3},
			[]int64{2, 3},
		},
		{"only write is called after the read", h().put("a", 2, 3).get("a", 0, 1), []int64{2}, []int64{2, 1}},
		{
			"swaps that found each other",
			h().cas("a", "b", "a", 0, 1).cas("b", "a", "b", 0, 1),
			[]int64{1},
			[]int64{1, 2},
		},
		{
			"failed write in the conflict",
			h().put("z", 0, 1).asFailed().put("a", 2, 3).asFailed().get("a", 4, 5),
			[]int64{2, 3},
			[]int64{2, 3},
		},
		{
			"repeated write is called after the read",
			h().append("a", 0, 1).get("a", 2, 3).append("a", 3, 4).append("a", 4, 5),
			[]int64{2},
			[]int64{1, 2, 3},
		},
		{
			"later of two redundant writes is dropped",
			h().append("a", 2, 3).append("a", 0, 1).append("b", 4, 5).get("a", 6, 7),
			[]int64{3, 4},
			[]int64{2, 3, 4},
		},
		{
			"redundant write in the conflict stays",
			h().append("a", 0, 1).append("a", 2, 3).append("b", 4, 5).get("a", 6, 7),
			[]int64{2, 3, 4},
			[]int64{2, 3, 4},
		},
		{
			"both writes are needed",
			h().append("a", 0, 1).append("a", 2, 3).get("a", 4, 5),
			[]int64{3},
			[]int64{1, 2, 3},
		},
		{
			"rejected cas is no second write",
			h().append("a", 0, 1).cas("x", "a", "a", 2, 3).append("b", 4, 5).get("a", 6, 7),
			[]int64{2, 3, 4},
			[]int64{1, 2, 3, 4},
		},
	} {
		if got := conflictCoreIDs(t, tt.hist, tt.conflict); !slices.Equal(got, tt.want) {
			t.Errorf("%s: core = %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestCounterexampleIncludesOnlySomeAppendsOfALongList(t *testing.T) {
	const elements = maxCoreOps + 10
	hist := newTestHistory()
	var list strings.Builder
	for i := range int64(elements) {
		element := fmt.Sprintf("%d,", i)
		hist.append(element, i, i)
		list.WriteString(element)
	}
	const readID = elements + 1
	got := conflictCoreIDs(t, hist.get(list.String(), 100, 101), []int64{readID})
	if len(got) != maxCoreOps || !slices.Contains(got, readID) {
		t.Errorf("core = %v, want %d operations that include the read", got, maxCoreOps)
	}
}
