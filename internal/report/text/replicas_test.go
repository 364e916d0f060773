package text

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestScreenHasOneLineOnTheReplicas(t *testing.T) {
	sameData := run.Replicas{Verdict: "ok", States: make([]run.Replica, 3)}
	for _, tt := range []struct {
		positions string
		data      run.Replicas
		want      string
	}{
		{"ok", sameData, "✓ replicas n2 lagged"},
		{"stuck", sameData, "✗ replicas stuck: n2 lagged"},
		{run.NotChecked, run.Replicas{}, "– replicas not checked: n2 lagged"},
		{run.NotChecked, sameData, "✓ replicas all held the same data"},
		{"ok", run.Replicas{Verdict: "diverged", Why: "n3 differs"}, "✗ replicas diverged: n3 differs"},
		{"ok", run.Replicas{Verdict: "unknown", Why: "no digest"}, "? replicas unknown: n2 lagged; no digest"},
	} {
		r := twoFaultResult()
		r.Replicas = tt.data
		r.Replication = &run.Replication{Verdict: tt.positions, Why: "n2 lagged", Replicas: []run.ReplicaLag{{Behind: &run.Span{}}}}
		if screen := renderShortForm(t, r); !strings.Contains(strings.Join(strings.Fields(screen), " "), tt.want) {
			t.Errorf("want %q in:\n%s", tt.want, screen)
		}
	}
}

func TestAdviceNamesWhatKeptTheReplicasUndecided(t *testing.T) {
	const catchUp = "time_to_catch_up(f1) < 1s"
	for _, tt := range []struct {
		outcome           run.ReplicaOutcome
		expectation, want string
	}{
		{run.ReplicaCatchingUp, "recovers", "lower"},
		{run.ReplicaUnknown, "recovers", "check"},
		{run.ReplicaNotChecked, catchUp, "check"},
		{run.ReplicaNotChecked, "p99 < 1s", ""},
		{run.ReplicaCaughtUp, catchUp, "use"},
	} {
		lag := run.ReplicaLag{ReplicaCatchUp: run.ReplicaCatchUp{Outcome: tt.outcome}, MaxUnobserved: 3e9}
		advice := undecidedReplicaAdvice(run.Result{
			Reason: run.TooLittleData, Replication: &run.Replication{Replicas: []run.ReplicaLag{lag}},
			Expectations: []run.Expectation{{Text: tt.expectation, Verdict: run.Inconclusive}},
		})
		if verb, _, _ := strings.Cut(advice, " "); verb != tt.want {
			t.Errorf("%+v: %q", tt, advice)
		}
	}
}
