package text

import (
	"math"
	"regexp"
	"strconv"

	"brownout/internal/quantity"
)

// At formats a time of the run to three significant digits, and to no less than a tenth of a second.
func At(ns int64) string { return seconds(math.Round(float64(ns)/1e6) / 1e3) }

func seconds(s float64) string {
	if math.Abs(s) >= 100 {
		return strconv.FormatFloat(math.Round(10*s)/10, 'f', -1, 64) + "s"
	}
	return quantity.Digits(s) + "s"
}

// measurement matches a number with a fraction and a unit. It also matches the quotations and requested values in
// which numbers must stay as they are.
var measurement = regexp.MustCompile(
	`"(?:[^"\\]|\\.)*"|\(requested [^)]*\)|\b(\d+\.\d+)( ?(?:ns|µs|ms|s|[KMG]iB|[kMG]bit)\b| ?%)`)

// Rounded returns a stored sentence with its measurements at three significant digits.
func Rounded(sentence string) string {
	return measurement.ReplaceAllStringFunc(sentence, func(found string) string {
		m := measurement.FindStringSubmatch(found)
		v, err := strconv.ParseFloat(m[1], 64)
		switch unit := m[2]; {
		case err != nil, v > 99.9 && v < 100 && unit[len(unit)-1] == '%': // almost all is not all
			return found
		case unit == "s" || unit == " s":
			return seconds(v)
		}
		return quantity.Digits(v) + m[2]
	})
}
