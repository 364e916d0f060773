package compare

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"brownout/internal/escape"
)

// Text prints the report for a terminal. The lines of footer come just before the verdict, which is last.
func (r *Report) Text(w io.Writer, footer ...string) error {
	var b strings.Builder
	fmt.Fprintf(&b, "a: %s\nb: %s\n", escape.SingleLine(r.sides[0]), escape.SingleLine(r.sides[1]))
	tables := slices.Clone(r.tables)
	if r.verdict != "" {
		slices.Reverse(tables) // Print the main table last, so that it stays on the screen.
	}
	for _, t := range tables {
		if len(t.Rows) > 0 {
			t.writeText(&b)
		}
	}
	for _, lines := range [][]string{r.notes, footer, {r.conclusion()}} {
		if len(lines) > 0 {
			b.WriteString("\n")
		}
		for _, line := range lines {
			fmt.Fprintln(&b, escape.SingleLine(line))
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func (r *Report) conclusion() string {
	return strings.TrimSpace(strings.ToUpper(string(r.verdict)) + "  " + r.why)
}

// writeText prints the table with its numbers aligned to the right.
func (t table) writeText(b *strings.Builder) {
	lines := [][]string{slices.Clone(t.Columns)}
	for _, r := range t.Rows {
		lines = append(lines, slices.Clone(r.Cells))
	}
	widths := make([]int, len(t.Columns))
	for _, cells := range lines {
		for i := range cells {
			cells[i] = escape.SingleLine(cells[i])
			widths[i] = max(widths[i], utf8.RuneCountInString(cells[i]))
		}
	}
	for i := range widths {
		if !t.Numeric(i) {
			widths[i] = -widths[i]
		}
	}
	fmt.Fprintf(b, "\n%s\n", t.Title)
	for _, cells := range lines {
		for i := range cells {
			cells[i] = fmt.Sprintf("%*s", widths[i], cells[i])
		}
		fmt.Fprintln(b, strings.TrimRight(strings.Join(cells, "  "), " "))
	}
	if t.Legend != "" {
		fmt.Fprintln(b, t.Legend)
	}
}

// Numeric reports whether a column holds numbers. In a table of metrics, all columns but the first and the last do.
func (t table) Numeric(column int) bool {
	return t.Columns[0] == "metric" && column > 0 && column < len(t.Columns)-1
}
