package quantity

import (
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
	times         = []unit{{"ns", 1}, {"µs", 1e3}, {"ms", 1e6}, {"s", 1e9}}
	measuredBytes = append(sizes[:len(sizes):len(sizes)], unit{"PiB", 1 << 50})
)

// Digits formats v with three significant digits, or with all digits before the decimal point if there are more.
func Digits(v float64) string {
	switch a := math.Abs(v); {
	case a >= 99.95:
		return strconv.FormatFloat(v, 'f', 0, 64)
	case a < 1:
		return strconv.FormatFloat(v, 'g', 3, 64)
	}
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'g', 3, 64), 64)
	return plain(rounded)
}

// Time formats a measured duration given in ns, as in "22.1ms".
func Time(ns int64) string {
	if ns == 0 {
		return "0s"
	}
	return measured(float64(ns), times)
}

// At formats a time offset in a run, given in ns, to the millisecond, as in "8.003s".
func At(ns int64) string { return plain(math.Round(float64(ns)/1e6)/1e3) + "s" }

// formatMeasured formats v in the largest unit in which its rounded value is at least 1.
func measured(v float64, units []unit) string {
	i := 0
	for i+1 < len(units) && math.Abs(v) >= float64(units[i+1].size)*0.9995 {
		i++
	}
	return Digits(v/float64(units[i].size)) + units[i].name
}

// unitsBySuffix maps the suffix of a field's name to the units for its value.
var named = []struct {
	suffix string
	units  []unit
}{{"_ns", times}, {"_bytes_per_s", byteRates}, {"_bits_per_s", bitRates}, {"_bytes", measuredBytes}}

// Field formats a fault parameter in the unit that the suffix of its name implies. For example, add_ns with the value
// 20e6 becomes "add 20ms".
func Field(name string, v any) string {
	if list, ok := v.(string); ok && name == "trace" {
		return name + " " + traceOf(list)
	}
	f, ok := number64(v)
	if !ok {
		return fmt.Sprintf("%s %v", name, v)
	}
	// Print a size such as an MTU exactly, because each byte matters.
	if name == "size_bytes" && f < 9000 && math.Mod(f, 512) != 0 {
		return "size " + plain(f) + "B"
	}
	for _, n := range named {
		if short, ok := strings.CutSuffix(name, n.suffix); ok {
			return short + " " + measured(f, n.units)
		}
	}
	if strings.HasSuffix(name, "percent") {
		return name + " " + Digits(f) + " %"
	}
	return name + " " + Digits(f)
}

// summarizeRates summarizes a recorded bandwidth trace. It returns "" if list is not a list of rates.
func ratesOf(list string) string {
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
		return "of 1 rate of " + measured(all[0], bitRates)
	}
	return fmt.Sprintf("of %d rates from %s to %s", len(all), measured(slices.Min(all), bitRates),
		measured(slices.Max(all), bitRates))
}

// summarizeTrace summarizes a list of recorded delays or rates, which may have thousands of entries.
func traceOf(list string) string {
	if rates := ratesOf(list); rates != "" {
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
func number64(v any) (float64, bool) {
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
