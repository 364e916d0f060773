package main

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"brownout/internal/report/text"
)

// narrowestColumn is the least width of a wrapped column.
const narrowestColumn = 20

// columnGap ends where a column starts: after two spaces, or after a heading that fills its ten characters.
var columnGap = regexp.MustCompile(`^[A-Z][a-z ]{9} +| {2,}`)

// wrapRows wraps each row of a report under its last column. Commands stay on one line, so that they can be copied.
// A width of 0 disables wrapping.
func wrapRows(report string, width int) string {
	rows := strings.Split(report, "\n")
	for i, row := range rows {
		if strings.HasPrefix(row, "Reproduce ") || strings.HasPrefix(row, "  in production: ") {
			continue
		}
		indent := 0
		for _, gap := range columnGap.FindAllStringIndex(row, -1) {
			if column := utf8.RuneCountInString(row[:gap[1]]); column <= width-narrowestColumn {
				indent = column
			}
		}
		rows[i] = text.Wrap(row, width, indent)
	}
	return strings.Join(rows, "\n")
}
