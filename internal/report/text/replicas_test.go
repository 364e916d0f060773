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
