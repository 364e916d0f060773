package checker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
)

func TestStreamingCheckReturnsItsOperationsInInsertionOrder(t *testing.T) {
	h := newTestHistory().put("a", 2, 3).put("b", 0, 1).onKeyNamed("other").get("a", 4, 5)
	if diff := cmp.Diff(h.ops, newKeyValueWithOps(t, h).All()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// A key with more operations than a batch holds is passed on its own.
func TestStreamingCheckGroupsKeysIntoBatches(t *testing.T) {
	// No two keys fit together in a batch of 3, so the store separates all keys regardless of its random hash seed.
	h := newTestHistory()
	for key, n := range map[string]int{"a": 2, "b": 3, "c": 4} {
		for range n {
			h.get("-", 0, 1).onKeyNamed(key)
		}
	}
	s := newKeyValueWithOps(t, h).Survey
	for _, tt := range []struct {
		batchSize int
		want      []string
	}{
		{3, []string{"batch of 2", "batch of 3", "key c"}},
		{5, []string{"batch of 5", "batch of 4"}},
		{9, []string{"batch of 9"}},
	} {
		s.batchSize = tt.batchSize
		var got []string
		s.forEachBatch(t.Context(),
			func(ops []history.Op) { got = append(got, fmt.Sprint("batch of ", len(ops))) },
			func(p *history.Part) { got = append(got, "key "+p.Key()) })
		if !slices.Equal(got, tt.want) {
			t.Errorf("batch size %d: %q, want %q", tt.batchSize, got, tt.want)
		}
	}
}

// The iteration must also stop when the caller breaks out of the loop.
func TestStoredOperationsAreReadInChunks(t *testing.T) {
	p := newKeyValueWithOps(t, sequentialPuts(5)).store.Parts(1)[0]
	for limit, want := range map[int][]int{1: {2}, 9: {2, 2, 1}} {
		var sizes []int
		for ops := range iterateChunks(p, 2) {
			sizes = append(sizes, len(ops))
			if len(sizes) == limit {
				break
			}
		}
		if !slices.Equal(sizes, want) {
			t.Errorf("up to %d chunks have the sizes %v, want %v", limit, sizes, want)
		}
	}
}

// A key with a violation is loaded whole to explain it only if it has at most maxWholeKeyOps operations. The final read
// finds the first of 20 writes, which has long left the sliding window.
func TestStreamingCheckLoadsAKeysWholeHistoryOnlyIfItIsShort(t *testing.T) {
	h := sequentialPuts(20).get("v0", 50, 51).inFinalPhase()
	// If the key has more operations than the limit, Levels compares the read only with the writes in the same chunk of
	// 12 operations.
	for limit, missed := range map[int]int{21: 19, 20: 8} {
		runWithFrozenClock(t, fmt.Sprint("limit ", limit), func(t *testing.T) {
			s, res := checkStreamed(t, h.ops, 3, limit)
			if res.Verdict != Illegal || res.Keys != 1 || len(s.Durability().Lost) != 19 {
				t.Fatalf("%s on %d keys with %d lost writes, want illegal on 1 with 19", res.Verdict, res.Keys,
					len(s.Durability().Lost))
			}
			if whole := slices.Equal(res.Conflicts[0].Ops, []int64{1, 2, 21}); whole != (limit == len(h.ops)) {
				t.Errorf("the conflict names %v; only the whole key shows the first overwrite", res.Conflicts[0].Ops)
			}
			if c := res.Conflicts[0]; c.Label != labelLostWrite || !slices.Contains(c.Ops, 21) {
				t.Errorf("%s, want a lost write that names the final read", conflictHeading(c))
			}
			levels, err := s.Levels(t.Context(), func(*history.Op) string { return "all" })
			if err != nil || len(levels) != 1 || levels[0].Reads != 1 || levels[0].VersionsMax != missed {
				t.Errorf("Levels = %+v, %v; want one read that missed %d writes", levels, err, missed)
			}
		})
	}
}

// The write that the stale read found is both in the read's chunk and among the Survey's distantWrites.
func TestStalenessInALongHistoryCountsEachWriteOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := checkStreamed(t, sequentialPuts(10).get("v0", 50, 51).ops, 3, 0) // one chunk holds the write and the read
		levels, err := s.Levels(t.Context(), func(*history.Op) string { return "all" })
		if err != nil || len(levels) != 1 || levels[0].VersionsMax != 9 {
			t.Errorf("Levels = %+v, %v; want a read that missed 9 writes", levels, err)
		}
	})
}

// A linearizable key can still have a final value that does not identify its writes.
func TestDurabilityIsUndecidedIfTheFinalValueDoesNotIdentifyItsWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHistory().append("a", 0, 1).append("a", 2, 3).append("aa", 4, 5).get("aaaa", 6, 7).inFinalPhase()
		for _, batch := range []int{2, 10} {
			s, res := checkStreamed(t, h.ops, batch, 0)
			if d := s.Durability(); res.Verdict != OK || d.Verdict != Unknown || d.Acknowledged != 3 {
				t.Errorf("batches of %d: %s and %+v; want ok, and 3 undecided writes", batch, res.Verdict, d)
			}
		}
	})
}

func TestStreamingCheckReportsLostWritesInAHistoryThatFitsInMemory(t *testing.T) {
	h := startingFrom("s").put("a", 0, 1).get("s", 2, 3).inAuditPhase().put("b", 4, 5).get("b", 6, 7).inFinalPhase()
	s, res := checkStreamed(t, h.ops, 10, 10)
	if got := lossSummary(s.Durability()); got != "lost [2]" || res.Conflicts[0].Label != labelLostWrite {
		t.Errorf("%s, and %+v; want the loss of write 2", got, res.Conflicts)
	}
}

// The sliding window cannot decide a key with repeated values, so the whole key must be checked, and both conflicts
// must be found.
func TestLongHistoryWithRepeatedValuesIsCheckedAllAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHistory().get("x", 0, 1).withRepeatedValue().paddedTo(20).get("y", 90, 91)
		if _, res := checkStreamed(t, h.ops, 5, 0); res.Verdict != Illegal || res.Found != 2 {
			t.Errorf("%s with %d conflicts, want both reads of unwritten values", res.Verdict, res.Found)
		}
	})
}

// Only searches and explanations may use up the budget. The clock advances by a second whenever the check polls its
// context. The keys are checked from the shortest to the longest, and the longest needs a search.
func TestStreamingCheckDoesNotCountLinearTimeWorkTowardItsTimeLimit(t *testing.T) {
	// addKeys adds n keys with the given number of puts. If repeat is set, all puts write the same value.
	addKeys := func(h *testHistory, n, puts int, repeat bool) *testHistory {
		for range n {
			key := fmt.Sprint("key", len(h.ops))
			for i := range int64(puts) {
				value := fmt.Sprint("v", i)
				if repeat {
					value = "v"
				}
				h.put(value, 2*i, 2*i+1).onKeyNamed(key)
			}
		}
		return h
	}
	h := newTestHistory
	for _, tt := range []struct {
		name string
		hist *testHistory
		want Verdict
	}{
		{"short keys with unique values", addKeys(h(), 40, 2, false), OK},
		{"long keys with unique values", addKeys(h(), 40, 3, false), OK},
		{"short keys with repeated values", addKeys(h(), 40, 2, true), Unknown},
		{"a linear step does not return the used time", addKeys(addKeys(h(), 40, 2, true), 1, 3, false), Unknown},
	} {
		runWithFrozenClock(t, tt.name, func(t *testing.T) {
			tt.hist.append("", 0, 1).append("a", 2, 3).get("a", 4, 5).get("a", 6, 7)
			s := newKeyValueWithOps(t, tt.hist).Survey
			s.batchSize = 2
			res, err := s.Check(slowContext{t.Context()}, Options{Budget: 20 * time.Second, Workers: 1})
			longestUndecided := strings.Contains(res.Why, "key k7: time budget exceeded")
			if err != nil || res.Verdict != tt.want || longestUndecided != (tt.want == Unknown) {
				t.Errorf("%s (%s), %v; want the longest key to be %s", res.Verdict, res.Why, err, tt.want)
			}
		})
	}
}

func TestStreamingCheckReportsTheTimeSpentOnAKeyWithManyOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newKeyValueWithOps(t, sequentialPuts(3)).Survey
		s.batchSize = 2
		if res, err := s.Check(slowContext{t.Context()}, Options{}); err != nil || res.CPU < time.Second {
			t.Errorf("%s, %v; want at least the second of one poll", res.CPU, err)
		}
	})
}

func TestStreamingCheckToleratesMoreGapsInOperationIDsInLongerHistories(t *testing.T) {
	h := newTestHistory().paddedTo(5000)
	// Each of these IDs needs its own page in the validator's bitmap. With the page of the small IDs, that is one page
	// more than a short history may use.
	for i := range 17 {
		h.ops[len(h.ops)-1-i].ID = int64(i+1) * 64 * bitmapWordsPerPage
	}
	if newKeyValueWithOps(t, h).mayBeInvalid {
		t.Error("the history would be loaded whole")
	}
}

func TestStreamingCheckFailsIfItsTemporaryFileCannotBeRead(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	h := newTestHistory()
	for i := range int64(4) { // the store keeps the first 2 MB in memory
		h.put(fmt.Sprint(i, strings.Repeat("x", 1<<20)), 2*i, 2*i+1)
	}
	k := newKeyValueWithOps(t, h)
	k.Close()
	if res, err := k.Check(t.Context(), Options{}); err == nil {
		t.Errorf("Check = %s, want an error", res.Verdict)
	}
}
