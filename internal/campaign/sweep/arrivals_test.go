package sweep

import (
	"math"
	"testing"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestThroughputRatioToBaselineIgnoresRandomVariationInOfferedLoad(t *testing.T) {
	oneSecondPhase := func(name string, due int64, done float64) run.Phase {
		return run.Phase{Name: name, End: 1e9, Ops: map[string]run.Ops{"put": {OK: due, Rate: done}}}
	}
	mix := []plan.Share{{Kind: "put", P: 0.5}, {Kind: "get", P: 0.5}}
	open := plan.Load{Rate: 200, Mix: mix}
	throughput := Metric{Query: metric.Query{Metric: metric.Metric{Name: "throughput", Op: "put"}}, Relative: true}
	for _, tt := range []struct {
		name       string
		load       plan.Load
		due        int64
		done, want float64
	}{
		{"all arrivals are served", open, 88, 88, 1},
		{"saturated", open, 88, 40, 0.4},
		{"saturated with more arrivals than planned", open, 115, 40, 0.4},
		{"too few arrivals for random variation", open, 30, 30, 0.3},
		{"none", open, 0, 0, 0},
		{"a closed loop", plan.Load{Closed: true, Mix: mix}, 88, 88, 0.8},
		{"retries", plan.Load{Rate: 200, Mix: mix, Retries: 1}, 88, 88, 0.8},
	} {
		v := Trial{
			OfferedRates: offeredRates(tt.load),
			Phases:       []run.Phase{oneSecondPhase("baseline", 110, 110), oneSecondPhase("fault", tt.due, tt.done)},
		}
		if got, ok := throughput.ValueIn(v); !ok || !(math.Abs(got-tt.want) < 1e-9) {
			t.Errorf("%s: %v, %v; want %v", tt.name, got, ok, tt.want)
		}
	}
}
