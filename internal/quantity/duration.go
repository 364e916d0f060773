package quantity

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

var durationUnits = []unit{
	{"ns", 1},
	{"us", int64(time.Microsecond)},
	{"ms", int64(time.Millisecond)},
	{"s", int64(time.Second)},
	{"m", int64(time.Minute)},
	{"h", int64(time.Hour)},
	{"d", int64(24 * time.Hour)},
}

// durationAliases lists the alternative names of each unit in durationUnits, in the same order. Each may end in a
// plural s.
var durationAliases = [][]string{
	{"nsec", "nanosecond"},
	{"usec", "microsecond"},
	{"msec", "milli", "millisecond"},
	{"sec", "second"},
	{"min", "minute"},
	{"hr", "hour"},
	{"day"},
}

// ParseDuration parses a non-negative duration, such as "20ms", "1m30s", "200us" (or µs), ".5s", "2 min" or "0". The
// parts of a compound duration must go from the largest unit to the smallest.
func ParseDuration(s string) (time.Duration, error) {
	var sum int64
	prevUnit := len(durationUnits)
	for rest := s; ; {
		num, after, err := splitNumber(rest, "duration", "20ms")
		if err != nil {
			return 0, err
		}
		end := strings.IndexAny(after+"0", "0123456789.")
		name := strings.TrimSpace(after[:end])
		first := prevUnit == len(durationUnits)
		u, i := durationUnit(name)
		switch {
		case after == "" && first && isZero(num):
			return 0, nil
		case after == "" && first:
			return 0, newUnitError(num, "ms", "s")
		case after == "":
			return 0, newUnitError(s, durationUnits[max(prevUnit-1, 0)].name)
		case after == "M" && first:
			return 0, fmt.Errorf("%s is ambiguous; write %sm for minutes or a number of days for months, such as 30d",
				s, num)
		case i < 0:
			return 0, fmt.Errorf("%q is not a duration: unknown unit %q, want one of %s", s, name,
				unitNames(durationUnits))
		case i >= prevUnit:
			return 0, fmt.Errorf("%q is not a duration: %s after a smaller unit or itself", s, name)
		}
		v, err := toBaseUnits(num, u, "duration")
		if err != nil {
			return 0, err
		}
		sum += v
		if sum < 0 {
			return 0, fmt.Errorf("%s is too large for a duration", s)
		}
		prevUnit = i
		rest = after[end:]
		if rest == "" {
			return time.Duration(sum), nil
		}
	}
}

// durationUnit returns the unit called name and its index in durationUnits. The index is -1 if there is no such unit.
func durationUnit(name string) (unit, int) {
	name = strings.NewReplacer("µ", "u", "μ", "u").Replace(strings.ToLower(name))
	for i, u := range durationUnits {
		if u.name == name || slices.Contains(durationAliases[i], strings.TrimSuffix(name, "s")) {
			return u, i
		}
	}
	return unit{}, -1
}

// AdjustChoicesForTypical narrows or reorders the units that are suggested for a duration without a unit. typical is a
// typical value of the field being parsed. If it is several seconds, 4 can only mean 4s, while 500 may still mean
// 500ms.
func (e *UnitError) AdjustChoicesForTypical(typical time.Duration) {
	v, err := strconv.ParseFloat(e.Number, 64)
	switch {
	case err != nil || v >= 200 || !slices.Contains(e.Choices, e.Number+"s"):
	case typical > time.Second:
		e.Choices = []string{e.Number + "s"}
	case typical == time.Second && v < 20:
		slices.Reverse(e.Choices)
	}
}

// Duration formats d exactly, in the most natural unit and in a form that [ParseDuration] accepts. d must not be
// negative.
func Duration(d time.Duration) string {
	switch {
	case d == 0:
		return "0s"
	case d < time.Microsecond:
		return fmt.Sprintf("%dns", d)
	case d < time.Millisecond:
		return formatDecimal(int64(d), int64(time.Microsecond)) + "us"
	case d < time.Second:
		return formatDecimal(int64(d), int64(time.Millisecond)) + "ms"
	}
	var b strings.Builder
	for _, u := range []unit{durationUnits[5], durationUnits[4]} {
		if n := int64(d) / u.size; n > 0 {
			fmt.Fprintf(&b, "%d%s", n, u.name)
			d -= time.Duration(n * u.size)
		}
	}
	if d > 0 {
		b.WriteString(formatDecimal(int64(d), int64(time.Second)) + "s")
	}
	return b.String()
}

// formatDecimal formats v/per without trailing zeros. per must be a power of ten.
func formatDecimal(v, per int64) string {
	s := fmt.Sprint(v / per)
	if v%per == 0 {
		return s
	}
	frac := fmt.Sprint(per + v%per)[1:]
	return s + "." + strings.TrimRight(frac, "0")
}

// A Spread is a mean duration with a deviation, such as "5ms ± 1ms".
type Spread struct{ Mean, Dev time.Duration }

// ParseSpread parses "5ms", "5ms ± 1ms", "5ms +- 1ms" or "5ms +/- 1ms".
func ParseSpread(s string) (Spread, error) {
	mean, dev, found := CutSpread(s)
	m, err := ParseDuration(mean)
	if err != nil || !found {
		return Spread{Mean: m}, err
	}
	d, err := ParseDuration(dev)
	if e, ok := errors.AsType[*UnitError](err); ok { // Each suggestion must be a complete value, so add the mean to it.
		for i, c := range e.Choices {
			e.Choices[i] = Duration(m) + " ± " + c
		}
	}
	return Spread{m, d}, err
}

// CutSpread splits text such as "5ms ± 1ms" at its ±, +- or +/- sign, and reports whether it has such a sign.
func CutSpread(s string) (mean, dev string, found bool) {
	return strings.Cut(strings.NewReplacer("+-", "±", "+/-", "±").Replace(s), "±")
}

// Min returns the shortest duration that [Spread.Draw] can return.
func (s Spread) Min() time.Duration { return s.Mean - s.Dev }

// Max returns the longest duration that [Spread.Draw] can return.
func (s Spread) Max() time.Duration { return s.Mean + s.Dev }

// Draw returns a duration that is uniformly distributed from Min to Max, in 2000 equal steps. Without a deviation, it
// returns the mean and does not use rng.
func (s Spread) Draw(rng *rand.Rand) time.Duration {
	if s.Dev == 0 {
		return s.Mean
	}
	const stepsPerSide = 1000
	steps := time.Duration(rng.Uint64()%(2*stepsPerSide+1)) - stepsPerSide
	return s.Mean + s.Dev/stepsPerSide*steps
}

func (s Spread) String() string {
	if s.Dev == 0 {
		return Duration(s.Mean)
	}
	return Duration(s.Mean) + " ± " + Duration(s.Dev)
}
