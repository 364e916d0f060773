package blindtest

import (
	"fmt"
	"math"
)

// A Ratio counts how often something was right.
type Ratio struct{ Hits, N int }

// Add counts one more.
func (r *Ratio) Add(hit bool) { r.N++; r.Hits += btoi(hit) }

// String gives the share with its exact binomial 95 % interval (Clopper and Pearson).
func (r Ratio) String() string {
	if r.N == 0 {
		return "- (n=0)"
	}
	low, high := r.Interval(0.95)
	return fmt.Sprintf("%.1f %% (%d of %d; %.1f to %.1f %%)", 100*float64(r.Hits)/float64(r.N), r.Hits, r.N, 100*low, 100*high)
}

// Interval returns the shares between which the true one lies with this confidence.
func (r Ratio) Interval(confidence float64) (low, high float64) {
	tail := (1 - confidence) / 2
	if r.Hits > 0 { // the share at which so many hits or more are only just possible
		low = solve(func(p float64) bool { return 1-below(r.N, r.Hits-1, p) >= tail })
	}
	high = 1
	if r.Hits < r.N {
		high = solve(func(p float64) bool { return below(r.N, r.Hits, p) <= tail })
	}
	return low, high
}

// solve finds where a condition begins to hold between 0 and 1.
func solve(holds func(float64) bool) float64 {
	low, high := 0.0, 1.0
	for range 60 {
		if mid := (low + high) / 2; holds(mid) {
			high = mid
		} else {
			low = mid
		}
	}
	return high
}

// below is the probability of k hits or fewer of n.
func below(n, k int, p float64) float64 {
	if p <= 0 {
		return 1
	}
	if p >= 1 {
		return float64(btoi(k >= n))
	}
	all, _ := math.Lgamma(float64(n + 1))
	sum := 0.0
	for i := range k + 1 {
		a, _ := math.Lgamma(float64(i + 1))
		b, _ := math.Lgamma(float64(n - i + 1))
		sum += math.Exp(all - a - b + float64(i)*math.Log(p) + float64(n-i)*math.Log1p(-p))
	}
	return min(sum, 1)
}
