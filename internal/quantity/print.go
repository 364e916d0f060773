package quantity

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// These are the units for measured values, which reports round to three significant digits. Values from a scenario are
// printed exactly instead; see [Duration] and [Size].

var (
	measuredTimeUnits = []unit{{"ns", 1}, {"µs", 1e3}, {"ms", 1e6}, {"s", 1e9}}
	measuredSizeUnits = append(sizeUnits[:len(sizeUnits):len(sizeUnits)], unit{"PiB", 1 << 50})
)

// ThreeDigits formats v with three significant digits, or with all digits before the decimal point if there are more.
func ThreeDigits(v float64) string {
	switch a := math.Abs(v); {
	case a >= 99.95:
		return strconv.FormatFloat(v, 'f', 0, 64)
	case a < 1:
		return strconv.FormatFloat(v, 'g', 3, 64)
	}
	return formatFloat(RoundToDigits(v, 3))
}

// RoundToDigits rounds v to a number of significant digits.
func RoundToDigits(v float64, digits int) float64 {
	// Round through a string, because arithmetic can give 13.600000000000001.
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'g', digits, 64), 64)
	return rounded
}

// Time formats a measured duration given in ns, as in "22.1ms".
func Time(ns int64) string {
	if ns == 0 {
		return "0s"
	}
	return formatMeasured(float64(ns), measuredTimeUnits)
}

// Bytes formats a measured number of bytes, as in "1.5MiB".
func Bytes(v float64) string { return formatMeasured(v, measuredSizeUnits) }

// BytesPerSecond formats a measured rate of bytes, as in "1.5MiB/s".
func BytesPerSecond(v float64) string { return Bytes(v) + "/s" }

// TimeOffset formats a time offset in a run, given in ns, to the millisecond, as in "8.003s".
func TimeOffset(ns int64) string { return formatFloat(math.Round(float64(ns)/1e6)/1e3) + "s" }

// formatMeasured formats v in the largest unit in which its rounded value is at least 1.
func formatMeasured(v float64, units []unit) string {
	i := 0
	for i+1 < len(units) && math.Abs(v) >= float64(units[i+1].size)*0.9995 {
		i++
	}
	return ThreeDigits(v/float64(units[i].size)) + units[i].name
}

// unitsBySuffix maps the suffix of a field's name to the units for its value.
var unitsBySuffix = []struct {
	suffix string
	units  []unit
}{
	{"_ns", measuredTimeUnits},
	{"_bytes_per_s", byteRateUnits},
	{"_bits_per_s", bitRateUnits},
	{"_per_s", []unit{{"/s", 1}}},
	{"_bytes", measuredSizeUnits},
}

// FormatParameter formats a fault parameter in the unit that the suffix of its name implies. For example, add_ns with
// the value 20e6 becomes "add 20ms".
func FormatParameter(name string, v any) string { return FormatParameterIn(name, v, "") }

// namesForBareUnits gives a subject to each measurement that is named only by its unit.
var namesForBareUnits = map[string]string{
	"bytes": "size_bytes", "per_s": "rate_per_s", "bytes_per_s": "bandwidth_bytes_per_s",
	"bits_per_s": "bandwidth_bits_per_s",
}

// FormatParameterIn is like [FormatParameter], but appends defaultUnit to a number whose name implies no unit.
func FormatParameterIn(name string, v any, defaultUnit string) string {
	if list, ok := v.(string); ok && name == "trace" {
		return name + " " + summarizeTrace(list)
	}
	f, ok := toFloat64(v)
	if !ok {
		return fmt.Sprintf("%s %v", name, v)
	}

	name = cmp.Or(namesForBareUnits[name], name)
	// Print a size such as an MTU exactly, because each byte matters.
	if name == "size_bytes" && f < 9000 && math.Mod(f, 512) != 0 {
		return "size " + formatFloat(f) + "B"
	}
	for _, n := range unitsBySuffix {
		if short, ok := strings.CutSuffix(name, n.suffix); ok {
			return short + " " + formatMeasured(f, n.units)
		}
	}
	if strings.HasSuffix(name, "percent") {
		return name + " " + ThreeDigits(f) + " %"
	}
	return name + " " + ThreeDigits(f) + defaultUnit
}

// summarizeRates summarizes a recorded bandwidth trace. It returns "" if list is not a list of rates.
func summarizeRates(list string) string {
	var all []float64
	for step := range strings.SplitSeq(list, ",") {
		_, rate, _ := strings.Cut(strings.TrimSpace(step), " ")
		bits, err := ParseBitRate(AsBitRate(strings.TrimSpace(rate)))
		if err != nil {
			return ""
		}
		all = append(all, float64(bits))
	}
	if len(all) == 1 {
		return "of 1 rate of " + formatMeasured(all[0], bitRateUnits)
	}
	return fmt.Sprintf("of %d rates from %s to %s", len(all), formatMeasured(slices.Min(all), bitRateUnits),
		formatMeasured(slices.Max(all), bitRateUnits))
}

// summarizeTrace summarizes a list of recorded delays or rates, which may have thousands of entries.
func summarizeTrace(list string) string {
	if rates := summarizeRates(list); rates != "" {
		return rates
	}
	var all []time.Duration
	for word := range strings.SplitSeq(list, ",") {
		d, _ := time.ParseDuration(strings.TrimSpace(word)) // The durations were validated with the scenario.
		all = append(all, d)
	}
	if len(all) == 1 {
		return "of 1 delay of " + Time(int64(all[0]))
	}
	return fmt.Sprintf("of %d delays from %s to %s", len(all), Time(int64(slices.Min(all))),
		Time(int64(slices.Max(all))))
}

// toFloat64 converts a value of any integer or floating-point type to float64, and reports whether v has such a type.
func toFloat64(v any) (float64, bool) {
	switch r := reflect.ValueOf(v); {
	case r.CanInt():
		return float64(r.Int()), true
	case r.CanUint():
		return float64(r.Uint()), true
	case r.CanFloat():
		return r.Float(), true
	}
	return 0, false
}

// Plural returns a count with its noun, such as "1 node", "2 nodes" or "2 processes". noun is in the singular.
func Plural(n int, noun string) string {
	switch {
	case n == 1:
		return "1 " + noun
	case strings.HasSuffix(noun, "ss"), strings.HasSuffix(noun, "sh"):
		return strconv.Itoa(n) + " " + noun + "es"
	}
	return strconv.Itoa(n) + " " + noun + "s"
}

// List joins words with a conjunction, as in "a, b or c".
func List[T ~string](words []T, conjunction string) string {
	var b strings.Builder
	for i, word := range words {
		switch {
		case i == 0:
		case i == len(words)-1:
			b.WriteString(" " + conjunction + " ")
		default:
			b.WriteString(", ")
		}
		b.WriteString(string(word))
	}
	return b.String()
}
