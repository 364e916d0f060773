package stats

import (
	"math"
	"math/bits"
	"time"
)

// Windows of [Band.Recovery].
const (
	window = int64(500 * time.Millisecond)
	step   = int64(100 * time.Millisecond)
	hold   = int64(time.Second) // the band must be kept for this long
	slack  = 1.25               // latencies may exceed the baseline's worst window by this

	perWindow = int(window / step)
	perPass   = 80 // steps that are read at a time, at most
)

// RecoveryShown is the time that must follow a recovery for [Band.Recovery] to find it.
const RecoveryShown = hold + step

// never is what Recovery returns if the band was not reached and kept.
const never = -1

// A Band is the range of the baseline's windows: the largest p50 and p99 latency and the fewest completions, each with
// its slack. Windows are compared with windows of the same length, so a low rate widens the band.
type Band struct {
	p50, p99 int64
	fewest   float64
	empty    bool // the baseline had no operations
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
	// good: windows in a row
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

// below counts latencies, and those within the band's p50 and p99: exact, and as a histogram rounds them.
type below struct {
	n     int
	limit [4]int
}

// roundDown returns the largest value that a histogram does not round up beyond v.
func roundDown(v int64) int64 {
	unit := int64(1) << max(bits.Len64(uint64(v))-11, 0)
	return (v+1)&^(unit-1) - 1
}

// holds compares a window's quantiles, as a [Hist] gives them, with the band. Counting spares the sort.
func (b Band) holds(steps []below, done float64) bool {
	var c below
	for _, s := range steps {
		c.n += s.n
		for i, n := range s.limit {
			c.limit[i] += n
		}
	}
	if c.n == 0 {
		return b.fewest <= 0 // nothing was due here: quiet, but not broken
	}
	within := func(q float64, i int) bool {
		if c.n > exact && c.limit[i] < c.n {
			i += 2
		}
		return c.limit[i] > Rank(q, c.n)
	}
	return done >= b.fewest && within(0.5, 0) && within(0.99, 1)
}

// slide visits the windows of [start, end) in order, until visit returns false. It passes the window's start, what add
// made of the latencies that were due in each of its steps, and its completions.
func slide[T any](samples Samples, start, end int64, add func(*T, int64), visit func(int64, []T, float64) bool) {
	var steps []T // from t on
	var done []float64
	n := int(hold / step) // most recoveries are found in the first pass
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
