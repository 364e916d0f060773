package sweep

import "testing"

func TestOutlierFilterDropsIsolatedTrialsAndKeepsRealChanges(t *testing.T) {
	l := mustDesign(t, varyThreeDelays+throughputLimits).Limits[0]
	for _, tt := range []struct {
		name             string
		curve            [][]float64
		outliers, doubts int
	}{
		{"a cliff", [][]float64{{1}, {1}, {0.99}, {0.1}, {0.01}}, 0, 0},
		{"one outlier among three trials of a value", [][]float64{{1}, {1, 0.5, 0.98}, {0.4}}, 1, 1},
		{"an outlier that is the only trial of its value", [][]float64{{1}, {1}, {0.5}, {0.98}, {0.95}, {0.4}}, 1, 1},
		{"a dip that two trials confirm", [][]float64{{1}, {1}, {0.5, 0.51}, {0.98}, {0.95}}, 0, 0},
		{"two trials of one value that disagree", [][]float64{{1, 0.5}, {0.3}}, 0, 1},
		{"a noisy curve", [][]float64{{1, 1.2, 0.85}, {0.9, 0.75, 1.05}, {0.5, 0.6, 0.42}}, 0, 0},
	} {
		var points []Point
		for i, values := range tt.curve {
			points = append(points, Point{Dose: float64(i + 1)}.withValues(l.Metric, values))
		}
		if c := FindThreshold(l, points); c.Outliers != tt.outliers || len(c.pointsWithOutliers) != tt.doubts ||
			c.Runs != countTrials(points) {
			t.Errorf("%s: %d outliers of %d runs, %d doses to repeat; want %d and %d", tt.name, c.Outliers, c.Runs,
				len(c.pointsWithOutliers), tt.outliers, tt.doubts)
		}
	}
}
