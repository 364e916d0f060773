package expect

import (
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
