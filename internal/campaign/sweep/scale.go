package sweep

import (
	"math"
	"strconv"
	"sync"

	"brownout/internal/quantity"
)

// A numberFormat parses and formats the values of a varied numeric field, which all have the same unit.
type scale struct {
	Unit  string // ns, bytes, bits_per_s, bytes_per_s, per_s, percent; "" for a count
	parse func(string) (float64, error)
	print func(float64) string
}

// numberFormats has a format for each kind of number that a scenario can contain.
var scales = []scale{
	{"", parseNumber, func(v float64) string { return strconv.FormatInt(int64(math.Round(v)), 10) }},
	newScale("ns", quantity.ParseDuration, quantity.Duration),
	newScale("bytes", quantity.ParseSize, quantity.Size),
	newScale("bits_per_s", quantity.ParseBitRate, quantity.BitRate),
	newScale("bytes_per_s", quantity.ParseByteRate, quantity.ByteRate),
	newScale("percent", quantity.ParsePercent, quantity.Percent),
	{
		"per_s", func(s string) (float64, error) { r, err := quantity.ParseRate(s); return r.PerS, err },
		quantity.PerSecond,
	},
	{
		"percent_of_max", func(s string) (float64, error) { r, err := quantity.ParseRate(s); return r.OfMax, err },
		func(v float64) string { return quantity.Rate{OfMax: v}.String() },
	},
	{"factor", quantity.ParseFactor, func(v float64) string { return quantity.Digits(v) + "x" }},
}

// parseNumber reads a plain number, or a count such as 10k.
func parseNumber(s string) (float64, error) {
	if n, err := quantity.ParseCount(s); err == nil {
		return float64(n), nil
	}
	return strconv.ParseFloat(s, 64)
}

func newScale[T ~int64 | ~float64](unit string, parse func(string) (T, error), print func(T) string) scale {
	return scale{
		unit, func(s string) (float64, error) { v, err := parse(s); return float64(v), err },
		func(v float64) string { return print(T(v)) },
	}
}

// findNumberFormat returns the first format that parses all the given values as positive numbers, and false if there is
// none.
func scaleOf(levels []string) (scale, bool) {
	for _, sc := range scales {
		fits := true
		for _, l := range levels {
			v, err := sc.parse(l)
			fits = fits && err == nil && v > 0
		}
		if fits {
			sc.parse = cached(sc.parse)
			return sc, true
		}
	}
	return scale{}, false
}

// cacheParser returns parse with a cache of its results, because a search parses the same values again for every block
// of trials.
func cached(parse func(string) (float64, error)) func(string) (float64, error) {
	var known sync.Map
	return func(level string) (float64, error) {
		if v, ok := known.Load(level); ok {
			return v.(float64), nil
		}
		v, err := parse(level)
		if err == nil {
			known.Store(level, v)
		}
		return v, err
	}
}

// formatRounded formats v as a field value, rounded to three significant digits.
func (s scale) round(v float64) string {
	short, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'g', 3, 64), 64)
	return s.print(short)
}

// parseValue parses a field value that [findNumberFormat] has accepted.
func (s scale) value(level string) float64 {
	v, _ := s.parse(level)
	return v
}
