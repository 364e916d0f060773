// Package summary shows the result of many runs, such as a hunt or a suite, as one screen of text and as an HTML page.
// A command describes its result once, as a [Summary], so that the screen and the page cannot disagree.
package summary

import (
	"slices"

	"brownout/internal/report/plot"
	"brownout/internal/run"
)

// A Summary is a result that begins with its answer. All its strings are plain text.
type Summary struct {
	Command  string // the command that produced the result, such as "hunt"
	Name     string // what the command ran, such as the name of a scenario
	Verdict  run.Verdict
	Headline string // the answer in a few words
	Reason   string // a sentence that supports the headline; optional
	Sections []Section
}

// HasDetails reports whether the summary has a row that the screen shows only with --details.
func (s Summary) HasDetails() bool {
	return slices.ContainsFunc(s.Sections, func(section Section) bool {
		return slices.ContainsFunc(section.Rows, func(row Row) bool { return row.IsDetail })
	})
}

// A Section is a group of rows. Its title, chart and table appear only on the page.
type Section struct {
	Title string
	Rows  []Row
	Chart *plot.Chart // optional
	Table *Table      // optional
}

// A Row is one fact. It has either a text or a command.
type Row struct {
	Label string // at most 10 characters; empty if the row continues the previous one
	Text  string
	// Command holds the arguments of a brownout command for the user to copy.
	Command   []string
	NeedsRoot bool // whether Command must run as root
	// Link is the path of a file, from the working directory. The page links to the file if it exists.
	Link string
	// IsDetail is set for a row that the screen shows only with --details.
	IsDetail bool
}

// A Table is a grid of text below a caption.
type Table struct {
	Caption string
	Columns []string
	Rows    [][]string
}

// List returns a row for each text. Only the first row has the label, and the rows after the first maxOnScreen are
// details.
func List(label string, texts []string, maxOnScreen int) (rows []Row) {
	for i, text := range texts {
		rows = append(rows, Row{Label: label, Text: text, IsDetail: i >= maxOnScreen})
		label = ""
	}
	return rows
}

// AsDetails marks rows as details, and returns them.
func AsDetails(rows []Row) []Row {
	for i := range rows {
		rows[i].IsDetail = true
	}
	return rows
}
