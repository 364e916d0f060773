package sweep

import (
	"testing"

	"brownout/internal/analysis/metric"
)

func TestLatencyThatIsOnlyALowerBoundCountsAsAboveTheLimit(t *testing.T) {
	f := Metric{Query: metric.NewQuery("p99", metric.AllOps, metric.Period{})}
	for bounds, wantFound := range map[int]bool{0: false, 2: true} {
		points := []Point{
			Point{Dose: 1}.withValues(f, []float64{1e8, 1.1e8}),
			Point{Dose: 2, Bounds: bounds}.withValues(f, []float64{1e9, 1e9}),
		}
		c := FindThreshold(Limit{Metric: f, Cmp: ">", Value: 2e9}, points)
		if c.Found != wantFound || c.CountsBounds != wantFound {
			t.Errorf("with %d bounds: %+v", bounds, c)
		}
	}
}

func TestRatioToALowerBoundHasNoValue(t *testing.T) {
	query := metric.NewQuery("p99", metric.AllOps, metric.Period{})
	f := newRelativeMetric(query, "baseline")
	for _, isLowerBound := range []bool{false, true} {
		trial := Trial{Values: map[string]metric.Measurement{
			query.String():                {Value: 2e9},
			query.In("baseline").String(): {Value: 1e9, IsLowerBound: isLowerBound},
		}}
		if ratio, ok := f.ValueIn(trial); ok == isLowerBound {
			t.Errorf("with a lower bound (%v): got %v, %v", isLowerBound, ratio, ok)
		}
	}
}
