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

// longest is the length of the longest text that is looked at.
const longest = 64

// A unit is a word and how many base units it is.
type unit struct {
	name string
	size int64
}

// A UnitError reports a number without a unit.
type UnitError struct {
	Number  string
	Choices []string // the number with each plausible unit, the most likely first
}

func (e *UnitError) Error() string {
	last := len(e.Choices) - 1
	return e.Number + " has no unit; write " +
		strings.TrimPrefix(strings.Join(e.Choices[:last], ", ")+" or "+e.Choices[last], " or ")
}

// Keep removes the choices that are not valid, unless none is.
func (e *UnitError) Keep(valid func(choice string) bool) {
	if kept := slices.DeleteFunc(slices.Clone(e.Choices), func(c string) bool { return !valid(c) }); len(kept) > 0 {
		e.Choices = kept
	}
}

func noUnit(num string, units ...string) *UnitError {
	e := &UnitError{Number: num}
	for _, u := range units {
		e.Choices = append(e.Choices, num+u)
	}
	return e
}

func ambiguous(text, one, other string) error {
	return fmt.Errorf("%s is ambiguous; write %s or %s", text, one, other)
}

// pattern compiles a regular expression on first use.
func pattern(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

var (
	leadingNumber = pattern(`^\+?((?:[0-9]+(?:[_,][0-9]+)*\.?[0-9]*|\.[0-9]+)(?:[eE][+-]?[0-9]{1,2})?)([^.]|$)`)
	thousands     = pattern(`^[1-9][0-9]{0,2}(,[0-9]{3})+(\.[0-9]*)?$`)
)

// split returns the number at the start of s, in a form that strconv reads, and the text after it without outer
// spaces. what names the quantity in errors, and example is a valid one.
func split(s, what, example string) (num, rest string, err error) {
	if len(s) > longest {
		return "", "", fmt.Errorf("%q... is not a %s: %d characters", s[:20], what, len(s))
	}
	s = strings.TrimSpace(s)
	if strings.HasPrefix(s, "-") {
		return "", "", fmt.Errorf("%s is negative", s)
	}
	if m := leadingNumber().FindStringSubmatchIndex(s); m != nil {
		num = strings.ReplaceAll(s[m[2]:m[3]], "_", "")
		rest = strings.TrimSpace(s[m[3]:])
	}
	grouped := strings.ReplaceAll(num, ",", "")
	decimal := strings.Replace(num, ",", ".", 1)
	_, notDecimal := strconv.ParseFloat(decimal, 64)
	switch isGrouped := thousands().MatchString(num); {
	case isGrouped && notDecimal == nil:
		return "", "", ambiguous(s, grouped+rest, strings.TrimSuffix(strings.TrimRight(decimal, "0"), ".")+rest)
	case isGrouped:
		return grouped, rest, nil
	case notDecimal != nil || strings.ContainsAny(rest[:min(1, len(rest))], "0123456789,_"):
		return "", "", fmt.Errorf("%q is not a %s; write it as %s", s, what, example)
	}
	return decimal, rest, nil
}

// scaled returns num, which split has returned, times size.
func scaled(num string, size int64) *big.Rat {
	r, _ := new(big.Rat).SetString(num)
	return r.Mul(r, new(big.Rat).SetInt64(size))
}

func isZero(num string) bool { return scaled(num, 1).Sign() == 0 }

// whole returns num units as a whole number of base units.
func whole(num string, u unit, what string) (int64, error) {
	r := scaled(num, u.size)
	if !r.IsInt() {
		return 0, fmt.Errorf("%s%s is below the resolution of a %s", num, u.name, what)
	}
	if !r.Num().IsInt64() {
		return 0, fmt.Errorf("%s%s is too large for a %s", num, u.name, what)
	}
	return r.Num().Int64(), nil
}

// float returns the float64 that is nearest to r, if plain prints it short enough to be parsed again.
func float(r *big.Rat) (float64, error) {
	v, _ := r.Float64()
	if len(plain(v))+len("/s") > longest {
		return 0, fmt.Errorf("%g is out of range", v)
	}
	return v, nil
}

func plain(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// folded returns s in lower case without spaces.
func folded(s string) string { return strings.Join(strings.Fields(strings.ToLower(s)), "") }

func names(units []unit) string {
	words := make([]string, len(units))
	for i, u := range units {
		words[i] = u.name
	}
	return strings.Join(words, ", ")
}

// format prints v in the largest of the first n units that divides it.
func format(v int64, units []unit) string {
	for i := len(units) - 1; i > 0; i-- {
		if v != 0 && v%units[i].size == 0 {
			return fmt.Sprintf("%d%s", v/units[i].size, units[i].name)
		}
	}
	return fmt.Sprintf("%d%s", v, units[0].name)
}
