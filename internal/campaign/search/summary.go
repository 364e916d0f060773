package search

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/campaign/shard"
	"brownout/internal/quantity"
	htmlpage "brownout/internal/report/html"
	"brownout/internal/report/summary"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// MaxListed is the maximum number of failures, or of items of another list, that the result screen shows.
const MaxListed = 5

// An Effort describes how much a search has tested.
type Effort struct {
	Command  string // "hunt" or "crashtest"
	Campaign shard.Identity
	Seed     uint64
	Unit     string // what the search counts: "plan" or "crash point"
	Tested   int    // number of plans or crash points
	Runs     int
	// SearchTime is in nanoseconds, and excludes the time for reproducing and shrinking failures.
	SearchTime int64
	Coverage   string // what was covered, as in "3 of 155 combinations"
	Caveat     string // why a search without a failure has shown less than it should; may be empty
}

// A describedFailure is a violation, a failed recovery or an unconfirmed failure in the form that a summary needs.
type describedFailure struct {
	label   string // the label of its first row
	kind    string
	reason  string
	section summary.Section

	isSuspected bool // neither repeated nor proved
}

// Summarize returns the summary of a search: its failures, the limits of its result, and its coverage. The rows of
// coverage follow a row on the effort.
func (f Findings) Summarize(e Effort, coverage summary.Section) summary.Summary {
	failures := f.describeFailures(e.Unit)
	s := summary.Summary{
		Command: e.Command, Name: e.Command, Verdict: f.VerdictOf(e.Runs, e.Tested),
		Headline: f.headline(e, failures),
	}
	if name := e.Campaign.Name; name != "" && name != e.Command {
		s.Name += " with the scenario " + name
	}
	if len(failures) == 1 {
		s.Reason = failures[0].reason
	} else if len(failures) > MaxListed {
		s.Reason = fmt.Sprintf("the first %d of %d follow; the page and --details show all", MaxListed, len(failures))
	}
	for i, failure := range failures {
		section := failure.section
		section.Title = failure.label + ": " + failure.kind
		if len(failures) > 1 {
			section.Title = fmt.Sprintf("%d. %s", i+1, section.Title)
			section.Rows = slices.Insert(section.Rows, 0, summary.Row{Label: failure.label, Text: failure.reason})
		}
		if i >= MaxListed {
			summary.AsDetails(section.Rows)
		}
		s.Sections = append(s.Sections, section)
	}
	if len(failures) > 0 { // The screen then gives only the total coverage.
		summary.AsDetails(coverage.Rows)
	}
	coverage.Title = "Coverage"
	coverage.Rows = append(f.effortRows(e), coverage.Rows...)
	limits := summary.Section{Title: "Limits of this result", Rows: f.limitRows(), IsFootnote: true}
	s.Sections = slices.Concat(s.Sections, f.noteSections(), f.earlierSections(), []summary.Section{limits, coverage})
	return s
}

func (f Findings) headline(e Effort, failures []describedFailure) string {
	confirmed := 0
	var kinds []string
	for _, failure := range failures {
		if failure.isSuspected {
			continue
		}
		confirmed++
		if !slices.Contains(kinds, failure.kind) {
			kinds = append(kinds, failure.kind)
		}
	}
	switch {
	case confirmed == 1:
		return kinds[0]
	case confirmed > 1:
		return fmt.Sprintf("%d failures: %s", confirmed, strings.Join(kinds, ", "))
	case len(failures) > 0:
		return "suspected, but not confirmed: " + failures[0].kind
	case e.Tested == 0:
		return "no " + e.Unit + " was tested"
	case f.StopReason != "" || f.isUnfinished():
		return "no failure found, but the " + e.Command + " is incomplete"
	case len(f.InconclusiveRuns) > 0:
		return "no failure found, but " + quantity.Plural(len(f.InconclusiveRuns), "run") + " could not be judged"
	case len(f.Notes) > 0:
		return "no failure found that counts"
	case e.Caveat != "":
		return "no failure found, but " + e.Caveat
	}
	return "no failure found"
}

// nameFailure returns the printed name of a kind of failure. A stuck replica says more than any kind.
func nameFailure(kind, stuckReplica string) string {
	if stuckReplica != "" {
		return "replica " + stuckReplica + " is stuck"
	}
	return cmp.Or(kind, "failure")
}

// describeFailures returns the violations, then the failed recoveries, and then the unconfirmed failures.
func (f Findings) describeFailures(unit string) (all []describedFailure) {
	for _, v := range f.Violations {
		all = append(all, v.describe("Finding", unit, v.reproductionRows()))
	}
	for _, r := range f.FailedRecoveries {
		all = append(all, r.describe())
	}
	for _, u := range f.UnconfirmedOrPending() {
		label := "Suspected"
		if u.IsProof {
			label = "Finding"
		}
		described := u.describe(label, unit, []summary.Row{{Label: "Repeated", Text: u.ShrinkSummary}})
		described.isSuspected = !u.IsProof
		all = append(all, described)
	}
	return all
}

// describe returns the description of a finding. reproduction holds the rows on what ordinary runs have shown.
func (f *Finding) describe(label, unit string, reproduction []summary.Row) describedFailure {
	d := describedFailure{label: label, kind: nameFailure(f.Kind, f.StuckReplica), reason: cmp.Or(f.Brief, f.Why)}
	var rows []summary.Row
	add := func(label, text string) {
		if text != "" {
			rows = append(rows, summary.Row{Label: label, Text: text})
		}
	}
	add("Guarantee", f.Guarantee.Text)
	add("Crash at", f.CrashPoint)
	add("Call", f.Call)
	rows = append(rows, summary.List("Faults", f.Faults, len(f.Faults))...)
	rows = slices.Concat(rows, reproduction, f.Cause.repeatRows())
	if f.Model != nil {
		add("Model", f.Model.String())
	}
	seen := "after " + FormatSeconds(f.After) + " of search"
	if f.Plans > 0 {
		seen += " and " + quantity.Plural(f.Plans, unit)
	}
	rows = append(rows, summary.Row{Label: "First seen", Text: seen, IsDetail: true})
	if d.reason != f.Why {
		rows = append(rows, summary.Row{Label: "Evidence", Text: f.Why, IsDetail: true})
	}
	d.section.Rows = append(rows, nextSteps(f.File, f.failureRate(), f.Run, f.Story)...)
	d.section.Story = f.Story
	d.section.Report = filepath.Join(f.Run, htmlpage.FileName)
	d.section.Timeline = f.Timeline.ForPage(d.kind)
	if len(f.PrefixFailureRates) > 1 {
		chart := newFailureRateChart(f)
		chart.Title = "Failure rate by last injected fault"
		chart.Width = pageChartWidth
		d.section.Chart = &chart
	}
	return d
}

// pageChartWidth is the width of a chart on the page in px. It is small enough to stay legible on a phone.
const pageChartWidth = 440

// reproductionRows returns how far the finding's scenario was shrunk, and how often it fails with all its faults and
// with only the first few.
func (f *Finding) reproductionRows() (rows []summary.Row) {
	if f.ShrinkSummary != "" {
		rows = append(rows, summary.Row{Label: "Shrinking", Text: f.ShrinkSummary})
	}
	rows = append(rows, summary.Row{Label: "Rate", Text: f.failureRateText()})
	if f.Tries > 0 {
		low, high := f.failureRate().Interval(0.95)
		interval := fmt.Sprintf("the true rate is between %.0f and %.0f %%, with 95 %% confidence", 100*low, 100*high)
		rows = append(rows, summary.Row{Text: interval, IsDetail: true})
	}
	for i, prefix := range f.PrefixFailureRates {
		which := "without any fault"
		if i > 0 {
			which = "without the faults after " + prefix.LastFaultKind
		}
		isWholePlan := i > 0 && i == len(f.PrefixFailureRates)-1 && prefix.Ratio() == f.failureRate()
		if !isWholePlan {
			rows = append(rows, summary.Row{Text: "fails in " + formatRuns(prefix.Ratio()) + " " + which})
		}
	}
	return rows
}

func (r FailedRecovery) describe() describedFailure {
	var rows []summary.Row
	if r.CrashPoint != "" {
		rows = append(rows, summary.Row{Label: "Crash at", Text: r.CrashPoint})
	}
	if r.Call != "" {
		rows = append(rows, summary.Row{Label: "Call", Text: r.Call})
	}
	if r.Reproduced {
		rows = append(rows, summary.Row{Label: "Repeated", Text: "reproduced in an ordinary run"})
	}
	rows = append(rows, r.Cause.repeatRows()...)
	rows = append(rows, summary.Row{Label: "Logs", Text: filepath.Join(r.Run, run.NodesDir)})
	return describedFailure{
		label: "Stuck", kind: nameFailure("the store did not recover", r.StuckReplica), reason: r.Why,
		section: summary.Section{
			Rows:     append(rows, nextSteps(r.File, FailureRate{}, r.Run, r.Story)...),
			Timeline: r.Timeline.ForPage(noRecovery),
			Story:    r.Story,
			Report:   filepath.Join(r.Run, htmlpage.FileName),
		},
	}
}

// nextSteps returns the log to read, and the commands that run a failure's scenario file and that show its run. rate
// is that of the file. story may be nil, and file may be empty.
func nextSteps(file string, rate FailureRate, runDir string, story *run.Story) (rows []summary.Row) {
	if advice := text.AdviseOnStory(story); advice != "" {
		rows = append(rows, summary.Row{Label: "Next", Text: advice + ", in the failed run"})
	}
	if file != "" {
		command := []string{"run", file}
		if isFlaky := 0 < rate.Hits && rate.Hits < rate.N; isFlaky {
			command = append(command, "--repeat", fmt.Sprint(runsToSeeFailure(rate)))
		}
		rows = append(rows, summary.Row{Label: "Reproduce", Command: command, NeedsRoot: true, Link: file})
	}
	rows = append(rows, summary.Row{
		Label: "Failed run", Command: []string{"show", runDir}, Link: filepath.Join(runDir, htmlpage.FileName),
	})

	for i := range rows {
		rows[i].IsNextStep = true
	}
	return rows
}

// limitRows returns the reasons for which the search may have missed a failure.
func (f Findings) limitRows() (rows []summary.Row) {
	if f.UncheckedNote != "" {
		rows = append(rows, summary.Row{Label: "Scope", Text: f.UncheckedNote})
	}
	if f.PermittedRuns > 0 {
		text := fmt.Sprintf("anomalies in %s are no finding: %s", quantity.Plural(f.PermittedRuns, "run"), f.Permitted)
		rows = append(rows, summary.Row{Label: "Permitted", Text: text})
	}
	if f.StopReason != "" {
		rows = append(rows, summary.Row{Label: "Incomplete", Text: f.StopReason})
	}
	if n := len(f.Started); n > 0 {
		text := quantity.Plural(n, "run") + " without a result: the search still runs, or was killed"
		rows = append(rows, summary.Row{Label: "Unfinished", Text: text})
	}
	if n := len(f.InconclusiveRuns); n > 0 {
		rows = append(rows, summary.Row{Label: "No verdict", Text: quantity.Plural(n, "run")})
	}
	for i, r := range f.InconclusiveRuns {
		rows = append(rows, summary.Row{
			Text: r.Run + ": " + r.Why, Link: filepath.Join(r.Run, htmlpage.FileName), IsDetail: i > 0,
		})
	}
	return rows
}

// effortRows returns the rows on what the search ran and what it covered.
func (f Findings) effortRows(e Effort) []summary.Row {
	tested := fmt.Sprintf("%s on %s in %s", quantity.Plural(e.Tested, e.Unit), quantity.Plural(e.Runs, "cluster"),
		FormatSeconds(e.SearchTime))
	if f.ReproductionTime > 0 {
		tested += ", plus " + FormatSeconds(f.ReproductionTime) + " to reproduce"
	}
	tested += fmt.Sprint("; seed ", e.Seed)
	if e.Campaign.Shard.Count > 1 {
		tested += fmt.Sprint("; only shard ", e.Campaign.Shard)
	}
	return []summary.Row{{Label: "Tested", Text: tested}, {Label: "Coverage", Text: e.Coverage}}
}
