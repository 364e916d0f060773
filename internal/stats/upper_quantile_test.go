package stats

import (
	"math"
	"testing"
)

func TestQuantileBetweenTwoSamplesIsRoundedUpToTheLargerSample(t *testing.T) {
	values := []int64{4, 1, 3, 2}
	for q, want := range map[float64]float64{0: 1, 0.35: 2, 0.5: 3, 1: 4} {
		if got := UpperQuantile(values, q); got != want || values[0] != 4 {
			t.Errorf("UpperQuantile(%v, %v) = %v, want %v and the values in their order", values, q, got, want)
		}
	}
	if got := UpperQuantile([]float64{}, 0.5); !math.IsNaN(got) {
		t.Errorf("no values: %v, want NaN", got)
	}
}
