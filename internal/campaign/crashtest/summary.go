package crashtest

import (
	"fmt"
	"slices"

	"brownout/internal/campaign/search"
	"brownout/internal/quantity"
	"brownout/internal/report/summary"
)

// Summary returns the crashtest's result for the screen and the page.
func (r Report) Summary() summary.Summary {
	effort := search.Effort{
		Command: "crashtest", Campaign: r.Campaign, Seed: r.Seed, Unit: "crash point", Tested: r.PointsTested,
		Runs: r.Runs, SearchTime: r.SearchTime, Coverage: r.Coverage.String(),
	}
	tried, untried := r.coverageTables()
	return r.Summarize(effort, summary.Section{Rows: r.coverageRows(), Table: tried, Untried: untried})
}

// coverageRows returns the coverage of each phase, and the crash points that need an explanation.
func (r Report) coverageRows() (rows []summary.Row) {
	add := func(label, text string) { rows = append(rows, summary.Row{Label: label, Text: text}) }
	for _, phase := range phases {
		kinds := slices.DeleteFunc(slices.Clone(r.Kinds), func(k *Kind) bool { return k.Phase != phase })
		if len(kinds) > 0 {
			add("", fmt.Sprintf("%s: %s", phase, coverageOf(kinds)))
		}
	}
	rows = append(rows, r.fileRows()...)
	if n := r.Coverage.PointsIdentical; n > 0 {
		add("Identical", quantity.Plural(n, "point")+" needed no restart, since another point left the same disk")
	}
	if r.FirstStart != "" && r.FirstStart != firstStartRepeatable {
		add("Start", r.FirstStart)
	}
	if n := r.Coverage.PointsUnverified; n > 0 {
		add("Unverified", quantity.Plural(n, "point")+" had no verified effect on the store; not counted as tried")
	}
	var neverFired []string
	for _, k := range r.Kinds {
		if k.neverFired() {
			neverFired = append(neverFired, fmt.Sprintf("%s: %s", k.Phase, k.Key))
		}
	}
	rows = append(rows, summary.List("Not fired", neverFired, search.MaxListed)...)
	failed := r.failedPoints()
	if len(failed) > len(r.Violations)+len(r.FailedRecoveries)+len(r.UnconfirmedOrPending()) {
		rows = append(rows, summary.List("Failed", failed, search.MaxListed)...)
	}
	return rows
}

// coverageTables returns the results of each kind of file operation that was attempted, and the other kinds.
func (r Report) coverageTables() (tried, untried *summary.Table) {
	tried = &summary.Table{
		Caption: "A crash point is one fault, such as a power loss, at one kind of file operation.",
		Columns: []string{"file operation", "crash points tried"},
	}
	untried = &summary.Table{Caption: "The kinds of file operation without any attempt.", Columns: tried.Columns}

	for _, phase := range phases {
		for _, k := range r.Kinds {
			if k.Phase != phase || len(k.Points) == 0 {
				continue
			}
			table := untried
			if k.totalCount().attempts() > 0 || coverageOf([]*Kind{k}).PointsTried > 0 {
				table = tried
			}
			table.Rows = append(table.Rows, []string{fmt.Sprintf("%s: %s", phase, k.Key), k.describeAttempts()})
		}
	}
	return tried, untried
}

// describeAttempts returns how many of the kind's crash points were tried, and what went wrong.
func (k *Kind) describeAttempts() string {
	text := fmt.Sprintf("%d of %d", coverageOf([]*Kind{k}).PointsTried, len(k.Points))
	if n := k.totalCount().Failed; n > 0 {
		text += "; " + quantity.Plural(n, "failure")
	}
	if k.neverFired() {
		text += "; never fired"
	}
	return text
}
