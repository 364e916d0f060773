package delaytrace

import (
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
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
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '/' && r != '\'' && r != utf8.RuneError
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
	numberWithUnitPattern = regexp.MustCompile(`^([+-]?[.,]?[0-9](?:[0-9.,]|['’ \x{a0}\x{202f}][0-9]{3})*` +
		`(?:[eE][+-]?[0-9]+)?)[ \x{a0}\x{202f}]*(\pL[\pL/_ ]*)?$`)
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

// isNumber reports whether a cell holds a number, with or without a unit.
func isNumber(text string) bool {
	m := numberWithUnitPattern.FindStringSubmatch(text)
	return m != nil && (m[2] == "" || isUnit(m[2])) && !dottedDatePattern.MatchString(text)
}

// dottedDatePattern matches a date such as 17.05.2024, which would otherwise pass for a number.
var dottedDatePattern = regexp.MustCompile(`^[0-9]{1,4}\.[0-9]{1,2}\.[0-9]{1,4}$`)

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
