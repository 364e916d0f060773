package delaytrace

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	day = 24 * time.Hour
	// maxTraceLength keeps the arithmetic on a trace from overflowing.
	maxTraceLength = 360 * day

	timeFormatHint = "write times as 3s, or as 2024-05-17 12:00:03"
	intervalHint   = "to ignore the times, write the time between two delays beside trace, as in interval: 1s"
)

// unixTimeUnitByDigits maps the number of digits of a Unix timestamp in this century to its unit.
var unixTimeUnitByDigits = map[int]string{13: "ms", 16: "us", 19: "ns"}

// spreadsheetDatePattern matches a present-day date or a time of day as spreadsheets store it: as a number of days.
var spreadsheetDatePattern = regexp.MustCompile(`^([3-5][0-9]{4}([.,][0-9]+)?|0[.,][0-9]{6,})$`)

// longTimeUnits are units only of times. After a delay's name, "min" is the minimum.
var longTimeUnits = map[string]time.Duration{
	"min": time.Minute, "minute": time.Minute, "h": time.Hour, "hr": time.Hour, "hour": time.Hour,
}

// unitOfTimes returns the unit at the end of the name of a column of times, or 0.
func unitOfTimes(name string) time.Duration {
	words := splitIntoWords(name)
	if len(words) == 0 {
		return 0
	}
	return cmp.Or(timeUnitOfColumn(name), longTimeUnits[strings.TrimSuffix(words[len(words)-1], "s")])
}

// parseTimes returns the times in cells, relative to the first. title is the name of their column, and mark is the
// decimal separator. If neither names a unit, assumed describes the unit that was used.
func parseTimes(cells []cell, title, mark string) (times []time.Duration, assumed string, err *Error) {
	last := cells[len(cells)-1].text
	if isTimestamp(cells[0].text) {
		times, err = parseTimestamps(cells)
		return times, "", err
	}

	m := numberWithUnitPattern.FindStringSubmatch(last)
	if unit := unitOfTimes(title); unit != 0 || m == nil || m[2] != "" {
		times, err = parseNumericTimes(cells, mark, cmp.Or(unit, time.Second))
		return times, "", err
	}

	isDays := func(c cell) bool { return spreadsheetDatePattern.MatchString(c.text) }
	hasFraction := slices.ContainsFunc(cells, func(c cell) bool { return strings.Contains(c.text, mark) })
	if hasFraction && !slices.ContainsFunc(cells, func(c cell) bool { return !isDays(c) }) {
		times, err = parseSpreadsheetDates(cells, mark)
		return times, "times in days", err
	}

	whole, _, _ := strings.Cut(m[1], mark)
	name := "s"
	if integerPattern.MatchString(whole) {
		name = cmp.Or(unixTimeUnitByDigits[len(whole)], name)
	}
	times, err = parseNumericTimes(cells, mark, lookupTimeUnit(name))
	return times, "times in " + name, err
}

func parseNumericTimes(cells []cell, mark string, unit time.Duration) ([]time.Duration, *Error) {
	times := make([]time.Duration, len(cells))
	var first float64
	for i, c := range cells {
		amount, isNegative := strings.CutPrefix(c.text, "-")
		at, err := Delay.parse(cell{c.line, amount}, mark, float64(unit))
		if err != nil {
			return nil, notATimeError(c)
		}
		if isNegative {
			at = -at
		}

		if i == 0 {
			first = at
		}
		since := min(max(at-first, -float64(maxTraceLength)), float64(maxTraceLength))
		times[i] = time.Duration(since).Round(time.Microsecond)
	}
	return times, nil
}

func notATimeError(c cell) *Error {
	return &Error{Line: c.line, Msg: fmt.Sprintf("%.40q is not a time", c.text), Hint: timeFormatHint}
}

// parseSpreadsheetDates reads numbers of days. They might also be seconds, unless they are dates whose rows would then
// be less than a millisecond apart.
func parseSpreadsheetDates(cells []cell, mark string) ([]time.Duration, *Error) {
	times, err := parseNumericTimes(cells, mark, day)
	if err != nil {
		return nil, err
	}

	isTimeOfDay := strings.HasPrefix(cells[0].text, "0")
	if isTimeOfDay || typicalGap(slices.Sorted(slices.Values(times))) >= day/1000 {
		return nil, &Error{
			Line: cells[0].line,
			Msg:  fmt.Sprintf("%.40q may be seconds or a spreadsheet's date", cells[0].text),
			Hint: "name the column time (s), or format its dates as 2024-05-17 12:00:03",
		}
	}
	for i := range times {
		times[i] = times[i].Round(time.Millisecond)
	}
	return times, nil
}

// typicalGap returns the median difference between neighbours in sorted times, or 0 if there are none.
func typicalGap(times []time.Duration) time.Duration {
	var gaps []time.Duration
	for i := 1; i < len(times); i++ {
		gaps = append(gaps, times[i]-times[i-1])
	}
	return median(gaps)
}

// median returns the lower median, or 0 if values is empty.
func median(values []time.Duration) time.Duration {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[(len(values)-1)/2]
}

// setTimes gives each sample its time, and sorts the samples.
func (r *Recording) setTimes(times []time.Duration) *Error {
	for i := range r.Samples {
		r.Samples[i].At = times[i]
	}
	if times[0] > times[len(times)-1] { // newest first, also among the rows of one time
		slices.Reverse(r.Samples)
	}
	slices.SortStableFunc(r.Samples, func(a, b Sample) int { return cmp.Compare(a.At, b.At) })

	first, last := r.Samples[0], r.Samples[len(r.Samples)-1]
	switch {
	case last.At-first.At >= maxTraceLength:
		msg := fmt.Sprintf("the time is 360 days or more after that of line %d", first.Line)
		return &Error{Line: last.Line, Msg: msg, Hint: "check the times, and name their unit as in time (ms)"}
	case last.At == first.At && len(r.Samples) > 1:
		return &Error{Line: last.Line, Msg: "all rows have the same time", Hint: timeFormatHint}
	}

	r.dropStepCorners()
	r.spreadSharedTimes()
	start := r.Samples[0].At
	for i := range r.Samples {
		r.Samples[i].At -= start
	}
	r.isTimed = true
	return nil
}

// dropStepCorners reads the points of a step chart, which has two rows at each change: the old value and the new one.
func (r *Recording) dropStepCorners() {
	var kept []Sample
	for i, s := range r.Samples {
		switch {
		case i+1 == len(r.Samples) || r.Samples[i+1].At != s.At:
			kept = append(kept, s)
		case i == 0 || r.Samples[i-1].Value != s.Value || r.Samples[i-1].At == s.At:
			return
		}
	}
	r.Samples = kept
}

// spreadSharedTimes spreads the samples of one time evenly over a tick of the clock that stamped them. The recording
// may cover only the end of its first tick, and only the start of its last one.
func (r *Recording) spreadSharedTimes() {
	var groups [][]Sample
	for rest := r.Samples; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].At == rest[0].At {
			n++
		}
		groups = append(groups, rest[:n])
		rest = rest[n:]
	}
	if len(groups) == len(r.Samples) {
		return
	}

	tick := r.clockTick()
	for i, group := range groups {
		places, skipped := len(group), 0
		switch i {
		case 0:
			places = max(places, len(groups[1]))
			skipped = places - len(group)
		case len(groups) - 1:
			places = max(places, len(groups[i-1]))
		}
		for j := range group {
			group[j].At += tick * time.Duration(skipped+j) / time.Duration(places)
		}
	}
	r.note("rows of one time spread evenly")
}

// clockTick returns the coarsest usual resolution of a clock that explains the times.
func (r *Recording) clockTick() time.Duration {
	const ms = time.Millisecond
	for _, tick := range []time.Duration{time.Minute, time.Second, 100 * ms, 10 * ms, ms} {
		if !slices.ContainsFunc(r.Samples, func(s Sample) bool { return (s.At-r.Samples[0].At)%tick != 0 }) {
			return tick
		}
	}
	return time.Microsecond
}
