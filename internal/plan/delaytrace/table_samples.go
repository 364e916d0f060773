package delaytrace

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"brownout/internal/quantity"
)

// readTable reads one column of a table with the times beside it, or a list.
func readTable(name string, lines []line, q *Quantity, o Options) (Recording, *Error) {
	t, err := splitTable(lines, q, o)
	if err != nil {
		return Recording{}, err
	}

	var r Recording
	switch {
	case q == Delay && o.Column == "" && t.isFioLog():
		r, err = t.readFioLog(name, o)
	case q == Delay && (o.Column == "all" || (o.Column == "" && len(t.rows) == 1 && len(t.header.cells) <= 1)):
		r, err = t.readList(o)
	default:
		r, err = t.readColumns(q, o)
	}

	if o.Interval > 0 {
		r.isTimed = true
		r.interval = o.Interval
		for i := range r.Samples {
			r.Samples[i].At = startOfInterval(i, o.Interval)
		}
	}
	return r, err
}

// readFioLog ignores the times of the log, because each of its rows is one call.
func (t table) readFioLog(name string, o Options) (Recording, *Error) {
	if err := checkFioName(name, t.rows[0].line); err != nil {
		return Recording{}, err
	}

	o.Unit = cmp.Or(o.Unit, "ns")
	samples, err := t.parseValues(t.cellsInColumn(1), "", Delay, o)
	return Recording{Samples: samples, Source: "latencies of fio"}, err
}

// readList reads every cell.
func (t table) readList(o Options) (Recording, *Error) {
	var cells []cell
	for _, r := range t.rows {
		for _, text := range r.cells {
			if text != "" {
				cells = append(cells, cell{r.line, text})
			}
		}
	}

	title := ""
	if len(t.header.cells) == 1 {
		title = t.header.cells[0]
	}
	samples, err := t.parseValues(cells, title, Delay, o)
	return Recording{Samples: samples}, err
}

func (t table) readColumns(q *Quantity, o Options) (r Recording, _ *Error) {
	t.joinDateAndClock()
	used, err := t.findUsedColumns()
	if err != nil {
		return r, err
	}
	timeColumn, valueColumn, err := t.selectColumns(used, q, o)
	if err != nil {
		return r, err
	}

	title := t.header.cellAt(valueColumn)
	if len(used) > 1 {
		r.Source = fmt.Sprintf("column %.40s", cmp.Or(title, strconv.Itoa(valueColumn+1)))
	}

	cells := t.cellsInColumn(valueColumn)
	if q == Delay && timeColumn != noColumn { // A missing rate may also be an outage, so it is an error.
		r.note(fillLostValues(cells))
	}
	r.Samples, err = t.parseValues(cells, title, q, o)
	if err != nil || timeColumn == noColumn || o.Interval > 0 {
		return r, err
	}

	err = t.addTimes(&r, timeColumn, valueColumn, o)
	if err != nil && q == Delay {
		err.Hint = joinHints(err.Hint, intervalHint)
	}
	return r, err
}

var lostValuePattern = regexp.MustCompile(`^(?i:|-|nan?|#?n/a|null|none|lost|time(d )?out)$`)

// fillLostValues gives each row without a value the value above it, as for a lost reply of ping. The first rows get the
// first value. It returns a note on them, or "".
func fillLostValues(cells []cell) string {
	hasValue := func(c cell) bool { return !lostValuePattern.MatchString(c.text) }
	latest := slices.IndexFunc(cells, hasValue)
	if latest < 0 {
		return ""
	}

	lost := 0
	for i, c := range cells {
		if hasValue(c) {
			latest = i
			continue
		}
		cells[i] = cells[latest]
		lost++
	}
	if lost == 0 {
		return ""
	}
	return quantity.Plural(lost, "row") + " without a value"
}

// parseValues returns a sample for each cell. title is the name of the cells' column.
func (t table) parseValues(cells []cell, title string, q *Quantity, o Options) ([]Sample, *Error) {
	named, option := q.unitOfColumn(title), q.unitNamed(o.Unit)
	if named != 0 && option != 0 && named != option {
		return nil, &Error{
			Line: t.header.line,
			Msg:  fmt.Sprintf("the header %.40q contradicts unit: %s", title, o.Unit),
			Hint: "remove unit, or correct the header",
		}
	}
	if option == 0 && damagedUnitPattern.MatchString(title) {
		return nil, t.damagedUnitError(title)
	}

	mark, err := detectDecimalMark(cells, t.delimiter, o.Decimal)
	if err != nil {
		return nil, err
	}
	samples := make([]Sample, len(cells))
	for i, c := range cells {
		samples[i].Line = c.line
		if samples[i].Value, err = q.parse(c, mark, cmp.Or(named, option)); err != nil {
			return nil, err
		}
	}
	return samples, nil
}

// damagedUnitPattern matches µs in an encoding other than UTF-8, which must not be taken for seconds.
var damagedUnitPattern = regexp.MustCompile(`(^|\PL)\x{FFFD}s(ec\pL*)?\PL*$`)

func (t table) damagedUnitError(title string) *Error {
	return &Error{Line: t.header.line, Msg: fmt.Sprintf("the unit of %.40q is unknown", title), Hint: "write µs as us"}
}

// addTimes gives each sample of r the time of its row.
func (t table) addTimes(r *Recording, timeColumn, valueColumn int, o Options) *Error {
	cells, title := t.cellsInColumn(timeColumn), t.header.cellAt(timeColumn)
	if damagedUnitPattern.MatchString(title) {
		return t.damagedUnitError(title)
	}

	mark, err := detectDecimalMark(cells, t.delimiter, o.Decimal)
	if err != nil { // The values may reveal the mark.
		mark, err = detectDecimalMark(slices.Concat(cells, t.cellsInColumn(valueColumn)), t.delimiter, o.Decimal)
	}
	if err != nil {
		return err
	}

	times, assumed, err := parseTimes(cells, title, mark)
	if err != nil {
		return err
	}
	if err := t.rejectMixedSeries(times, timeColumn, valueColumn); err != nil {
		return err
	}
	r.note(assumed)
	return r.setTimes(times)
}

// rejectMixedSeries returns an error if two rows have the same time and different labels, such as two hosts.
func (t table) rejectMixedSeries(times []time.Duration, timeColumn, valueColumn int) *Error {
	rowAt := map[time.Duration]row{}
	for i, r := range t.rows {
		other, isShared := rowAt[times[i]]
		rowAt[times[i]] = r
		if !isShared {
			continue
		}

		for j, label := range r.cells {
			if j != timeColumn && j != valueColumn && label != other.cellAt(j) && !isNumber(label) {
				msg := fmt.Sprintf("%.40q has the same time as %.40q on line %d", label, other.cellAt(j), other.line)
				return &Error{Line: r.line, Msg: msg, Hint: "keep the rows of only one of them"}
			}
		}
	}
	return nil
}
