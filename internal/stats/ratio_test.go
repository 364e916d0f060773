package stats

import (
	"math"
	"slices"
	"testing"
)

func TestRatioIntervalAgreesWithClopperPearsonTables(t *testing.T) {
	for _, tt := range []struct {
		of        Ratio
		low, high float64
	}{
		{Ratio{0, 0}, 0, 1},
		{Ratio{0, 299}, 0, 0.01226},
		{Ratio{0, 10}, 0, 0.3085},
		{Ratio{10, 10}, 0.6915, 1},
		{Ratio{5, 10}, 0.1871, 0.8129},
		{Ratio{81, 84}, 0.8992, 0.9926},
		{Ratio{5000, 10000}, 0.4902, 0.5098},
	} {
		low, high := tt.of.Interval(0.95)
		if math.Abs(low-tt.low) > 2e-4 || math.Abs(high-tt.high) > 2e-4 {
			t.Errorf("%d of %d: %.4f to %.4f, want %.4f to %.4f", tt.of.Hits, tt.of.N, low, high, tt.low, tt.high)
		}
	}
}

func TestMedianAndQuantileReturnExpectedValuesWithoutReorderingInput(t *testing.T) {
	for _, tt := range []struct {
		values           []float64
		median, p50, p99 float64
	}{
		{nil, 0, 0, 0},
		{[]float64{3, 1, 2}, 2, 2, 3},
		{[]float64{4, 1, 3, 2}, 2.5, 2, 4},
	} {
		before := slices.Clone(tt.values)
		median, p50, p99 := Median(tt.values), Quantile(tt.values, 0.5), Quantile(tt.values, 0.99)
		if median != tt.median || p50 != tt.p50 || p99 != tt.p99 || !slices.Equal(before, tt.values) {
			t.Errorf("%v: median %v, p50 %v, p99 %v, left as %v", before, median, p50, p99, tt.values)
		}
	}
}
