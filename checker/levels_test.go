package checker

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"brownout/internal/history"
)

// byClient sets the client and the node of the last operation.
func (h *testHistory) byClient(client int, node string) *testHistory {
	o := &h.ops[len(h.ops)-1]
	o.Client, o.Node = client, node
	return h
}

func TestStaleReadsAndSessionGuaranteeViolationsAreCounted(t *testing.T) {
	none, held := Guarantee{}, func(n int) Guarantee { return Guarantee{Checked: n} }
	broken := func(n, b int, first int64) Guarantee { return Guarantee{n, b, first} }
	for _, tt := range []struct {
		name string
		hist *testHistory
		want Level
	}{
		{
			"linearizable history satisfies all guarantees",
			newTestHistory().put("a", 0, 1).byClient(1, "n").get("a", 2, 3).byClient(1, "n").put("b", 4, 5).byClient(2,
				"n").get("b", 6, 7).byClient(1, "n"),
			Level{Reads: 2, ReadYourWrites: held(2), MonotonicReads: held(1)},
		},
		{
			"staleness of a stale read is measured",
			newTestHistory().put("a", 0, 1).byClient(1, "n").put("b", 2, 3).byClient(1, "n").put("c", 4, 5).byClient(1,
				"n").get("a", 10, 11).byClient(2, "n"),
			Level{Reads: 1, Stale: 1, StaleMax: 7e6, StaleP99: 7e6, VersionsMax: 2},
		},
		{
			"concurrent writes may be in either order",
			newTestHistory().put("a", 0, 5).byClient(1, "n").put("b", 0, 5).byClient(2, "n").get("a", 10,
				11).byClient(3,
				"n"),
			Level{Reads: 1},
		},
		{
			"earlier read fixes the order of concurrent writes",
			newTestHistory().put("a", 0, 9).byClient(1, "n").get("a", 1, 2).byClient(3, "n").put("b", 3, 9).byClient(2,
				"n").get("a", 10, 11).byClient(4, "n"),
			Level{Reads: 2, Stale: 1, StaleMax: 1e6, StaleP99: 1e6, VersionsMax: 1},
		},
		{
			"client misses its own write",
			newTestHistory().put("a", 0, 1).byClient(1, "n").put("b", 2, 3).byClient(1, "n").get("a", 4, 5).byClient(1,
				"n").get("-", 6, 7).byClient(1, "n"),
			Level{
				Reads: 2, Stale: 2, StaleMax: 5e6, StaleP99: 5e6, VersionsMax: 2,
				ReadYourWrites: broken(2, 2, 3), MonotonicReads: broken(1, 1, 4),
				WritesFollowReads: none,
			},
		},
		{
			"client reads an older version than before",
			newTestHistory().put("a", 0, 1).byClient(1, "n").put("b", 2, 3).byClient(2, "n").get("b", 4, 5).byClient(3,
				"n").get("a", 6, 7).byClient(3, "n"),
			Level{Reads: 2, Stale: 1, StaleMax: 3e6, StaleP99: 3e6, VersionsMax: 1, MonotonicReads: broken(1, 1, 4)},
		},
		{
			"one client's writes are read in reverse order",
			newTestHistory().put("a", 0, 1).byClient(1, "n").put("b", 2, 3).byClient(1, "n").get("b", 4, 5).byClient(3,
				"n").get("a", 6, 7).byClient(3, "n"),
			Level{Reads: 2, Stale: 1, StaleMax: 3e6, StaleP99: 3e6, VersionsMax: 1, MonotonicReads: broken(1, 1, 4), MonotonicWrites: broken(1, 1, 4)},
		},
		{
			"one client's writes are read in reverse order with another write between",
			newTestHistory().put("a1", 0, 1).byClient(1, "n").get("a1", 2, 3).byClient(9, "n").put("a2", 4,
				5).byClient(1,
				"n").get("a2", 6, 7).byClient(9, "n").put("b", 8, 9).byClient(2, "n").get("b", 10, 11).byClient(9,
				"n").get("a1", 12, 13).byClient(9, "n"),
			Level{Reads: 4, Stale: 1, StaleMax: 7e6, StaleP99: 7e6, VersionsMax: 2, MonotonicReads: broken(3, 1, 7), MonotonicWrites: broken(2, 1, 7)},
		},
		{
			"dependency of a write is read after that write and another",
			newTestHistory().put("a", 0, 1).byClient(1, "n").get("a", 2, 3).byClient(2, "n").put("b", 4, 5).byClient(2,
				"n").get("b", 6, 7).byClient(3, "n").put("c", 8, 9).byClient(4, "n").get("c", 10, 11).byClient(3,
				"n").get("a", 12, 13).byClient(3, "n"),
			Level{Reads: 4, Stale: 1, StaleMax: 7e6, StaleP99: 7e6, VersionsMax: 2, MonotonicReads: broken(2, 1, 7), WritesFollowReads: broken(2, 1, 7)},
		},
		{
			"dependency of a write is read after that write",
			newTestHistory().put("a", 0, 1).byClient(1, "n").get("a", 2, 3).byClient(2, "n").put("b", 4, 5).byClient(2,
				"n").get("b", 6, 7).byClient(3, "n").get("a", 8, 9).byClient(3, "n"),
			Level{Reads: 3, Stale: 1, StaleMax: 3e6, StaleP99: 3e6, VersionsMax: 1, MonotonicReads: broken(1, 1, 5), WritesFollowReads: broken(1, 1, 5)},
		},
		{
			"appends",
			newTestHistory().append("a", 0, 1).byClient(1, "n").append("b", 2, 3).byClient(1, "n").get("ab", 4,
				5).byClient(2, "n").get("a", 6, 7).byClient(2, "n"),
			Level{Reads: 2, Stale: 1, StaleMax: 3e6, StaleP99: 3e6, VersionsMax: 1, MonotonicReads: broken(1, 1, 4), MonotonicWrites: broken(1, 1, 4)},
		},
		{
			"key is read as absent after an append",
			newTestHistory().get("-", 0, 1).byClient(2, "n").append("a", 2, 3).byClient(1, "n").get("-", 10,
				11).byClient(2,
				"n"),
			Level{Reads: 2, Stale: 1, StaleMax: 7e6, StaleP99: 7e6, VersionsMax: 1, MonotonicReads: held(1)},
		},
		{
			"client reads a value that it deleted",
			newTestHistory().put("a", 0, 1).byClient(1, "n").add("delete", 2, 3, func(*history.Op) {}).byClient(2,
				"n").get("a", 10, 11).byClient(2, "n").get("-", 12, 13).byClient(2, "n"),
			Level{Reads: 1, Stale: 1, StaleMax: 7e6, StaleP99: 7e6, VersionsMax: 1, ReadYourWrites: broken(1, 1, 3)},
		},
		{
			"reads of unwritten or repeated values are skipped",
			newTestHistory().put("a", 0, 1).byClient(1, "n").get("z", 2, 3).byClient(1, "n").put("d", 4, 5).byClient(1,
				"n").put("d", 4, 5).byClient(2, "n").get("d", 6, 7).byClient(1, "n").get("a", 6, 7).byClient(3, "n"),
			Level{Reads: 1, Stale: 1, StaleMax: 1e6, StaleP99: 1e6, VersionsMax: 2},
		},
		{
			"cas result affects the session but is not counted as a read",
			newTestHistory().put("a", 0, 1).byClient(1, "n").put("b", 2, 3).byClient(1, "n").cas("b", "c", "b", 4,
				5).byClient(2, "n").get("a", 6, 7).byClient(2, "n"),
			Level{Reads: 1, Stale: 1, StaleMax: 3e6, StaleP99: 3e6, VersionsMax: 2, ReadYourWrites: broken(1, 1, 4), MonotonicReads: broken(1, 1, 4), MonotonicWrites: broken(1, 1, 4)},
		},
		{
			"writes that touch at one timestamp may be in either order",
			newTestHistory().put("a", 0, 4).byClient(1, "n").put("b", 4, 5).byClient(2, "n").get("b", 5, 6).byClient(3,
				"n").get("a", 5, 6).byClient(4, "n").get("a", 6, 7).byClient(3, "n"),
			Level{Reads: 3, MonotonicReads: held(1)},
		},
		{
			"write that returns as the read is called is not counted as missed",
			newTestHistory().put("a", 0, 1).byClient(1, "n").put("b", 2, 4).byClient(2, "n").put("c", 2, 3).byClient(3,
				"n").get("a", 4, 5).byClient(4, "n"),
			Level{Reads: 1, Stale: 1, StaleMax: 1e6, StaleP99: 1e6, VersionsMax: 1},
		},
		{
			"read called as the only newer write returns is not stale",
			newTestHistory().put("a", 0, 1).byClient(1, "n").put("b", 2, 4).byClient(2, "n").get("a", 4, 5).byClient(4,
				"n"),
			Level{Reads: 1},
		},
		{
			"version older than a write's dependency is read after that write",
			newTestHistory().put("a", 0, 1).byClient(1, "n").put("b", 2, 3).byClient(1, "n").get("b", 4, 5).byClient(2,
				"n").put("c", 6, 7).byClient(2, "n").get("c", 8, 9).byClient(3, "n").get("a", 10, 11).byClient(3, "n"),
			Level{Reads: 3, Stale: 1, StaleMax: 7e6, StaleP99: 7e6, VersionsMax: 2, MonotonicReads: broken(1, 1, 6), WritesFollowReads: broken(1, 1, 6)},
		},
		{
			"value is read before and after its write",
			newTestHistory().get("a", 0, 1).byClient(2, "n").put("a", 4, 5).byClient(1, "n").get("a", 6, 7).byClient(2,
				"n"),
			Level{Reads: 2, MonotonicReads: held(1)},
		},
		{
			"reads are compared with the newest version read so far",
			newTestHistory().put("a", 0, 1).byClient(1, "n").put("b", 2, 3).byClient(2, "n").get("a", 2, 3).byClient(3,
				"n").get("b", 4, 5).byClient(3, "n").get("a", 6, 7).byClient(3, "n").get("a", 8, 9).byClient(3, "n"),
			Level{Reads: 4, Stale: 2, StaleMax: 5e6, StaleP99: 5e6, VersionsMax: 1, MonotonicReads: broken(3, 2, 5)},
		},
		{
			"reads find the key absent and then the same value twice",
			newTestHistory().get("-", 0, 1).byClient(3, "n").put("a", 2, 3).byClient(1, "n").get("a", 4, 5).byClient(3,
				"n").get("a", 6, 7).byClient(3, "n"),
			Level{Reads: 3, MonotonicReads: held(2)},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := Levels(tt.hist.ops, func(o *history.Op) string { return o.Node })
			tt.want.Mode = "n"
			if len(got) != 1 || got[0] != tt.want {
				t.Errorf("Levels = %+v\nwant     [%+v]", got, tt.want)
			}
		})
	}
}

// An empty value is a substring of every value, so a key that has one is skipped. The count of the writes that one read
// missed is capped at maxMissedWrites.
func TestStalenessCheckSkipsKeysWithEmptyValuesAndCapsMissedWrites(t *testing.T) {
	mode := func(o *history.Op) string { return o.Node }
	if got := Levels(newTestHistory().put("", 0, 1).byClient(1, "n").get("-", 2, 3).byClient(2, "n").ops,
		mode); len(got) != 0 {
		t.Errorf("of a key with an empty value: %+v", got)
	}
	h := newTestHistory().put("first", 0, 1).byClient(1, "n")
	for i := range int64(maxMissedWrites + 5) {
		h.put(fmt.Sprint(i), 2+2*i, 3+2*i).byClient(1, "n")
	}
	h.get("first", 9000, 9001).byClient(2, "n")
	if got := Levels(h.ops, mode); len(got) != 1 || got[0].VersionsMax != maxMissedWrites {
		t.Errorf("a read that missed %d writes: %+v", maxMissedWrites+5, got)
	}
}

func TestConsistencyLevelsAreReportedPerReadMode(t *testing.T) {
	h := newTestHistory().put("a", 0, 1).byClient(1, "n1").put("b", 2, 3).byClient(1, "n1").get("b", 4, 5).byClient(2,
		"n1").get("a", 6, 7).byClient(3, "n2").get("a", 6, 7).byClient(4, "")
	got := Levels(h.ops, func(o *history.Op) string { return o.Node })
	if len(got) != 2 || got[0].Mode != "n1" || got[0].Stale != 0 || got[1].Mode != "n2" || got[1].Stale != 1 {
		t.Errorf("Levels = %+v", got)
	}
}

// Sessions are ordered by time, not by the order of the operations in the history file.
func TestConsistencyLevelsDoNotDependOnInputOrder(t *testing.T) {
	rng := rand.New(rand.NewPCG(testSeed(t), 31))
	mode := func(*history.Op) string { return "all" }
	violations := 0
	for n := range scaledRounds(t, 500) {
		ops, _ := generateHistory(rng,
			generatorConfig{ops: 30, clients: 4, keys: 2, maxDuration: 8, maxPause: 3, unknownRate: 0.1, withAppends: n%2 == 0, withDeletes: true}, staleRead)
		want := Levels(ops, mode)
		rng.Shuffle(len(ops), func(i, j int) { ops[i], ops[j] = ops[j], ops[i] })
		if got := Levels(ops, mode); !slices.Equal(got, want) {
			t.Fatalf("Levels = %+v, and %+v before lines were exchanged\n%s", got, want, formatHistory(ops))
		}
		if len(want) > 0 && want[0].ReadYourWrites.Broken+want[0].MonotonicReads.Broken > 0 {
			violations++
		}
	}
	if violations == 0 {
		t.Error("no session guarantee was ever broken")
	}
}
