package delaytrace

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// noColumn is the index of a column that a table lacks.
const noColumn = -1

var (
	timeColumnWordPattern = regexp.MustCompile(
		`^(t|ts|time|timestamp|date|datetime|elapsed|epoch|when|zeit|zeitstempel|uhrzeit|temps|tiempo)$`)
	// statisticWordPattern matches the words of a column that has a unit of time, but holds measurements.
	statisticWordPattern = regexp.MustCompile(`^(p[0-9]+|min|max|avg|mean|median|jitter|timeout)$`)
	// unixTimePattern matches a Unix time between 2001 and 2033, in s, ms, µs or ns.
	unixTimePattern = regexp.MustCompile(`^1[0-9]{9}([0-9]{3}){0,3}([.,][0-9]+)?$`)
)

// selectColumns returns the indexes of the columns that hold the times and the values. Delays may have no times.
func (t table) selectColumns(used []int, q *Quantity, o Options) (times, values int, _ *Error) {
	times = noColumn
	if len(used) > 1 {
		times = t.findTimeColumn(used, q, o)
	}
	if times == noColumn && q == Rate {
		isOther := func(i int) bool { return !q.isColumn(t.header.cellAt(i)) && !q.hasUnit(t.rows[0].cellAt(i)) }
		times = used[max(slices.IndexFunc(used, isOther), 0)]
	}

	candidates := slices.DeleteFunc(slices.Clone(used), func(i int) bool { return i == times })
	if len(candidates) == 0 {
		return 0, 0, &Error{Line: t.rows[0].line, Msg: "the file has only one column", Hint: q.formatHint}
	}

	values, err := t.selectColumn(o.Column, candidates, q)
	return times, values, err
}

// findTimeColumn returns the column with the strongest sign of holding times, or [noColumn].
func (t table) findTimeColumn(used []int, q *Quantity, o Options) int {
	others := slices.DeleteFunc(slices.Clone(used), func(i int) bool { return t.isColumnNamed(i, o.Column) })
	first := t.rows[0]

	// canSpare reports whether the values are known to be elsewhere. A column such as time_ms may hold the delays.
	canSpare := func(i int) bool {
		holdsValues := func(j int) bool { return j != i && q.isColumn(t.header.cellAt(j)) }
		isFirst := i == used[0] && !q.isColumn(t.header.cellAt(i))
		return o.Column != "" || isFirst || slices.ContainsFunc(used, holdsValues)
	}

	for _, holdsTimes := range []func(i int) bool{
		func(i int) bool { return hasClock(first.cellAt(i)) },
		func(i int) bool { return isDate(first.cellAt(i)) },
		func(i int) bool { return isOnlyNamedAsTime(t.header.cellAt(i), q) && canSpare(i) },
		func(i int) bool { return t.mayBeTimeColumn(i, i == used[0], q, o) && canSpare(i) && t.isRising(i, o) },
	} {
		if at := slices.IndexFunc(others, holdsTimes); at >= 0 {
			return others[at]
		}
	}
	return noColumn
}

// isOnlyNamedAsTime reports whether a name is like "time (s)", and unlike "connect time" or "elapsed", which may hold
// delays.
func isOnlyNamedAsTime(name string, q *Quantity) bool {
	isOther := func(word string) bool { return !timeColumnWordPattern.MatchString(word) && unitOfTimes(word) == 0 }
	return hasWord(name, timeColumnWordPattern) && !q.isColumn(name) &&
		!slices.ContainsFunc(splitIntoWords(name), isOther)
}

// mayBeTimeColumn reports whether a column holds times, provided that its numbers rise.
func (t table) mayBeTimeColumn(column int, isFirst bool, q *Quantity, o Options) bool {
	name, start := t.header.cellAt(column), t.rows[0].cellAt(column)
	switch {
	case hasWord(name, timeColumnWordPattern):
		return isFirst || !q.isColumn(name)
	case q.isColumn(name) || hasWord(name, statisticWordPattern):
		return false
	case unixTimePattern.MatchString(start):
		return isFirst || q == Delay
	case name != "":
		return unitOfTimes(name) != 0 && (isFirst || q == Rate)
	case t.header.cells != nil && t.countsRows(column, 0): // the unnamed index of a data frame
		return false
	}

	// Without a header, the first column may also number the rows, or begin a list over several lines.
	startsAtZero := strings.HasPrefix(start, "0") && !strings.ContainsAny(start, "123456789")
	return isFirst && (startsAtZero || (o.Column != "" && !t.countsRows(column, 1)))
}

func (t table) countsRows(column, first int) bool {
	for i, r := range t.rows {
		if r.cellAt(column) != strconv.Itoa(first+i) {
			return false
		}
	}
	return true
}

func (t table) isRising(column int, o Options) bool {
	cells := t.cellsInColumn(column)
	mark, _ := detectDecimalMark(cells, t.delimiter, o.Decimal) // An ambiguous mark is reported later.
	times, err := parseNumericTimes(cells, cmp.Or(mark, "."), 1e3)
	return err == nil && slices.IsSorted(times) && times[len(times)-1] > times[0]
}

func (t table) isColumnNamed(column int, want string) bool {
	return want != "" && (want == strconv.Itoa(column+1) || strings.EqualFold(want, t.header.cellAt(column)))
}

// selectColumn returns the index of the column whose name or number is want. If want is empty, it returns the only
// candidate, or else the only one that is named like q, or else the only one with a unit of q.
func (t table) selectColumn(want string, candidates []int, q *Quantity) (int, *Error) {
	var named, withUnit []int
	var names []string
	for _, i := range candidates {
		name := t.header.cellAt(i)
		if t.isColumnNamed(i, want) || (want == "" && (len(candidates) == 1 || q.isColumn(name))) {
			named = append(named, i)
		}
		if want == "" && (q.unitOfColumn(name) != 0 || q.hasUnit(t.rows[0].cellAt(i))) {
			withUnit = append(withUnit, i)
		}
		names = append(names, fmt.Sprintf("%d (%.30s)", i+1, cmp.Or(name, t.rows[0].cellAt(i))))
	}
	if named == nil {
		named = withUnit
	}
	if len(named) == 1 {
		return named[0], nil
	}

	err := &Error{
		Line: cmp.Or(t.header.line, t.rows[0].line),
		Msg:  "the file has several columns, and none is identified as the " + q.noun,
		Hint: "write column: with one of " + strings.Join(names[:min(len(names), 10)], ", ") + " beside trace",
	}
	if want != "" {
		err.Msg = fmt.Sprintf("%d columns match column: %.40s", len(named), want)
	} else if t.header.cells == nil && q == Delay {
		err.Hint += ", or column: all for a list over several lines"
	}
	return 0, err
}

var meridiemPattern = regexp.MustCompile(`^(?i:[ap]\.?m\.?)$`)

// joinDateAndClock merges the columns over which a timestamp is spread, such as a date, a time of day and PM.
func (t *table) joinDateAndClock() {
	const maxDateCells = 4 // as in Fri Mar 1 2024
	first := t.rows[0]
	clock := slices.IndexFunc(first.cells, func(c string) bool { return c != "" && clockPattern.FindString(c) == c })
	if clock < 0 {
		return
	}

	from, to := max(clock-maxDateCells, 0), clock+1
	for from < clock && !isDate(strings.Join(first.cells[from:clock], " ")) {
		from++
	}
	if meridiemPattern.MatchString(first.cellAt(to)) {
		to++
	}

	join := func(r row) row {
		if len(r.cells) >= to {
			r.cells = slices.Replace(r.cells, from, to, strings.Join(r.cells[from:to], " "))
		}
		return r
	}
	// Between spaces, one name may stand above all parts of the timestamp.
	if t.delimiter != "" || len(t.header.cells) >= len(first.cells) {
		t.header = join(t.header)
	}
	for i, r := range t.rows {
		t.rows[i] = join(r)
	}
}
