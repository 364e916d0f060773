package text

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/run"
)

// A verdictRow is one expectation or check in the short form of a result.
type judgedRow struct {
	verdict string
	name    string
	value   string // text printed to the right of the name
	notes   []string
	output  []string // output of the check's command
}

// printExpectationsAndChecks prints the expectations, then the checks that no expectation refers to.
func (s *screen) judged() {
	checks := s.checkRows()
	var expected []judgedRow
	for _, e := range s.r.Expectations {
		row := s.expectationRow(e)
		name := checkNamed(e, s.r)
		if i := slices.IndexFunc(checks, func(c judgedRow) bool { return c.name == name }); i >= 0 {
			row.value = checks[i].value
			row.notes = checks[i].notes
			row.output = checks[i].output
			checks = slices.Delete(checks, i, i+1)
		}
		expected = append(expected, row)
	}
	s.rows("Expectations", expected)
	if s.density < noHints {
		s.rows("Checks", checks)
	} else {
		s.foldedChecks(checks)
	}
	if out := s.r.Load.Output; len(out) > 0 {
		s.WriteString("Load tool\n")
		s.output(out)
	}
}

// expectedCheckName returns the name of the check that an expectation refers to, if it refers to one.
func checkNamed(e run.Expectation, r run.Result) string {
	if sentence, err := expect.Of(e, r); err == nil {
		return sentence.CheckName("")
	}
	return e.Text
}

// printFoldedChecks prints the passed and skipped checks together on one line, and every other check on a row of its
// own.
func (s *screen) foldedChecks(checks []judgedRow) {
	var passed, skipped []string
	var rest []judgedRow
	for _, c := range checks {
		switch {
		case Mark(c.verdict) == "✓":
			passed = append(passed, c.name)
		case c.verdict == run.NotChecked:
			skipped = append(skipped, c.name)
		default:
			rest = append(rest, c)
		}
	}
	line := joined("; ", labelled("not checked: ", strings.Join(skipped, ", ")),
		labelled("✓ ", strings.Join(passed, ", ")))
	if line == "" {
		s.rows("Checks", rest)
		return
	}
	s.labelled("Checks", line, oneRow)
	s.rows("", rest)
}

func (s *screen) rows(title string, rows []judgedRow) {
	if len(rows) > 0 && title != "" && (s.density < essentials || title == "Checks") {
		s.printf("%s\n", title)
	}
	wide := 0
	for _, r := range rows {
		wide = max(wide, columns(r.name))
	}
	room := max(s.Width, screenColumns) - len("  x   ")
	for _, r := range rows {
		name := r.name
		left := room - columns(r.value)
		if s.density >= oneLineEach && columns(name) > left && left > room/2 {
			name = shorten(name, left-len("..."))
		}
		most := s.rowsUntil(oneLineEach, 3)
		if wide < room/3 { // a long value wraps within its column
			s.line(s.bullet(r.verdict)+escaped(fmt.Sprintf("%-*s  ", wide, s.escape(name))), r.value, most)
		} else {
			s.item(r.verdict, fmt.Sprintf("%-*s  %s", max(min(wide, left), 0), name, r.value), most)
		}
		for _, note := range r.notes {
			s.note(note)
		}
		s.output(r.output)
	}
}

// printOutputTail prints the last lines of a command's output.
func (s *screen) output(lines []string) {
	for _, line := range lines[max(len(lines)-s.rowsUntil(foldedEntries, 5), 0):] {
		s.line("      | ", line, s.rowsUntil(clippedNotes, 3))
	}
}

func (s *screen) expectationRow(e run.Expectation) judgedRow {
	row := judgedRow{verdict: string(e.Verdict), name: e.Text}
	if e.Observed != nil {
		row.value = Quantity(*e.Observed, e.Unit)
	}
	if e.Verdict == run.Pass {
		return row
	}
	row.value = joined("  ", row.value, Where(e))
	row.notes = []string{roundCaveat(OwnReason(e, s.r), e)}
	return row
}

// OwnReason returns the reason why an expectation was not met, without the parts that are already printed with the
// verdict, a fault or a violation.
func OwnReason(e run.Expectation, r run.Result) string {
	why := e.Finding()
	if !strings.Contains(r.Why, e.Caveat) {
		why = e.Why
	}
	for _, f := range r.Faults {
		why = strings.TrimSuffix(why, ": "+f.Why)
	}
	if lost := r.Durability.Lost; len(lost) > 0 && lost[0].Text != "" {
		why, _, _ = strings.Cut(why, ": "+lost[0].Text)
	}
	return why
}

// checkRows returns a row for each check: first the checks that every run makes, then those of the workload and the
// scenario.
func (s *screen) checkRows() (rows []judgedRow) {
	r := s.r
	if !r.Load.Keyed() {
		rows = append(rows, s.checkRow("consistency", run.NotChecked, r.Consistency.Why))
	} else if !ownChecksOnly(r) {
		rows = append(rows, s.consistencyRow(), s.durabilityRow())
	}
	for _, c := range otherChecks(r) {
		i := slices.IndexFunc(r.Checks, func(own run.Check) bool { return own.Name == c.what })
		if i < 0 && (c.verdict == run.NotChecked || c.verdict == "ok") {
			continue // the replicas and progress checks are shown only if they found a problem
		}
		row := s.checkRow(c.what, c.verdict, c.why)
		row.output = c.output
		if i >= 0 && r.Checks[i].Strongest != "" {
			row = s.isolationRow(r.Checks[i])
		} else if i >= 0 && len(r.Checks[i].Violations) > 0 {
			row = s.anomalyRow(r.Checks[i])
		}
		rows = append(rows, row)
	}
	return rows
}

func (s *screen) checkRow(name, verdict, why string) judgedRow {
	row := judgedRow{verdict: verdict, name: name, value: Word(verdict)}
	switch {
	case Mark(verdict) == "✓":
		row.value = Rounded(FirstClause(why))
	case why == "" || s.inVerdict(why):
	default:
		row.value += ": " + Rounded(why)
	}
	return row
}

// anomalyRow returns the row for a workload's check that found violations. The row names their kinds and has one
// example.
func (s *screen) anomalyRow(c run.Check) judgedRow {
	var labels []string
	for _, v := range c.Violations {
		labels = append(labels, v.Label)
	}
	return judgedRow{
		verdict: string(c.Verdict), name: c.Name, value: strings.Join(labels, ", "),
		notes: []string{Rounded(c.Violations[0].Text)},
	}
}

func (s *screen) consistencyRow() judgedRow {
	c := s.r.Consistency
	row := s.checkRow("linearizable", c.Verdict, c.Why)
	switch c.Verdict {
	case "ok":
		row.value = counted(c.Ops, "operation") + ", " + counted(c.Keys, "key")
	case "illegal":
		row.value = c.Why
		if c.IllegalKeys > 0 && c.Conflicts > 0 {
			row.value = fmt.Sprintf("%s on %d of %s", counted(c.Conflicts, "conflict"), c.IllegalKeys,
				counted(c.Keys, "key"))
		}
	}
	return row
}

func (s *screen) durabilityRow() judgedRow {
	d := s.r.Durability
	row := s.checkRow("durable", d.Verdict, d.Why)
	switch {
	case d.Verdict == "ok":
		row.value = joined(", ", counted(d.Acknowledged, "write"), d.Brief)
		row.notes = []string{d.Caveat}
	case d.Verdict == "lost":
		row.value = ""
		row.notes = []string{LossCount(d), strings.Join(LossGroups(d), "; ")}
		if s.density == essentials {
			row.value = LossCount(d)
		}
	case d.Why == s.r.Consistency.Why:
		row.value = Word(d.Verdict)
	}
	return row
}
