package delaytrace

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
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
	return !slices.ContainsFunc(r.cells, func(c string) bool { return c != "" && !isUnit(c) })
}

func (r row) isNote() bool { return len(r.cells) == 1 && !valueStartPattern.MatchString(r.cells[0]) }

// hasOnlyValues reports whether the row holds a number, and otherwise only numbers and timestamps.
func (r row) hasOnlyValues() bool {
	isLabel := func(c string) bool { return c != "" && !isNumber(c) && !isTimestamp(c) }
	return slices.ContainsFunc(r.cells, isNumber) && !slices.ContainsFunc(r.cells, isLabel)
}

// namesColumnOf reports whether the row holds only names, and one of them is that of a column of q.
func (r row) namesColumnOf(q *Quantity) bool {
	isNamed := func(c string) bool { return q.isColumn(c) || q.unitOfColumn(c) != 0 }
	return slices.ContainsFunc(r.cells, isNamed) && !slices.ContainsFunc(r.cells, valueStartPattern.MatchString)
}

var summaryLabelPattern = regexp.MustCompile(`(?i)^((grand |sub)?totals?|sum|summe|average|avg|mean|median|min|max):?$`)

// A table holds a file's data rows and its header, which is the last row of names above the data.
type table struct {
	quantity  *Quantity
	delimiter string // "" if the columns are separated by white space
	header    row
	rows      []row
}

// splitTable returns a table that has at least one row.
func splitTable(lines []line, q *Quantity, o Options) (table, *Error) {
	t := parseTable(lines, detectDelimiter(lines, o), q)
	if len(t.rows) == 0 {
		msg := fmt.Sprintf("%.40q is not a %s", lines[0].text, q.noun)
		return t, &Error{Line: lines[0].number, Msg: msg, Hint: q.formatHint}
	}

	if q == Delay && o.Column == "" && o.Decimal == "" && t.commasMayBeDecimal() {
		if len(t.header.cells) != 1 || !t.header.namesColumnOf(q) {
			r := t.rows[slices.IndexFunc(t.rows, func(r row) bool { return len(r.cells) > 1 })]
			return t, &Error{
				Line: r.line,
				Msg:  fmt.Sprintf("%.40q may be one number or two columns", strings.Join(r.cells, ",")),
				Hint: "write decimal: comma for one number, or column: 2 for the second column, beside trace",
			}
		}
		t = parseTable(lines, "", q) // the header names a single column, so the commas are decimal commas
	}
	return t, t.rejectSummaryRows(q.noun)
}

// spacedColumnsPattern matches a row with spaces between its columns, in which a comma is a decimal comma.
var spacedColumnsPattern = regexp.MustCompile(`^ *[0-9.:]+(,[0-9]+)?\pL*( +[0-9]+(,[0-9]+)?( ?[\pL/]+)?)+ *$`)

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
			if d == "," && spacedColumnsPattern.MatchString(l.text) {
				continue
			}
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
func parseTable(lines []line, delimiter string, q *Quantity) table {
	t := table{quantity: q, delimiter: delimiter}
	for _, l := range skipTitles(lines, delimiter, q) {
		r := row{l.number, splitCells(l.text, delimiter)}
		switch {
		case len(r.cells) == 0:
		case len(t.rows) > 0 && slices.Equal(r.cells, t.header.cells): // two files were joined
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

	// Below several columns, a single cell of words is a note.
	for n := len(t.rows); n > 1 && delimiter != "" && len(t.header.cells) > 1 && t.rows[n-1].isNote(); n-- {
		t.rows = t.rows[:n-1]
	}
	if delimiter == "" && len(t.rows) > 0 && len(t.rows[0].cells) == 1 && t.header.cells != nil {
		t.header.cells = []string{strings.Join(t.header.cells, " ")}
	}
	return t
}

// skipTitles returns the lines from the widest row that names a column of q, if that is above the values. A title such
// as "Exported,2024-05-17" could otherwise pass for a data row.
func skipTitles(lines []line, delimiter string, q *Quantity) []line {
	const maxTitleRows = 50
	start, width := 0, 0
	for i, l := range lines[:min(len(lines), maxTitleRows)] {
		r := row{l.number, splitCells(l.text, delimiter)}
		if r.hasOnlyValues() && (width > 0 || len(r.cells) > 1 || delimiter == "") {
			break
		}
		if len(r.cells) > width && r.namesColumnOf(q) && !r.hasOnlyUnits() {
			start, width = i, len(r.cells)
		}
	}
	return lines[start:]
}

// isDataRow reports whether r is a data row and not a title. A number in the middle of a line of words does not make
// the line a data row.
func (t table) isDataRow(r row, text string) bool {
	if t.delimiter == "" && t.header.namesColumnOf(t.quantity) && clockPattern.MatchString(text) {
		return true // a timestamp may begin with a word
	}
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
		afterNumber := last >= 0 && isUnit(f) && isNumber(cells[last]+f)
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
	if t.delimiter != "," || len(t.header.cells) > 1 || unixTimePattern.MatchString(t.rows[0].cellAt(0)) {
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

func (t table) cellsInColumn(column int) (cells []cell) {
	for _, r := range t.rows {
		cells = append(cells, cell{r.line, r.cellAt(column)})
	}
	return cells
}

// findUsedColumns returns the indexes of the non-empty columns. It clears t's header if the header is only a title. It
// returns an error if a row has too many columns.
func (t *table) findUsedColumns() (used []int, _ *Error) {
	hint := "give all lines the same columns"
	if t.quantity == Delay {
		hint += "; for a list over several lines write column: all beside trace"
	}

	width := len(t.rows[0].cells)
	if len(t.header.cells) > 1 {
		width = len(t.header.cells)
	}
	for _, r := range t.rows {
		if len(r.cells) > width {
			return nil, &Error{
				Line: r.line, Msg: fmt.Sprintf("the line has %d columns, and those before it have %d", len(r.cells),
					width),
				Hint: hint,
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
