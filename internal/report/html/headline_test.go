package html

import (
	"testing"

	"brownout/internal/run"
)

func number(v float64) *float64 { return &v }

func TestHeadline(t *testing.T) {
	missed := run.Expectation{Text: "p99(put) during disk.delay < 3x baseline", Verdict: run.Fail, Observed: number(11.4), Limit: number(3), Unit: "x"}
	for _, tt := range []struct {
		r    run.Result
		want string
	}{
		{run.Result{Verdict: run.Pass}, "All that was asked of the store held."},
		{run.Result{Verdict: run.Fail, Expectations: []run.Expectation{{Verdict: run.Pass}, missed}}, "Expected was: p99(put) during disk.delay < 3x baseline. It was 11.4x."},
		{run.Result{Verdict: run.Fail, Expectations: []run.Expectation{missed, missed}}, "Expected was: p99(put) during disk.delay < 3x baseline. It was 11.4x, and 1 more missed."},
		{run.Result{Verdict: run.Fail, Reason: run.NodeEnded, Why: "n1 ended", Expectations: []run.Expectation{missed}}, "n1 ended."},
		{run.Result{Verdict: run.Violation, Consistency: run.Consistency{Violations: []run.Conflict{{Label: "lost append"}}}}, "The store gave a wrong answer: an append that had been confirmed is gone."},
		{run.Result{Verdict: run.Violation, Consistency: run.Consistency{Violations: []run.Conflict{{Label: "odd"}}}}, "The store gave answers that contradict each other: odd."},
		{run.Result{Verdict: run.Violation, Why: "2 writes are lost"}, "The store broke a promise: 2 writes are lost."},
		{run.Result{Verdict: run.Inconclusive, Reason: run.HostBusy}, "This run cannot answer the question: other programs kept this host busy meanwhile."},
		{run.Result{Verdict: run.Inconclusive}, "This run cannot answer the question."},
		{run.Result{}, "This run has no verdict."},
	} {
		if got := headline(tt.r); got != tt.want {
			t.Errorf("%s, %s: %q, want %q", tt.r.Verdict, tt.r.Reason, got, tt.want)
		}
	}
}

func TestEveryReasonHasWords(t *testing.T) {
	others := []run.Reason{run.Held, run.NotLinearizable, run.WriteLost, run.ReplicasDiffer, run.Hang, run.Missed, run.NotRecovered, run.NeverReady}
	if got, want := len(unclear)+len(others), len(run.Reasons()); got != want {
		t.Errorf("%d reasons have words here, and there are %d", got, want)
	}
	for _, culprit := range run.Culprits {
		if slow[culprit] == "" {
			t.Errorf("nothing says what %s does", culprit)
		}
	}
}

func TestCause(t *testing.T) {
	disk := run.Suspect{Culprit: run.CulpritDisk, Node: "n1", Role: "leader"}
	felt := []run.Felt{{What: "p99(get)", Before: 1e6, Now: 9e6}, {What: "p50(put)", Before: 2e6, Now: 2e7}}
	for _, tt := range []struct {
		answer   run.Answer
		suspects []run.Suspect
		felt     []run.Felt
		want     string
	}{
		{"", nil, nil, ""},
		{run.None, nil, nil, "nothing slowed the clients down."},
		{run.Named, []run.Suspect{disk}, felt, "the disk of n1 (the leader) was slow: a typical put took 20ms instead of 2ms."},
		{run.Named, []run.Suspect{disk}, felt[:1], "the disk of n1 (the leader) was slow: the slowest get of a hundred took 9ms instead of 1ms."},
		{run.Several, []run.Suspect{disk, {Culprit: run.CulpritCPU, Node: "n2"}}, nil, "the disk of n1 (the leader) was slow, and other programs took the CPUs from n2."},
		{run.Hidden, []run.Suspect{disk}, felt, "the disk of n1 (the leader) was slow, but clients did not have to wait for it."},
		{run.Unclear, nil, []run.Felt{{What: "throughput", Before: 100, Now: 10}}, "clients were slowed down: 10 instead of 100 operations a second were done, and nothing that was measured explains it."},
	} {
		d := run.Diagnosis{Answer: tt.answer, Text: "t", Slow: []run.SlowTime{{Text: "another"}, {Text: "t", Answer: tt.answer, Suspects: tt.suspects, Felt: tt.felt}}}
		if got := cause(run.Pass, d); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.answer, got, tt.want)
		}
	}
}
