package stats

import (
	"math"
	"math/rand/v2"
	"testing"
)

func TestStudentTAgreesWithPublishedTables(t *testing.T) {
	for _, tt := range []struct {
		freedom int
		p, want float64
	}{{1, 0.975, 12.706}, {4, 0.995, 4.604}, {10, 0.95, 1.812}, {30, 0.9995, 3.646}} {
		if got := StudentT(tt.freedom, tt.p); math.Abs(got-tt.want) > 0.0006 {
			t.Errorf("StudentT(%d, %v) = %.4f, want %v", tt.freedom, tt.p, got, tt.want)
		}
	}
}

func TestConfidenceIntervalOfGeometricMeanHandlesSingleAndIdenticalValues(t *testing.T) {
	if low, high := NewGeometricMean([]float64{3}).Interval(0.95); low != 0 || !math.IsInf(high, 1) {
		t.Errorf("one value has the interval %v to %v", low, high)
	}
	g := NewGeometricMean([]float64{1, 4})
	if math.Abs(g.Mean-2) > 1e-9 || math.Abs(g.SD-math.Log(4)/math.Sqrt2) > 1e-9 {
		t.Errorf("mean and spread of 1 and 4 = %v, %v", g.Mean, g.SD)
	}
	same := NewGeometricMean([]float64{5, 5, 5})
	if low, high := same.Interval(0.99); math.Abs(low-5) > 1e-9 || math.Abs(high-5) > 1e-9 {
		t.Errorf("equal values have the interval %v to %v", low, high)
	}
}

// TestIntervalCoverageMatchesConfidenceLevel checks that about 5 % of the 95 % confidence intervals miss the true mean.
// A bootstrap interval of so few values would fail this test.
func TestIntervalCoverageMatchesConfidenceLevel(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	const tries = 4000
	for _, n := range []int{3, 10} {
		missed := 0
		for range tries {
			values := make([]float64, n)
			for i := range values {
				values[i] = 2 * math.Exp(0.3*rng.NormFloat64())
			}
			if low, high := NewGeometricMean(values).Interval(0.95); low > 2 || high < 2 {
				missed++
			}
		}
		if share := float64(missed) / tries; share < 0.035 || share > 0.065 {
			t.Errorf("with %d values %.1f %% of the intervals miss the truth, want 5 %%", n, 100*share)
		}
	}
}
