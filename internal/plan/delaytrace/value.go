package delaytrace

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// timeUnitsByName maps the names of time units, in lower case and singular, to their durations.
var timeUnitsByName = map[string]time.Duration{
	"ns": time.Nanosecond, "nsec": time.Nanosecond, "nanosecond": time.Nanosecond, "nano": time.Nanosecond,
	"us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond, "usec": time.Microsecond,
	"microsecond": time.Microsecond, "micro": time.Microsecond,
	"ms": time.Millisecond, "msec": time.Millisecond, "millisecond": time.Millisecond, "milli": time.Millisecond,
	"s": time.Second, "sec": time.Second, "second": time.Second,
}

// lookupTimeUnit returns the duration of the time unit with the given name, or 0 if there is no such unit.
func lookupTimeUnit(name string) time.Duration {
	name = strings.ToLower(name)
	if u, ok := timeUnitsByName[name]; ok || len(name) <= 3 {
		return u
	}
	return timeUnitsByName[strings.TrimSuffix(name, "s")]
}

var camelCaseBoundary = regexp.MustCompile(`(\p{Ll})(\p{Lu})`)

// splitIntoWords splits a column's name into lower-case words: "p99Latency_ms" becomes p99, latency and ms.
func splitIntoWords(name string) []string {
	return strings.FieldsFunc(strings.ToLower(camelCaseBoundary.ReplaceAllString(name, "$1 $2")), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '/' && r != '\''
	})
}

// timeUnitOfColumn returns the unit at the end of a column's name, as in "latency (ms)" or "lat_us", or 0.
func timeUnitOfColumn(name string) time.Duration {
	if words := splitIntoWords(name); len(words) > 0 {
		return lookupTimeUnit(words[len(words)-1])
	}
	return 0
}

var (
	// numberWithUnitPattern captures a cell's number and its unit. Spaces and apostrophes may separate thousands.
	numberWithUnitPattern = regexp.MustCompile(`^([+-]?[.,]?[0-9](?:[0-9.,]|['’ \x{a0}\x{202f}][0-9]{3})*(?:[eE][+-]?[0-9]+)?)` +
		`[ \x{a0}\x{202f}]*(\pL*)$`)
	digitGroupRemover = strings.NewReplacer("'", "", "’", "", " ", "", "\u00a0", "", "\u202f", "")
	// thousandsPatterns maps a thousands separator, "," or ".", to a pattern for the numbers that may be using it.
	thousandsPatterns = map[string]*regexp.Regexp{
		",": regexp.MustCompile(`^[+-]?[1-9][0-9]{0,2}(,[0-9]{3})+(\.[0-9]*)?$`),
		".": regexp.MustCompile(`^[+-]?[1-9][0-9]{0,2}(\.[0-9]{3})+(,[0-9]*)?$`),
	}
	otherDecimalMark = map[string]string{",": ".", ".": ","}
	// valueStartPattern matches a cell that is meant to be a value, even if the value is invalid.
	valueStartPattern = regexp.MustCompile(`^[-+−<>~]?[.,]?[0-9]|^#[A-Z]|^(?i:nan|n/a|null|inf)$`)
)

// detectDecimalMark returns the decimal separator of a column, "." or ",". A number such as 1,234 is ambiguous, and the
// first such cell is an error unless another cell reveals the separator. 1.234 counts as ambiguous only in files
// delimited by semicolons, which come from locales where the point separates thousands.
func detectDecimalMark(cells []cell, delimiter, option string) (string, *Error) {
	switch option {
	case "comma":
		return ",", nil
	case "point":
		return ".", nil
	}
	var ambiguous *cell
	for _, c := range cells {
		m := numberWithUnitPattern.FindStringSubmatch(c.text)
		if m == nil {
			continue
		}
		digits := digitGroupRemover.Replace(m[1])
		at := strings.LastIndexAny(digits, ".,")
		if at < 0 {
			continue
		}
		switch mark := digits[at : at+1]; {
		case strings.Count(digits, mark) > 1:
			return otherDecimalMark[mark], nil
		case !thousandsPatterns[mark].MatchString(digits):
			return mark, nil
		case ambiguous == nil && (mark == "," || delimiter == ";"):
			ambiguous = &c
		}
	}
	if ambiguous != nil {
		return "", &Error{
			Line: ambiguous.line, Msg: fmt.Sprintf("%.40q may have a decimal mark or a separator of thousands",
				ambiguous.text),
			Hint: "write decimal: point or decimal: comma beside trace",
		}
	}
	return ".", nil
}

// parseCell parses a cell as a delay. mark is the decimal separator. unit applies to a number without a unit, and is 0
// if no unit is known.
func parseCell(c cell, mark string, unit time.Duration) (time.Duration, *Error) {
	fail := func(hint, format string, args ...any) (time.Duration, *Error) {
		return 0, &Error{Line: c.line, Msg: fmt.Sprintf(format, args...), Hint: hint}
	}
	if c.text == "" {
		return fail("fill it in, or remove the line", "the delay is missing")
	}
	m := numberWithUnitPattern.FindStringSubmatch(c.text)
	if m == nil || (m[2] != "" && lookupTimeUnit(m[2]) == 0) {
		// accept Go's compound durations, such as 1m0.5s
		if d, err := time.ParseDuration(c.text); err == nil && d >= 0 && mark == "." {
			return d, nil
		}
		return fail(delayFormatHint+"; a comment starts with #", "%.40q is not a duration", c.text)
	}
	digits, mixed := normalizeNumber(c, m[1], mark)
	if mixed != nil {
		return 0, mixed
	}
	if m[2] != "" {
		unit = lookupTimeUnit(m[2])
	}
	if unit == 0 && digits != "0" {
		return fail("write unit: ms (or ns, us, s) beside trace, or "+delayFormatHint, "%.40q has no unit", c.text)
	}
	d, err := parseInUnit(digits, unit)
	if err != nil {
		return fail("", "%v", err)
	}
	return d, nil
}

// normalizeNumber rewrites the digits of a cell with a decimal point and without thousands separators.
func normalizeNumber(c cell, digits, mark string) (string, *Error) {
	digits = digitGroupRemover.Replace(digits)
	if other := otherDecimalMark[mark]; thousandsPatterns[other].MatchString(digits) {
		digits = strings.ReplaceAll(digits, other, "")
	} else if strings.Contains(digits, other) {
		return "", &Error{
			Line: c.line, Msg: fmt.Sprintf("%.40q does not have the decimal mark %q", c.text, mark),
			Hint: "use one decimal mark in the whole file",
		}
	}
	return strings.Replace(digits, ",", ".", 1), nil
}

// parseInUnit converts a decimal number in the given unit to a duration.
func parseInUnit(digits string, unit time.Duration) (time.Duration, error) {
	v, err := strconv.ParseFloat(digits, 64)
	v *= float64(unit)
	switch {
	case err != nil:
		return 0, fmt.Errorf("%.40q is not a number", digits)
	case v < 0:
		return 0, fmt.Errorf("%.40s is negative", digits)
	case v >= math.MaxInt64:
		return 0, fmt.Errorf("%.40s is too large for a delay", digits)
	}
	return time.Duration(math.Round(v)), nil
}
