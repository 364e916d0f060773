package interference

import (
	"math"

	"brownout/internal/run"
)

// An Estimate is the value of a metric in one period, with the bound of what interference did to it.
type Estimate struct {
	Measured float64
	Quiet    float64 // the value after the largest possible loss is removed
	IsRate   bool    // interference lowers the value instead of raising it
	Level    float64 // see [Correction.Level]
}

// Level returns the mean delay of a typical request in ns, by which two periods can be compared. It is 0 for a tail,
// because the slowest requests of two periods have lost different times even if the interference was steady.
func (c *Correction) Level() (level float64) {
	if c.tail > 0 {
		return 0
	}
	for _, s := range c.period {
		cost := c.model.costIn(s)
		level += (cost.waitPerWork()*exposure + cost.Typical) * float64(s.Length())
	}
	for _, stall := range c.model.stalls {
		level += float64(stall.Length()) / 2 * float64(Overlap(c.period, stall))
	}
	return level / float64(max(totalLength(c.period), 1))
}

// Range returns the values between which the undisturbed one lies.
func (e Estimate) Range() (low, high float64) {
	return min(e.Measured, e.Quiet), max(e.Measured, e.Quiet)
}

// IsWide reports whether a range is too wide for its measured end to stand for the undisturbed value.
func IsWide(low, high float64) bool { return low < (1-toleratedShare)*high }

// RangeRelativeTo returns the values between which the undisturbed ratio of e to a reference lies. Interference in the
// reference lowers a ratio of latencies, and so does a delay that is added to both.
func (e Estimate) RangeRelativeTo(reference Estimate) (low, high float64) {
	if e.IsRate {
		return reference.timePerRequest().RangeRelativeTo(e.timePerRequest())
	}
	measured := divide(e.Measured, reference.Measured)
	low = divide(e.Quiet, reference.Measured-reference.lossImpliedBy(e))
	high = divide(e.Measured-e.lossImpliedBy(reference), reference.Quiet)
	return min(low, measured), max(high, measured)
}

// Dilution returns the largest factor by which a delay that two estimates share has shrunk their relative difference.
func Dilution(a, b Estimate) float64 {
	if a.IsRate {
		return Dilution(a.timePerRequest(), b.timePerRequest())
	}
	shared := min(a.Measured-a.Quiet, b.Measured-b.Quiet)
	return 1 / (1 - min(divide(shared, min(a.Measured, b.Measured)), maxShare))
}

// timePerRequest returns the inverse of a rate. It is finite even if nothing completed.
func (e Estimate) timePerRequest() Estimate {
	const minRate = 1e-9
	return Estimate{Measured: 1 / max(e.Measured, minRate), Quiet: 1 / max(e.Quiet, minRate), Level: e.Level}
}

// lossImpliedBy returns the least that e has lost if the other estimate has lost all of its bound. Under the same
// interference, a request loses at least as much as a similar one, and half as much as a much slower one that
// did not queue.
func (e Estimate) lossImpliedBy(other Estimate) float64 {
	isMuchFaster := 2*e.Quiet < other.Quiet
	otherQueued := other.Measured-other.Quiet > 2*other.Level
	if other.Level == 0 || (isMuchFaster && otherQueued) {
		return 0
	}
	loss := (other.Measured - other.Quiet) * min(e.Level/other.Level, 1)
	if isMuchFaster {
		loss /= 2
	}
	return min(loss, e.Measured-e.Quiet)
}

func divide(a, b float64) float64 {
	switch {
	case a <= 0:
		return 0
	case b <= 0:
		return math.Inf(1)
	}
	return a / b
}

// IsNoisier reports whether a period lost clearly more of its time than a reference did.
func (m *Model) IsNoisier(period, reference []run.Span) bool {
	return Distorts(m.LostShare(period...) - m.LostShare(reference...))
}
