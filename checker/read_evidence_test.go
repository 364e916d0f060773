package checker

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// onKeyNamed moves the last operation to another key.
func (h *testHistory) onKeyNamed(key string) *testHistory {
	h.ops[len(h.ops)-1].Key = key
	return h
}

// failedWith marks the last operation as failed with an error text.
func (h *testHistory) failedWith(text string) *testHistory {
	h.asFailed().ops[len(h.ops)-1].Error = text
	return h
}

func TestOnlyReadsThatCouldShowAViolationCountAsEvidence(t *testing.T) {
	h := newTestHistory
	for _, tt := range []struct {
		name string
		hist *testHistory
		want int
	}{
		{"written value", h().put("a", 0, 1).byClient(0, "").get("a", 2, 3).get("a", 4, 5), 2},
		{"absent key", h().get("-", 0, 1).get("-", 2, 3), 0},
		{"absent key during a put", h().put("a", 0, 5).get("-", 5, 6), 0},
		{"initial value", startingFrom("s").get("s", 0, 1), 0},
		{"other than the initial value", startingFrom("s").put("a", 0, 1).get("a", 2, 3), 1},
		{"other value during its write", startingFrom("s").put("a", 0, 5).get("a", 2, 3), 1},
		{"absent instead of the initial value", startingFrom("s").deleteToAbsent(0, 5).get("-", 2, 3), 1},
		{"swap of the absent key", h().cas("-", "a", "-", 0, 1), 1},
		{"write after a delete", h().deleteToAbsent(0, 1).put("a", 2, 3), 0},
		{"absent as a delete returns", h().deleteToAbsent(0, 2).get("-", 2, 3), 1},
		{"absent during a delete", h().deleteToAbsent(0, 3).get("-", 2, 3), 0},
		{"absent during a second delete", h().deleteToAbsent(0, 1).deleteToAbsent(2, 9).get("-", 3, 4), 1},
		{"absent after a delete with unknown outcome", h().deleteToAbsent(0, 1).asUnknown().get("-", 2, 3), 0},
		{"absent after a delete of another key", h().deleteToAbsent(0, 1).onKeyNamed("other").get("-", 2, 3), 0},
		{"two keys are deleted", h().deleteToAbsent(0, 1).deleteToAbsent(0, 1).onKeyNamed("other").get("-", 2, 3), 1},
		{"initial value is written again", startingFrom("s").put("s", 0, 1).get("s", 2, 3), 1},
	} {
		res := Result{Verdict: OK}
		if got := res.Finding(tt.hist.ops); got.Evidence.N != tt.want || (got.Verdict == OK) != (tt.want > 0) {
			t.Errorf("%s: %s with %d reads as evidence, want %d", tt.name, got.Verdict, got.Evidence.N, tt.want)
		}
	}
}

func TestLinearizabilityResultSaysWhyNothingCouldBeChecked(t *testing.T) {
	h := newTestHistory
	const noWrite = " operations was an acknowledged write, and no read found the value of another write"
	for _, tt := range []struct {
		name string
		hist *testHistory
		want string
	}{
		{"no operations", h(), "the history is empty"},
		{"only a failed read", h().get("-", 0, 1).failedWith("refused"), "none of 1" + noWrite},
		{"write with no error text", h().put("a", 0, 1).asUnknown(), "none of 1" + noWrite},
		{
			"failed writes",
			h().put("a", 0, 1).failedWith("refused").put("b", 2, 3).failedWith("full\ntrace").put("c", 4, 5).asFailed(),
			"none of 3" + noWrite + "; the last write failed with: full",
		},
		{"only a write", h().put("a", 0, 1), "none of 1 operations was a completed read"},
		{"read before the write", h().get("-", 0, 1).put("a", 2, 3), "none of 1 reads came after a write of its key"},
	} {
		res := mustCheck(t, tt.hist.ops, Options{})
		if got := res.Finding(tt.hist.ops); got.Verdict != NotChecked || got.Missing != tt.want {
			t.Errorf("%s: %s, %q; want not checked, %q", tt.name, got.Verdict, got.Missing, tt.want)
		}
	}
}

func TestLinearizabilityResultStatesTheVerdictAndItsReason(t *testing.T) {
	conflicts := []Conflict{{Label: "stale read", Text: "too old", More: 1}}
	lost := func(n int) DurabilityResult {
		return DurabilityResult{Lost: make([]LostWrite, n), Unlisted: 3, Acknowledged: 9}
	}
	for _, tt := range []struct {
		res        Result
		durability DurabilityResult
		evidence   int
		why        string
	}{
		{Result{Verdict: OK, Ops: 5, Keys: 2}, lost(0), 1, "linearizable (5 operations, 2 keys)"},
		{Result{Verdict: Unknown, Why: "no time"}, lost(0), 1, "linearizability undecided: no time"},
		{Result{Verdict: Illegal}, lost(1), 1, "not linearizable"},
		{
			Result{Verdict: Illegal, Conflicts: conflicts, Found: 2},
			lost(2), 2,
			"not linearizable, 5 of 9 acknowledged writes lost: stale read: too old (and 1 more)",
		},
	} {
		want := Finding{
			Name: Linearizable, Verdict: tt.res.Verdict, Main: true, Why: tt.why, Conflicts: tt.res.Conflicts,
			Evidence: Evidence{tt.evidence, "reads of written keys"},
		}
		got := (&readEvidence{count: 1}).linearizableFinding(tt.res, tt.durability)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
}
