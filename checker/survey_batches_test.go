package checker

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
)

func TestSurveyReturnsItsOperationsInTheOrderOfAdding(t *testing.T) {
	h := newTestHistory().put("a", 2, 3).put("b", 0, 1).onKeyNamed("other").get("a", 4, 5)
	if diff := cmp.Diff(h.ops, keyValueHolding(t, h).All()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestSurveyFillsBatchesAndPassesLongKeysAlone(t *testing.T) {
	// Any two keys exceed a batch, so the store's random hash cannot change the grouping.
	h := newTestHistory()
	for key, n := range map[string]int{"a": 2, "b": 3, "c": 4} {
		for range n {
			h.get("-", 0, 1).onKeyNamed(key)
		}
	}
	s := keyValueHolding(t, h).Survey
	for _, tt := range []struct {
		batchSize int
		want      []string
	}{
		{3, []string{"batch of 2", "batch of 3", "key c"}},
		// The store keeps the parts from the first pass, one for each key.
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

func TestChunksCoverAKeyAndStopOnRequest(t *testing.T) {
	p := keyValueHolding(t, putsInTurn(5)).store.Parts(1)[0]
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

// The final read finds the first of 20 writes, which has long left the sliding window.
func TestLongKeyIsLoadedWholeOnlyUpToTheLimit(t *testing.T) {
	h := putsInTurn(20).get("v0", 50, 51).inFinalPhase()
	// Beyond the limit, the read is compared only with the writes in its own chunk of 12 operations.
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
			levels, err := s.Levels(t.Context(), func(*history.Op) string { return "all" })
			if err != nil || len(levels) != 1 || levels[0].Reads != 1 || levels[0].VersionsMax != missed {
				t.Errorf("Levels = %+v, %v; want one read that missed %d writes", levels, err, missed)
			}
		})
	}
}

func TestLevelsOfALongKeyDoNotDuplicateADistantWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := checkStreamed(t, putsInTurn(10).get("v0", 50, 51).ops, 3, 0) // one chunk holds the write and the read
		levels, err := s.Levels(t.Context(), func(*history.Op) string { return "all" })
		if err != nil || len(levels) != 1 || levels[0].VersionsMax != 9 {
			t.Errorf("Levels = %+v, %v; want a read that missed 9 writes", levels, err)
		}
	})
}

// A linearizable key can still have a final value that does not identify its writes.
func TestSurveyChecksDurabilityOfKeysWithAmbiguousValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHistory().append("a", 0, 1).append("a", 2, 3).append("aa", 4, 5).get("aaaa", 6, 7).inFinalPhase()
		for _, batch := range []int{2, 10} {
			s, res := checkStreamed(t, h.ops, batch, 0)
			if d := s.Durability(); res.Verdict != OK || d.Verdict != Unknown || d.Acknowledged != 3 {
				t.Errorf("batches of %d: %s and %+v; want ok, and undecided durability of 3 writes", batch, res.Verdict, d)
			}
		}
	})
}

func TestSurveyRelabelsConflictsOfAHistoryThatIsLoadedWhole(t *testing.T) {
	h := startingFrom("s").put("a", 0, 1).get("s", 2, 3).inAuditPhase().put("b", 4, 5).get("b", 6, 7).inFinalPhase()
	s, res := checkStreamed(t, h.ops, 10, 10)
	if got := lossSummary(s.Durability()); got != "lost [2]" || res.Conflicts[0].Label != labelLostWrite {
		t.Errorf("%s, and %+v; want the loss of write 2", got, res.Conflicts)
	}
}
