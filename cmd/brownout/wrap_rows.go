package main

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"brownout/internal/report/text"
)

// minColumnWidth is the minimum width of a wrapped column.
const minColumnWidth = 20

// columnGapPattern matches the text that precedes a column: two or more spaces, or a ten-character heading and the
// spaces after it.
var columnGapPattern = regexp.MustCompile(`^[A-Z][a-z ]{9} +| {2,}`)

// wrapRows wraps each row of a report under its last column. Commands stay on one line, so that they can be copied.
// A width of 0 disables wrapping.
func wrapRows(report string, width int) string {
	rows := strings.Split(report, "\n")
	for i, row := range rows {
		if strings.HasPrefix(row, "Reproduce ") || strings.HasPrefix(row, "  in production: ") {
			continue
		}
		indent := 0
		for _, gap := range columnGapPattern.FindAllStringIndex(row, -1) {
			if column := utf8.RuneCountInString(row[:gap[1]]); column <= width-minColumnWidth {
				indent = column
			}
		}
		rows[i] = text.Wrap(row, width, indent)
	}
	return strings.Join(rows, "\n")
}
