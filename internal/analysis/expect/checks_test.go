package expect

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

func TestExpectationOnNamedCheckPassesOnlyIfCheckRanAndPassed(t *testing.T) {
	checks := []run.Check{
		{Name: "exclusive", Verdict: run.Pass},
		{Name: "expires", Verdict: run.NotChecked},
		{Name: "available", Verdict: run.Violation},
		{Name: "Row count on n1", Verdict: run.Fail},
		{Name: "Row count on n2", Verdict: run.Pass},
	}
	for text, want := range map[string]run.Verdict{
		"exclusive":       run.Pass,
		"check exclusive": run.Pass,
		"expires":         run.Inconclusive,
		"fenced":          run.Inconclusive,
		"linearizable":    run.Pass, // In the lease workload, "linearizable" refers to the check named "exclusive".
		"available":       run.Fail,
		"check Row count": run.Fail,
	} {
		s, err := Parse(text)
		if got := EvalCheck(s.CheckName("lease"), checks); err != nil || got.Verdict != want {
			t.Errorf("%s: %+v, error %v; want %s", text, got, err, want)
		}
	}
}

func TestCheckRunOnSeveralNodesTakesWorstVerdict(t *testing.T) {
	for _, tt := range []struct{ onN1, onN2, want run.Verdict }{
		{run.Pass, run.Pass, run.Pass},
		{run.Pass, run.Fail, run.Fail},
		{run.Fail, run.Pass, run.Fail},
		{run.Pass, run.Inconclusive, run.Inconclusive},
		{run.Inconclusive, run.Fail, run.Fail},
	} {
		checks := []run.Check{{Name: "sum on n1", Verdict: tt.onN1}, {Name: "sum on n2", Verdict: tt.onN2}}
		if got := EvalCheck("sum", checks); got.Verdict != tt.want {
			t.Errorf("%s on n1 and %s on n2: got %s, want %s", tt.onN1, tt.onN2, got.Verdict, tt.want)
		}
	}
}

// A workload without registers maps "linearizable" and "durable" to its most similar checks.
func TestLinearizableAndDurableMapToEachWorkloadsClosestCheck(t *testing.T) {
	for workload, want := range map[string][]string{ // want has the check names for the three expressions below
		"kv":     {"linearizable", "durable", "sum"},
		"lease":  {"exclusive", "exclusive", "sum"},
		"stream": {"ordered", "complete", "sum"},
		"queue":  {"linearizable", "complete", "sum"},
		"txn":    {"strict serializable", "durable", "sum"},
	} {
		var got []string
		for _, s := range []Expression{{Kind: Linearizable}, {Kind: Durable}, {Kind: NamedCheck, Name: "sum"}} {
			got = append(got, s.CheckName(workload))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", workload, got, want)
		}
	}
}

func TestCheckNamesAreSortedAndUnique(t *testing.T) {
	names := checkNames()
	if !slices.IsSorted(names) || len(slices.Compact(slices.Clone(names))) != len(names) {
		t.Errorf("names = %q", names)
	}
}

func TestCheckThatFailsOnSeveralNodesReportsTheFirstFailure(t *testing.T) {
	const nothing = "nothing observed: the history has no data for the check sum"
	for _, tt := range []struct {
		name   string
		checks []run.Check
		want   run.Expectation
	}{
		{
			"only a check with a longer name",
			[]run.Check{{Name: "summary", Verdict: run.Pass}},
			run.Expectation{Verdict: run.Inconclusive, Reason: run.NothingObserved, Why: nothing},
		},
		{
			"a violation",
			[]run.Check{{Name: "sum", Verdict: run.Violation, Reason: run.WriteLost, Why: "lost"}},
			run.Expectation{Verdict: run.Fail, Why: "lost"},
		},
		{
			"two failures",
			[]run.Check{
				{Name: "sum on n1", Verdict: run.Fail, Reason: run.CheckFailed, Why: "first"},
				{Name: "sum on n2", Verdict: run.Fail, Reason: run.CheckFailed, Why: "second"},
			},
			run.Expectation{Verdict: run.Fail, Reason: run.CheckFailed, Why: "first"},
		},
	} {
		if got := EvalCheck("sum", tt.checks); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}
