package html

// This file builds the first screen of the page: the checks, and the table of faults.

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// checkExplanations says in plain words what a check that passed has shown.
var checkExplanations = map[string]string{
	string(expect.Linearizable): "The store behaved like a single copy of the data",
	string(expect.Durable):      readBackExplanation,
	run.DurableCheck:            readBackExplanation,
	expect.NoDuplicates:         "brownout compared the counts that verify read back",
}

const readBackExplanation = "brownout read the keys back, and no acknowledged write was missing"

// A checkView is an expectation or a check, with what was observed.
type checkView struct {
	text.CheckSummary
	Meaning string // see [checkExplanations]
	Gauge   *gauge
}

// checkList holds the checks that fit beside the chart, and the passed ones that do not.
type checkList struct {
	Shown, Folded []checkView
}

// listChecks returns the expectations and checks of a run. Those that did not pass come first, and the checks of the
// data come before limits that were met.
func listChecks(res run.Result) checkList {
	const maxShown = 5

	expectations, others := text.SummarizeChecks(res)
	var all []checkView
	for i, summary := range slices.Concat(expectations, others) {
		check := checkView{CheckSummary: summary}
		if check.hasPassed() {
			check.Meaning = checkExplanations[check.Name]
		}
		if i < len(expectations) {
			e := res.Expectations[i]
			if isQuotedInHeader := res.Verdict == run.Inconclusive && res.WhyParts.Expectation == i+1; isQuotedInHeader {
				e.Caveat = ""
			}
			check.addLimit(e, res)
		}
		all = append(all, check)
	}
	slices.SortStableFunc(all, func(a, b checkView) int { return cmp.Compare(a.rank(), b.rank()) })

	shown := min(len(all), maxShown)
	for shown < len(all) && !all[shown].hasPassed() {
		shown++
	}
	return checkList{Shown: all[:shown], Folded: all[shown:]}
}

// addLimit compares the observed value of an expectation with its limit, if it has one.
func (c *checkView) addLimit(e run.Expectation, res run.Result) {
	c.Gauge = newGauge(e, res)
	if e.Observed != nil {
		c.Text = joinClauses(text.FormatObserved(e), e.Caveat, text.ExpectationPosition(e))
	}
}

func (c checkView) hasPassed() bool {
	return text.VerdictSymbol(c.Verdict) == text.VerdictSymbol(string(run.Pass))
}

func (c checkView) rank() int {
	switch {
	case text.VerdictSymbol(c.Verdict) == text.VerdictSymbol(string(run.Fail)):
		return 0
	case !c.hasPassed():
		return 1
	case c.Gauge == nil:
		return 2
	}
	return 3
}

// A faultTableView is the table of faults, cut to the size that the page allows.
type faultTableView struct {
	Headings []string
	Rows     []faultRowView
	Omitted  int
	Summary  string // set if the table is longer than the first screen
	Notes    []string

	HasDowntime, HasCauses, HasEntries bool // whether these columns have any content
}

// A faultRowView is a row of the table.
type faultRowView struct {
	text.FaultRow
	OmittedSlowdowns int
	Anchor           string // the id of the row's evidence, or "" if it has none
}

func newFaultTableView(res run.Result) faultTableView {
	const rowsOnFirstScreen = 8

	table := text.NewFaultTable(res)
	view := faultTableView{Headings: table.Headings}
	table.Rows, view.Omitted = keepMostImportant(table.Rows, faultRowRank)
	if len(table.Rows) > rowsOnFirstScreen {
		view.Summary = text.SummarizePeriods(res.Periods)
	}
	if table.WholeRun != "" {
		view.Notes = append(view.Notes, "Diagnosis: "+withFullStop(table.WholeRun))
	}
	view.Notes = append(view.Notes, text.LatencyCaveats(res)...)

	for i, row := range table.Rows {
		shown := faultRowView{FaultRow: row}
		shown.boundEvidence()
		if len(row.Details)+len(row.Slowdowns) > 0 {
			shown.Anchor = fmt.Sprint("evidence-", i)
		}
		view.Rows = append(view.Rows, shown)

		view.HasEntries = view.HasEntries || row.Intensity != ""
		view.HasDowntime = view.HasDowntime || row.Downtime.Max > 0
		view.HasCauses = view.HasCauses || row.Causes != nil
	}
	return view
}

// HasEvidence reports whether a row leads to evidence.
func (t faultTableView) HasEvidence() bool {
	return slices.ContainsFunc(t.Rows, func(row faultRowView) bool { return row.Anchor != "" })
}

// faultRowRank ranks a row for [keepMostImportant]: the phases and what needs attention, then the longest downtime,
// then the slow periods.
func faultRowRank(row text.FaultRow) int64 {
	const first = -1 << 62
	if isPhase := row.ID == "" && row.Timings != nil; isPhase || row.NeedsAttention {
		return first
	}
	return -row.Downtime.Max - int64(min(len(row.Slowdowns), 1))
}

// boundEvidence limits the slowdowns of a row, of which an entry that repeats for hours may have thousands.
func (row *faultRowView) boundEvidence() {
	const maxGroups, maxRepeats = 4, 10

	for i, group := range row.Slowdowns {
		kept := min(len(group.Repeats), maxRepeats)
		if i >= maxGroups {
			kept = 0
			row.OmittedSlowdowns++
		}
		row.OmittedSlowdowns += len(group.Repeats) - kept
		row.Slowdowns[i].Repeats = group.Repeats[:kept]
	}
	row.Slowdowns = row.Slowdowns[:min(len(row.Slowdowns), maxGroups)]
}
