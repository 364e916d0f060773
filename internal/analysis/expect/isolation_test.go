package expect

import (
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
)

// Only the transaction workload has isolation levels.
func TestIsolationLevelsThatAPlanExpectsAreListedWithoutDuplicates(t *testing.T) {
	var p plan.Plan
	for _, text := range []string{"read committed", "durable", "nonsense", "linearizable", "strict serializable"} {
		p.Expect = append(p.Expect, plan.Expectation{Text: text})
	}
	for workload, want := range map[string][]history.Isolation{
		"txn": {"read committed", "strict serializable"},
		"kv":  nil,
	} {
		p.Load.Kind = workload
		if got := IsolationLevels(&p); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", workload, got, want)
		}
	}
}
