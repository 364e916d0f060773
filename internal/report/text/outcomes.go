package text

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"brownout/internal/escape"
	"brownout/internal/report/ci"
	"brownout/internal/run"
)

// An Outcome is the result of one of the runs that a command started.
type Outcome struct {
	Scenario string
	File     string // scenario file, as in plan.json
	Number   int    // sequence number among the runs of this scenario
	Seed     uint64
	Dir      string
	ExitCode int           // exit code of this run alone
	Result   run.Result    // the zero value if the run produced no verdict
	Err      error         // reason why the run produced no verdict
	WallTime time.Duration // wall time, including the checks
	Again    bool          // whether the run was inconclusive and was retried, so that it does not count
}

// ErrUnfinished is the [Outcome.Err] of a run that has not ended, or that never started.
var ErrUnfinished = errors.New("unfinished: the command still runs, or stopped before the end of this run")

func (o Outcome) hasResult() bool { return o.Result.Schema != "" }

// status returns the run's verdict or, if the run has no verdict, a label derived from its error and exit code.
func (o Outcome) status() string {
	switch {
	case o.hasResult():
		return string(o.Result.Verdict)
	case errors.Is(o.Err, errors.ErrUnsupported):
		return "unsupported"
	case errors.Is(o.Err, ErrUnfinished):
		return "unfinished"
	case o.ExitCode == run.Inconclusive.ExitCode():
		return string(run.Inconclusive)
	}
	return "not run"
}

// fullReason returns the reason for the run's verdict, or the error that prevented a verdict.
func (o Outcome) fullReason() string {
	if o.hasResult() {
		return o.Result.Why
	}
	return fmt.Sprint(cmp.Or(o.Err, errors.New("the run was interrupted")))
}

// Reason returns the first line of the outcome's reason.
func (o Outcome) Reason() string {
	if r := o.Result; r.Verdict == run.Violation {
		if len(r.Durability.Lost) > 1 {
			return DescribeLostWriteCount(r.Durability) + "; " + briefReason(r)
		}
		return briefReason(r)
	}
	why, _, _ := strings.Cut(o.fullReason(), "\n")
	return why
}

// RestOfError returns the lines that [Outcome.Reason] omits from the error of a run without a result. They often hold
// the remedy, and no other command shows them.
func (o Outcome) RestOfError() []string {
	if o.hasResult() {
		return nil
	}
	return strings.Split(strings.TrimSpace(o.fullReason()), "\n")[1:]
}

// WorstFirst returns the runs in the order of a summary: violations, failures, errors, inconclusive runs, unsupported
// runs and passes. A run that was retried does not count towards the verdict, so it is ordered like a pass.
func WorstFirst(all []Outcome) []Outcome {
	const violation, failure, otherError, inconclusive, unsupported, pass = 0, 1, 2, 3, 4, 5
	rank := func(o Outcome) int {
		switch {
		case o.Again || o.ExitCode == run.Pass.ExitCode():
			return pass
		case o.ExitCode == run.Violation.ExitCode():
			return violation
		case o.ExitCode == run.Fail.ExitCode():
			return failure
		case o.ExitCode == run.Inconclusive.ExitCode():
			return inconclusive
		case errors.Is(o.Err, errors.ErrUnsupported):
			return unsupported
		}
		return otherError
	}
	return slices.SortedStableFunc(slices.Values(all), func(a, b Outcome) int { return rank(a) - rank(b) })
}

// statusOrder lists the values of [Outcome.status] from worst to best.
var statusOrder = []string{
	string(run.Violation), string(run.Fail), string(run.Inconclusive), "unsupported", "not run", "unfinished",
	string(run.Pass),
}

// FormatVerdictCounts returns the number of runs per verdict, as in "3 runs: 1 fail, 2 pass".
func FormatVerdictCounts(all []Outcome) string {
	count := map[string]int{}
	retried := 0
	withUnreachedLimit := 0
	for _, o := range all {
		if o.Again {
			retried++
			continue
		}
		count[o.status()]++
		if unreachedLimitsNote(o.Result.Faults) != "" {
			withUnreachedLimit++
		}
	}
	var parts []string
	for _, status := range statusOrder {
		if n := count[status]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, status))
		}
	}
	runs := "runs"
	if len(all)-retried == 1 {
		runs = "run"
	}
	text := fmt.Sprint(len(all)-retried, " ", runs, withLabel(": ", strings.Join(parts, ", ")))
	if withUnreachedLimit > 0 {
		text += fmt.Sprintf("; %d with a limit not reached", withUnreachedLimit)
	}
	if retried > 0 {
		text += fmt.Sprintf("; inconclusive and retried: %d", retried)
	}
	return text
}

// WriteRunList prints the number of runs per verdict and a line for each run, worst first.
func WriteRunList(w io.Writer, all []Outcome) error {
	b := Terminal{}.newPrinter()
	b.printf("%s\n", FormatVerdictCounts(all))
	printOutcomes(b, all)
	return b.writeWrapped(w)
}

func printOutcomes(b *printer, all []Outcome) {
	width := 0
	for _, o := range all {
		width = max(width, len(o.Dir))
	}
	for _, o := range WorstFirst(all) {
		why := o.Reason()
		if o.Again {
			why = "(retried) " + why
		}
		b.printf("  %-12s  %-*s  seed %-6d  %s\n", o.status(), width, o.Dir, o.Seed, why)
		for _, note := range VerdictNotes(o.Result) {
			b.printf("  %-12s  %s\n", "", note)
		}
	}
}

// WriteCombinedJUnit writes one JUnit file for several runs, as [WriteJUnit] does for one. It omits retried runs.
func WriteCombinedJUnit(w io.Writer, all []Outcome) error {
	var suites []ci.Suite
	for _, o := range all {
		switch {
		case o.Again:
		case o.hasResult():
			suites = append(suites, newJUnitSuite(o.Result))
		default:
			s := ci.Suite{Name: junitClassName(o.Scenario, o.Number), Seconds: "0"}
			s.Add(ci.Case{Name: "verdict", Verdict: run.Inconclusive, Message: o.fullReason(), Type: o.status()})
			suites = append(suites, s)
		}
	}
	return ci.WriteSuites(w, suites...)
}

// writeCombinedSummary writes one Markdown page for several runs, truncated to maxBytes.
func writeCombinedSummary(w io.Writer, all []Outcome, maxBytes int) error {
	var tally strings.Builder
	if err := WriteRunList(&tally, all); err != nil {
		return err
	}
	page := newMarkdownPrinter()
	page.WriteString(escape.MarkdownBlock(tally.String()) + "\n")
	for _, o := range WorstFirst(all) {
		switch {
		case o.Again:
		case o.hasResult():
			if err := WriteMarkdownSummary(page, nil, o.Result); err != nil {
				return err
			}
			page.WriteByte('\n')
		default:
			page.printf("# %s %s: %s\n\n%s\n\n",
				VerdictSymbol(string(run.Inconclusive)), strings.ToUpper(o.status()), o.Scenario, o.fullReason())
		}
	}
	_, err := w.Write(truncatePage(page.Bytes(), maxBytes))
	return err
}

// WriteCombinedReports writes one junit.xml and one summary.md into a directory of runs. They cover the given runs and
// the earlier runs in that directory.
func WriteCombinedReports(folder string, all []Outcome) error {
	known := map[string]bool{}
	for _, o := range all {
		known[filepath.Clean(o.Dir)] = true
	}
	entries, err := os.ReadDir(folder)
	if err != nil {
		return err
	}
	var earlier []Outcome
	for _, e := range entries {
		dir := filepath.Join(folder, e.Name())
		if !e.IsDir() || known[dir] {
			continue
		}
		if r, err := run.ReadResult(run.FS(dir)); err == nil {
			earlier = append(earlier,
				Outcome{
					Scenario: r.Scenario, Number: r.Number, Seed: r.Seed, Dir: dir,
					ExitCode: r.ExitCode, Result: r,
				})
		}
	}
	all = append(earlier, all...)
	var junit, page bytes.Buffer
	if err := errors.Join(WriteCombinedJUnit(&junit, all),
		writeCombinedSummary(&page, all, maxSummaryBytes)); err != nil {
		return err
	}
	return errors.Join(
		run.WriteFile(filepath.Join(folder, run.JUnitFile), junit.Bytes()),
		run.WriteFile(filepath.Join(folder, run.SummaryFile), page.Bytes()),
	)
}
