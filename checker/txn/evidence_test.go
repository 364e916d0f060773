package txn

import (
	"math/rand/v2"
	"slices"
	"testing"

	"brownout/checker"
)

// conflictConcurrently reports whether two committed transactions overlap in time, and use a key to which one of them
// appends. Final reads do not count.
func conflictConcurrently(a, b Transaction) bool {
	if a.ID == b.ID || a.Final || b.Final || a.Outcome != checker.OutcomeOK || b.Outcome != checker.OutcomeOK {
		return false
	}
	for _, x := range a.Steps {
		for _, y := range b.Steps {
			if x.Key == y.Key && (x.Append || y.Append) {
				return a.Call < b.Return && b.Call < a.Return
			}
		}
	}
	return false
}

func TestDetectionOfConcurrentConflictingTransactionsAgreesWithBruteForce(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 300 {
		all := parseScript("x+1 | x= y+1 | x= x+2 | x= | y= | y+2 | x+3 unknown | x= final")
		for i := range all {
			all[i].Call = r.Int64N(16) - 8
			all[i].Return = all[i].Call + 1 + r.Int64N(6)
		}
		a := analyzeTransactions(t, all)
		for _, k := range a.keys {
			a.markOverlaps(k)
		}
		for i, one := range all {
			want := slices.ContainsFunc(all, func(other Transaction) bool { return conflictConcurrently(one, other) })
			if got := a.txns[i].overlapsConflict; got != want {
				t.Fatalf("T%d overlaps a conflicting commit: %t, want %t\n%+v", one.ID, got, want, all)
			}
		}
	}
}

// Only committed transactions count, and final reads do not.
func TestConflictingTransactionsCountAsEvidenceOfIsolation(t *testing.T) {
	// T1 and T2 conflict concurrently, and T3 conflicts with T1 later. T4 conflicts with nothing.
	const mixed = "x+1 | x=; x=1 | y+1 | x+2 unknown; x=1 final"
	for _, tt := range []struct {
		name, script string
		opt          Options
		n            int
		why          string
	}{
		{
			"any conflict counts", mixed,
			Options{},
			3, "serializable (3 of 4 committed transactions conflicted, 2 with a concurrent one)",
		},
		{
			"only concurrent conflicts count", mixed,
			Options{NeedOverlap: true},
			2, "serializable (2 of 4 committed transactions conflicted)",
		},
		{
			"timestamps show no order", mixed,
			Options{NoRealTime: true},
			3, "serializable (3 of 4 committed transactions conflicted)",
		},
		{"no commit", "x+1 fail | x+2 unknown", Options{}, 0, "nothing observed: no transaction committed"},
		{
			"concurrent appends are never read", "x+1 | x+2",
			Options{NeedOverlap: true},
			0, "nothing observed: no transactions conflicted: none read a key that another appended to",
		},
		{
			"conflicts are not concurrent", "x+1; x=1",
			Options{NeedOverlap: true},
			0, "nothing observed: none of 2 committed transactions conflicted with a concurrent one; " +
				"use more clients, a higher rate or fewer keys",
		},
	} {
		f := checkScript(t, tt.script, tt.opt)[0]
		want := checker.Evidence{N: tt.n, Unit: "conflicting transactions"}
		if f.Evidence != want || f.Why != tt.why || (f.Verdict == checker.OK) != (tt.n > 0) {
			t.Errorf("%s: got %s, %v, %q; want %v, %q", tt.name, f.Verdict, f.Evidence, f.Why, want, tt.why)
		}
	}
}
