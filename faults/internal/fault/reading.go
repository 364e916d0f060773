package fault

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"brownout/internal/stats"
)

// Spans are the times during which a meter looked.
type Spans []span

type span struct{ From, To time.Time }

func (s *Spans) Add(from, to time.Time) { *s = append(*s, span{from, to}) }

// Hold reports whether all of from..to lies in one of the spans.
func (s Spans) Hold(from, to time.Time) bool {
	for _, w := range s {
		if !from.Before(w.From) && !to.After(w.To) {
			return true
		}
	}
	return false
}

// Past leaves the beginning of the first span out.
func (s Spans) Past(d time.Duration) Spans {
	if len(s) == 0 {
		return nil
	}
	late := slices.Clone(s)
	late[0].From = late[0].From.Add(d)
	return late
}

// And leaves what lies in both.
func (s Spans) And(o Spans) (both Spans) {
	for _, a := range s {
		for _, b := range o {
			if from, to := Latest(a.From, b.From), Earliest(a.To, b.To); to.After(from) {
				both.Add(from, to)
			}
		}
	}
	return both
}

// Length is the time looked at in all.
func (s Spans) Length() (sum time.Duration) {
	for _, w := range s {
		sum += w.To.Sub(w.From)
	}
	return sum
}

// Within reports whether got is want to within a share of it or an absolute
// tolerance, whichever is larger.
func Within(got, want time.Duration, share float64, least time.Duration) bool {
	return (got - want).Abs() <= Tolerance(want, share, least)
}

func Tolerance(want time.Duration, share float64, least time.Duration) time.Duration {
	return max(time.Duration(share*float64(want)), least)
}

// Nearest is the q-quantile by nearest rank of what is sorted and not empty.
func Nearest[T any](sorted []T, q float64) T {
	return sorted[stats.Rank(q, len(sorted))]
}

func Deviation(ds []time.Duration) time.Duration {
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

// Short prints a time with three digits or so.
func Short(d time.Duration) string {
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

// Rate prints bits per second.
func Rate(bits float64) string {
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

// A PauseLook is what was seen of the pauses of one node.
type PauseLook struct {
	Node  string
	Gaps  []time.Duration // between answers, longest first, that may be pauses
	Usual time.Duration   // gap between answers before the fault
}

// Pauses are the gaps that were at least half as long as asked for, less what
// is usual, longest first. There can be no more than were begun in the time
// looked at; what else is as long is the host's noise.
func (l PauseLook) Pauses(length, every, looked time.Duration) (out []time.Duration) {
	most := 1
	if every > 0 {
		most += int(looked / every)
	}
	gaps := slices.Clone(l.Gaps)
	slices.SortFunc(gaps, func(a, b time.Duration) int { return int(b - a) })
	for _, g := range gaps {
		if g-l.Usual >= length/2 && len(out) < most {
			out = append(out, g-l.Usual)
		}
	}
	return out
}

// An UnsureError is a meter's answer that is neither yes nor no: there was too
// little to see, or other faults hide it.
type UnsureError struct{ Why string }

func (e *UnsureError) Error() string { return e.Why }

func Round1(x float64) float64 { return math.Round(10*x) / 10 }

// Sigma is the standard error of a share of n that p has.
func Sigma(p float64, n int) float64 { return math.Sqrt(p * (1 - p) / float64(max(n, 1))) }

// An Asking is a time in which Undone is called again and again: while a fault is in force.
type Asking struct{ from, latest time.Time }

// Since returns when it began, at a call of now.
func (a *Asking) Since(now time.Time) time.Time {
	if now.Sub(a.latest) > TakeGap { // not asked for a while: it was not in force
		a.from = now
	}
	a.latest = now
	return a.from
}

// PauseSlack is how much later than due a pause may come: who makes it has to
// get a CPU first.
const PauseSlack = time.Second

// A Law is the distribution of a delay, by its quantiles.
type Law func(q float64) time.Duration

// HeavyTailed draws a length around a median.
func HeavyTailed(rng *rand.Rand, median time.Duration) time.Duration {
	u := 1 - rng.Float64() // never 0
	return time.Duration(float64(median) * min(math.Pow(2*u, -1/ParetoShape), ParetoCut))
}

// Pareto's shape and cut of pauses: with 1.5 the mean is finite and the variance
// is not, as it is said of collectors' pauses.
const (
	ParetoShape = 1.5
	ParetoCut   = 20 // times the median
)

// within counts the times in w.
func (w Spans) Count(times []time.Time) (n int) {
	for _, t := range times {
		if w.Hold(t, t) {
			n++
		}
	}
	return n
}
