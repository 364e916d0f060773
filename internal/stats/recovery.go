package stats

import (
	"math"
	"math/bits"
	"time"
)

// Parameters of the sliding windows of [BaselineBand.Recovery].
const (
	windowLen        = int64(500 * time.Millisecond)
	windowStep       = int64(100 * time.Millisecond)
	minStableTime    = int64(time.Second) // how long consecutive windows must perform normally to count as a recovery
	latencyTolerance = 1.25               // factor by which latencies may exceed those of the baseline's worst window

	stepsPerWindow  = int(windowLen / windowStep)
	maxStepsPerPass = 80 // how many intervals of length windowStep have their samples loaded at once, at most
)

// RecoveryDetectionTime is how long, in nanoseconds, the samples must continue after a recovery for
// [BaselineBand.Recovery] to detect the recovery.
const RecoveryDetectionTime = minStableTime + windowStep

// notRecovered is the result of [BaselineBand.Recovery] if latency and throughput never return to normal for long
// enough.
const notRecovered = -1

// A BaselineBand holds the limits of normal performance. They come from sliding time windows over the fault-free
// baseline: the largest p50 and p99 latency of any window and the fewest completed operations, each with a tolerance.
// Windows are compared with windows of the same length, so a low request rate widens the band.
type BaselineBand struct {
	p50, p99       int64
	minCompletions float64
	empty          bool // whether the baseline had no operations
}

// NewBaselineBand returns the limits of normal performance, measured over the fault-free baseline period [start, end).
func NewBaselineBand(samples Samples, start, end int64) BaselineBand {
	b := BaselineBand{minCompletions: math.Inf(1), empty: true}
	record := func(all *[]int64, latency int64) { *all = append(*all, latency) }
	visitWindows(samples, start, end, record, func(_ int64, steps [][]int64, done float64) bool {
		var h Hist
		for _, latencies := range steps {
			for _, v := range latencies {
				h.Record(v)
			}
		}
		if h.N() > 0 {
			b = BaselineBand{
				max(b.p50, h.Quantile(0.5)), max(b.p99, h.Quantile(0.99)),
				min(b.minCompletions, done), false,
			}
		}
		return true
	})
	b.p50 = int64(float64(b.p50) * latencyTolerance)
	b.p99 = int64(float64(b.p99) * latencyTolerance)
	b.minCompletions -= 2*math.Sqrt(b.minCompletions) + 0.1*b.minCompletions
	return b
}

// Recovery returns the time from heal, when the fault ended, until p50 latency, p99 latency and throughput stay within
// the band for at least a second. It returns -1 if that does not happen before end or the baseline is unusable. The
// resolution is 100 ms.
func (b BaselineBand) Recovery(samples Samples, heal, end int64) (took int64) {
	if b.empty || heal < 0 {
		return notRecovered
	}
	limits := [...]int64{b.p50, b.p99, roundDown(b.p50), roundDown(b.p99)}
	count := func(c *latencyCounts, latency int64) {
		c.n++
		for i, limit := range limits {
			if latency <= limit {
				c.atOrBelow[i]++
			}
		}
	}
	// goodWindows counts the consecutive windows that are within the band.
	took = notRecovered
	goodWindows := int64(0)
	visitWindows(samples, heal, end, count, func(t int64, steps []latencyCounts, done float64) bool {
		goodWindows++
		if !b.containsWindow(steps, done) {
			goodWindows = 0
		} else if (goodWindows-1)*windowStep+windowLen >= minStableTime {
			took = t - (goodWindows-1)*windowStep - heal
		}
		return took == notRecovered
	})
	return took
}

// latencyCounts counts all latencies (n), and those at or below each of four limits: the band's p50 and p99, and then
// the same two adjusted for a histogram's rounding.
type latencyCounts struct {
	n         int
	atOrBelow [4]int
}

// roundDown returns the largest value that an HDR histogram with three significant digits reports as v or less.
func roundDown(v int64) int64 {
	unit := int64(1) << max(bits.Len64(uint64(v))-11, 0)
	return (v+1)&^(unit-1) - 1
}

// containsWindow reports whether a window's completions and quantiles, as a [Hist] would compute them, are within the
// band. It counts latencies to avoid sorting them.
func (b BaselineBand) containsWindow(steps []latencyCounts, done float64) bool {
	var c latencyCounts
	for _, s := range steps {
		c.n += s.n
		for i, n := range s.atOrBelow {
			c.atOrBelow[i] += n
		}
	}
	if c.n == 0 {
		return b.minCompletions <= 0 // an empty window passes only if the band requires no completions
	}
	within := func(q float64, i int) bool {
		if c.n > maxExactValues && c.atOrBelow[i] < c.n {
			i += 2
		}
		return c.atOrBelow[i] > Rank(q, c.n)
	}
	return done >= b.minCompletions && within(0.5, 0) && within(0.99, 1)
}

// visitWindows calls visit for each sliding window of [start, end) in order, until visit returns false. A window
// consists of steps, which are intervals of length windowStep. visit receives the window's start, one accumulator for
// each step, and the number of operations that completed in the window. add records in a step's accumulator the latency
// of each operation that was due in that step.
func visitWindows[T any](samples Samples, start, end int64, add func(*T, int64), visit func(int64, []T, float64) bool) {
	var steps []T // one accumulator for each interval of length windowStep, starting at t
	var done []float64
	// n is the number of steps to load next. The first load is long enough to find most recoveries.
	n := int(minStableTime / windowStep)
	for t := start; t+windowLen <= end; t, steps, done = t+windowStep, steps[1:], done[1:] {
		if len(steps) < stepsPerWindow {
			from := t + int64(len(steps))*windowStep
			to := min(from+int64(n)*windowStep, end)
			steps = append(steps, make([]T, n)...)
			done = append(done, make([]float64, n)...)
			n = min(2*n, maxStepsPerPass)
			for s := range samples(from, to) {
				if s.Due >= from && s.Due < to {
					add(&steps[(s.Due-t)/windowStep], s.Latency)
				}
				if s.OK && s.Done >= from && s.Done < to {
					done[(s.Done-t)/windowStep]++
				}
			}
		}
		sum := 0.0
		for _, n := range done[:stepsPerWindow] {
			sum += n
		}
		if !visit(t, steps[:stepsPerWindow], sum) {
			return
		}
	}
}
