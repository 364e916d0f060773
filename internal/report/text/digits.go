package text

import (
	"math"
	"regexp"
	"strconv"

	"brownout/internal/quantity"
)

// FormatRunTime formats ns, a time in nanoseconds since the start of the run, as seconds. It prints three significant
// digits, or tenths of a second from 100 s on.
func FormatRunTime(ns int64) string { return formatSeconds(math.Round(float64(ns)/1e6) / 1e3) }

func formatSeconds(s float64) string {
	if math.Abs(s) >= 100 {
		return strconv.FormatFloat(math.Round(10*s)/10, 'f', -1, 64) + "s"
	}
	return quantity.ThreeDigits(s) + "s"
}

// measurementPattern matches a decimal number followed by a unit. It also matches quoted strings and "(requested …)"
// clauses, so that [RoundMeasurements] can leave the numbers in them unchanged.
var measurementPattern = regexp.MustCompile(
	`"(?:[^"\\]|\\.)*"|\(requested [^)]*\)|\b(\d+\.\d+)( ?(?:ns|µs|ms|s|[KMG]iB|[kMG]bit)\b| ?%)`)

// RoundMeasurements returns sentence with each measurement in it rounded to three significant digits.
func RoundMeasurements(sentence string) string {
	return measurementPattern.ReplaceAllStringFunc(sentence, func(found string) string {
		m := measurementPattern.FindStringSubmatch(found)
		v, err := strconv.ParseFloat(m[1], 64)
		switch unit := m[2]; {
		case err != nil, v > 99.9 && v < 100 && unit[len(unit)-1] == '%': // do not round 99.9x % up to 100 %
			return found
		case unit == "s" || unit == " s":
			return formatSeconds(v)
		}
		return quantity.ThreeDigits(v) + m[2]
	})
}
