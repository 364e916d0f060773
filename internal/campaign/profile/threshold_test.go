package profile

import (
	"math"
	"testing"
)

func TestThresholdIsInterpolatedOnlyBetweenSeparateOutcomes(t *testing.T) {
	below, above := newSample(10, false, 1), newSample(12, true, 3)
	if got := locate([]sample{below, above}, 30, false); got.state != Found || math.Abs(got.at-10.5) > 1e-9 {
		t.Errorf("%+v, want the step 10.5, at which the margin crosses zero", got)
	}
	if at, ok := interpolate([]sample{below, above, newSample(12, false, 1)}); ok {
		t.Errorf("interpolated %v between mixed outcomes", at)
	}
}

func TestARescueSurvivesOneStrongerTrialWithoutIt(t *testing.T) {
	rescued, notRescued := newSample(20, true, 1), newSample(21, false, 1)
	if got := locate([]sample{newSample(5, false, 1), rescued, rescued, notRescued}, 30, true); got.state != Found {
		t.Errorf("two rescues and one miss: %+v", got)
	}
	if got := locate([]sample{rescued, notRescued, notRescued}, 30, true); got.state != NotReached {
		t.Errorf("one rescue and two misses: %+v", got)
	}
}

func TestNoTrialIsSpentWhereTheEffectHasVanished(t *testing.T) {
	samples := []sample{
		newSample(17, false, 1), newSample(18, false, 1), newSample(19, false, 1),
		newSample(20, true, 1), newSample(20, true, 1),
		newSample(21, false, 1), newSample(21, false, 1),
	}
	for _, position := range locate(samples, 24, false).testPositions() {
		if position > 20 {
			t.Errorf("wants a trial at step %v", position)
		}
	}
}
