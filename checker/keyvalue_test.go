package checker

import (
	"errors"
	"testing"

	"brownout/internal/history"
)

// newKeyValueWithOps returns a checker to which all operations of a history have been added.
func newKeyValueWithOps(t *testing.T, h *testHistory) *KeyValue {
	k := NewKeyValue()
	t.Cleanup(k.Close)
	for i := range h.ops {
		k.Add(&h.ops[i])
	}
	return k
}

func TestKeyValueCheckerIgnoresRangeReads(t *testing.T) {
	k := newKeyValueWithOps(t, newTestHistory().put("a", 0, 1).add(history.Range, 2, 3, noValue).get("a", 4, 5))
	found, err := k.Findings(t.Context(), Options{})
	if err != nil || found[0].Why != "linearizable (2 operations, 1 keys)" || k.Consistency().Ops != 2 {
		t.Errorf("Findings = %+v, %v; want two linearizable operations", found, err)
	}
}

func TestKeyValueCheckerReturnsAnErrorForAMalformedHistory(t *testing.T) {
	found, err := newKeyValueWithOps(t, newTestHistory().put("a", 5, 4)).Findings(t.Context(), Options{})
	if _, invalid := errors.AsType[*InvalidError](err); !invalid || found != nil {
		t.Errorf("Findings = %+v, %v; want an InvalidError", found, err)
	}
}

func TestOtherViolationsAreStillReportedIfStaleReadsAreAllowed(t *testing.T) {
	overwritten := func() *testHistory { return newTestHistory().put("a", 0, 1).put("b", 2, 3) }
	for _, tt := range []struct {
		name      string
		hist      *testHistory
		want      Verdict
		conflicts int
	}{
		{"no stale read", overwritten().get("b", 4, 5), OK, 0},
		{"stale read", overwritten().get("a", 4, 5), NotChecked, 0},
		{"lost update", overwritten().cas("a", "c", "a", 4, 5), Illegal, 1},
		{"stale read and a phantom value", overwritten().get("a", 4, 5).get("z", 4, 5).onKeyNamed("other"), Illegal, 1},
	} {
		k := newKeyValueWithOps(t, tt.hist)
		k.AllowStaleReads()
		found, err := k.Findings(t.Context(), Options{})
		if err != nil || len(found) != 2 || found[0].Verdict != tt.want || len(found[0].Conflicts) != tt.conflicts {
			t.Errorf("%s: %+v, %v; want %s with %d conflicts", tt.name, found, err, tt.want, tt.conflicts)
		}
	}
}
