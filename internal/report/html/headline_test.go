package html

import (
	"testing"

	"brownout/internal/run"
)

func floatPtr(v float64) *float64 { return &v }

func TestHeadlineStatesVerdictAndReasonInOneSentence(t *testing.T) {
	missed := run.Expectation{Text: "p99(put) during disk.delay < 3x baseline", Verdict: run.Fail, Observed: floatPtr(11.4), Limit: floatPtr(3), Unit: "x"}
	for _, tt := range []struct {
		r    run.Result
		want string
	}{
		{run.Result{Verdict: run.Pass}, "The run passed; its scenario has no expectations."},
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

func TestEveryVerdictReasonAndCauseOfSlownessHasAnExplanation(t *testing.T) {
	others := []run.Reason{
		run.AllChecksPassed, run.NotLinearizable, run.WriteLost, run.ReplicasDiffer, run.Hang, run.ExpectationMissed,
		run.NotRecovered, run.NeverReady, run.CheckFailed,
	}
	if got, want := len(reasonTexts)+len(others), len(run.Reasons()); got != want {
		t.Errorf("%d reasons have words here, and there are %d", got, want)
	}
	for _, culprit := range run.Culprits {
		if causeDescriptions[culprit] == "" {
			t.Errorf("nothing says what %s does", culprit)
		}
	}
}

func TestSlowdownSummaryStatesCauseAndImpact(t *testing.T) {
	disk := run.Suspect{Culprit: run.CulpritDisk, Node: "n1", Role: "leader"}
	impacts := []run.Felt{{What: "p99(get)", Before: 1e6, Now: 9e6}, {What: "p50(put)", Before: 2e6, Now: 2e7}}
	for _, tt := range []struct {
		answer   run.Answer
		suspects []run.Suspect
		impacts  []run.Felt
		want     string
	}{
		{"", nil, nil, ""},
		{run.AnswerNoSlowdown, nil, nil, "no client impact."},
		{run.AnswerSingleCause, []run.Suspect{disk}, impacts, "slow disk on n1 (leader): p50(put) latency rose from 2ms to 20ms."},
		{run.AnswerSingleCause, []run.Suspect{disk}, impacts[:1], "slow disk on n1 (leader): p99(get) latency rose from 1ms to 9ms."},
		{
			run.AnswerSeveralCauses,
			[]run.Suspect{disk, {Culprit: run.CulpritCPU, Node: "n2"}},
			nil,
			"slow disk on n1 (leader) and CPU contention on n2.",
		},
		{run.AnswerNoClientImpact, []run.Suspect{disk}, impacts, "slow disk on n1 (leader), with no client impact."},
		{
			run.AnswerUnexplained, nil,
			[]run.Felt{{What: "throughput", Before: 100, Now: 10}},
			"clients were slowed down: throughput fell from 100/s to 10/s, and no measured metric explains it.",
		},
	} {
		d := run.Diagnosis{Answer: tt.answer, Text: "t", Slow: []run.SlowTime{{Text: "another"}, {Text: "t", Answer: tt.answer, Suspects: tt.suspects, Felt: tt.impacts}}}
		if got := slowdownCause(run.Pass, d); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.answer, got, tt.want)
		}
	}
}
