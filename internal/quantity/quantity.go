// Package quantity parses and prints quantities with units: "20ms", "5ms ± 1ms", "64KiB", "10Mbit/s", "0.5%",
// "2000/s", "50% of max", "3x baseline".
//
// The parsers accept every common spelling that has one meaning, in any letter case. Text with two meanings, such as a
// number other than 0 without a unit, is an error that names both. Parsing never rounds a whole number of base units,
// and a printed value parses back to the same value. Range checks are the caller's job.
package quantity

import (
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// maxTextLen is the length, in bytes, of the longest text that the parsers accept.
const maxTextLen = 64

// A unit is a unit of measurement, with its name and its size in base units.
type unit struct {
	name string
	size int64
}

// A UnitError reports a number without a unit.
type UnitError struct {
	Number  string
	Choices []string // the number with each plausible unit, the most likely first
}

func (e *UnitError) Error() string { return MessageWithChoices(e.Problem(), e.Choices) }

// Problem returns the error's message without the choices.
func (e *UnitError) Problem() string { return e.Number + " has no unit" }

// MessageWithChoices returns a message that describes a problem and lists the values to write instead. There must be at
// least one choice.
func MessageWithChoices(problem string, choices []string) string {
	return problem + "; write " + List(choices, "or")
}

// KeepValidChoices removes the choices for which valid returns false. If no choice is valid, it keeps them all.
func (e *UnitError) KeepValidChoices(valid func(choice string) bool) {
	if kept := slices.DeleteFunc(slices.Clone(e.Choices), func(c string) bool { return !valid(c) }); len(kept) > 0 {
		e.Choices = kept
	}
}

func newUnitError(num string, units ...string) *UnitError {
	e := &UnitError{Number: num}
	for _, u := range units {
		e.Choices = append(e.Choices, num+u)
	}
	return e
}

// An AmbiguousError reports a value that has several possible meanings.
type AmbiguousError struct {
	Value   string
	Choices []string // an unambiguous spelling of each meaning
}

func (e *AmbiguousError) Error() string { return MessageWithChoices(e.Problem(), e.Choices) }

// Problem returns the error's message without the choices.
func (e *AmbiguousError) Problem() string { return e.Value + " is ambiguous" }

func newAmbiguousError(value string, choices ...string) error {
	return &AmbiguousError{value, choices}
}

// lazyRegexp returns a function that compiles a regular expression on first use.
func lazyRegexp(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

var (
	leadingNumberPattern = lazyRegexp(`^\+?((?:[0-9]+(?:[_,][0-9]+)*\.?[0-9]*|\.[0-9]+)(?:[eE][+-]?[0-9]{1,2})?)([^.]|$)`)
	thousandsPattern     = lazyRegexp(`^[1-9][0-9]{0,2}(,[0-9]{3})+(\.[0-9]*)?$`)
)

// splitNumber returns the number at the start of s, in a form that strconv accepts, and the remaining text with spaces
// trimmed. what names the quantity in errors, and example is a valid value to suggest.
func splitNumber(s, what, example string) (num, rest string, err error) {
	if len(s) > maxTextLen {
		return "", "", fmt.Errorf("%q... is not a %s: %d characters", s[:20], what, len(s))
	}
	s = strings.TrimSpace(s)
	if strings.HasPrefix(s, "-") {
		return "", "", fmt.Errorf("%s is negative", s)
	}
	if m := leadingNumberPattern().FindStringSubmatchIndex(s); m != nil {
		num = strings.ReplaceAll(s[m[2]:m[3]], "_", "")
		rest = strings.TrimSpace(s[m[3]:])
	}
	grouped := strings.ReplaceAll(num, ",", "")
	decimal := strings.Replace(num, ",", ".", 1)
	_, decimalErr := strconv.ParseFloat(decimal, 64)
	switch isGrouped := thousandsPattern().MatchString(num); {
	case isGrouped && decimalErr == nil:
		return "", "", newAmbiguousError(s, grouped+rest, strings.TrimSuffix(strings.TrimRight(decimal, "0"), ".")+rest)
	case isGrouped:
		return grouped, rest, nil
	case decimalErr != nil || strings.ContainsAny(rest[:min(1, len(rest))], "0123456789,_"):
		return "", "", fmt.Errorf("%q is not a %s; write it as %s", s, what, example)
	}
	return decimal, rest, nil
}

// multiplyExact returns the decimal number num times size. num must be a result of splitNumber.
func multiplyExact(num string, size int64) *big.Rat {
	r, _ := new(big.Rat).SetString(num)
	return r.Mul(r, new(big.Rat).SetInt64(size))
}

func isZero(num string) bool { return multiplyExact(num, 1).Sign() == 0 }

// toBaseUnits converts num units of u to base units. It returns an error unless the result is a whole number that fits
// in an int64.
func toBaseUnits(num string, u unit, what string) (int64, error) {
	r := multiplyExact(num, u.size)
	if !r.IsInt() {
		return 0, fmt.Errorf("%s%s is below the resolution of a %s", num, u.name, what)
	}
	if !r.Num().IsInt64() {
		return 0, fmt.Errorf("%s%s is too large for a %s", num, u.name, what)
	}
	return r.Num().Int64(), nil
}

// ratToFloat returns the float64 nearest to r. It returns an error if the formatted value would be too long to parse
// again.
func ratToFloat(r *big.Rat) (float64, error) {
	v, _ := r.Float64()
	if len(formatFloat(v))+len("/s") > maxTextLen {
		return 0, fmt.Errorf("%g is out of range", v)
	}
	return v, nil
}

func formatFloat(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// normalizeUnitName returns s in lower case and without spaces.
func normalizeUnitName(s string) string { return strings.Join(strings.Fields(strings.ToLower(s)), "") }

func unitNames(units []unit) string {
	words := make([]string, len(units))
	for i, u := range units {
		words[i] = u.name
	}
	return strings.Join(words, ", ")
}

// formatExact formats v in the largest of the units that divides it.
func formatExact(v int64, units []unit) string {
	for i := len(units) - 1; i > 0; i-- {
		if v != 0 && v%units[i].size == 0 {
			return fmt.Sprintf("%d%s", v/units[i].size, units[i].name)
		}
	}
	return fmt.Sprintf("%d%s", v, units[0].name)
}
