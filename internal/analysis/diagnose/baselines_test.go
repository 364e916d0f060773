package diagnose

import (
	"testing"

	"brownout/internal/run"
)

func TestBaselineNearestToSlowdownIsChosenIfLongEnough(t *testing.T) {
	for _, tt := range []struct {
		name      string
		baselines []run.Span
		want      run.Span
	}{
		{"the last 10 s before", []run.Span{secs(0, 30)}, secs(20, 30)},
		{"the first 10 s after", []run.Span{secs(40, 70)}, secs(40, 50)},
		{"the nearer of two long ones", []run.Span{secs(0, 10), secs(41, 46), secs(60, 70)}, secs(41, 46)},
		{"a long one beats a nearer short one", []run.Span{secs(10, 20), secs(28, 29)}, secs(10, 20)},
		{"a tie goes to the earlier", []run.Span{secs(25, 29), secs(41, 45)}, secs(25, 29)},
		{"half a second suffices", []run.Span{secs(29, 29.5)}, secs(29, 29.5)},
		{"less does not", []run.Span{secs(29, 29.25)}, run.Span{}},
	} {
		assertEqual(t, tt.name, nearestBaseline(tt.baselines, secs(30, 40)), tt.want)
	}
}

func TestGapBetweenSlowdownsIsABaselineFromHalfASecond(t *testing.T) {
	slow := []run.Span{secs(4, 6), secs(6.9, 9), secs(10, 20)}
	assertEqual(t, "baselines", scriptedRun{}.observations().findBaselines(slow, nil), []run.Span{secs(0, 3.75), secs(9.25, 9.75)})
}
