package delaytrace

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/quantity"
)

// A Quantity is what a recording measures: [Delay] or [Rate].
type Quantity struct {
	noun       string
	formatHint string
	unitHint   string
	maxValue   float64 // keeps the arithmetic on a trace from overflowing

	columnWords  *regexp.Regexp            // the words that mark a column's name
	unitNamed    func(name string) float64 // 0 if name is no unit
	unitOfColumn func(name string) float64 // 0 if name does not end in a unit
}

// Delay is measured in ns.
var Delay = &Quantity{
	noun:         "delay",
	formatHint:   "write one duration with its unit on each line, as in 5ms",
	unitHint:     "ms (or ns, us, s)",
	maxValue:     math.MaxInt64,
	columnWords:  regexp.MustCompile(`^([cs]?lat|laten.*|delays?|rtt|ping|duration|elapsed|took|await|response)$`),
	unitNamed:    func(name string) float64 { return float64(lookupTimeUnit(name)) },
	unitOfColumn: func(name string) float64 { return float64(timeUnitOfColumn(name)) },
}

// Rate is measured in bit/s.
var Rate = &Quantity{
	noun:         "rate",
	formatHint:   "write a time and a rate on each line, as in 3s,10Mbit/s",
	unitHint:     "Mbit/s (or bit/s, kbit/s, Byte/s)",
	maxValue:     1e15,
	columnWords:  regexp.MustCompile(`^(bandwidth|bw|rate|bitrate|throughput|goodput|capacity|speed|limit)$`),
	unitNamed:    lookupRateUnit,
	unitOfColumn: rateUnitOfColumn,
}

// isColumn reports whether a column's name indicates that it holds q. A unit of time does not, since times have it too.
func (q *Quantity) isColumn(name string) bool {
	return hasWord(name, q.columnWords) || (q == Rate && rateUnitPattern.MatchString(name))
}

// hasUnit reports whether a cell holds a number with a unit of q.
func (q *Quantity) hasUnit(text string) bool {
	m := numberWithUnitPattern.FindStringSubmatch(text)
	return m != nil && q.unitNamed(m[2]) != 0
}

func hasWord(name string, words *regexp.Regexp) bool {
	return slices.ContainsFunc(splitIntoWords(name), words.MatchString)
}

// parse returns the value of a cell. mark is the decimal separator. unit applies to a number without a unit, and is 0
// if no unit is known.
func (q *Quantity) parse(c cell, mark string, unit float64) (float64, *Error) {
	fail := func(problem, hint string) (float64, *Error) {
		return 0, &Error{Line: c.line, Msg: fmt.Sprintf("%.40q %s", c.text, problem), Hint: hint}
	}
	if c.text == "" {
		return 0, &Error{Line: c.line, Msg: "the " + q.noun + " is missing", Hint: "fill it in, or remove the line"}
	}

	m := numberWithUnitPattern.FindStringSubmatch(c.text)
	if m == nil || (m[2] != "" && q.unitNamed(m[2]) == 0) {
		// Accept Go's compound durations, such as 1m0.5s.
		if d, err := time.ParseDuration(c.text); err == nil && d >= 0 && mark == "." && q == Delay {
			return float64(d), nil
		}
		return fail("is not a "+q.noun, q.formatHint+"; a comment starts with #")
	}

	digits, mixed := normalizeNumber(c, m[1], mark)
	if mixed != nil {
		return 0, mixed
	}
	number, err := strconv.ParseFloat(digits, 64)
	if m[2] != "" {
		unit = q.unitNamed(m[2])
	}
	switch {
	case err != nil:
		return fail("is not a number", q.formatHint)
	case number < 0:
		return fail("is negative", "correct it, or remove the line")
	case number > 0 && unit == 0:
		return fail("has no unit", "write unit: "+q.unitHint+" beside trace, or "+q.formatHint)
	case number*unit >= q.maxValue:
		return fail("is too large for a "+q.noun, "check the unit and the column")
	}
	return math.Round(number * unit), nil
}

// rateUnitPattern matches a unit of bandwidth at the end of a cell or of a column's name.
var rateUnitPattern = regexp.MustCompile(
	`(?i)(?:^|\PL)(([kmgt]i?)?(bits?|bytes?|b)(?:ps|(?: ?/ ?|[_ ]per[_ ]|_)s(?:ec(?:ond)?)?)|[kmgt]bit)[)\]）]?$`)

// rateUnitOfColumn returns the bandwidth unit at the end of name, in bit/s. It returns 0 if there is no unit, or if the
// unit could mean either bits or bytes.
func rateUnitOfColumn(name string) float64 {
	m := rateUnitPattern.FindStringSubmatch(name)
	if m == nil {
		return 0
	}

	spelling := m[1]
	if m[3] != "" && !strings.HasSuffix(spelling, "S") {
		spelling = m[2] + m[3] + "/s"
	}
	unit, _ := quantity.ParseBitRate(quantity.AsBitRate("1" + spelling))
	return float64(unit)
}

// lookupRateUnit is like [rateUnitOfColumn], for a text that holds only the unit.
func lookupRateUnit(name string) float64 {
	if at := rateUnitPattern.FindStringSubmatchIndex(name); at == nil || strings.Trim(name[:at[2]], "([") != "" {
		return 0
	}
	return rateUnitOfColumn(name)
}

// isUnit reports whether a cell holds only a unit of time or of bandwidth.
func isUnit(text string) bool {
	return cmp.Or(float64(lookupTimeUnit(strings.Trim(text, "()[]"))), lookupRateUnit(text)) != 0
}
