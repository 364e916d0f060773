package stats

import "testing"

func TestFitOnset(t *testing.T) {
	const steps = 30
	type trials map[int]StepCount
	for _, tt := range []struct {
		name               string
		trials             trials
		median             float64
		minWidth, maxWidth float64 // of the 95 % interval
	}{
		{"only the two ends are known", trials{0: {Without: 1}, 29: {With: 1}}, 14.5, 25, 30},
		{"a cliff", trials{9: {Without: 2}, 10: {Without: 6}, 11: {With: 6}, 12: {With: 2}}, 10.5, 0.5, 2},
		{
			"mixed outcomes over several steps",
			trials{8: {Without: 2}, 9: {1, 1}, 10: {1, 1}, 11: {1, 1}, 12: {With: 2}},
			10, 2, 6,
		},
		{
			"one outlier far from a cliff",
			trials{2: {With: 1}, 9: {Without: 2}, 10: {Without: 6}, 11: {With: 6}, 12: {With: 2}},
			10.5, 0.5, 2.5,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			counts := make([]StepCount, steps)
			for step, count := range tt.trials {
				counts[step] = count
			}
			onset := FitOnset(counts)
			if got := onset.Quantile(0.5); got < tt.median-0.3 || got > tt.median+0.3 {
				t.Errorf("median %.1f, want %.1f", got, tt.median)
			}
			if width := onset.Quantile(0.975) - onset.Quantile(0.025); width < tt.minWidth || width > tt.maxWidth {
				t.Errorf("the interval is %.1f steps wide, want %v to %v", width, tt.minWidth, tt.maxWidth)
			}
		})
	}
}
