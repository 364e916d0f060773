package diagnose

import (
	"testing"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestFailedRequestsNeverImproveTheClientImpact(t *testing.T) {
	for _, tt := range []struct {
		name       string
		failsAfter int64
		want       string
	}{
		{"timeouts are bounds", 1e9, "p50(put) >1s"},
		{"quick errors are left out", 1e6, "p50(put) 50ms"},
	} {
		var ops history.Table
		for due := range int64(30) {
			op := history.Op{Kind: history.Put, Outcome: history.OK, Due: due, Call: due, Return: due + 50e6}
			if due%3 > 0 {
				op.Outcome, op.Return = history.Unknown, due+tt.failsAfter
			}
			ops.Add(&op)
		}

		measured := measureClients(opstats.Load{Ops: ops.During}, run.Span{End: 2e9}, 0)
		if got := formatHighestMedian(compareClients(impactMetrics, measured, clientStats{})); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}
