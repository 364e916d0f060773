package report

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"brownout/internal/campaign/profile"
	"brownout/internal/campaign/sweep"
	"brownout/internal/escape"
	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// Screen returns a profile's table, its worst weaknesses and its notes. Lines wrap at width, unless that is 0.
func Screen(r profile.Results, width int) string {
	lines := summaryLines(r, width)
	lines = append(lines, "")
	weaknesses := Weaknesses(r)
	for i, sentence := range weaknesses {
		lines = append(lines, wrap(fmt.Sprintf("%d. %s", i+1, sentence), width, 3))
	}
	if len(weaknesses) == 0 {
		lines = append(lines, wrap(Headline(r), width, 0))
	}
	for _, note := range slices.Concat(Notes(r), setupSentences(r)) {
		lines = append(lines, wrap(note, width, 2))
	}
	return strings.Join(lines, "\n") + "\n"
}

// ComparisonScreen returns the table of each profile and, for two profiles, the thresholds in which they differ.
func ComparisonScreen(c profile.Comparison, width int) string {
	var lines []string
	for _, r := range c.Profiles {
		lines = append(lines, summaryLines(r, width)...)
		for _, note := range slices.Concat(Notes(r), setupSentences(r)) {
			lines = append(lines, wrap(note, width, 2))
		}
		lines = append(lines, "")
	}
	for _, sentence := range append([]string{comparisonHeadline(c)}, comparisonNotes(c)...) {
		lines = append(lines, wrap(sentence, width, 2))
	}
	return strings.Join(lines, "\n") + "\n"
}

func wrap(line string, width, indent int) string {
	return text.Wrap(escape.SingleLine(line), width, indent)
}

// summaryLines returns a profile's title, its conditions and its table.
func summaryLines(r profile.Results, width int) []string {
	title := "PROFILE  " + r.Name
	if verdict := r.Verdict(); verdict != run.Pass {
		title = fmt.Sprintf("%s  %s  (exit %d)", strings.ToUpper(string(verdict)), r.Name, verdict.ExitCode())
	}
	title += "  "
	if r.Target != "" {
		title += r.Target + ", "
	}
	title += describeEffort(r)
	return append([]string{wrap(title, width, 2), wrap(describeConditions(r), width, 2)}, tableLines(r, width)...)
}

func describeEffort(r profile.Results) string {
	return quantity.Plural(r.ValidTrials, "trial") + " in " + sweep.FormatDuration(float64(r.Duration))
}

// A tableLayout is one way to print the table. A narrow terminal gets a denser one.
type tableLayout struct {
	gap          int  // spaces between columns
	hasIntervals bool // whether an estimate is followed by its interval or bracket
	isBrief      bool // whether the headings and labels are shortened
}

var tableLayouts = []tableLayout{
	{gap: 2, hasIntervals: true},
	{gap: 2, hasIntervals: true, isBrief: true},
	{gap: 1, hasIntervals: true, isBrief: true},
	{gap: 1, isBrief: true},
}

// tableLines returns the table in the most generous layout that fits into width.
func tableLines(r profile.Results, width int) (lines []string) {
	for _, layout := range tableLayouts {
		lines = alignColumns(layout.cells(r), layout.gap)
		isTooWide := func(line string) bool { return utf8.RuneCountInString(line) > width }
		if width == 0 || !slices.ContainsFunc(lines, isTooWide) {
			break
		}
	}
	return lines
}

// cells returns the text of the table, with a heading before the rows of each role.
func (l tableLayout) cells(r profile.Results) (table [][]string) {
	for i, cell := range r.Cells {
		if i == 0 || cell.Role != r.Cells[i-1].Role {
			table = append(table, l.headings(r, cell.Role))
		}
		row := newTableRow(r, cell, "")
		columns := []string{row.Label}
		if l.isBrief {
			columns[0] = cell.Fault + " " + cell.Unit
		}
		for _, entry := range row.Entries {
			column := entry.Value + entry.Marks
			if entry.Interval != "" && l.hasIntervals {
				column += " " + entry.Interval
			}
			columns = append(columns, column)
		}
		table = append(table, append(columns, row.RecoveryText, row.Checks))
	}
	return table
}

func (l tableLayout) headings(r profile.Results, role string) []string {
	var mechanisms []string
	for _, cell := range r.Cells {
		if cell.Role == role && cell.Rescue.HasEffect() && !slices.Contains(mechanisms, cell.RescuedBy) {
			mechanisms = append(mechanisms, cell.RescuedBy)
		}
	}
	rescue := "rescue"
	if len(mechanisms) == 1 {
		rescue = rescueName(mechanisms[0])
	}
	checks := "consistency"
	if l.isBrief {
		checks = "data"
	}
	return []string{strings.ToUpper(role), "tolerated", "collapse", rescue, "recovery", checks}
}

// alignColumns pads the columns of a table to equal widths.
func alignColumns(table [][]string, gap int) (lines []string) {
	var aligned strings.Builder
	w := tabwriter.NewWriter(&aligned, 0, 0, gap, ' ', 0)
	for _, row := range table {
		fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	_ = w.Flush() // A strings.Builder cannot fail.
	return strings.Split(strings.TrimSuffix(aligned.String(), "\n"), "\n")
}

// OutlineText describes the work that a profile has left, for a dry run.
func OutlineText(o profile.Outline, width int) string {
	load := "The scenario's load tool sets the load."
	if o.LoadPercent > 0 {
		load = "The load is " + quantity.Percent(o.LoadPercent) + " of the capacity, which the first run measures."
	} else if o.FixedRate > 0 {
		load = "The load is " + quantity.PerSecond(o.FixedRate) + "."
	}
	if o.MaxRate > 0 {
		load += " It is at most " + quantity.PerSecond(o.MaxRate) + ", and less if the CPUs are too few."
	}

	conditions := fmt.Sprintf("%s Limit: %s. Each fault lasts %s.", load, o.Limit, quantity.Duration(o.Hold))
	var table [][]string
	for _, cell := range o.Cells {
		fault := faultOf(cell.CellID)
		intensities := formatIntensity(fault, cell.Mildest) + " to " + formatIntensity(fault, cell.Strongest)
		if cell.Unsupported != "" {
			intensities = "skipped: " + cell.Unsupported
		}
		table = append(table, []string{"", cell.Role, fault.Title, intensities})
	}
	lines := []string{wrap(RemainingWork(o), width, 2), wrap(conditions, width, 2), ""}
	for _, line := range alignColumns(table, 2) {
		lines = append(lines, wrap(line, width, 4))
	}

	lines = append(lines, "")
	notes := text.StoreSentences(o.Stores)
	if slices.ContainsFunc(o.Cells, func(c profile.PlannedCell) bool { return c.Role == profile.Leader }) {
		notes = append(notes, shortHoldNotes(o.Settings)...)
	}
	for _, note := range notes {
		lines = append(lines, wrap(note, width, 2))
	}
	return strings.Join(lines, "\n") + "\n"
}

// RemainingWork returns one line on the cells and the time that a profile has left.
func RemainingWork(o profile.Outline) string {
	duration := "at most " + sweep.FormatDuration(float64(o.MaxDuration))
	if o.MinDuration > 0 && o.MinDuration < o.MaxDuration*9/10 {
		duration = sweep.FormatDuration(float64(o.MinDuration)) + " to " + sweep.FormatDuration(float64(o.MaxDuration))
	}
	line := fmt.Sprintf("%s: %s, %s", o.Name, quantity.Plural(len(o.Cells), "cell"), duration)
	if o.Shard.Count > 1 {
		line += "; shard " + o.Shard.String()
	}
	if o.TrialsDone > 0 {
		line += "; " + quantity.Plural(o.TrialsDone, "trial") + " done"
	}
	return line
}
