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

func TestSlowdownSummaryStatesCallCountAndFunction(t *testing.T) {
	calls := func(grew run.Factor) run.Suspect {
		return run.Suspect{Culprit: run.CulpritDownstream, Node: "n1", Peer: "n2", Grew: grew}
	}
	graph := func(end int64, before float64) *run.CallGraph {
		edge := run.CallEdge{From: "n1", To: "n2", PerRequest: 39.8, PerRequestBefore: before}
		return &run.CallGraph{End: end, Edges: []run.CallEdge{{From: "n1", To: "n3", PerRequest: 2}, edge}}
	}
	place := []run.Signal{{Place: &run.Place{}}, {Place: &run.Place{Function: "main.reserve"}}}
	const route = "calls per request from n1 to n2"
	for _, tt := range []struct {
		suspect run.Suspect
		graph   *run.CallGraph
		want    string
	}{
		{calls(run.FactorCount), graph(1e9, 1), route + " rose from 1 to 40."},
		{calls(run.FactorBoth), graph(1e9, 1), route + " rose from 1 to 40, and each call took longer."},
		{calls(run.FactorCount), graph(1e9, 0), "40 " + route + "."},
		{calls(run.FactorCount), graph(9e9, 1), "more " + route + "."},
		{calls(run.FactorCount), nil, "more " + route + "."},
		{run.Suspect{Culprit: run.CulpritCPU, Node: "n1", Shared: true, Signals: place}, nil, "CPU contention on the host."},
		{run.Suspect{Culprit: run.CulpritNetwork, Node: "n1", Partition: true}, nil, "a network partition at n1."},
		{calls(run.FactorCost), graph(1e9, 40), "slow downstream dependency of n1 (peer n2)."},
		{run.Suspect{Culprit: run.CulpritLocks, Node: "n1", Signals: place}, nil, "lock contention on n1, in main.reserve."},
	} {
		slow := []run.SlowTime{{End: 1e9, Suspects: []run.Suspect{tt.suspect}}}
		d := run.Diagnosis{Answer: run.AnswerSingleCause, Slow: slow, Graph: tt.graph}
		if got := slowdownCause(run.Pass, d); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}
