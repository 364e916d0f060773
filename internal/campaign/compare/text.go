package compare

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"brownout/internal/escape"
)

// tableWidth is the number of columns in which a table is laid out.
const tableWidth = 80

// Text prints the report for a terminal: the conclusion, the tables and the lines of footer. The verdict is repeated at
// the end, where it stays on the screen. The caller wraps long sentences.
func (r *Report) Text(w io.Writer, footer ...string) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\n", escape.SingleLine(r.conclusion()))
	fmt.Fprintf(&b, "a: %s\nb: %s\n", escape.SingleLine(r.sides[0]), escape.SingleLine(r.sides[1]))
	for _, t := range r.tables {
		if len(t.Rows) > 0 {
			t.writeText(&b)
		}
	}
	for _, lines := range [][]string{r.notes, footer} {
		if len(lines) > 0 {
			b.WriteString("\n")
		}
		for _, line := range lines {
			fmt.Fprintln(&b, escape.SingleLine(line))
		}
	}
	if r.verdict != "" {
		fmt.Fprintf(&b, "\n%s  (exit %d)\n", strings.ToUpper(string(r.verdict)), r.verdict.ExitCode())
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func (r *Report) conclusion() string {
	return strings.TrimSpace(strings.ToUpper(string(r.verdict)) + "  " + r.why)
}

// writeText prints the table with its numbers aligned to the right. A row that is too wide takes several lines.
func (t table) writeText(b *strings.Builder) {
	fmt.Fprintf(b, "\n%s\n", t.Title)
	rows := t.paddedCells()
	last := len(t.Columns) - 1
	// A short result, such as "regression", must fit beside the numbers. A sentence may go below them.
	const shortResultWidth = 12
	widthBeforeLast := utf8.RuneCountInString(strings.Join(rows[0][:last], "  ") + "  ")
	for i, cells := range rows {
		line := strings.Join(cells, "  ")
		name := strings.TrimSpace(cells[0])
		switch {
		case t.Numeric(1) && widthBeforeLast+shortResultWidth > tableWidth:
			line = name + ": " + cells[last] + "\n    " + strings.Join(cells[1:last], "  ")
		case utf8.RuneCountInString(strings.TrimRight(line, " ")) <= tableWidth:
		case t.Numeric(1):
			line = strings.Join(cells[:last], "  ") + "\n    " + cells[last]
		case i == 0:
			line = name // the rows that are as wide as this heading name their own columns
		default:
			line = name
			for column := 1; column <= last; column++ {
				line += "\n    " + t.Columns[column] + ": " + strings.TrimSpace(cells[column])
			}
		}
		fmt.Fprintln(b, strings.TrimRight(line, " "))
	}
	if t.Legend != "" {
		fmt.Fprintln(b, t.Legend)
	}
}

// paddedCells returns the escaped cells of the heading and of each row. All but the last cell of a row are padded to
// the width of their column.
func (t table) paddedCells() [][]string {
	rows := [][]string{slices.Clone(t.Columns)}
	for _, r := range t.Rows {
		rows = append(rows, slices.Clone(r.Cells))
	}
	widths := make([]int, len(t.Columns))
	for _, cells := range rows {
		for i := range cells {
			cells[i] = escape.SingleLine(cells[i])
			widths[i] = max(widths[i], utf8.RuneCountInString(cells[i]))
		}
	}
	for _, cells := range rows {
		for i := range len(cells) - 1 {
			if t.Numeric(i) {
				cells[i] = fmt.Sprintf("%*s", widths[i], cells[i])
			} else {
				cells[i] = fmt.Sprintf("%-*s", widths[i], cells[i])
			}
		}
	}
	return rows
}

// Numeric reports whether a column holds numbers. In a table of metrics, all columns but the first and the last do.
func (t table) Numeric(column int) bool {
	return t.Columns[0] == "metric" && column > 0 && column < len(t.Columns)-1
}
