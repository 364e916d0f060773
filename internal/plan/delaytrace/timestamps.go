package delaytrace

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/itlightning/dateparse"
)

var (
	// clockPattern matches a time of day or an elapsed time. It captures the text before it, two or three fields, a
	// fraction, and the first letter of AM or PM.
	clockPattern = regexp.MustCompile(`(^|[ T_,]|/[0-9]{4}:)([0-9]{1,3}):([0-5][0-9])(?::([0-5][0-9]))?([.,][0-9]+)?` +
		`(?:[ \x{a0}\x{202f}]?([APap])\.?[Mm]\b\.?)?`)
	// compactTimestampPattern matches a timestamp without separators, such as 20240517T120003.
	compactTimestampPattern = regexp.MustCompile(`^(20[0-9]{2})([01][0-9])([0-3][0-9])[T_ -]?` +
		`([0-2][0-9]):?([0-5][0-9]):?([0-5][0-9])\b`)
	// dottedClockPattern matches a time of day after a date as some locales write it, such as 17.5.2024 12.00.03.
	dottedClockPattern = regexp.MustCompile(`([0-9] [0-9]{1,2})\.([0-5][0-9])\.([0-5][0-9])\b`)
	// zoneNamePattern matches a zone such as CEST after a clock. Such a name does not determine an offset.
	zoneNamePattern = regexp.MustCompile(`:00 [A-Z]{2,4}T\b`)
	// numericDatePattern matches a date whose order of day and month depends on the locale.
	numericDatePattern = regexp.MustCompile(`(^|\s)([0-9]{1,2})[./-] ?([0-9]{1,2})[./-] ?([0-9]{4}|[0-9]{2})\b[.,]?`)
)

// dateOrders rewrite a match of [numericDatePattern] for the library: month first, day first, and year first.
var dateOrders = []string{"$1$2/$3/$4", "$1$3/$2/$4", "$1$3/$4/$2"}

// midnight takes the place of the clock in a timestamp's date.
const midnight = "00:00:00"

func isTimestamp(text string) bool { return hasClock(text) || isDate(text) }

func hasClock(text string) bool { return clockPattern.MatchString(withColons(text)) }

// withColons rewrites a timestamp so that colons separate the fields of its clock.
func withColons(text string) string {
	text = compactTimestampPattern.ReplaceAllString(text, "$1-$2-$3 $4:$5:$6")
	return dottedClockPattern.ReplaceAllString(text, "$1:$2:$3")
}

func isDate(text string) bool {
	return !isNumber(text) && slices.ContainsFunc(dateOrders, func(order string) bool {
		_, err := parseDate(text, order)
		return err == nil
	})
}

func parseDate(text, order string) (time.Time, error) {
	return dateparse.ParseIn(numericDatePattern.ReplaceAllString(text, order), time.UTC)
}

// A timestamp is a cell that is split into a date, which may be missing, and a time of day.
type timestamp struct {
	cell
	date   string // the text with [midnight] as its clock
	clock  time.Duration
	period time.Duration // after which the clock starts again; 0 if its fields may be hours or minutes
}

func splitTimestamp(c cell) timestamp {
	text := withColons(c.text)
	m := clockPattern.FindStringSubmatch(text)
	if m == nil {
		return timestamp{cell: c, date: text, period: day}
	}

	before, after, _ := strings.Cut(text, m[0])
	before += strings.NewReplacer("_", " ", ",", " ").Replace(m[1])
	s := timestamp{cell: c, date: withSingleSpaces(before + midnight + after), period: day}

	hours, minutes, seconds, fraction, meridiem := m[2], m[3], m[4], m[5], strings.ToLower(m[6])
	switch isBare := seconds == "" && meridiem == "" && s.date == midnight; {
	case isBare && fraction != "": // Spreadsheets show a time with a fraction as 59:59.9.
		hours, minutes, seconds = "0", hours, minutes
		s.period = time.Hour
	case isBare:
		s.period = 0
	}

	// The pattern allows only a few digits.
	s.clock, _ = time.ParseDuration(hours + "h" + minutes + "m" + cmp.Or(seconds, "0") +
		strings.Replace(fraction, ",", ".", 1) + "s")
	if meridiem != "" {
		s.clock %= day / 2
	}
	if meridiem == "p" {
		s.clock += day / 2
	}
	return s
}

// parseTimestamps returns the times of dates and times of day, relative to the first. Only the differences count, so a
// date that all cells share is not parsed.
func parseTimestamps(cells []cell) ([]time.Duration, *Error) {
	stamps := make([]timestamp, len(cells))
	times := make([]time.Duration, len(cells))
	for i, c := range cells {
		stamps[i] = splitTimestamp(c)
		times[i] = stamps[i].clock - stamps[0].clock
		if zoneNamePattern.FindString(stamps[i].date) != zoneNamePattern.FindString(stamps[0].date) {
			msg := fmt.Sprintf("%.40q is in another time zone than the first row", c.text)
			return nil, &Error{Line: c.line, Msg: msg, Hint: "write the times in UTC, or with an offset such as +02:00"}
		}
		if stamps[i].period == 0 {
			return nil, &Error{
				Line: c.line,
				Msg:  fmt.Sprintf("%.40q may be hours and minutes, or minutes and seconds", c.text),
				Hint: "write all three, as in 12:00:03",
			}
		}
	}

	if slices.ContainsFunc(stamps, func(s timestamp) bool { return s.date != stamps[0].date }) {
		return parseInAnyDateOrder(stamps)
	}
	if !strings.ContainsAny(stamps[0].date, "123456789") {
		unwrap(times, stamps[0].period)
	}
	return times, nil
}

// unwrap removes the jumps of a clock that starts again after period, as at midnight. The times may also run backwards.
func unwrap(times []time.Duration, period time.Duration) {
	var shift time.Duration
	for i := 1; i < len(times); i++ {
		switch jump := times[i] + shift - times[i-1]; {
		case jump < -period/2:
			shift += period
		case jump > period*9/10 && jump < period:
			shift -= period
		}
		times[i] += shift
	}
}

// parseInAnyDateOrder returns the times on which all possible orders of day, month and year agree.
func parseInAnyDateOrder(stamps []timestamp) (agreed []time.Duration, _ *Error) {
	parsedCount := 0
	for _, order := range dateOrders {
		times := parseInDateOrder(stamps, order)
		parsedCount = max(parsedCount, len(times))
		if len(times) < len(stamps) {
			continue
		}
		if agreed == nil {
			agreed = times
		}

		for i, s := range stamps {
			if times[i] != agreed[i] {
				return nil, &Error{
					Line: s.line,
					Msg: fmt.Sprintf("%.40q is %v or %v after the first row, depending on the order of day and month",
						s.text, agreed[i], times[i]),
					Hint: "write dates as 2024-05-17 12:00:03",
				}
			}
		}
	}

	if agreed == nil {
		err := notATimeError(stamps[parsedCount].cell)
		if parsedCount > 0 {
			err.Msg += " within 360 days of the first row"
		}
		return nil, err
	}
	return agreed, nil
}

// parseInDateOrder returns the times of stamps up to the first that is invalid in this order, or too far away.
func parseInDateOrder(stamps []timestamp, order string) (times []time.Duration) {
	var dates []time.Time
	for i, s := range stamps {
		if i > 0 && s.date == stamps[i-1].date {
			dates = append(dates, dates[i-1])
			continue
		}
		date, err := parseDate(s.date, order)
		if err != nil {
			break
		}
		dates = append(dates, date)
	}

	// A date without a year, as ts writes it, is in a leap year only if the recording has 29 February.
	hasNoYear := len(dates) > 0 && dates[0].Year() == 0
	year := 2001
	if slices.ContainsFunc(dates, func(d time.Time) bool { return d.Month() == time.February && d.Day() == 29 }) {
		year = 2000
	}
	for i := range dates {
		if hasNoYear {
			dates[i] = dates[i].AddDate(year, 0, 0)
		}
		times = append(times, dates[i].Add(stamps[i].clock).Sub(dates[0].Add(stamps[0].clock)))
	}
	if hasNoYear {
		unwrap(times, dates[0].AddDate(1, 0, 0).Sub(dates[0]))
	}

	if far := slices.IndexFunc(times, func(t time.Duration) bool { return t.Abs() >= maxTraceLength }); far >= 0 {
		return times[:far]
	}
	return times
}
