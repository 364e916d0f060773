package compare

import (
	"slices"
	"testing"

	"brownout/internal/analysis/metric"
)

func TestDelayThatBothTargetsShareDoesNotHideARegression(t *testing.T) {
	for _, tt := range []struct {
		name, cmp      string
		b, sharedDelay float64 // a takes 100, and both the gate and the margin are 10 %
		want           Finding
	}{
		{"a quiet host", "<", 106, 0, GatePassed},
		{"half of the latency may be the host's", "<", 106, 50, Inconclusive},
		{"a smaller change", "<", 104, 50, GatePassed},
		{"a regression despite the host", "<", 120, 50, GateFailed},
		{"no change", "", 100, 50, Equivalent},
	} {
		gate := metric.Gate{Query: metric.NewQuery("p50", metric.AllOps, metric.Period{}), Cmp: tt.cmp, Limit: 10}
		runs := func(value float64) []metric.Measurement {
			return slices.Repeat([]metric.Measurement{{Value: value, Interference: tt.sharedDelay}}, 4)
		}
		if got := compareMetric(gate, runs(100), runs(tt.b), 0.05, 10); got.Finding != tt.want {
			t.Errorf("%s: %s (%s), want %s", tt.name, got.Finding, got.InconclusiveReason, tt.want)
		}
	}
}
