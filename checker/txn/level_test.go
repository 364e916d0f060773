package txn

import (
	"strings"
	"testing"
)

func TestParseLevelAcceptsCommonSpellings(t *testing.T) {
	for name, want := range map[string]Level{
		"read uncommitted":    ReadUncommitted,
		"read-committed":      ReadCommitted,
		"Snapshot_Isolation":  SnapshotIsolation,
		"SERIALIZABLE":        Serializable,
		"strict-serializable": StrictSerializable,
		"strong-serializable": StrictSerializable,
	} {
		if got, err := ParseLevel(name); got != want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
		}
	}
}

func TestParseLevelRejectsAmbiguousAndUnknownNames(t *testing.T) {
	for name, want := range map[string]string{
		"repeatable-read": `"repeatable-read" differs between databases`,
		"causal":          `"causal" is not an isolation level`,
	} {
		if got, err := ParseLevel(name); got != "" || err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: got %q, %v; want the error %s", name, got, err, want)
		}
	}
}

func TestIsolationLevelImpliesItselfAndWeakerLevels(t *testing.T) {
	for _, tt := range []struct {
		a, b Level
		want bool
	}{
		{ReadUncommitted, ReadUncommitted, true},
		{Serializable, SnapshotIsolation, true},
		{SnapshotIsolation, Serializable, false},
		{Serializable, "causal", false},
		{NoLevel, ReadUncommitted, false},
	} {
		if got := Implies(tt.a, tt.b); got != tt.want {
			t.Errorf("Implies(%q, %q) = %t", tt.a, tt.b, got)
		}
	}
}
