package stats

import (
	"math"
	"slices"
)

// UpperQuantile returns the lowest value with more than the share q of all values at or below it, or NaN if there are
// none. Of two middle values, the upper one is the median. It does not reorder values.
func UpperQuantile[T ~int64 | ~float64](values []T, q float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	values = slices.Clone(values)
	slices.Sort(values)
	return float64(values[min(int(q*float64(len(values))), len(values)-1)])
}
