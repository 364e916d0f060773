package text

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/escape"
	"brownout/internal/run"
)

// The size of a result without details, for up to two faults and five expectations. Each further one adds its lines.
const (
	screenColumns = 80
	passLines     = 24
	problemLines  = 40
)

// A density is how much a screen gives up to fit. Each one includes those before it. None of them hides a warning, or
// an entry or check that did not pass.
type density int

const (
	spacious density = iota
	noBlankLines
	noHints       // no pointer to --details; the checks that passed share a line
	clippedNotes  // a measurement or a remark has one line
	foldedEntries // the verified resources, load entries, actions and fixes share a line
	oneLineEach   // a verified fault and an expectation have one line
	essentials    // no remarks, and no measurement that only confirms
)

// A screen is the result of a run without details: faults, latency, expectations, diagnosis and verdict.
type screen struct {
	*printer
	r       run.Result
	density density
}

// fit returns the findings at the lowest density at which they and the verdict fit on one screen. Output without a
// width has the same content as at 80 columns, and is not wrapped.
func (t Terminal) fit(r run.Result) *screen {
	limit := problemLines
	if r.Verdict == run.Pass {
		limit = passLines
	}
	limit += 3*max(len(byEntry(r.Faults, faultID))-2, 0) + max(len(r.Expectations)-5, 0)
	sized := t
	sized.Width = max(t.Width, screenColumns)
	d := spacious
	for ; d < essentials; d++ {
		s := sized.screen(r, d)
		s.conclusion()
		if height(s.String(), sized.Width) <= limit {
			break
		}
	}
	return t.screen(r, d)
}

func (t Terminal) screen(r run.Result, d density) *screen {
	s := &screen{t.printer(), Checked(r), d}
	for _, section := range []func(){s.timeline, s.latency, s.judged, s.failedNodes, s.closing} {
		start := s.Len()
		if d == spacious {
			s.WriteByte('\n')
		}
		section()
		if len(bytes.TrimSpace(s.Bytes()[start:])) == 0 {
			s.Truncate(start)
		}
	}
	return s
}

// height returns the number of rows that text takes on a terminal.
func height(text string, width int) (rows int) {
	for line := range strings.Lines(text) {
		rows += max((columns(strings.TrimSuffix(line, "\n"))+width-1)/width, 1)
	}
	return rows
}

// Values of the parameter rows of [screen.line].
const (
	oneRow  = 1
	anyRows = 1 << 20
)

// line writes text after a lead, with further rows aligned below it. It cuts text that needs more than rows.
func (s *screen) line(lead escaped, text string, rows int) {
	indent := columns(string(lead))
	width := max(s.Width, screenColumns)
	line := strings.TrimRight(string(lead)+escape.Line(text), " ")
	kept := []rune(line)
	kept = kept[:min(len(kept), rows*width+len(lead))]
	for len(kept) > len(lead) && height(Wrap(line, width, indent), width) > rows {
		kept = kept[:len(kept)-1]
		line = string(kept)
		if word := strings.LastIndexByte(line, ' '); word > max(len(line)-20, len(lead)) {
			line = line[:word]
		}
		line = strings.TrimRight(line, " ,;:") + "…"
	}
	s.WriteString(Wrap(line, s.Width, indent) + "\n")
}

// rowsUntil returns rows, or one from a density on.
func (s *screen) rowsUntil(d density, rows int) int {
	if s.density >= d {
		return oneRow
	}
	return rows
}

// item writes a line after the symbol of a verdict.
func (s *screen) item(verdict, text string, rows int) {
	s.line(s.bullet(verdict), text, rows)
}

func (s *screen) bullet(verdict string) escaped {
	return "  " + s.verdict(verdict, Mark(verdict)) + " "
}

// note writes a line below an item, unless the verdict has it.
func (s *screen) note(text string) {
	if text != "" && s.density < essentials && !s.inVerdict(text) {
		s.line("      ", text, s.rowsUntil(clippedNotes, 3))
	}
}

func (s *screen) inVerdict(text string) bool {
	return s.r.Verdict != run.Pass && strings.Contains(Rounded(s.r.Why), Rounded(text))
}

// labelled writes a field, unless its text is empty.
func (s *screen) labelled(label, text string, rows int) {
	if text != "" {
		s.line(escaped(label+strings.Repeat(" ", labelWidth-len(label))), text, rows)
	}
}

// failedNodes prints the first node that failed with the end of its log, and names the others.
func (s *screen) failedNodes() {
	if len(s.r.FailedNodes) == 0 {
		return
	}
	n := s.r.FailedNodes[0]
	state := n.State
	if s.inVerdict(state) {
		state = ""
	}
	s.labelled("Node", joined(" ", n.Node, state)+labelled(", log ", n.Log), s.rowsUntil(clippedNotes, 3))
	if !s.inVerdict(n.FirstError) {
		s.note(labelled("first error: ", n.FirstError))
	}
	for _, line := range n.LogTail[max(len(n.LogTail)-s.rowsUntil(foldedEntries, 4), 0):] {
		s.line("      | ", line, s.rowsUntil(clippedNotes, 3))
	}
	var others []string
	for _, n := range s.r.FailedNodes[1:] {
		others = append(others, n.Node)
	}
	s.note(labelled("also failed: ", someNodes(others)))
}

// closing prints what explains the result, and where to go on.
func (s *screen) closing() {
	r := s.r
	if c := r.Recovery; c != nil && (c.BeforeFix != nil || c.Class != run.Recovered && c.Class != run.RecoveryUnknown) {
		text := string(c.Class)
		if c.BeforeFix != nil {
			text = string(c.BeforeFix.Class) + " before the fix, " + text + " after it"
		} else if !s.inVerdict(c.Why) {
			text += ": " + Rounded(c.Why)
		}
		s.labelled("Recovery", text, s.rowsUntil(clippedNotes, 4))
	}
	s.labelled("Diagnosis", briefDiagnosis(r.Diagnosis), s.rowsUntil(foldedEntries, 2))
	if st := r.Stopped; st != nil {
		s.labelled("Run", "stopped at "+At(st.Returned+st.StoppedIn)+"; --on-violation continue finishes it", anyRows)
	}
	s.labelled("Cleanup", labelled("not confirmed: ", strings.Join(r.Cleanup.Residue, ", ")), anyRows)
	next, command := nextSteps(r)
	s.labelled("Next", next, anyRows)
	s.verbatim("Reproduce", command)
	s.verbatim("Report", s.Report)
	if s.density < noHints {
		s.verbatim("Details", s.DetailsCommand)
	}
}

// briefDiagnosis returns the cause of the worst slowdown without its client impact, which the latency table has.
func briefDiagnosis(d run.Diagnosis) string {
	switch b := d.Bottleneck; {
	case d.Answer == run.None && b != nil && b.Culprit != run.CulpritUnknown:
		return "no slowdown; the bottleneck is " + b.Culprit + labelled(" on ", b.Node)
	case d.Answer == run.None:
		return "no slowdown"
	case d.Answer == run.Unclear:
		return "a slowdown that no node metric explains"
	case d.Answer == run.NotChecked:
		return Why(d)
	}
	return Rounded(FirstClause(d.Text))
}

// conclusion prints the verdict, its reason and its notes.
func (s *screen) conclusion() {
	r := s.r
	s.WriteByte('\n')
	word := s.paint("1", s.verdict(string(r.Verdict), strings.ToUpper(string(r.Verdict))))
	s.line(word+"  ", fmt.Sprintf("%s  (exit %d)  %s", r.Scenario, r.ExitCode, target(r)), anyRows)
	if reason := briefReason(r); reason != "" {
		s.line("  ", reason, anyRows)
	}
	if g := r.Guarantee; g != nil && g.Text != "" {
		s.line("  ", g.Text, anyRows)
	}
	for _, w := range r.Warnings {
		s.line("  "+s.paint("33", "warning:")+" ", w, 3)
	}
}

// roundCaveat rounds only the caveat in an expectation's reason, so that the user's limit keeps its digits.
func roundCaveat(why string, e run.Expectation) string {
	if finding, rest, found := strings.Cut(why, e.Caveat); found && e.Caveat != "" {
		return finding + Rounded(e.Caveat+rest)
	}
	return why
}

// briefReason returns the reason of a verdict without what the lines above it have.
func briefReason(r run.Result) string {
	if r.Verdict == run.Pass {
		return ""
	}
	if r.Verdict != run.Violation {
		if len(r.FailedNodes) > 0 || slices.Contains(quotingReasons, r.Reason) {
			return r.Why
		}
		for _, e := range r.Expectations {
			if e.Verdict != run.Pass && strings.HasPrefix(r.Why, e.Text) {
				return roundCaveat(r.Why, e)
			}
		}
		return Rounded(r.Why)
	}
	for _, v := range Conflicts(r) {
		if _, rest, found := strings.Cut(r.Why, v.Text); found {
			return v.Label + ": " + Sentence(v) + rest
		}
	}
	if lost := r.Durability.Lost; len(lost) > 0 {
		if _, rest, found := strings.Cut(r.Why, lost[0].Text); found {
			return LossExample(lost[0]) + Rounded(rest)
		}
	}
	return Rounded(r.Why)
}

// quotingReasons end with the output of a user's program.
var quotingReasons = []run.Reason{run.SetupFailed, run.ToolBroken, run.ClientBroken, run.CheckFailed, run.CheckNotRun}

// FirstClause abbreviates a message to its first clause, for a line that has no room for more.
func FirstClause(s string) string {
	s, _, _ = strings.Cut(s, "; ")
	return s
}
