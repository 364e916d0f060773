package text

import (
	"bytes"
	"fmt"
	"strings"

	"brownout/internal/escape"
	"brownout/internal/run"
)

// These are the size limits of the short form of a result, which is printed without --details. The line limits cover up
// to two faults and five expectations. [Terminal.fitToScreen] adds lines for each further fault or expectation.
const (
	screenColumns       = 80
	maxLinesIfPassed    = 24
	maxLinesIfNotPassed = 40
)

// A density is a level of compactness to which a result is shortened so that it fits on one screen. Each level includes
// the shortenings of the lower levels. No level hides a warning, or a fault, action or check that did not pass, and
// none cuts off a text that may end with a remedy.
type density int

const (
	densitySpacious density = iota
	densityNoBlankLines
	densityNoHints           // omit the hint about --details, join the passed checks, clip very long notes
	densityClippedNotes      // clip each measurement and note to one line
	densityVerifiedOnOneLine // put the verified resource limits, load changes, actions and mitigations on one line
	densityOneLineEach       // clip each verified fault and each expectation to one line
	densityEssentialsOnly    // omit notes, including measurements that only confirm the request
)

// A shortReport renders the short form of a run's result, which should fit on one screen: verdict, faults,
// latency, expectations and diagnosis.
type shortReport struct {
	*printer
	result  run.Result
	density density
}

// fitToScreen renders a result, condensed just enough that it fits on one screen. On a terminal with fewer than 80
// columns, the output has the same content as at 80 columns.
func (t Terminal) fitToScreen(r run.Result) *shortReport {
	limit := maxLinesIfNotPassed
	if r.Verdict == run.Pass {
		limit = maxLinesIfPassed
	}
	limit += 4*max(len(groupRepetitions(r.Faults, faultID))-2, 0) + max(len(r.Expectations)-5, 0)
	if showsLatency(r) {
		limit += max(len(DiagnosisLines(r))-max(len(r.Periods), 1), 0)
	}
	sized := t
	sized.Width = max(t.Width, screenColumns)
	withoutStory := r // A story has a screen of its own.
	withoutStory.Story = nil
	d := densitySpacious
	for ; d < densityEssentialsOnly; d++ {
		if wrappedHeight(sized.renderShortReport(withoutStory, d).String(), sized.Width) <= limit {
			break
		}
	}
	return t.renderShortReport(r, d)
}

// renderShortReport renders a result at the level of condensing d.
func (t Terminal) renderShortReport(r run.Result, d density) *shortReport {
	s := &shortReport{t.newPrinter(), MarkSkippedChecks(r), d}
	s.printVerdict()
	availability := s.printAvailability
	if showsLatency(r) {
		availability = s.printLatency
	}
	s.printSections(s.printTimeline, availability, s.printExpectationsAndChecks, s.printRareWork)
	if r.Story == nil {
		s.printSections(s.printFailedNodes, func() { s.printExplanation(); s.printNextSteps() })
		s.printEnd()
		return s
	}

	// The last screen has the story and the next steps. The log of a failed node belongs there, unless a violation
	// matters more.
	end := &shortReport{t.newPrinter(), s.result, d}
	if r.Verdict == run.Violation {
		s.printSections(s.printFailedNodes)
	} else {
		end.printFailedNodes()
	}
	end.printNextSteps()
	end.printEnd()

	s.printSections(s.printExplanation)
	s.WriteString("\n" + t.FormatStory(r.Story, end.String()) + end.String())
	return s
}

// printSections prints the sections that have content, with a blank line before each if there is space.
func (s *shortReport) printSections(sections ...func()) {
	for _, section := range sections {
		start := s.Len()
		if s.density == densitySpacious {
			s.WriteByte('\n')
		}
		section()
		if len(bytes.TrimSpace(s.Bytes()[start:])) == 0 {
			s.Truncate(start)
		}
	}
}

func (s *shortReport) printEnd() {
	r := s.result
	if s.density == densitySpacious && r.Story == nil {
		s.WriteByte('\n')
	}
	s.printClosingLine(string(r.Verdict), r.Scenario, r.ExitCode, unreachedLimitsNote(r.Faults))
}

// wrappedHeight returns the number of rows that text occupies on a terminal of the given width.
func wrappedHeight(text string, width int) (rows int) {
	for line := range strings.Lines(text) {
		rows += max((visibleWidth(strings.TrimSuffix(line, "\n"))+width-1)/width, 1)
	}
	return rows
}

// These are common values of the maxRows parameter of [shortReport.printLine].
const (
	oneRow        = 1
	unlimitedRows = 1 << 20
)

// printLine writes prefix and text, and aligns continuation rows with the start of text. It truncates text that needs
// more than maxRows rows.
func (s *shortReport) printLine(prefix escapedText, text string, maxRows int) {
	indent := visibleWidth(string(prefix))
	width := max(s.Width, screenColumns)
	line := strings.TrimRight(string(prefix)+escape.SingleLine(text), " ")
	kept := []rune(line)
	kept = kept[:min(len(kept), maxRows*width+len(prefix))]
	for len(kept) > len(prefix) && wrappedHeight(Wrap(line, width, indent), width) > maxRows {
		kept = kept[:len(kept)-1]
		line = string(kept)
		if word := strings.LastIndexByte(line, ' '); word > max(len(line)-20, len(prefix)) {
			line = line[:word]
		}
		line = strings.TrimRight(line, " ,;:") + "…"
	}
	s.WriteString(Wrap(line, s.Width, indent) + "\n")
}

// rowLimit returns how many rows an item may take: any number while the whole result fits on the screen, one if the
// report's density is d or higher, and rows in between.
func (s *shortReport) rowLimit(d density, rows int) int {
	switch {
	case s.density < densityNoHints:
		return unlimitedRows
	case s.density >= d:
		return oneRow
	}
	return rows
}

// printItem writes a list item: the symbol of a verdict, followed by text.
func (s *shortReport) printItem(verdict, text string, maxRows int) {
	s.printLine(s.verdictBullet(verdict), text, maxRows)
}

func (s *shortReport) verdictBullet(verdict string) escapedText {
	return "  " + s.colourByVerdict(verdict, VerdictSymbol(verdict)) + " "
}

// printNote writes a measurement or an example below an item, and truncates it if the screen is full.
func (s *shortReport) printNote(text string) { s.printClippedNote(text, unlimitedRows) }

// printClippedNote is like [shortReport.printNote], but truncates the note to at most maxRows rows.
func (s *shortReport) printClippedNote(text string, maxRows int) {
	s.printBelowItem(text, min(maxRows, s.rowLimit(densityClippedNotes, 3)))
}

// printBelowItem writes an indented text. It skips the text at densityEssentialsOnly, or if the verdict's reason
// already contains it.
func (s *shortReport) printBelowItem(text string, maxRows int) {
	if text != "" && s.density < densityEssentialsOnly && !repeatsVerdict(s.result, text) {
		s.printLine("      ", text, maxRows)
	}
}

// printClippedField writes a label and its text, truncated to maxRows rows. It writes nothing if text is empty.
func (s *shortReport) printClippedField(label, text string, maxRows int) {
	if text != "" {
		s.printLine(escapedText(label+strings.Repeat(" ", labelWidth-len(label))), text, maxRows)
	}
}

// printFailedNodes prints the first node that failed with the end of its log, and names the other failed nodes.
func (s *shortReport) printFailedNodes() {
	if len(s.result.FailedNodes) == 0 {
		return
	}
	n := s.result.FailedNodes[0]
	state := n.State
	if repeatsVerdict(s.result, state) {
		state = ""
	}
	s.printClippedField("Node", joinNonEmpty(" ", n.Node, state)+withLabel(", log ", n.Log),
		s.rowLimit(densityClippedNotes, 3))
	if !repeatsVerdict(s.result, n.FirstError) {
		s.printNote(withLabel("first error: ", n.FirstError))
	}
	for _, line := range n.LogTail[max(len(n.LogTail)-s.rowLimit(densityVerifiedOnOneLine, 4), 0):] {
		s.printLine("      | ", line, s.rowLimit(densityClippedNotes, 3))
	}
	var others []string
	for _, n := range s.result.FailedNodes[1:] {
		others = append(others, n.Node)
	}
	s.printNote(withLabel("also failed: ", abbreviateNodes(others)))
}

// printExplanation prints the recovery, the diagnosis and cleanup problems.
func (s *shortReport) printExplanation() {
	r := s.result
	if c := r.Recovery; StayedDegraded(c) {
		text := string(c.Class)
		if c.BeforeFix != nil {
			text = string(c.BeforeFix.Class) + " before the fix, " + text + " after it"
		} else if !repeatsVerdict(s.result, c.Why) {
			text += ": " + RoundMeasurements(c.Why)
		}
		s.printClippedField("Recovery", text, s.rowLimit(densityClippedNotes, 4))
	}
	if showsLatency(r) {
		s.printList("Diagnosis", DiagnosisLines(r))
	}
	if st := r.Stopped; st != nil {
		s.printClippedField("Run",
			"stopped at "+FormatRunTime(st.Returned+st.StoppedIn)+s.runFlagHint("; --on-violation continue finishes it"),
			unlimitedRows)
	}
	s.printClippedField("Cleanup", withLabel("not confirmed: ", strings.Join(r.Cleanup.Residue, ", ")), unlimitedRows)
}

// printNextSteps prints the advice, and the commands and files with which to go on.
func (s *shortReport) printNextSteps() {
	r := s.result
	s.printClippedField("Next", s.nextStep(r), unlimitedRows)
	if r.Verdict != run.Pass || s.density < densityEssentialsOnly {
		s.printVerbatimField("Reproduce", r.Reproduce)
	}
	s.printVerbatimField("Coverage", s.coverageCommand)
	s.printVerbatimField("Report", s.ReportLocation)
	if (s.density < densityNoHints || !showsLatency(r)) && r.Story == nil {
		s.printVerbatimField("Details", s.DetailsCommand)
	}
}

// printVerdict prints the verdict, its reason and its notes.
func (s *shortReport) printVerdict() {
	r := s.result
	word := s.withANSIStyle("1", s.colourByVerdict(string(r.Verdict), strings.ToUpper(string(r.Verdict))))
	s.printLine(word+"  ", fmt.Sprintf("%s  (exit %d)  %s", r.Scenario, r.ExitCode, describeTarget(r)), unlimitedRows)
	if reason := briefReason(r); reason != "" {
		s.printLine("  ", reason, unlimitedRows)
	}

	for _, note := range scopeNotes(r) {
		if note != skippedChecksNote(r) { // those have their rows under Checks
			s.printLine("  ", note, unlimitedRows)
		}
	}
	for _, w := range r.Warnings {
		s.printLine("  "+s.withANSIStyle("33", "warning:")+" ", w, unlimitedRows)
	}
}
