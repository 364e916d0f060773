package checker

import (
	"maps"
	"slices"
	"testing"
)

// A write with an unknown outcome is dropped if no read observed it, and otherwise gets the return time of such a read.
// This test checks which operations are dropped, and which return time the others get. The comparisons with plain
// porcupine check that pruning changes no verdict.
func TestTimedOutWriteIsDroppedUnlessAReadObservedIt(t *testing.T) {
	for _, tt := range []struct {
		name    string
		hist    *testHistory
		kept    []int64 // the IDs of the remaining operations
		rets    []int64 // the return times of the remaining operations, in ms
		dropped int
		bounded int
	}{
		{"unread write is dropped", newTestHistory().put("a", 0, 1).put("u", 2, 3).asUnknown().get("a", 4, 5), []int64{1, 3}, []int64{1, 5}, 1, 0},
		{"earliest read return bounds the write", newTestHistory().put("u", 0, 1).asUnknown().get("u", 2, 9).get("u", 2, 5), []int64{1, 2, 3}, []int64{5, 9, 5}, 0, 1},
		{
			"bound propagates to the value that a cas expected",
			newTestHistory().put("x", 0, 1).asUnknown().cas("x", "y", "x", 2,
				3).asUnknown().get("y", 4, 6),
			[]int64{1, 2, 3},
			[]int64{6, 6, 6},
			0, 2,
		},
		{"value with two writers is not bounded", newTestHistory().put("u", 0, 1).asUnknown().put("u", 0, 2).get("u", 4, 6), []int64{1, 2, 3}, []int64{timeNever, 2, 6}, 0, 0},
		{"bound does not propagate through a value with two writers", newTestHistory().put("x", 0, 1).asUnknown().cas("x", "y", "x", 2, 3).asUnknown().put("y", 2, 3).get("y", 4, 6), []int64{1, 2, 3, 4}, []int64{timeNever, timeNever, 3, 6}, 0, 0},
		{"write called after its read returned is kept", newTestHistory().get("u", 0, 1).put("u", 4, 5).asUnknown(), []int64{1, 2}, []int64{1, 4}, 0, 1},
		{"unread writes are dropped despite an ambiguous value", newTestHistory().append("a", 0, 1).append("b", 0, 1).put("ab", 0, 1).put("u", 0, 1).asUnknown().append("v", 0, 1).asUnknown().get("ab", 4, 6), []int64{1, 2, 3, 6}, []int64{1, 1, 1, 6}, 2, 0},
		{"rejected cas without a result prevents dropping", newTestHistory().put("u", 0, 1).asUnknown().put("w", 0, 1).asUnknown().rejectedCAS("q", 2, 3).get("w", 4, 6), []int64{1, 2, 3, 4}, []int64{timeNever, 6, 3, 6}, 0, 1},
		{"empty value prevents pruning", newTestHistory().put("", 0, 1).put("u", 2, 3).asUnknown(), []int64{1, 2}, []int64{1, timeNever}, 0, 0},
		{"no unknown outcomes", newTestHistory().put("a", 0, 1).get("a", 2, 3), []int64{1, 2}, []int64{1, 3}, 0, 0},
	} {
		kept, w, dropped, bounded := pruneUnknownWrites(splitByKey(tt.hist.ops)[0].ops)
		var ids, rets []int64
		for i := range kept {
			ret := kept[i].ret
			if ret != timeNever {
				ret /= 1e6
			}
			ids, rets = append(ids, kept[i].ID), append(rets, ret)
			if o := &kept[i]; o.mayWrite() && !slices.Contains(w.writers[*o.Value], i) {
				t.Errorf("%s: operation %d is not known as the writer of %s", tt.name, o.ID, quoteValue(o.Value))
			}
		}
		if !slices.Equal(ids, tt.kept) || !slices.Equal(rets, tt.rets) || dropped != tt.dropped ||
			bounded != tt.bounded {
			t.Errorf("%s: kept %v until %v, dropped %d, bounded %d; want %v until %v, %d and %d", tt.name, ids, rets,
				dropped, bounded, tt.kept, tt.rets, tt.dropped, tt.bounded)
		}
	}
}

func TestPruningWritesWithUnknownOutcomePreservesTheVerdict(t *testing.T) {
	counts := map[Verdict]int{}
	for _, alphabet := range [][]string{nil, {"a", "b", "c", "ab"}} {
		c := generatorConfig{
			ops: 8, unknownRate: 0.3, withAppends: true, withDeletes: true, deletesToAbsent: true, alphabet: alphabet,
		}
		for ops := range smallHistories(c, 400) {
			k := sortedKeyHistory(ops)
			want := bruteForceVerdict(segment{ops: k.ops}, nil)
			kept, _, _, _ := pruneUnknownWrites(k.ops)
			if got := bruteForceVerdict(segment{ops: kept}, nil); got != want {
				t.Fatalf("verdict = %s, want %s\n%s", got, want, formatHistory(ops))
			}
			counts[want]++
		}
	}
	requireBothVerdicts(t, counts)
}

// The bound of a value is the earliest return of a read that its write certainly precedes.
func TestReadLimitsHowLateItsValueCanHaveBeenWritten(t *testing.T) {
	h := newTestHistory
	for _, tt := range []struct {
		name string
		hist *testHistory
		want map[string]int64
	}{
		{
			"value with two parses proves no write",
			h().put("ab", 0, 1).put("a", 0, 1).append("b", 0, 1).get("ab", 4, 5).get("a", 2, 7),
			map[string]int64{"a": 7, "b": timeNever, "ab": timeNever},
		},
		{
			"acknowledged swap has its own return",
			h().put("a", 0, 1).cas("a", "b", "a", 2, 9).get("b", 4, 5),
			map[string]int64{"a": 9, "b": 5},
		},
		{
			"unknown swaps expect each other's values",
			h().cas("a", "b", "a", 0, 1).asUnknown().cas("b", "a", "b", 0, 1).asUnknown().get("a", 2, 3),
			map[string]int64{"a": 3, "b": 3},
		},
	} {
		ops := tt.hist.unscaledKey().ops
		if got := observedValueDeadlines(ops, newValueIndex(ops)); !maps.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestDroppedTimedOutWriteIsRemovedFromTheIndexOfWrittenValues(t *testing.T) {
	ops := newTestHistory().put("u", 0, 1).asUnknown().put("a", 2, 3).unscaledKey().ops
	_, w, _, _ := pruneUnknownWrites(ops)
	if want := map[string][]int{"a": {0}}; !maps.EqualFunc(w.writers, want, slices.Equal) {
		t.Errorf("writers = %v, want %v", w.writers, want)
	}
}

func TestPruningDoesNotCopyAHistoryWithoutUnknownOutcomes(t *testing.T) {
	ops := newTestHistory().put("a", 0, 1).unscaledKey().ops
	if kept, _, _, _ := pruneUnknownWrites(ops); &kept[0] != &ops[0] {
		t.Error("the operations were copied")
	}
}
