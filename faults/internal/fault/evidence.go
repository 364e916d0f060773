package fault

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// WithinTolerance reports whether got differs from want by at most the given fraction of want, or by at most
// minTolerance.
func WithinTolerance(got, want time.Duration, fraction float64, minTolerance time.Duration) bool {
	return (got - want).Abs() <= Tolerance(want, fraction, minTolerance)
}

// Tolerance returns the given fraction of want, but at least minTolerance.
func Tolerance(want time.Duration, fraction float64, minTolerance time.Duration) time.Duration {
	return max(time.Duration(fraction*float64(want)), minTolerance)
}

// ShowsEffect reports whether a measured change is at least as near to the requested change as to none. A tolerance
// alone cannot verify a request that is smaller than that tolerance, because it also accepts no change at all.
func ShowsEffect[T time.Duration | float64](got, want T) bool {
	return math.Abs(float64(got-want)) <= math.Abs(float64(got))
}

// LongestStalls subtracts the typical wait from each of waits, and returns the results that are at least half of
// length, longest first. It returns at most maxCount of them. maxCount is the number of stalls that were scheduled, so
// any further stalls are host noise.
func LongestStalls(waits []time.Duration, typical, length time.Duration, maxCount int) (out []time.Duration) {
	for _, w := range waits {
		if w-typical >= length/2 {
			out = append(out, w-typical)
		}
	}
	slices.SortFunc(out, func(a, b time.Duration) int { return cmp.Compare(b, a) })
	return out[:min(len(out), maxCount)]
}

// StdDev returns the sample standard deviation of ds, or 0 for fewer than two values.
func StdDev(ds []time.Duration) time.Duration {
	if len(ds) < 2 {
		return 0
	}
	var mean, sum float64
	for _, d := range ds {
		mean += float64(d) / float64(len(ds))
	}
	for _, d := range ds {
		sum += (float64(d) - mean) * (float64(d) - mean)
	}
	return time.Duration(math.Sqrt(sum / float64(len(ds)-1)))
}

// ProportionStdErr returns the standard error of a proportion p in n samples.
func ProportionStdErr(p float64, n int) float64 { return math.Sqrt(p * (1 - p) / float64(max(n, 1))) }

// A WatchPeriod tracks for how long a fault has been active without interruption. It infers that from the calls of
// [UndoDetector.Undone], which are made regularly while the fault is active.
type WatchPeriod struct{ firstCall, lastCall time.Time }

// Since records a call of Undone at the time now, and returns when the current unbroken series of calls began.
func (p *WatchPeriod) Since(now time.Time) time.Time {
	if now.Sub(p.lastCall) > MaxWatchGap { // a gap between the calls means that the fault was inactive
		p.firstCall = now
	}
	p.lastCall = now
	return p.firstCall
}

// MaxPauseLateness is how late a periodic pause may start, since the goroutine that injects it has to be scheduled
// first.
const MaxPauseLateness = time.Second

// WakeupJitter returns the distribution of wake-up latency in excess of its p10. The p10 is subtracted because every
// baseline already includes it.
func WakeupJitter(latencies []time.Duration) Distribution {
	const (
		baselineQuantile = 0.1
		minSamples       = 20
	)
	sorted := slices.Sorted(slices.Values(latencies))
	return func(q float64) time.Duration {
		if len(sorted) < minSamples {
			return 0
		}
		return max(NearestRankQuantile(sorted, q)-NearestRankQuantile(sorted, baselineQuantile), 0)
	}
}

// DoubleWakeupJitter is like [WakeupJitter] for a delay that involves two wake-ups, such as one to receive a packet and
// one to release it.
func DoubleWakeupJitter(latencies []time.Duration) Distribution {
	once := WakeupJitter(latencies)
	return func(q float64) time.Duration { return once(math.Sqrt(q)) }
}
