package fault

import (
	"strings"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/seed"
)

// An IntervalGenerator returns the next interval of a periodic fault with the given parameters.
type IntervalGenerator func(Dose) time.Duration

// NewIntervalGenerator returns the generator for a fault on the named nodes or links. The intervals depend only on the
// arguments, so that a meter can reproduce them.
func NewIntervalGenerator(runSeed uint64, names []string) IntervalGenerator {
	rng := seed.Stream(runSeed, "intervals/"+strings.Join(names, ","))
	return func(d Dose) time.Duration { return d.Interval().Draw(rng) }
}

// CountStarts returns how often a periodic fault starts within elapsed, including its first start at time 0. It
// consumes the generator's intervals, which must be above 0.
func (next IntervalGenerator) CountStarts(d Dose, elapsed time.Duration) int {
	count := 1
	for at := next(d); at <= elapsed; at += next(d) {
		count++
	}
	return count
}

// FormatInterval formats the interval of a periodic fault, with its spread if it has one.
func FormatInterval(interval quantity.Spread) string {
	if interval.Dev == 0 {
		return FormatDuration(interval.Mean)
	}
	return FormatDuration(interval.Mean) + " ± " + FormatDuration(interval.Dev)
}
