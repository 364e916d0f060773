package text

import (
	"cmp"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/escape"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/run/gocover"
)

// A Terminal prints results and plans as text. The zero value prints the short form without colour.
type Terminal struct {
	Colour bool
	// Details selects the long form, with every phase and operation, the raw measurements and the health of brownout's
	// own components.
	Details bool
	// Width is the number of columns at which lines wrap. If it is 0, the short form of a result wraps at 80 columns,
	// and other output does not wrap.
	Width int

	ReportLocation string // location of the HTML report, printed after the findings; optional
	DetailsCommand string // the command that prints the result with details; optional

	coverageCommand string // the command that prints the nodes' coverage, if they wrote any
	omitsRunFlags   bool   // set if the user did not type "brownout run", and so cannot add a flag to it
}

// ForRun returns the terminal with which to print the result of the run in dir.
func (t Terminal) ForRun(dir string) Terminal {
	t.omitsRunFlags = CustomReproduceCommand(dir) != ""
	if hasCoverage(run.FS(dir)) {
		t.coverageCommand = QuoteCommand("go", "tool", "covdata", "percent", "-i", filepath.Join(dir, gocover.Dir))
	}
	return t
}

func hasCoverage(runDir fs.FS) bool {
	if runDir == nil {
		return false
	}
	dir, err := fs.Sub(runDir, gocover.Dir)
	return err == nil && gocover.CountExits(dir) > 0
}

// runFlagHint returns hint, which recommends a flag of "brownout run", if the user can follow it.
func (t Terminal) runFlagHint(hint string) string {
	if t.omitsRunFlags {
		return ""
	}
	return hint
}

// nextStep is like [NextStepAdvice], without the flags that the user cannot add.
func (t Terminal) nextStep(r run.Result) string {
	if t.omitsRunFlags && r.Reason == run.DiskFull {
		return "free space on the disk of the run directory"
	}
	return NextStepAdvice(r)
}

func (t Terminal) newPrinter() *printer { return &printer{escape: escape.SingleLine, Terminal: t} }

// withScreenWidth returns the terminal to use for a result: unless t has a width or prints details, it has 80 columns.
func (t Terminal) withScreenWidth() Terminal {
	if t.Width == 0 && !t.Details {
		t.Width = screenColumns
	}
	return t
}

// PrintResult prints a run's verdict with its reason, then the findings, and then the closing line.
func (t Terminal) PrintResult(w io.Writer, r run.Result) error {
	if r.Recording {
		if _, err := io.WriteString(w, Wrap(r.RecordingNotice(), t.withScreenWidth().Width, 0)+"\n\n"); err != nil {
			return err
		}
	}

	if !t.Details {
		return t.withScreenWidth().fitToScreen(r).write(w)
	}
	r = MarkSkippedChecks(r)
	b := t.newPrinter()
	b.printHeadline(string(r.Verdict), r.Scenario, r.ExitCode, describeTarget(r))
	b.printf("  %s\n", r.Why)
	for _, note := range VerdictNotes(r) {
		b.printf("  %s\n", b.withANSIStyle("33", escapedText(escape.SingleLine(note))))
	}
	for _, printSection := range []func(*printer, run.Result){
		printTimelineDetails, printLatencyDetails, printTestbed, printHistory, printExpectations, printFailedNodes,
	} {
		printSection(b, r)
	}

	b.WriteByte('\n')
	if r.Story != nil {
		b.WriteString(t.FormatStory(r.Story, "") + "\n")
	}
	previous := ""
	for _, f := range conclusions(r, t.nextStep(r), t.runFlagHint(" (use --on-violation continue to finish the run)")) {
		b.printField(strings.TrimPrefix(f.label, previous), "%s", f.text)
		previous = f.label
	}
	if err := b.writeWrapped(w); err != nil {
		return err
	}
	b.Reset()
	b.printVerbatimField("Reproduce", r.Reproduce)
	b.printVerbatimField("Coverage", t.coverageCommand)
	b.printVerbatimField("Report", t.ReportLocation)
	if err := b.write(w); err != nil {
		return err
	}
	return t.PrintClosingLineOf(w, r)
}

type field struct{ label, text string }

// conclusions returns how the store recovered, why it was slow, why the run stopped early, and the next step.
func conclusions(r run.Result, nextStep, stopHint string) (all []field) {
	for _, line := range RecoveryLines(r.Recovery) {
		all = append(all, field{"Recovery", line})
	}
	for _, line := range DiagnosisLines(r) {
		all = append(all, field{"Diagnosis", line})
	}
	if r.Stopped != nil {
		all = append(all, field{"Run", describeStop(r.Stopped) + stopHint})
	}
	if nextStep != "" {
		all = append(all, field{"Next", nextStep})
	}
	return all
}

// PrintClosingLine repeats a verdict without its reason. It ends a result, for a script that reads the last line and
// for a terminal on which the first line has scrolled away.
func (t Terminal) PrintClosingLine(w io.Writer, verdict, subject string, code int) error {
	b := t.newPrinter()
	b.WriteByte('\n')
	b.printClosingLine(verdict, subject, code, "")
	return b.write(w)
}

// PrintClosingLineOf is [Terminal.PrintClosingLine] for a run. It also names the limits that were not reached.
func (t Terminal) PrintClosingLineOf(w io.Writer, r run.Result) error {
	b := t.newPrinter()
	b.WriteByte('\n')
	b.printClosingLine(string(r.Verdict), r.Scenario, r.ExitCode, unreachedLimitsNote(r.Faults))
	return b.write(w)
}

// printClosingLine prints a verdict on exactly one line. It omits a subject that does not fit.
func (p *printer) printClosingLine(verdict, subject string, code int, note string) {
	start := p.Len()
	p.printHeadline(verdict, subject, code, note)
	if wrappedHeight(p.String()[start:], cmp.Or(p.Width, screenColumns)) > 1 {
		p.Truncate(start)
		p.printHeadline(verdict, "", code, note)
	}
}

// PrintHistoryCheck prints the result of checking a standalone history file: the verdict with its reason, and then each
// check.
func (t Terminal) PrintHistoryCheck(w io.Writer, name string, verdict run.Verdict, c run.Consistency) error {
	b := t.withScreenWidth().newPrinter()
	b.printHeadline(string(verdict), path.Clean(name), verdict.ExitCode(), "")
	b.printf("  %s\n\n", HistoryReason(c))
	if c.Engine == "" && c.Checks != nil {
		b.printf("  %s, model %s\n", quantity.Plural(c.Ops, "operation"), c.Model)
	} else {
		printConsistency(b, markHistoryIfUnchecked(c))
	}
	b.printChecks(otherChecks(run.Result{Checks: c.Checks}))
	return b.writeWrapped(w)
}

// HistoryReason returns the one-line reason for the verdict of a standalone history.
func HistoryReason(c run.Consistency) string {
	var passed []string
	for _, check := range c.Checks {
		if check.Verdict == run.Pass {
			passed = append(passed, check.Why)
		} else if check.Verdict != run.NotChecked && c.Verdict == "ok" {
			return check.Why
		}
	}
	c = markHistoryIfUnchecked(c)
	switch {
	case c.Verdict == "ok" && c.Engine == "" && passed != nil:
		return strings.Join(passed, ", ")
	case len(c.Violations) > 0:
		return "not linearizable: " + c.Violations[0].Title() + withLabel(" on ", c.Violations[0].Key)
	case c.Verdict == "ok":
		return "linearizable (" + quantity.Plural(c.Ops, "operation") + ", " + quantity.Plural(c.Keys, "key") + ")"
	}
	return cmp.Or(c.Why, c.Verdict)
}

// PrintConclusion prints the overall verdict of a command with its exit code, and the reason that decided it. subject
// names what the verdict is about.
func (t Terminal) PrintConclusion(w io.Writer, verdict, subject string, code int, reason string) error {
	b := t.withScreenWidth().newPrinter()
	b.printHeadline(verdict, subject, code, "")
	b.printf("  %s\n", reason)
	return b.writeWrapped(w)
}

// PrintOverallVerdict prints a line for each of several runs, then their overall verdict with the reason of the worst
// run. missing is the number of runs that were not started; code is the command's exit code.
func (t Terminal) PrintOverallVerdict(w io.Writer, all []Outcome, missing, code int) error {
	b := t.withScreenWidth().newPrinter()
	b.WriteString("\nRuns\n")
	printOutcomes(b, all)
	b.WriteByte('\n')
	if err := b.writeWrapped(w); err != nil {
		return err
	}
	worst := slices.MinFunc(all, func(x, y Outcome) int {
		return slices.Index(statusOrder, x.status()) - slices.Index(statusOrder, y.status())
	})
	verdict := worst.status()
	subject := FormatVerdictCounts(all)
	reason := worst.Scenario + ": " + worst.Reason()
	if verdict == string(run.Pass) {
		reason = "every run passed"
	}
	if missing > 0 {
		subject += "; " + quantity.Plural(missing, "run") + " not started"
	}
	if verdict == string(run.Pass) && code != 0 {
		verdict = string(run.Inconclusive)
		reason = "the command did not complete"
	}
	return t.PrintConclusion(w, verdict, subject, code, reason)
}

// printHeadline prints the first line of a verdict. title names what the verdict is about, such as a scenario, and
// details is optional text for the end of the line.
func (p *printer) printHeadline(verdict, title string, code int, details string) {
	word := p.withANSIStyle("1", p.colourByVerdict(verdict, strings.ToUpper(verdict)))
	p.printf("%s%s  (exit %d)%s\n", word, withLabel("  ", title), code, withLabel("  ", details))
}
