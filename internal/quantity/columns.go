package quantity

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// AlignFigures returns a line for each row of a table. The first column holds names and is aligned to the left. The
// others hold figures and are aligned to the right.
func AlignFigures(rows [][]string) (lines []string) {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}

	for _, row := range rows {
		line := fmt.Sprintf("%-*s", widths[0], row[0])
		for i := 1; i < len(row); i++ {
			line += fmt.Sprintf("  %*s", widths[i], row[i])
		}
		lines = append(lines, strings.TrimRight(line, " "))
	}
	return lines
}
