package checker

import (
	"fmt"
	"strings"
	"testing"
)

// missedAtEnd returns a history in which the final read of n1 misses the write "b".
func missedAtEnd() *testHistory {
	return newTestHistory().put("a", 0, 1).put("b", 2, 3).onNode("n1").get("a", 20, 21).onNode("n1").inFinalPhase()
}

// answerOf returns a read that is no part of the checked history.
func answerOf(node, value string, call int64) []Operation {
	return newTestHistory().get(value, call, call+1).onNode(node).ops
}

func TestViolationIsNamedByWhatTheReplicasHold(t *testing.T) {
	const ms = 1e6
	seenFirst := func() *testHistory {
		h := newTestHistory().put("a", 0, 1).put("b", 2, 3).get("b", 4, 5).onNode("n1")
		return h.get("a", 20, 21).onNode("n1").inFinalPhase()
	}
	staleFollower := func() *testHistory {
		h := newTestHistory().put("a", 0, 1).put("b", 2, 3).put("c", 4, 5).get("a", 6, 7).onNode("n3")
		return h.get("c", 20, 21).onNode("n1").inFinalPhase()
	}

	for _, tt := range []struct {
		name     string
		hist     *testHistory
		replicas Replicas
		want     string // the conflict's title and node, and the verdict on durability
	}{
		{"the followers refuse", missedAtEnd(), Replicas{}, "lost acknowledged write, , lost"},
		{
			"a follower forwards", missedAtEnd(),
			Replicas{Reads: answerOf("n2", "a", 30)},
			"lost acknowledged write, , lost",
		},
		{"a follower has it", missedAtEnd(), Replicas{Reads: answerOf("n2", "b", 30)}, "stale read, n1, unknown"},
		{
			"a follower has a write that was only read",
			newTestHistory().put("a", 0, 1).put("b", 2, 3).asUnknown().get("b", 4, 5).onNode("n2").
				get("a", 20, 21).onNode("n1").inFinalPhase(),
			Replicas{Reads: answerOf("n2", "b", 30)},
			"non-monotonic read, , unknown",
		},
		{"the node has it later", missedAtEnd(), Replicas{Reads: answerOf("n1", "b", 30)}, "stale read, n1, unknown"},
		{
			"a follower only had it before", missedAtEnd(),
			Replicas{Reads: answerOf("n2", "b", 10), Changes: []int64{15 * ms}},
			"lost acknowledged write, , lost",
		},
		{
			"a follower discards it", missedAtEnd(),
			Replicas{Reads: append(answerOf("n2", "b", 30), answerOf("n2", "a", 40)...)},
			"lost acknowledged write, , lost",
		},
		{
			"other keys may be stale too", missedAtEnd().put("x", 2, 3).onKeyNamed("k1").
				get("-", 10, 11).onKeyNamed("k1").inFinalPhase(),
			Replicas{Reads: answerOf("n2", "b", 30)},
			"lost or stale write, , lost",
		},
		{"a node goes back for no reason", seenFirst(), Replicas{Changes: []int64{3 * ms}}, "stale read, , lost"},
		{
			"a node goes back at a restart", seenFirst(),
			Replicas{Changes: []int64{10 * ms}},
			"lost acknowledged write, , lost",
		},
		{"a follower lags", staleFollower(), Replicas{Reads: answerOf("n3", "a", 30)}, "stale read, n3, ok"},
		{
			"a follower differs at one position", staleFollower(),
			Replicas{Reads: answerOf("n3", "a", 30), Differ: true},
			"diverged replica, n3, ok",
		},
		{
			"replicas differ on another key", staleFollower(),
			Replicas{Reads: answerOf("n3", "c", 30), Differ: true},
			"stale read, n3, ok",
		},
		{"the leader's digest is odd", missedAtEnd(), Replicas{Odd: []string{"n1"}}, "diverged replica, n1, lost"},
		{"a follower's digest is odd", missedAtEnd(), Replicas{Odd: []string{"n2"}}, "lost acknowledged write, , lost"},
		{
			"a second leader acknowledged it", missedAtEnd(),
			Replicas{RivalWrites: map[int64]bool{2: true}},
			"split brain, n1, lost",
		},
	} {
		k := newKeyValueWithOps(t, tt.hist)
		k.SetReplicas(tt.replicas)
		found, err := k.Findings(t.Context(), Options{})
		if err != nil || found[0].Verdict != Illegal {
			t.Fatalf("%s: %v, %v; want a violation", tt.name, found, err)
		}

		c := found[0].Conflicts[0]
		if got := fmt.Sprintf("%s, %s, %s", c.title(), c.Node, k.Durability().Verdict); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
		if !strings.Contains(found[0].Why, c.title()) || !strings.Contains(found[0].Why, c.Holders) {
			t.Errorf("%s: the reason lacks the name or its evidence: %s", tt.name, found[0].Why)
		}
	}
}

func TestWriteThatOnlyAFollowerHoldsIsNeitherLostNorKept(t *testing.T) {
	k := newKeyValueWithOps(t, missedAtEnd())
	k.AllowStaleReads()
	k.SetReplicas(Replicas{Reads: answerOf("n2", "b", 30)})
	if _, err := k.Findings(t.Context(), Options{}); err != nil {
		t.Fatal(err)
	}

	want := HeldWrite{Key: "k7", MissedBy: "n1", HeldBy: "n2", IsLacking: true}
	if d := k.Durability(); d.Verdict != Unknown || d.Held != 1 || d.HeldExample != want {
		t.Errorf("%+v, want the verdict unknown and %+v", d, want)
	}
}

func TestFirstConflictIsTheOneThatStoppedTheRun(t *testing.T) {
	h := newTestHistory().put("a", 0, 1).put("b", 2, 3).get("a", 4, 9).get("a", 5, 6).
		put("x", 0, 1).onKeyNamed("k1").get("-", 2, 3).onKeyNamed("k1").inFinalPhase()
	const stoppedAt = 4

	k := NewKeyValue()
	defer k.Close()
	k.StopAt(stoppedAt)
	for i := range h.ops {
		k.Add(&h.ops[i])
	}

	found, err := k.Findings(t.Context(), Options{})
	if err != nil || found[0].Conflicts[0].Overtaken.Op != stoppedAt {
		t.Errorf("%+v, %v; want the conflict of operation %d first", found[0].Conflicts, err, stoppedAt)
	}
}

func TestReadOfAnAbsentKeyContradictsTheLastWrite(t *testing.T) {
	h := newTestHistory().put("a", 0, 1).get("a", 2, 3).put("b", 4, 5).get("-", 6, 7)

	res, err := Check(t.Context(), h.ops, Options{})
	if want := (Overtaken{Op: 4, Write: 3}); err != nil || *res.Conflicts[0].Overtaken != want {
		t.Errorf("%+v, %v; want %+v", res.Conflicts, err, want)
	}
}

func TestStaleReadDoesNotMakeTheNextSwapALostUpdate(t *testing.T) {
	const staleRead = 3
	h := newTestHistory().put("1", 0, 1).put("2", 2, 3).get("1", 4, 5).cas("2", "3", "2", 6, 7).put("2", 8, 9)

	res, err := Check(t.Context(), h.ops, Options{})
	if err != nil || res.Conflicts[0].Label != labelStale || res.Conflicts[0].Overtaken.Op != staleRead {
		t.Errorf("%+v, %v; want a stale read by operation %d", res.Conflicts, err, staleRead)
	}
}

func TestSwapThatOnlyAReadContradictsIsNoLostUpdate(t *testing.T) {
	h := newTestHistory().put("1", 0, 1).put("2", 2, 5).put("1", 3, 4).get("2", 6, 7).cas("1", "3", "1", 8, 9)

	res, err := Check(t.Context(), h.ops, Options{})
	if err != nil || len(res.Conflicts) != 1 || res.Conflicts[0].Label == "lost update" {
		t.Errorf("%+v, %v; want one conflict, in which the read may be stale", res.Conflicts, err)
	}
}
