package sweep

import (
	"math"
	"strconv"
	"sync"

	"brownout/internal/quantity"
)

// A numberFormat parses and formats the values of a varied numeric field, which all have the same unit.
type numberFormat struct {
	Unit  string // ns, bytes, bits_per_s, bytes_per_s, per_s, percent; "" for a count
	parse func(string) (float64, error)
	print func(float64) string
}

// numberFormats has a format for each kind of number that a scenario can contain.
var numberFormats = []numberFormat{
	{"", parseNumber, func(v float64) string { return strconv.FormatInt(int64(math.Round(v)), 10) }},
	newNumberFormat("ns", quantity.ParseDuration, quantity.Duration),
	newNumberFormat("bytes", quantity.ParseSize, quantity.Size),
	newNumberFormat("bits_per_s", quantity.ParseBitRate, quantity.BitRate),
	newNumberFormat("bytes_per_s", quantity.ParseByteRate, quantity.ByteRate),
	newNumberFormat("percent", quantity.ParsePercent, quantity.Percent),
	{
		"per_s", func(s string) (float64, error) { r, err := quantity.ParseRate(s); return r.PerS, err },
		quantity.PerSecond,
	},
	{
		"percent_of_max", func(s string) (float64, error) { r, err := quantity.ParseRate(s); return r.OfMax, err },
		func(v float64) string { return quantity.Rate{OfMax: v}.String() },
	},
	{"factor", quantity.ParseFactor, func(v float64) string { return quantity.ThreeDigits(v) + "x" }},
}

// parseNumber reads a plain number, or a count such as 10k.
func parseNumber(s string) (float64, error) {
	if n, err := quantity.ParseCount(s); err == nil {
		return float64(n), nil
	}
	return strconv.ParseFloat(s, 64)
}

func newNumberFormat[T ~int64 | ~float64](
	unit string, parse func(string) (T, error), print func(T) string,
) numberFormat {
	return numberFormat{
		unit, func(s string) (float64, error) { v, err := parse(s); return float64(v), err },
		func(v float64) string { return print(T(v)) },
	}
}

// findNumberFormat returns the first format that parses all the given values as positive numbers, and false if there is
// none.
func findNumberFormat(levels []string) (numberFormat, bool) {
	for _, sc := range numberFormats {
		fits := true
		for _, l := range levels {
			v, err := sc.parse(l)
			fits = fits && err == nil && v > 0
		}
		if fits {
			sc.parse = cacheParser(sc.parse)
			return sc, true
		}
	}
	return numberFormat{}, false
}

// cacheParser returns parse with a cache of its results, because a search parses the same values again for every block
// of trials.
func cacheParser(parse func(string) (float64, error)) func(string) (float64, error) {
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
func (f numberFormat) formatRounded(v float64) string {
	return f.print(quantity.RoundToDigits(v, 3))
}

// parseValue parses a field value that [findNumberFormat] has accepted.
func (f numberFormat) parseValue(level string) float64 {
	v, _ := f.parse(level)
	return v
}
