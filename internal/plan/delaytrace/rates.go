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

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

const rateFormatHint = "write a time and a rate on each line, as in 3s,10Mbit/s"

// These limits keep the arithmetic on a trace from overflowing.
const (
	maxTraceLength   = 366 * 24 * time.Hour
	maxBitsPerSecond = 1e15
)

// ReadRates parses data, the contents of the file called name, as a bandwidth trace: rows of time and rate, or the
// format of the Mahimahi network emulator. source describes which part of the file was read. Any error is an [*Error].
func ReadRates(name string, data []byte, o Options) (t plan.RateTrace, source string, _ error) {
	lines := decodeContentLines(data)
	notInteger := func(l line) bool { return !integerPattern.MatchString(strings.TrimSpace(l.text)) }
	var err *Error
	switch {
	case len(lines) == 0:
		err = &Error{Line: 1, Msg: "the file has no rates", Hint: rateFormatHint}
	case o == Options{} && !slices.ContainsFunc(lines, notInteger):
		source = "Mahimahi packet times"
		t, err = readMahimahi(lines)
	default:
		t, source, err = readRateTable(lines, o)
	}
	if err != nil {
		err.File = name
		return nil, "", err
	}
	return t, source, nil
}

// readMahimahi reads a Mahimahi trace, in which each line is the time in ms of an opportunity to send one packet of
// 1500 bytes. The last time is the end of the trace.
func readMahimahi(lines []line) (plan.RateTrace, *Error) {
	const hint = "a single column is read as Mahimahi's packet times in ms; for rates, " + rateFormatHint
	times := make([]int64, len(lines))
	for i, l := range lines {
		// ParseInt returns the maximum on overflow, which is rejected below
		times[i], _ = strconv.ParseInt(strings.TrimSpace(l.text), 10, 64)
		switch {
		case i > 0 && times[i] < times[i-1]:
			return nil, &Error{Line: l.number, Msg: "the time is before that of the line above", Hint: hint}
		case times[i] > maxTraceLength.Milliseconds() || (i == len(lines)-1 && times[i] == 0):
			return nil, &Error{Line: l.number, Msg: "the trace must last between 1ms and a year", Hint: hint}
		}
	}
	length := times[len(times)-1]
	steps := min(max(length/plan.MinRateStepDuration.Milliseconds(), 1), plan.MaxTraceEntries)
	t := make(plan.RateTrace, steps)
	for i := range steps {
		from := i * length / steps
		to := (i + 1) * length / steps
		packets, _ := slices.BinarySearch(times, to+1)
		times = times[packets:]
		t[i].At = time.Duration(from) * time.Millisecond
		t[i].BitsPerSec = int64(packets) * 1500 * 8000 / (to - from)
	}
	return t, nil
}

var (
	timeColumnWordPattern = regexp.MustCompile(`^(t|ts|time|timestamp|date|datetime|elapsed|offset|epoch)$`)
	rateColumnWordPattern = regexp.MustCompile(`^(bandwidth|bw|rate|bitrate|throughput|goodput|capacity|speed|limit)$`)
	// rateUnitPattern matches a unit of bandwidth at the end of a cell or of a column's name.
	rateUnitPattern = regexp.MustCompile(
		`(?i)(?:^|\PL)(([kmgt]i?)?(bits?|bytes?|b)(?:ps|(?: ?/ ?|[_ ]per[_ ]|_)s(?:ec(?:ond)?)?)|[kmgt]bit)[)\]）]?$`)
)

// cutRateUnit removes a bandwidth unit from the end of text, and returns the unit's value in bit/s. The value is 0 if
// there is no unit, or if the unit could mean either bits or bytes.
func cutRateUnit(text string) (rest string, bits float64) {
	m := rateUnitPattern.FindStringSubmatch(text)
	if m == nil {
		return text, 0
	}
	name := m[1]
	if m[3] != "" && !strings.HasSuffix(name, "S") {
		name = m[2] + m[3] + "/s"
	}
	unit, _ := quantity.ParseBitRate(quantity.AsBitRate("1" + name))
	if unit == 0 {
		return text, 0
	}
	return strings.TrimSpace(text[:strings.LastIndex(text, m[1])]), float64(unit)
}

// isRateUnit reports whether a cell holds only a bandwidth unit.
func isRateUnit(text string) bool {
	rest, bits := cutRateUnit(text)
	return bits > 0 && strings.Trim(rest, "([") == ""
}

func isRateColumn(name string) bool {
	return rateUnitPattern.MatchString(name) ||
		slices.ContainsFunc(splitIntoWords(name), rateColumnWordPattern.MatchString)
}

func isTimeColumn(name string) bool {
	return !isRateColumn(name) &&
		(timeUnitOfColumn(name) != 0 || slices.ContainsFunc(splitIntoWords(name), timeColumnWordPattern.MatchString))
}

func readRateTable(lines []line, o Options) (_ plan.RateTrace, source string, _ *Error) {
	t := parseTable(lines, detectDelimiter(lines, o))
	if len(t.rows) == 0 {
		msg := fmt.Sprintf("%.40q is not a time and a rate", lines[0].text)
		return nil, "", &Error{Line: lines[0].number, Msg: msg, Hint: rateFormatHint}
	}
	if err := t.rejectSummaryRows("rate"); err != nil {
		return nil, "", err
	}
	used, err := t.findUsedColumns("")
	if err != nil {
		return nil, "", err
	}
	if len(used) < 2 {
		return nil, "", &Error{Line: t.rows[0].line, Msg: "the file has only one column", Hint: rateFormatHint}
	}
	at := max(slices.IndexFunc(used, func(i int) bool { return isTimeColumn(t.header.cellAt(i)) }), 0)
	timeColumn := used[at]
	rateColumn, err := t.selectColumn(o.Column, slices.Delete(used, at, at+1), "rate", isRateColumn)
	if err != nil {
		return nil, "", err
	}
	times, assumed, err := t.parseTimeColumn(timeColumn, o)
	if err != nil {
		return nil, "", err
	}
	rates, err := t.parseRateColumn(rateColumn, o)
	if err != nil {
		return nil, "", err
	}
	trace := averageIntoSteps(times, rates)
	if len(trace) > plan.MaxTraceEntries {
		line := t.rows[slices.Index(times, trace[plan.MaxTraceEntries].At)].line
		return nil, "", &Error{
			Line: line, Msg: fmt.Sprintf("the trace has %d steps; at most %d", len(trace), plan.MaxTraceEntries),
			Hint: fmt.Sprintf("truncate it, for example with head -n %d", line-1),
		}
	}
	name := cmp.Or(t.header.cellAt(rateColumn), strconv.Itoa(rateColumn+1))
	return trace, fmt.Sprintf("column %.40s%s", name, assumed), nil
}

// averageIntoSteps merges rows until each step lasts at least [plan.MinRateStepDuration]. A step has the time-weighted
// mean rate of its rows.
func averageIntoSteps(times []time.Duration, rates []float64) (t plan.RateTrace) {
	n := len(times)
	end := plan.MinRateStepDuration
	if n > 1 {
		end = 2*times[n-1] - times[n-2]
	}
	times = append(slices.Clip(times), end)
	var from time.Duration
	var bits float64
	for i, rate := range rates {
		bits += rate * (times[i+1] - times[i]).Seconds()
		if length := times[i+1] - from; length >= plan.MinRateStepDuration || i == n-1 {
			t = append(t, plan.RateStep{At: from, BitsPerSec: int64(math.Round(bits / length.Seconds()))})
			from = times[i+1]
			bits = 0
		}
	}
	return t
}

// timestampLayouts are the accepted formats of dates and times of day. Formats in which the order of day and month is
// ambiguous are left out.
var timestampLayouts = []string{
	time.RFC3339, "2006-01-02T15:04:05", time.DateTime, "2006-01-02 15:04:05Z07:00", "2006-01-02 15:04",
	"2006/01/02 15:04:05", time.TimeOnly,
}

func parseTimestamp(text string) (time.Time, bool) {
	for _, layout := range timestampLayouts {
		if at, err := time.Parse(layout, text); err == nil {
			return at, true
		}
	}
	return time.Time{}, false
}

// unixTimeUnitByDigits maps the number of digits of a Unix timestamp in this century to its unit.
var unixTimeUnitByDigits = map[int]string{13: "ms", 16: "us", 19: "ns"}

// spreadsheetDatePattern matches a present-day date as spreadsheets store it: as the number of days since 1900.
var spreadsheetDatePattern = regexp.MustCompile(`^[3-5][0-9]{4}([.,][0-9]+)?$`)

// parseTimeColumn returns the times in a column, relative to its first row. If the file does not name their unit,
// assumed describes the unit that was used.
func (t table) parseTimeColumn(column int, o Options) (times []time.Duration, assumed string, _ *Error) {
	cells := t.cellsInColumn(column)
	mark, err := detectDecimalMark(cells, t.delimiter, o.Decimal)
	if err != nil {
		return nil, "", err
	}
	unit := timeUnitOfColumn(t.header.cellAt(column))
	if m := numberWithUnitPattern.FindStringSubmatch(cells[len(cells)-1].text); unit == 0 && m != nil && m[2] == "" {
		whole, _, _ := strings.Cut(m[1], mark)
		if spreadsheetDatePattern.MatchString(cells[0].text) && spreadsheetDatePattern.MatchString(m[1]) &&
			whole != m[1] {
			return nil, "", &Error{
				Line: cells[0].line, Msg: fmt.Sprintf("%.40q may be seconds or a spreadsheet's date", cells[0].text),
				Hint: "name the column time (s), or format its dates as 2024-05-17 12:00:03",
			}
		}
		name := "s"
		if integerPattern.MatchString(whole) {
			name = cmp.Or(unixTimeUnitByDigits[len(whole)], name)
		}
		unit = lookupTimeUnit(name)
		assumed = ", times in " + name
	}
	var first time.Time
	for i, c := range cells {
		at, ok := parseTimestamp(c.text)
		if !ok {
			d, err := parseCell(c, mark, unit)
			if err != nil {
				msg := fmt.Sprintf("%.40q is not a time", c.text)
				return nil, "", &Error{Line: c.line, Msg: msg, Hint: "write times as 3s, or as 2024-05-17 12:00:03"}
			}
			at = time.Unix(0, int64(d))
		}
		if i == 0 {
			first = at
		}
		since := at.Sub(first).Round(time.Microsecond)
		if (i > 0 && since <= times[i-1]) || since > maxTraceLength {
			return nil, "", &Error{
				Line: c.line, Msg: fmt.Sprintf("the time %.40q does not follow %.40q", c.text, cells[i-1].text),
				Hint: "sort the rows by time, keep one for each time, and name the column as in time (ms)",
			}
		}
		times = append(times, since)
	}
	return times, assumed, nil
}

// parseRateColumn returns a column's rates in bit/s.
func (t table) parseRateColumn(column int, o Options) ([]float64, *Error) {
	_, named := cutRateUnit(t.header.cellAt(column))
	_, option := cutRateUnit(o.Unit)
	if named != 0 && option != 0 && named != option {
		return nil, t.unitConflictError(t.header.cellAt(column), o.Unit)
	}
	cells := t.cellsInColumn(column)
	rates := make([]float64, len(cells))
	for i, c := range cells {
		cells[i].text, rates[i] = cutRateUnit(c.text)
	}
	mark, err := detectDecimalMark(cells, t.delimiter, o.Decimal)
	if err != nil {
		return nil, err
	}
	for i, c := range cells {
		invalid := &Error{
			Line: c.line, Msg: fmt.Sprintf("%.40q is not a rate", t.rows[i].cellAt(column)),
			Hint: rateFormatHint,
		}
		m := numberWithUnitPattern.FindStringSubmatch(c.text)
		if c.text == "" {
			return nil, &Error{Line: c.line, Msg: "the rate is missing", Hint: "fill it in, or remove the line"}
		} else if m == nil || m[2] != "" {
			return nil, invalid
		}
		digits, err := normalizeNumber(c, m[1], mark)
		if err != nil {
			return nil, err
		}
		v, errNumber := strconv.ParseFloat(digits, 64)
		rates[i] = v * cmp.Or(rates[i], named, option)
		switch {
		case errNumber != nil || v < 0 || rates[i] > maxBitsPerSecond:
			return nil, invalid
		case v > 0 && rates[i] == 0:
			return nil, &Error{
				Line: c.line, Msg: fmt.Sprintf("%.40q has no unit", c.text),
				Hint: "write unit: Mbit/s (or bit/s, kbit/s, Byte/s) beside trace, or " + rateFormatHint,
			}
		}
	}
	return rates, nil
}
