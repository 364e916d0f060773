package delaytrace

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A cell is one value of a table.
type cell struct {
	line int
	text string
}

// A row holds the cells of a line, without trailing empty cells.
type row struct {
	line  int
	cells []string
}

func (r row) cellAt(column int) string {
	if column < len(r.cells) {
		return r.cells[column]
	}
	return ""
}

// hasOnlyUnits reports whether the row holds only units. Some tables have such a row below their header.
func (r row) hasOnlyUnits() bool {
	return !slices.ContainsFunc(r.cells, func(c string) bool {
		return c != "" && !isRateUnit(c) && lookupTimeUnit(strings.Trim(c, "()[]")) == 0
	})
}

var summaryLabelPattern = regexp.MustCompile(`(?i)^((grand |sub)?totals?|sum|summe|average|avg|mean|median|min|max):?$`)

// A table holds a file's data rows and its header, which is the last row of names above the data.
type table struct {
	delimiter string // "" if the columns are separated by white space
	header    row
	rows      []row
}

// readTable reads one column of a table, or a list on one line.
func readTable(name string, lines []line, o Options) (Trace, *Error) {
	t := parseTable(lines, detectDelimiter(lines, o))
	if len(t.rows) == 0 {
		return Trace{}, &Error{
			Line: lines[0].number, Msg: fmt.Sprintf("%.40q is not a duration", lines[0].text),
			Hint: delayFormatHint,
		}
	}
	if t.commasMayBeDecimal() && o.Column == "" && o.Decimal == "" {
		if len(t.header.cells) != 1 || (!isDelayColumn(t.header.cells[0]) && timeUnitOfColumn(t.header.cells[0]) == 0) {
			r := t.rows[slices.IndexFunc(t.rows, func(r row) bool { return len(r.cells) > 1 })]
			return Trace{}, &Error{
				Line: r.line, Msg: fmt.Sprintf("%.40q may be one number or two columns", strings.Join(r.cells, ",")),
				Hint: "write decimal: comma for one number, or column: 2 for the second column, beside trace",
			}
		}
		t = parseTable(lines, "") // the header names a single column, so the commas are decimal commas
	}
	var out Trace
	if err := t.rejectSummaryRows("delay"); err != nil {
		return out, err
	}
	unit := lookupTimeUnit(o.Unit)
	if t.isFioLog() && o.Column == "" {
		if err := checkFioName(name, t.rows[0].line); err != nil {
			return out, err
		}
		o.Column = "2"
		unit = cmp.Or(unit, time.Nanosecond)
		out.Source = "latencies of fio"
	}
	cells, title, source, err := t.selectDelayCells(o.Column)
	if err != nil {
		return out, err
	}
	out.Source = cmp.Or(out.Source, source)
	headerUnit := timeUnitOfColumn(title)
	if headerUnit != 0 && unit != 0 && headerUnit != unit {
		return out, t.unitConflictError(title, o.Unit)
	}
	mark, err := detectDecimalMark(cells, t.delimiter, o.Decimal)
	if err != nil {
		return out, err
	}
	for _, c := range cells {
		d, err := parseCell(c, mark, cmp.Or(headerUnit, unit))
		if err != nil {
			return out, err
		}
		out.add(d, c.line)
	}
	return out, nil
}

var quotedTextPattern = regexp.MustCompile(`"[^"]*"`)

// detectDelimiter returns the first delimiter that occurs outside of quotes in at least half of the lines with digits,
// or "" if there is none.
func detectDelimiter(lines []line, o Options) string {
	for _, d := range []string{"\t", ";", "|", ","} {
		withDelimiter := 0
		withDigits := 0
		for _, l := range lines {
			if !strings.ContainsAny(l.text, "0123456789") {
				continue
			}
			withDigits++
			if strings.Contains(quotedTextPattern.ReplaceAllString(strings.Trim(l.text, " \t"), "x"), d) {
				withDelimiter++
			}
		}
		if withDelimiter > 0 && 2*withDelimiter >= withDigits && (d != "," || o.Decimal != "comma" ||
			quotedTextPattern.MatchString(lines[len(lines)-1].text)) {
			return d
		}
	}
	return ""
}

// parseTable splits the lines into cells. Rows above the first data row are titles, and the last title is the header.
func parseTable(lines []line, delimiter string) table {
	t := table{delimiter: delimiter}
	for _, l := range lines {
		r := row{l.number, splitCells(l.text, delimiter)}
		switch {
		case len(t.rows) > 0 || t.isDataRow(r, l.text):
			t.rows = append(t.rows, r)
		case len(r.cells) <= len(t.header.cells) && r.hasOnlyUnits():
			for i, unit := range r.cells {
				t.header.cells[i] = strings.TrimSpace(t.header.cells[i] + " " + unit)
			}
		default:
			t.header = r
		}
	}
	if delimiter == "" && len(t.rows) > 0 && len(t.rows[0].cells) == 1 && t.header.cells != nil {
		t.header.cells = []string{strings.Join(t.header.cells, " ")}
	}
	return t
}

// isDataRow reports whether r is a data row and not a title. A number in the middle of a line of words does not make
// the line a data row.
func (t table) isDataRow(r row, text string) bool {
	if t.delimiter == "" || !strings.Contains(text, t.delimiter) {
		return valueStartPattern.MatchString(r.cellAt(0)) || (len(r.cells) == 2 && numberWithUnitPattern.MatchString(r.cellAt(1)) &&
			timeUnitOfColumn(strings.TrimLeft(r.cellAt(1), "0123456789.,")) != 0)
	}
	return slices.ContainsFunc(r.cells, valueStartPattern.MatchString)
}

// splitCells returns the cells of a line. A separate unit after a number, or a word in brackets after a name, is joined
// to the preceding cell.
func splitCells(text, delimiter string) (cells []string) {
	if delimiter == "" {
		text = strings.Trim(strings.ReplaceAll(text, "\t", " "), " ")
	}
	r := csv.NewReader(strings.NewReader(text))
	r.Comma = rune(cmp.Or(delimiter, " ")[0])
	r.LazyQuotes = true
	r.TrimLeadingSpace = delimiter != "\t"
	fields, err := r.Read()
	if err != nil {
		return []string{text}
	}
	for _, f := range fields {
		f = strings.TrimSpace(f)
		last := len(cells) - 1
		afterNumber := (last >= 0 && lookupTimeUnit(f) != 0 && numberWithUnitPattern.MatchString(cells[last]+f)) ||
			(last >= 0 && isRateUnit(f) && numberWithUnitPattern.MatchString(cells[last]))
		if afterNumber || (last >= 0 && delimiter == "" && strings.IndexAny(f, "([") == 0) {
			cells[last] += " " + f
		} else {
			cells = append(cells, f)
		}
	}
	for len(cells) > 0 && cells[len(cells)-1] == "" {
		cells = cells[:len(cells)-1]
	}
	return cells
}

var (
	integerPattern  = regexp.MustCompile(`^[0-9]+$`)
	fractionPattern = regexp.MustCompile(`^[0-9]+ ?\pL*$`)
)

// commasMayBeDecimal reports whether every comma between two cells could also be a decimal comma.
func (t table) commasMayBeDecimal() bool {
	if t.delimiter != "," || len(t.header.cells) > 1 {
		return false
	}
	pairs := 0
	for _, r := range t.rows {
		switch {
		case len(r.cells) == 2 && integerPattern.MatchString(r.cells[0]) && fractionPattern.MatchString(r.cells[1]):
			pairs++
		case len(r.cells) > 1:
			return false
		}
	}
	return pairs > 0
}

// isFioLog reports whether the first row has the columns of a fio log: time, value, direction, block size and possibly
// more.
func (t table) isFioLog() bool {
	if t.delimiter != "," || len(t.header.cells) > 1 {
		return false
	}
	c := t.rows[0].cells
	return len(c) >= 4 && len(c) <= 7 && !slices.ContainsFunc(c[:4],
		func(s string) bool { return !integerPattern.MatchString(s) }) &&
		slices.Contains([]string{"0", "1", "2", "3"}, c[2])
}

// checkFioName returns an error unless the file name identifies a fio latency log. Only the name distinguishes such a
// log from fio's other logs.
func checkFioName(name string, line int) *Error {
	has := func(words ...string) bool {
		return slices.ContainsFunc(splitIntoWords(filepath.Base(name)),
			func(w string) bool { return slices.Contains(words, w) })
	}
	switch {
	case has("lat", "clat", "slat", "latency"):
		return nil
	case has("bw", "iops"):
		return &Error{
			Line: line, Msg: "this is fio's log of bandwidth or IOPS, which has no delays",
			Hint: "record latencies with fio --write_lat_log=NAME, and use NAME_clat.1.log",
		}
	}
	return &Error{
		Line: line, Msg: "this looks like a fio log, but its name does not identify it as a latency log",
		Hint: "for a latency log write column: 2 and unit: ns beside trace",
	}
}

var delayColumnWordPattern = regexp.MustCompile(`^([cs]?lat|laten.*|delays?|rtt|duration|elapsed|took|await|response)$`)

// isDelayColumn reports whether a column's name indicates that it holds delays.
func isDelayColumn(name string) bool {
	return slices.ContainsFunc(splitIntoWords(name), delayColumnWordPattern.MatchString)
}

// selectDelayCells returns the cells that hold the delays, the name of their column, and their [Trace.Source]. want is
// the value of [Options.Column].
func (t table) selectDelayCells(want string) (cells []cell, title, source string, err *Error) {
	if want == "all" || (want == "" && len(t.rows) == 1 && len(t.header.cells) <= 1) {
		for _, r := range t.rows {
			for _, text := range r.cells {
				if text != "" {
					cells = append(cells, cell{r.line, text})
				}
			}
		}
		if len(t.header.cells) == 1 {
			title = t.header.cells[0]
		}
		return cells, title, "", nil
	}
	used, err := t.findUsedColumns("; for a list over several lines write column: all beside trace")
	if err != nil {
		return nil, "", "", err
	}
	i, err := t.selectColumn(want, used, "delay", isDelayColumn)
	if err != nil {
		if want == "" && t.header.cells == nil {
			err.Hint += ", or column: all for a list over several lines"
		}
		return nil, "", "", err
	}
	if len(used) > 1 {
		source = fmt.Sprintf("column %.40s", cmp.Or(t.header.cellAt(i), strconv.Itoa(i+1)))
	}
	return t.cellsInColumn(i), t.header.cellAt(i), source, nil
}

func (t table) cellsInColumn(column int) (cells []cell) {
	for _, r := range t.rows {
		cells = append(cells, cell{r.line, r.cellAt(column)})
	}
	return cells
}

// findUsedColumns returns the indexes of the non-empty columns. It clears t's header if the header is only a title. It
// returns an error if a row has too many columns; hint is additional advice for that error.
func (t *table) findUsedColumns(hint string) (used []int, _ *Error) {
	width := len(t.rows[0].cells)
	if len(t.header.cells) > 1 {
		width = len(t.header.cells)
	}
	for _, r := range t.rows {
		if len(r.cells) > width {
			return nil, &Error{
				Line: r.line, Msg: fmt.Sprintf("the line has %d columns, and those before it have %d", len(r.cells),
					width),
				Hint: "give all lines the same columns" + hint,
			}
		}
	}
	for i := range width {
		if t.header.cellAt(i) != "" || slices.ContainsFunc(t.rows, func(r row) bool { return r.cellAt(i) != "" }) {
			used = append(used, i)
		}
	}
	if len(used) > 1 && len(t.header.cells) == 1 { // a single name above several columns is a title
		t.header.cells = nil
	}
	return used, nil
}

// rejectSummaryRows returns an error if a row summarizes the others, such as a total or a mean. noun names the recorded
// quantity in the error.
func (t table) rejectSummaryRows(noun string) *Error {
	for _, r := range t.rows {
		if i := slices.IndexFunc(r.cells, summaryLabelPattern.MatchString); i >= 0 {
			return &Error{
				Line: r.line, Msg: fmt.Sprintf("the row %q is a summary, not a recorded %s", r.cells[i], noun),
				Hint: "remove the line, or start it with #",
			}
		}
	}
	return nil
}

func (t table) unitConflictError(title, unit string) *Error {
	return &Error{
		Line: t.header.line, Msg: fmt.Sprintf("the header %.40q contradicts unit: %s", title, unit),
		Hint: "remove unit, or correct the header",
	}
}

// selectColumn returns the index of the column whose name or number is want. If want is empty, it returns the only used
// column, or else the only column whose name satisfies matches. noun describes the column in errors.
func (t table) selectColumn(want string, used []int, noun string, matches func(name string) bool) (int, *Error) {
	var found []int
	var names []string
	for _, i := range used {
		name := t.header.cellAt(i)
		if (want == "" && (len(used) == 1 || matches(name))) || want == strconv.Itoa(i+1) ||
			(want != "" && strings.EqualFold(want, name)) {
			found = append(found, i)
		}
		names = append(names, fmt.Sprintf("%d (%.30s)", i+1, cmp.Or(name, t.rows[0].cellAt(i))))
	}
	if len(found) == 1 {
		return found[0], nil
	}
	err := &Error{
		Line: cmp.Or(t.header.line, t.rows[0].line),
		Msg:  "the file has several columns, and none is identified as the " + noun,
		Hint: "write column: with one of " + strings.Join(names[:min(len(names), 10)], ", ") + " beside trace",
	}
	if want != "" {
		err.Msg = fmt.Sprintf("%d columns match column: %.40s", len(found), want)
	}
	return 0, err
}
