package hunt

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/report/summary"
	"brownout/internal/run"
)

// screenOf returns the result screen of a hunt.
func screenOf(t *testing.T, r Report) string {
	t.Helper()
	var screen strings.Builder
	if err := new(summary.Screen).Print(&screen, r.Summary()); err != nil {
		t.Fatal(err)
	}
	return screen.String()
}

func TestResultScreenBeginsWithTheFinding(t *testing.T) {
	staleRead := search.Finding{
		Kind: "stale read", Why: "all the evidence", Brief: "n1 returned an old value", File: "h/found-1.yaml",
		Failed: 2, Tries: 3,
		PrefixFailureRates: []search.PrefixFailureRate{{Tries: 3}, {LastFaultKind: "net.delay", Failed: 2, Tries: 3}},
	}
	stuck := search.FailedRecovery{Why: "n2 does not start"}
	for _, tt := range []struct {
		name     string
		plans    int
		findings search.Findings
		want     []string // the beginning of the screen, and other parts of it
	}{
		{
			"a run without a verdict", 9,
			search.Findings{InconclusiveRuns: []search.InconclusiveRun{{Run: "r"}}},
			[]string{"INCONCLUSIVE  no failure found, but 1 run could not be judged"},
		},
		{"no failure", 9, search.Findings{}, []string{"PASS  no failure found", "Tested     9 plans", "Coverage   7 of 7"}},
		{"no plan", 0, search.Findings{}, []string{"INCONCLUSIVE  no plan was tested"}},
		{
			"an early end", 9,
			search.Findings{StopReason: "disk full"},
			[]string{"INCONCLUSIVE  no failure found, but the hunt is incomplete", "disk full"},
		},
		{"a violation", 9, search.Findings{Violations: []search.Finding{staleRead}}, []string{
			"VIOLATION  stale read  (exit 3)\n  n1 returned an old value\n",
			"fails in 2 of 3 runs\n           fails in 0 of 3 runs without any fault\n" +
				"Reproduce  sudo brownout run h/found-1.yaml --repeat 4\n",
		}},
		{
			"a violation and a failed recovery", 9,
			search.Findings{Violations: []search.Finding{staleRead}, FailedRecoveries: []search.FailedRecovery{stuck}},
			[]string{"VIOLATION  2 failures: stale read, the store did not recover", "Stuck      n2 does not start"},
		},
		{
			"more findings than fit", 9,
			search.Findings{Violations: slices.Repeat([]search.Finding{staleRead}, 7)},
			[]string{"VIOLATION  7 failures: stale read", "the first 5 of 7 follow"},
		},
		{
			"an unconfirmed failure", 9,
			search.Findings{Unconfirmed: []search.Finding{staleRead}},
			[]string{"INCONCLUSIVE  suspected, but not confirmed: stale read"},
		},
	} {
		screen := screenOf(t, Report{Runs: 1, Plans: tt.plans, Cells: 7, Findings: tt.findings})
		isMissing := func(part string) bool { return !strings.Contains(screen, part) }
		if !strings.HasPrefix(screen, tt.want[0]) || slices.ContainsFunc(tt.want, isMissing) {
			t.Errorf("%s: want %q in:\n%s", tt.name, tt.want, screen)
		}
	}
}

func TestProgressClockRunsWhileAFailureIsReproduced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHunter(fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
			if slices.ContainsFunc(r.Faults, func(f search.Fault) bool { return f.Kind == "power.loss" }) {
				return run.Result{Verdict: run.Violation, Reason: run.WriteLost}, nil, nil
			}
			return cleanResult, nil, nil
		}), t.TempDir())
		began := time.Now()
		var previous time.Duration
		var log strings.Builder
		h.Log = func(elapsed time.Duration, line string) {
			if elapsed != time.Since(began) || elapsed-previous > time.Minute+time.Second {
				t.Errorf("%q at %v is stamped %v, and the previous line %v", line, time.Since(began), elapsed, previous)
			}
			previous = elapsed
			log.WriteString(line + "\n")
		}
		r, err := h.Run(t.Context())
		if err != nil || r.ReproductionTime == 0 || time.Duration(r.SearchTime+r.ReproductionTime) != time.Since(began) {
			t.Errorf("%v; %d ns of search and %d ns of reproduction in %v", err, r.SearchTime, r.ReproductionTime,
				time.Since(began))
		}
		for _, want := range []string{"run-1: shrinking the plan; attempt ", "run-1: measuring the failure rate"} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("want %q in:\n%s", want, &log)
			}
		}
	})
}
