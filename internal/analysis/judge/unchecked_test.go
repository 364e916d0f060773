package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

func TestPartsOfAResultWithoutDataAreMarkedAsNotChecked(t *testing.T) {
	const noOps = "no operation was recorded"
	same := run.Replicas{Verdict: findings.OK}
	diverged := run.Replicas{Verdict: findings.Diverged, Why: "replicas differ"}
	unchecked := run.Replicas{Verdict: run.NotChecked, Why: noOps}
	empty := func(replicas run.Replicas, host run.Noise) run.Result {
		return run.Result{
			Replicas: replicas, Host: host, Load: run.Load{Verdict: run.NotChecked, Why: noOps},
			Diagnosis: run.Diagnosis{Answer: run.NotChecked, Text: "not checked: " + noOps},
		}
	}
	for _, tt := range []struct {
		name                   string
		nodes, ops, hostPhases int
		replicas               run.Replicas
		want                   run.Result
	}{
		{"a complete run", 3, 1, 1, same, run.Result{Replicas: same}},
		{
			"one node", 1, 1, 1, same,
			run.Result{Replicas: run.Replicas{Verdict: run.NotChecked, Why: "there is only one replica"}},
		},
		{"a divergence is kept whatever the number of nodes", 1, 1, 1, diverged, run.Result{Replicas: diverged}},
		{"no operations", 3, 0, 1, same, empty(unchecked, run.Noise{})},
		{"a divergence is kept without operations", 3, 0, 1, diverged, empty(diverged, run.Noise{})},
		{
			"no operations and no host measurements", 3, 0, 0, same,
			empty(unchecked, run.Noise{Noise: findings.Unknown, Why: "the run ended before the host was measured"}),
		},
	} {
		rec := &record.Record{}
		rec.Plan.Target.Nodes = tt.nodes
		rec.History.NumOps = tt.ops
		rec.Testbed.HostPhases = make([]record.HostPhaseData, tt.hostPhases)
		res := run.Result{Replicas: tt.replicas}
		markUnchecked(rec, &res)
		judgetest.AssertEqual(t, tt.name, res, tt.want)
	}
}
