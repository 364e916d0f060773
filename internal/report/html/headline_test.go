package html

import (
	"testing"

	"brownout/internal/run"
)

func floatPtr(v float64) *float64 { return &v }

func TestHeadlineStatesVerdictAndReasonInOneSentence(t *testing.T) {
	missed := run.Expectation{Text: "p99(put) during disk.delay < 3x baseline", Verdict: run.Fail, Observed: floatPtr(11.4), Limit: floatPtr(3), Unit: "x"}
	queued := missed
	queued.FixedPool = &run.FixedPoolMiss{Clients: 16, ServiceNanos: 406e6}
	for _, tt := range []struct {
		r    run.Result
		want string
	}{
		{
			run.Result{Verdict: run.Fail, Expectations: []run.Expectation{queued}},
			"Expectation failed: p99(put) during disk.delay < 3x baseline. Observed 11.4x because of the queue of " +
				"workload.load.clients (the store took 406ms).",
		},
		{run.Result{Verdict: run.Pass}, "The run passed; its scenario has no expectations."},
		{
			run.Result{Verdict: run.Pass, Warnings: []string{"w"}, Periods: []run.Period{
				{Downtime: run.Downtime{Max: 11e9}}, {Downtime: run.Downtime{Max: 2e9}},
			}},
			"The run passed, with a warning. The longest downtime was 11s.",
		},
		{
			run.Result{Verdict: run.Inconclusive, LongestOutage: &run.Outage{Span: run.Span{End: 4e9}}},
			"The run is inconclusive. The longest downtime was 4s.",
		},
		{
			run.Result{Verdict: run.Pass, LongestOutage: &run.Outage{Span: run.Span{Start: 6e9, End: 10e9}}},
			"The run passed; its scenario has no expectations. The longest downtime was 4s.",
		},
		{
			run.Result{Verdict: run.Fail, Expectations: []run.Expectation{{Verdict: run.Pass}, missed}},
			"Expectation failed: p99(put) during disk.delay < 3x baseline. Observed 11.4x.",
		},
		{
			run.Result{Verdict: run.Fail, Expectations: []run.Expectation{missed, missed}},
			"Expectation failed: p99(put) during disk.delay < 3x baseline. Observed 11.4x; 1 more failed.",
		},
		{run.Result{Verdict: run.Fail, Reason: run.NodeEnded, Why: "n1 ended", Expectations: []run.Expectation{missed}}, "n1 ended."},
		{
			run.Result{
				Verdict:     run.Violation,
				Consistency: run.Consistency{Violations: []run.Conflict{{Label: "lost append"}}},
			},
			"Consistency violation: an acknowledged append was lost.",
		},
		{
			run.Result{Verdict: run.Violation, Consistency: run.Consistency{Violations: []run.Conflict{{Label: "odd"}}}},
			"Consistency violation: odd.",
		},
		{
			run.Result{Verdict: run.Violation, Why: "2 writes are lost"},
			"The store violated a guarantee: 2 writes are lost.",
		},
		{
			run.Result{Verdict: run.Inconclusive, Reason: run.HostBusy},
			"The run is inconclusive: other processes kept the host busy.",
		},
		{run.Result{Verdict: run.Inconclusive}, "The run is inconclusive."},
		{run.Result{}, "This run has no verdict."},
	} {
		if got := headline(tt.r); got != tt.want {
			t.Errorf("%s, %s: %q, want %q", tt.r.Verdict, tt.r.Reason, got, tt.want)
		}
	}
}

func TestEveryVerdictReasonHasAnExplanation(t *testing.T) {
	others := []run.Reason{
		run.AllChecksPassed, run.NotLinearizable, run.WriteLost, run.ReplicasDiffer, run.Hang, run.ExpectationMissed,
		run.NotRecovered, run.NeverReady, run.CheckFailed,
	}
	if got, want := len(reasonTexts)+len(others), len(run.Reasons()); got != want {
		t.Errorf("%d reasons have words here, and there are %d", got, want)
	}
}
