package compare

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"brownout/internal/analysis/metric"
)

func TestRegressionLimitsAreCheckedForZeroAndApproximateMetricValues(t *testing.T) {
	type value = metric.Measurement
	never := value{Value: 2e9, Low: 2e9, IsLowerBound: true}
	bucket := value{Value: 3e6, Low: 2e6, High: 4e6}
	for _, tt := range []struct {
		gate string
		a, b value
		want Finding
		text string
	}{
		{"leader_changes < +10%", value{}, value{}, GatePassed, "(+0,"},
		{"leader_changes < -10%", value{}, value{}, GateFailed, ""},
		{"leader_changes < +10%", value{}, value{Value: 1}, GateFailed, "regression"},
		{"leader_changes < +10%", value{Value: 1}, value{}, GatePassed, "improvement"},
		{"leader_changes < +2", value{}, value{Value: 1}, GatePassed, ""},
		{"time_to_recover(f1) < +500ms", value{}, value{Value: 4e8}, GatePassed, "+400.0ms"},
		{"time_to_recover(f1) < +500ms", value{}, never, GateFailed, ""},
		{"time_to_recover(f1) < +5s", value{}, never, Inconclusive, "lengthen timeline.recovery"},
		{"time_to_recover(f1) < +10%", never, never, Inconclusive, "lower bound of b"},
		{"time_to_recover(f1) < +10%", never, value{Value: 1e8}, GatePassed, ""},
		{"p99(fsync) < +10%", bucket, bucket, Inconclusive, "buckets"},
		{"p99(fsync) < +150%", bucket, bucket, GatePassed, ""},
		{"max(memory) < +1MiB", value{Value: 1 << 20}, value{Value: 4 << 20}, GateFailed, "+3.000MiB"},
		{"rate(hits_total) > -10%", value{Value: 9}, value{Value: 3}, GateFailed, "regression"},
		{"rate(misses_total) < +10%", value{Value: 3}, value{Value: 9}, GateFailed, "regression"},
	} {
		g, err := metric.ParseGate(tt.gate)
		if err != nil {
			t.Fatal(err)
		}
		got := compareMetric(g, slices.Repeat([]value{tt.a}, 4), slices.Repeat([]value{tt.b}, 4), 0.01, 10)
		if _, err := json.Marshal(got); err != nil || got.Finding != tt.want ||
			!strings.Contains(got.Text(10), tt.text) {
			t.Errorf("%s, %v to %v: %s, %v; want %s, %q", g, tt.a.Value, tt.b.Value, got.Text(10), err,
				tt.want, tt.text)
		}
	}
}
