package text

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

func TestVerdictNotesNameAllThatQualifiesAVerdict(t *testing.T) {
	limit := func(id string, isReached bool) run.Fault {
		return run.Fault{ID: id, Bit: run.EffectVerified, Measured: map[string]any{run.LimitReachedKey: isReached}}
	}
	unchecked := run.Consistency{Verdict: run.NotChecked, Engine: "blocks"}

	for name, tt := range map[string]struct {
		result run.Result
		want   []string
	}{
		"nothing": {run.Result{Guarantee: &run.Breach{}}, nil},
		"a guarantee and a warning": {
			run.Result{Guarantee: &run.Breach{Text: "broken"}, Warnings: []string{"late"}},
			[]string{"broken", "warning: late"},
		},
		"limits that no repetition reached": {
			run.Result{Faults: []run.Fault{limit("f1", false), limit("f1.2", true), limit("f2", false), limit("f3", false)}},
			[]string{"limit not reached: f2, f3"},
		},
		"a lower bound": {
			run.Result{Expectations: []run.Expectation{
				{Text: "max > 1s", Observed: new(2e9), Unit: "ns", AtLeast: true},
				{Text: "p50 < 1s", Observed: new(1e6), Unit: "ns"},
			}},
			[]string{"only a lower bound: max > 1s (>2s)"},
		},
		"checks without data": {
			run.Result{
				Consistency: unchecked,
				Durability:  run.Durability{Verdict: "ok"},
				Checks:      []run.Check{{Name: "ordered", Verdict: run.NotChecked}, {Name: "sum", Verdict: run.Pass}},
			},
			[]string{"not checked: linearizability, durability, ordered"},
		},
		"a workload with checks of its own": {
			run.Result{
				Consistency: run.Consistency{Verdict: run.NotChecked},
				Durability:  run.Durability{Verdict: run.NotChecked},
				Checks:      []run.Check{{Name: "exclusive", Verdict: run.Pass}},
			},
			nil,
		},
	} {
		if got := VerdictNotes(tt.result); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
}
