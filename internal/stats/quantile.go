package stats

import "slices"

// A Number is a measurement, such as a float64 or a time.Duration.
type Number interface{ ~int | ~int64 | ~float64 }

// Quantile returns the q-quantile of values by nearest rank, or 0 if there are none. It does not reorder values.
func Quantile[T Number](values []T, q float64) T {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[Rank(q, len(values))]
}

// Median returns the middle value or the mean of the middle two, or 0 if there are none. It does not reorder values.
func Median[T Number](values []T) T {
	if len(values) == 0 {
		return 0
	}
	s := slices.Sorted(slices.Values(values))
	return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
}
