package workload

import (
	"testing"
	"time"
)

func TestStratifiedArrivalsKeepTheRateAndStillBunch(t *testing.T) {
	l := testLoad
	l.Rate = 1000
	l.Stratified = true
	stream := NewStream(l, 1)

	var previous time.Duration
	shortGaps := 0
	for i := range 1000 {
		due := time.Duration(stream.Next().Due)
		if stratum := int(due / (10 * time.Millisecond)); stratum != i/10 || due < previous {
			t.Fatalf("operation %d is due at %v, after one at %v", i, due, previous)
		}
		if due-previous < 100*time.Microsecond {
			shortGaps++
		}
		previous = due
	}

	if shortGaps < 60 || shortGaps > 120 {
		t.Errorf("%d gaps are below a tenth of the mean, want about the 95 of a Poisson process", shortGaps)
	}
}
