package workload

import (
	"testing"
	"time"

	"brownout/internal/plan"
)

func TestLoadSheddingLowersTheRateButKeepsTheSequenceOfOperations(t *testing.T) {
	full := plan.Load{Keys: 10, Dist: "uniform", Mix: []plan.Share{{Kind: "put", P: 1}}, Rate: 1000}
	thin := full
	thin.Thin = []plan.Thin{{At: 2 * time.Second, To: 0.5}, {At: 4 * time.Second, To: 0.1}}
	a, b := NewStream(full, 1), NewStream(thin, 1)
	counts := map[int]int{} // number of operations in each second
	last := 0.0
	for range 3500 {
		x, y := a.Next(), b.Next()
		if x.Key != y.Key || x.Value != y.Value || x.Op != y.Op {
			t.Fatalf("operation %d differs: %v, %v", x.Op, x, y)
		}
		if (x.Due < 2e9 && x.Due != y.Due) || y.Due < last {
			t.Fatalf("operation %d is due at %v, of the full load at %v, the one before at %v", x.Op, y.Due,
				x.Due, last)
		}
		last = y.Due
		counts[int(y.Due/1e9)]++
	}
	for second, want := range []int{1000, 1000, 500, 500, 100} {
		if got := counts[second]; got < want*8/10 || got > want*12/10 {
			t.Errorf("second %d has %d operations, want about %d", second, got, want)
		}
	}
	// If the rate is a share of the calibrated maximum, load shedding applies once the absolute rate is known.
	spec := Spec{Load: plan.Load{OfMax: 0.5, Thin: thin.Thin}, Rate: 100}
	if got := spec.dueTime(plan.Row{Due: 250}); got != 3*time.Second {
		t.Errorf("the 250th of 100/s is due at %v, want 3s", got)
	}
	for _, tt := range []struct {
		now, until time.Duration
		share      float64
	}{{0, 2 * time.Second, 1}, {3 * time.Second, 4 * time.Second, 0.5}, {5 * time.Second, 9 * time.Second, 0.1}} {
		if share, until := offeredShareAt(tt.now, thin.Thin, 9*time.Second); share != tt.share || until != tt.until {
			t.Errorf("at %v: %v until %v, want %v until %v", tt.now, share, until, tt.share, tt.until)
		}
	}
}
