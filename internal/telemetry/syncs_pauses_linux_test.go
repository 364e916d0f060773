package telemetry

import (
	"testing"
	"time"
)

func TestFsyncProbeMeetsEveryPartOfAPeriodicWritersCycle(t *testing.T) {
	const cycle, parts, samples = FsyncProbeInterval, 4, 40

	var hits [parts]int
	var elapsed time.Duration
	nextPause := variedPauses(cycle)
	for range samples {
		elapsed += nextPause()
		hits[elapsed%cycle*parts/cycle]++
	}

	for part, n := range hits {
		if n < samples/parts/2 {
			t.Errorf("part %d of the cycle got %d of %d samples", part, n, samples)
		}
	}
	if mean := elapsed / samples; (mean - cycle).Abs() > cycle/20 {
		t.Errorf("the mean pause is %v, want %v", mean, cycle)
	}
}
