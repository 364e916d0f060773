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
	// Footer has the last rows of the screen, such as the location of the page.
	Footer []Row
}

// HasDetails reports whether the summary has a row that the screen shows only with --details.
func (s Summary) HasDetails() bool {
	return slices.ContainsFunc(s.Sections, func(section Section) bool {
		return slices.ContainsFunc(section.Rows, func(row Row) bool { return row.IsDetail })
	})
}

// A Section is a group of rows. Its title, timeline, chart and tables appear only on the page.
type Section struct {
	Title string
	Rows  []Row
	Chart *plot.Chart // optional
	Table *Table      // optional

	Timeline *Timeline // optional; the page shows it above the rows
	// Story is optional, and replaces Timeline. The screen ends with the first story, and --details shows all.
	Story   *run.Story
	Report  string // the path of the report to whose logs Story links, like [Row.Link]; optional
	Untried *Table // optional; the page folds it away at its end
	// IsFootnote moves the section behind the others on the page.
	IsFootnote bool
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
	IsUncut  bool // whether the screen shows a long text whole, even without --details
	// IsNextStep is set for a row that follows the story of its section.
	IsNextStep bool
	OnPage     Placement
}

// A Placement is where the page shows a row.
type Placement int

// Values of [Placement].
const (
	InSection Placement = iota
	InUntried           // in the folded list of what was not tried
	Omitted             // the row is only for the screen, such as a pointer to the page
)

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

// Place sets where the page shows rows, and returns them. An omitted row stays omitted.
func Place(p Placement, rows []Row) []Row {
	for i := range rows {
		if rows[i].OnPage != Omitted {
			rows[i].OnPage = p
		}
	}
	return rows
}
