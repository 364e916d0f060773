package stats

import (
	"fmt"

	"github.com/aclements/go-moremath/mathx"
)

// A Ratio counts successes (Hits) among N trials.
type Ratio struct{ Hits, N int }

// Add counts one trial, which is a success if hit is true.
func (r *Ratio) Add(hit bool) {
	r.N++
	if hit {
		r.Hits++
	}
}

// String returns the percentage with its exact binomial 95 % confidence interval.
func (r Ratio) String() string {
	if r.N == 0 {
		return "- (n=0)"
	}
	low, high := r.Interval(0.95)
	share := float64(r.Hits) * 100 / float64(r.N)
	return fmt.Sprintf("%.1f %% (%d of %d; %.1f to %.1f %%)", share, r.Hits, r.N, 100*low, 100*high)
}

// Interval returns the Clopper-Pearson confidence interval of the success rate, for a confidence such as 0.95.
func (r Ratio) Interval(confidence float64) (low, high float64) {
	tail := (1 - confidence) / 2
	hits := float64(r.Hits)
	misses := float64(r.N - r.Hits)
	high = 1
	if hits > 0 {
		low = betaQuantile(tail, hits, misses+1)
	}
	if misses > 0 {
		high = betaQuantile(1-tail, hits+1, misses)
	}
	return low, high
}

// betaQuantile inverts the beta distribution's CDF by bisection.
func betaQuantile(p, a, b float64) float64 {
	low, high := 0.0, 1.0
	for range 60 {
		if mid := (low + high) / 2; mathx.BetaInc(mid, a, b) >= p {
			high = mid
		} else {
			low = mid
		}
	}
	return high
}
