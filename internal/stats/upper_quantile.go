package stats

import (
	"math"
	"slices"
)

// UpperQuantile returns the lowest value that has more than the fraction q of all values at or below it, or NaN if
// values is empty. The median of an even number of values is thus the upper middle one. It does not reorder values.
func UpperQuantile[T ~int64 | ~float64](values []T, q float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	values = slices.Clone(values)
	slices.Sort(values)
	return float64(values[min(int(q*float64(len(values))), len(values)-1)])
}
