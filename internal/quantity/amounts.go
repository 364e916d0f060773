package quantity

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"
)

var countUnits = []unit{{"", 1}, {"k", 1e3}, {"M", 1e6}}

// ParseCount parses a count, such as "128", "10k", "1M", "1_000" or "1e3".
func ParseCount(s string) (int64, error) {
	num, name, err := splitNumber(s, "count", "10k")
	if err != nil {
		return 0, err
	}
	for _, u := range countUnits {
		if strings.EqualFold(u.name, name) {
			return toBaseUnits(num, u, "count")
		}
	}
	return 0, fmt.Errorf("%q is not a count: write it as 128, 10k or 1M", s)
}

// Count formats a count in a form that [ParseCount] accepts.
func Count(v int64) string { return formatExact(v, countUnits) }

// ParsePercent parses "30%" as 30.
func ParsePercent(s string) (float64, error) {
	num, name, err := splitNumber(s, "percentage", "30%")
	if err != nil {
		return 0, err
	}
	name = normalizeUnitName(name)
	switch {
	case name == "%" || name == "percent" || name == "pct" || (name == "" && isZero(num)):
		return ratToFloat(multiplyExact(num, 1))
	case name != "":
		return 0, fmt.Errorf("%q is not a percentage; write it as 30%%", s)
	}
	e := newUnitError(num, "%")
	if v, _ := multiplyExact(num, 100).Float64(); v <= 100 { // The number may be meant as a fraction, as in 0.07 for 7%.
		e.Choices = slices.Insert(e.Choices, 0, Percent(v))
	}
	return 0, e
}

// Percent formats 30 as "30%".
func Percent(v float64) string { return formatFloat(v) + "%" }

// AsCPUPercent converts millicores or CPUs, such as "500m" or "1.5 cores", to a percentage of one CPU. It returns any
// other text unchanged.
func AsCPUPercent(s string) string {
	num, name, err := splitNumber(s, "", "")
	if err != nil {
		return s
	}
	r := multiplyExact(num, 100)
	switch strings.TrimSuffix(normalizeUnitName(name), "s") {
	case "cpu", "vcpu", "core":
	case "m", "mcpu", "millicore", "millicpu":
		if strings.EqualFold(name, "ms") {
			return s
		}
		r.Quo(r, big.NewRat(1000, 1))
	default:
		return s
	}
	v, _ := r.Float64()
	return Percent(v)
}

// ParseFactor parses "3x" as 3.
func ParseFactor(s string) (float64, error) {
	num, name, err := splitNumber(s, "ratio", "3x")
	if err != nil {
		return 0, err
	}
	if !slices.Contains([]string{"x", "×", "*", "times"}, normalizeUnitName(name)) {
		return 0, fmt.Errorf("%q is not a ratio; write it as 3x", s)
	}
	return ratToFloat(multiplyExact(num, 1))
}

// A Rate is an offered load: operations per second, or a share of the calibrated maximum throughput.
type Rate struct {
	PerS  float64
	OfMax float64 // percentage of the maximum throughput; 0 if the rate is given by PerS
}

var (
	ofMaxPattern    = lazyRegexp(`^(?i)(.*?)\s*of\s+(?:the\s+)?max(?:imum)?\s*$`)
	rateUnitPattern = lazyRegexp(`^([km]?)(?:i?ops|(?:ops?|operations?|reqs?|requests?|quer(?:y|ies)|[rqt])?(?:/|per|p)([a-z]+))$`)
)

// ParseRate parses "2000/s", "2k/s", "300 op/s", "300rps", "600/min" or "50% of max".
func ParseRate(s string) (Rate, error) {
	if m := ofMaxPattern().FindStringSubmatch(s); m != nil {
		v, err := ParsePercent(m[1])
		if err == nil && v == 0 {
			err = fmt.Errorf("%s sends no requests", s)
		}
		if e, ok := errors.AsType[*UnitError](err); ok {
			for i := range e.Choices {
				e.Choices[i] += " of max"
			}
		}
		return Rate{OfMax: v}, err
	}
	num, name, err := splitNumber(s, "rate", "2000/s")
	if err != nil {
		return Rate{}, err
	}
	if m := rateUnitPattern().FindStringSubmatch(normalizeUnitName(name)); m != nil {
		if per, i := durationUnit(cmp.Or(m[2], "s")); i >= 0 {
			r := multiplyExact(num, unitPrefixes[m[1]].size)
			v, err := ratToFloat(r.Mul(r, big.NewRat(int64(time.Second), per.size)))
			return Rate{PerS: v}, err
		}
	}
	switch name {
	case "", "k", "K":
		if isZero(num) {
			return Rate{}, nil
		}
		return Rate{}, newUnitError(num+name, "/s")
	case "%":
		return Rate{}, fmt.Errorf("%s has no reference; write %s of max", s, s)
	}
	return Rate{}, fmt.Errorf("%q is not a rate; write it as 2000/s or 50%% of max", s)
}

func (r Rate) String() string {
	if r.OfMax != 0 {
		return Percent(r.OfMax) + " of max"
	}
	return PerSecond(r.PerS)
}

// PerSecond formats an absolute rate, as in "2000/s".
func PerSecond(v float64) string { return formatFloat(v) + "/s" }

// A Ratio is a value relative to the baseline, such as "3x baseline" or "80% of baseline".
type Ratio struct {
	Value   float64 // the number as written: 3 for "3x", or 80 for "80%"
	Percent bool
}

// Factor returns the number by which the baseline's value is multiplied.
func (r Ratio) Factor() float64 {
	if r.Percent {
		return r.Value / 100
	}
	return r.Value
}

var ofBaselinePattern = lazyRegexp(`^(?i)(.*?)\s*(?:of\s+)?(?:the\s+)?baseline\s*$`)

// ParseRatio parses "3x baseline" ("3x the baseline", "3 x baseline") or "80% of baseline".
func ParseRatio(s string) (Ratio, error) {
	if m := ofBaselinePattern().FindStringSubmatch(s); m != nil {
		if v, err := ParseFactor(cmp.Or(m[1], "1x")); err == nil {
			return Ratio{Value: v}, nil
		}
		if v, err := ParsePercent(m[1]); err == nil {
			return Ratio{v, true}, nil
		}
	}
	return Ratio{}, fmt.Errorf("%q is not a ratio; write it as 3x baseline or 80%% of baseline", s)
}

func (r Ratio) String() string {
	if r.Percent {
		return Percent(r.Value) + " of baseline"
	}
	return formatFloat(r.Value) + "x baseline"
}
