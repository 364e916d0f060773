package stats

import (
	"math"
	"math/bits"
	"time"
)

// Parameters of the sliding windows of [Band.Recovery].
const (
	window = int64(500 * time.Millisecond)
	step   = int64(100 * time.Millisecond)
	hold   = int64(time.Second) // how long the windows must stay within the band
	slack  = 1.25               // factor by which latencies may exceed those of the baseline's worst window

	perWindow = int(window / step)
	perPass   = 80 // most steps whose samples are read in one pass
)

// RecoveryShown is how long the samples must continue after a recovery for [Band.Recovery] to detect it.
const RecoveryShown = hold + step

// notRecovered is the result of Band.Recovery if the windows never stay within the band.
const never = -1

// A Band holds the limits of normal performance, taken from the baseline's windows: the largest p50 and p99 latency and
// the fewest completions, each with a tolerance. Windows are compared with windows of the same length, so a low request
// rate widens the band.
type Band struct {
	p50, p99 int64
	fewest   float64
	empty    bool // whether the baseline had no operations
}

// NewBand measures the baseline [start, end).
func NewBand(samples Samples, start, end int64) Band {
	b := Band{fewest: math.Inf(1), empty: true}
	record := func(all *[]int64, latency int64) { *all = append(*all, latency) }
	slide(samples, start, end, record, func(_ int64, steps [][]int64, done float64) bool {
		var h Hist
		for _, latencies := range steps {
			for _, v := range latencies {
				h.Record(v)
			}
		}
		if h.N() > 0 {
			b = Band{max(b.p50, h.Quantile(0.5)), max(b.p99, h.Quantile(0.99)), min(b.fewest, done), false}
		}
		return true
	})
	b.p50 = int64(float64(b.p50) * slack)
	b.p99 = int64(float64(b.p99) * slack)
	b.fewest -= 2*math.Sqrt(b.fewest) + 0.1*b.fewest
	return b
}

// Recovery returns the time from heal until p50 latency, p99 latency and throughput stay within the band for at least a
// second. It returns -1 if that does not happen before end or the baseline is unusable. The resolution is 100 ms.
func (b Band) Recovery(samples Samples, heal, end int64) (took int64) {
	if b.empty || heal < 0 {
		return never
	}
	limits := [...]int64{b.p50, b.p99, roundDown(b.p50), roundDown(b.p99)}
	count := func(c *below, latency int64) {
		c.n++
		for i, limit := range limits {
			if latency <= limit {
				c.limit[i]++
			}
		}
	}
	// good counts the consecutive windows that are within the band.
	took = never
	good := int64(0)
	slide(samples, heal, end, count, func(t int64, steps []below, done float64) bool {
		good++
		if !b.holds(steps, done) {
			good = 0
		} else if (good-1)*step+window >= hold {
			took = t - (good-1)*step - heal
		}
		return took == never
	})
	return took
}

// latencyCounts counts all latencies (n), and those at or below each of four limits: the band's p50 and p99, and then
// the same two adjusted for a histogram's rounding.
type below struct {
	n     int
	limit [4]int
}

// roundDown returns the largest value that a histogram does not round up beyond v.
func roundDown(v int64) int64 {
	unit := int64(1) << max(bits.Len64(uint64(v))-11, 0)
	return (v+1)&^(unit-1) - 1
}

// containsWindow reports whether a window's completions and quantiles, as a [Hist] would compute them, are within the
// band. It counts latencies to avoid sorting them.
func (b Band) holds(steps []below, done float64) bool {
	var c below
	for _, s := range steps {
		c.n += s.n
		for i, n := range s.limit {
			c.limit[i] += n
		}
	}
	if c.n == 0 {
		return b.fewest <= 0 // an empty window passes only if the band requires no completions
	}
	within := func(q float64, i int) bool {
		if c.n > exact && c.limit[i] < c.n {
			i += 2
		}
		return c.limit[i] > Rank(q, c.n)
	}
	return done >= b.fewest && within(0.5, 0) && within(0.99, 1)
}

// visitWindows calls visit for each sliding window of [start, end) in order, until visit returns false. The arguments
// are the window's start, one accumulator for each of its steps, and its number of completions. add records in a step's
// accumulator the latency of each operation that was due in that step.
func slide[T any](samples Samples, start, end int64, add func(*T, int64), visit func(int64, []T, float64) bool) {
	var steps []T // one accumulator per step, starting at t
	var done []float64
	n := int(hold / step) // steps in the first pass, which finds most recoveries
	for t := start; t+window <= end; t, steps, done = t+step, steps[1:], done[1:] {
		if len(steps) < perWindow {
			from := t + int64(len(steps))*step
			to := min(from+int64(n)*step, end)
			steps = append(steps, make([]T, n)...)
			done = append(done, make([]float64, n)...)
			n = min(2*n, perPass)
			for s := range samples(from, to) {
				if s.Due >= from && s.Due < to {
					add(&steps[(s.Due-t)/step], s.Latency)
				}
				if s.OK && s.Done >= from && s.Done < to {
					done[(s.Done-t)/step]++
				}
			}
		}
		sum := 0.0
		for _, n := range done[:perWindow] {
			sum += n
		}
		if !visit(t, steps[:perWindow], sum) {
			return
		}
	}
}
