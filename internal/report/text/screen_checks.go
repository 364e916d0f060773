package text

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A verdictRow is one expectation or check in the short form of a result.
type verdictRow struct {
	verdict string
	name    string
	value   string // text printed to the right of the name
	notes   []string
	advice  string   // a note that may end with a remedy, so it is never truncated
	output  []string // output of the check's command

	mayAdvise bool // value says why the check has no verdict, which may end with a remedy
}

// verdictRows returns the rows of the expectations, and those of the checks that no expectation refers to.
func (s *shortReport) verdictRows() (expected, checks []verdictRow) {
	checks = s.checkRows()
	for _, e := range s.result.Expectations {
		row := s.expectationRow(e)
		name := expectedCheckName(e, s.result)
		if i := slices.IndexFunc(checks, func(c verdictRow) bool { return c.name == name }); i >= 0 {
			row = checks[i]
			row.verdict = shownVerdict(s.result, name, string(e.Verdict))
			row.name = e.Text
			checks = slices.Delete(checks, i, i+1)
		}
		expected = append(expected, row)
	}
	return expected, checks
}

// A CheckSummary is the outcome of an expectation or a check, in the words of the short form of a result.
type CheckSummary struct {
	Verdict, Name, Text string
}

// SummarizeChecks returns a summary of each expectation, in their order, and of the checks that none refers to.
func SummarizeChecks(r run.Result) (expectations, checks []CheckSummary) {
	summarize := func(rows []verdictRow) (all []CheckSummary) {
		for _, row := range rows {
			text := joinNonEmpty("; ", append([]string{row.value, row.advice}, row.notes...)...)
			all = append(all, CheckSummary{row.verdict, row.name, text})
		}
		return all
	}

	expected, others := (&shortReport{result: r}).verdictRows()
	return summarize(expected), summarize(others)
}

// printExpectationsAndChecks prints the expectations, then the checks that no expectation refers to.
func (s *shortReport) printExpectationsAndChecks() {
	expected, checks := s.verdictRows()
	s.printRows("Expectations", expected)
	if s.density < densityNoHints {
		s.printRows("Checks", checks)
	} else {
		s.printFoldedChecks(checks)
	}
	if out := s.result.Load.Output; len(out) > 0 {
		s.WriteString("Load tool\n")
		s.printOutputTail(out)
	}
}

// expectedCheckName returns the name of the check that an expectation refers to, if it refers to one.
func expectedCheckName(e run.Expectation, r run.Result) string {
	if sentence, err := expect.ParseFromResult(e, r); err == nil {
		return sentence.CheckName("")
	}
	return e.Text
}

// printFoldedChecks prints the passed and skipped checks together on one line, and every other check on a row of its
// own. A replica that fell behind also keeps its row.
func (s *shortReport) printFoldedChecks(checks []verdictRow) {
	var passed, skipped []string
	var rest []verdictRow
	for _, c := range checks {
		switch {
		case c.name == replicasCheckName && anyReplicaFellBehind(s.result), s.result.DescribeUnclaimed(c.name) != "":
			rest = append(rest, c)
		case VerdictSymbol(c.verdict) == "✓":
			passed = append(passed, c.name)
		case c.verdict == run.NotChecked:
			skipped = append(skipped, c.name)
		default:
			rest = append(rest, c)
		}
	}
	line := joinNonEmpty("; ", withLabel("not checked: ", strings.Join(skipped, ", ")),
		withLabel("✓ ", strings.Join(passed, ", ")))
	if line == "" {
		s.printRows("Checks", rest)
		return
	}
	s.printClippedField("Checks", line, oneRow)
	s.printRows("", rest)
}

func (s *shortReport) printRows(title string, rows []verdictRow) {
	if len(rows) > 0 && title != "" && (s.density < densityEssentialsOnly || title == "Checks") {
		s.printf("%s\n", title)
	}
	nameWidth := 0
	for _, r := range rows {
		nameWidth = max(nameWidth, visibleWidth(r.name))
	}
	available := max(s.Width, screenColumns) - len("  x   ")
	for _, r := range rows {
		name := r.name
		left := available - visibleWidth(r.value)
		if s.density >= densityOneLineEach && visibleWidth(name) > left && left > available/2 {
			name = shorten(name, left-len("..."))
		}
		maxRows := s.rowLimit(densityOneLineEach, 3)
		if r.mayAdvise {
			maxRows = unlimitedRows
		}
		if nameWidth < available/3 { // a long value wraps within its column
			s.printLine(s.verdictBullet(r.verdict)+escapedText(fmt.Sprintf("%-*s  ", nameWidth, s.escape(name))),
				r.value, maxRows)
		} else {
			s.printItem(r.verdict, fmt.Sprintf("%-*s  %s", max(min(nameWidth, left), 0), name, r.value), maxRows)
		}
		s.printBelowItem(r.advice, unlimitedRows)
		for _, note := range r.notes {
			s.printNote(note)
		}
		s.printOutputTail(r.output)
	}
}

// printOutputTail prints the last lines of a command's output.
func (s *shortReport) printOutputTail(lines []string) {
	for _, line := range lines[max(len(lines)-s.rowLimit(densityVerifiedOnOneLine, 5), 0):] {
		s.printLine("      | ", line, s.rowLimit(densityClippedNotes, 3))
	}
}

func (s *shortReport) expectationRow(e run.Expectation) verdictRow {
	row := verdictRow{verdict: string(e.Verdict), name: e.Text, value: FormatObservedValue(e)}
	if e.Verdict == run.Pass {
		return row
	}
	row.value = joinNonEmpty("  ", row.value, ExpectationPosition(e))
	row.advice = ExpectationReason(e, s.result)
	return row
}

// checkRows returns a row for each check: first the checks that every run makes, then those of the workload and the
// scenario.
func (s *shortReport) checkRows() (rows []verdictRow) {
	r := s.result
	if r.Load.ReadsBack {
		rows = append(rows, s.withUnclaimed(s.durabilityRow()))
	} else if !r.Load.Keyed() {
		rows = append(rows, s.checkRow("consistency", run.NotChecked, r.Consistency.Why))
	} else if !hasOnlyWorkloadChecks(r) {
		rows = append(rows, s.withUnclaimed(s.consistencyRow()), s.withUnclaimed(s.durabilityRow()))
	}
	for _, c := range otherChecks(r) {
		i := slices.IndexFunc(r.Checks, func(own run.Check) bool { return own.Name == c.name })
		isAlwaysShown := i >= 0 || (c.name == replicasCheckName && r.Replication != nil)
		if !isAlwaysShown && (c.verdict == run.NotChecked || c.verdict == "ok") {
			continue
		}
		row := s.checkRow(c.name, c.verdict, c.why)
		row.output = c.output
		if i >= 0 && r.Checks[i].Reason == run.DataRace {
			row.output = nil // the verdict or a warning has the first race
		}
		if i >= 0 && r.Checks[i].Strongest != "" {
			row = s.isolationRow(r.Checks[i])
		} else if i >= 0 && len(r.Checks[i].Violations) > 0 {
			row = s.anomalyRow(r.Checks[i])
		} else if i >= 0 && r.Checks[i].Verdict == run.Pass { // leave out the amount of evidence
			row.value = RoundMeasurements(cmp.Or(r.Checks[i].Brief, r.Checks[i].Why))
		}
		rows = append(rows, row)
	}
	return rows
}

// withUnclaimed adds to the row of a check what the run saw against it without a claim.
func (s *shortReport) withUnclaimed(row verdictRow) verdictRow {
	row.verdict = shownVerdict(s.result, row.name, row.verdict)
	row.advice = cmp.Or(RoundMeasurements(s.result.DescribeUnclaimed(row.name)), row.advice)
	return row
}

func (s *shortReport) checkRow(name, verdict, why string) verdictRow {
	row := verdictRow{verdict: verdict, name: name, value: VerdictLabel(verdict)}
	switch {
	case VerdictSymbol(verdict) == "✓":
		row.value = RoundMeasurements(why)
	case verdict == verdictUnclaimed:
		row.value = RoundMeasurements(why)
		row.mayAdvise = true
	case why == "" || (repeatsVerdict(s.result, why) && verdict != string(run.ReplicaStuck)):
	default:
		row.value += ": " + RoundMeasurements(why)
		row.mayAdvise = VerdictSymbol(verdict) != "✗"
	}
	return row
}

// anomalyRow returns the row for a workload's check that found violations. The row names their kinds and has one
// example.
func (s *shortReport) anomalyRow(c run.Check) verdictRow {
	var labels []string
	for _, v := range c.Violations {
		labels = append(labels, v.Label)
	}
	value := cmp.Or(c.Tally, strings.Join(slices.Compact(labels), ", "))
	return verdictRow{
		verdict: string(c.Verdict), name: c.Name, value: value,
		notes: []string{RoundMeasurements(c.Violations[0].Text)},
	}
}

func (s *shortReport) consistencyRow() verdictRow {
	c := s.result.Consistency
	row := s.checkRow("linearizable", c.Verdict, c.Why)
	switch c.Verdict {
	case "ok":
		row.value = quantity.Plural(c.Ops, "operation") + ", " + quantity.Plural(c.Keys, "key")
		row.value += c.FollowerReads.Scope() + c.CheckedBy.BriefNote(c.Keys)
		row.advice = c.FollowerReads.Note()
	case "illegal":
		row.value = c.Why
		if c.IllegalKeys > 0 && c.Conflicts > 0 {
			row.value = fmt.Sprintf("%s on %d of %s", quantity.Plural(c.Conflicts, "conflict"), c.IllegalKeys,
				quantity.Plural(c.Keys, "key")+c.CheckedBy.BriefNote(c.Keys))
		}
	}
	return row
}

func (s *shortReport) durabilityRow() verdictRow {
	d := s.result.Durability
	row := s.checkRow("durable", d.Verdict, d.Why)
	switch {
	case d.Verdict == "ok":
		row.value = joinNonEmpty(", ", quantity.Plural(d.Acknowledged, "write"), d.Brief)
		row.advice = d.Caveat
	case d.Verdict == "lost":
		row.value = ""
		row.notes = []string{DescribeLostWriteCount(d), strings.Join(DescribeLostWriteGroups(d), "; ")}
		if s.density == densityEssentialsOnly {
			row.value = DescribeLostWriteCount(d)
		}
	case d.Why == s.result.Consistency.Why:
		row.value = VerdictLabel(d.Verdict)
	}

	row.notes = append(row.notes, d.Attempts.Describe())
	return row
}
