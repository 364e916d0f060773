package fault

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"brownout/internal/stats"
)

// Spans is a list of time ranges, such as those during which a meter took samples.
type Spans []span

type span struct{ From, To time.Time }

// Add appends the range from..to.
func (s *Spans) Add(from, to time.Time) { *s = append(*s, span{from, to}) }

// Extend adds the range from..to to the spans. If the last span ended at most gap before from, that span is extended
// instead, so that an operation that outlasts one call of [Meter.Measure] still lies within one span.
func (s *Spans) Extend(from, to time.Time, gap time.Duration) {
	if last := len(*s) - 1; last >= 0 && from.Sub((*s)[last].To) <= gap {
		(*s)[last].To = to
		return
	}
	s.Add(from, to)
}

// Contain reports whether all of from..to lies in one of the spans.
func (s Spans) Contain(from, to time.Time) bool {
	for _, w := range s {
		if !from.Before(w.From) && !to.After(w.To) {
			return true
		}
	}
	return false
}

// TrimStart returns a copy of the spans in which the first span starts d later.
func (s Spans) TrimStart(d time.Duration) Spans {
	if len(s) == 0 {
		return nil
	}
	trimmed := slices.Clone(s)
	trimmed[0].From = trimmed[0].From.Add(d)
	return trimmed
}

// Length returns the total length of the spans.
func (s Spans) Length() (sum time.Duration) {
	for _, w := range s {
		sum += w.To.Sub(w.From)
	}
	return sum
}

// NearestRankQuantile returns the nearest-rank q-quantile of a sorted, non-empty slice.
func NearestRankQuantile[T any](sorted []T, q float64) T {
	return sorted[stats.Rank(q, len(sorted))]
}

// FormatDuration formats a duration with three or four significant digits.
func FormatDuration(d time.Duration) string {
	switch abs := d.Abs(); {
	case abs >= 10*time.Second:
		return d.Round(100 * time.Millisecond).String()
	case abs >= time.Second:
		return d.Round(10 * time.Millisecond).String()
	case abs >= 100*time.Millisecond:
		return d.Round(100 * time.Microsecond).String()
	case abs >= time.Millisecond:
		return d.Round(10 * time.Microsecond).String()
	default:
		return d.Round(100 * time.Nanosecond).String()
	}
}

// FormatBitRate formats a rate in bits per second, with a suitable unit.
func FormatBitRate(bits float64) string {
	for _, u := range []struct {
		at   float64
		name string
	}{{1e9, "Gbit/s"}, {1e6, "Mbit/s"}, {1e3, "kbit/s"}} {
		if bits >= u.at {
			return fmt.Sprintf("%.4g %s", bits/u.at, u.name)
		}
	}
	return fmt.Sprintf("%.4g bit/s", bits)
}

// An InconclusiveError is an inconclusive measurement: the meter had too few samples, or other faults masked the fault.
type InconclusiveError struct{ Why string }

func (e *InconclusiveError) Error() string { return e.Why }

// Round1 rounds x to one decimal place.
func Round1(x float64) float64 { return math.Round(10*x) / 10 }

// A Distribution is the quantile function of a delay.
type Distribution func(q float64) time.Duration

// RandomParetoDuration returns a random duration from a truncated Pareto distribution with this median.
func RandomParetoDuration(rng *rand.Rand, median time.Duration) time.Duration {
	u := 1 - rng.Float64() // in (0, 1], so that the power below is finite
	return time.Duration(float64(median) * min(math.Pow(2*u, -1/ParetoShape), ParetoMaxFactor))
}

// These are the parameters of the distribution of [RandomParetoDuration]. With shape 1.5, the mean is finite and the
// variance is infinite, which is a common model of GC pauses.
const (
	ParetoShape     = 1.5
	ParetoMaxFactor = 20 // the maximum duration, as a multiple of the median
)

// Count returns how many of the times lie in the spans.
func (w Spans) Count(times []time.Time) (n int) {
	for _, t := range times {
		if w.Contain(t, t) {
			n++
		}
	}
	return n
}

// FormatSigned is like [FormatDuration], but always prints a sign. It formats a difference from the baseline.
func FormatSigned(d time.Duration) string {
	return strings.Replace("+"+FormatDuration(d), "+-", "-", 1)
}
