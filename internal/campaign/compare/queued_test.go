package compare

import (
	"testing"

	"brownout/internal/analysis/metric"
)

// An error rate is inconclusive if the operations that waited for a free client could change the finding.
func TestTooFewClientsMakeErrorRateInconclusive(t *testing.T) {
	for _, tt := range []struct {
		name     string
		a, b     metric.Measurement
		withheld bool
	}{
		{"enough clients", metric.Measurement{}, metric.Measurement{Value: 20}, false},
		{"waiting for clients explains the whole regression", metric.Measurement{}, metric.Measurement{Value: 20, Queued: 20}, true},
		{"a regression remains without the waiting operations", metric.Measurement{}, metric.Measurement{Value: 20, Queued: 10}, false},
		{"queueing in a hides a regression", metric.Measurement{Value: 20, Queued: 20}, metric.Measurement{Value: 20}, true},
		{"within the limit with or without the waiting operations", metric.Measurement{Value: 1, Queued: 1}, metric.Measurement{Value: 1}, false},
	} {
		e := Experiment{
			primaryMetrics: []metric.Gate{{Limit: 5}},
			Pairs:          []Pair{{A: TargetRun{Measurements: []metric.Measurement{tt.a}}, B: TargetRun{Measurements: []metric.Measurement{tt.b}}}},
		}
		if why := e.whyClientsBusy(0); (why != "") != tt.withheld {
			t.Errorf("%s: %q, want withheld = %v", tt.name, why, tt.withheld)
		}
	}
}
