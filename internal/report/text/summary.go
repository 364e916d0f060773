package text

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"brownout/internal/escape"
	"brownout/internal/run"
	"brownout/internal/run/gocover"
)

// maxSummaryBytes is the maximum size of summary.md. CI systems truncate longer summaries.
const maxSummaryBytes = 900 << 10

// WriteMarkdownSummary writes a result as Markdown.
func WriteMarkdownSummary(w io.Writer, runDir fs.FS, r run.Result) error {
	r = MarkSkippedChecks(r)
	b := newMarkdownPrinter()
	if r.Recording {
		b.printf("**%s**\n\n", r.RecordingNotice())
	}
	b.printf("# %s %s: %s\n\n%s\n\n", VerdictSymbol(string(r.Verdict)), strings.ToUpper(string(r.Verdict)),
		r.Scenario, r.Why)
	for _, note := range VerdictNotes(r) {
		b.printf("> **%s**\n\n", note)
	}
	for _, line := range RecoveryLines(r.Recovery) {
		b.printf("Recovery: %s.\n\n", line)
	}
	for _, line := range DiagnosisLines(r) {
		b.printf("Diagnosis: %s.\n\n", line)
	}
	b.printf("%s, run %s, exit code %d.\n", describeTarget(r), r.Run, r.ExitCode)
	if st := r.Stopped; st != nil {
		b.printf("\nThe run %s.\n", describeStop(st))
	}
	if next := NextStepAdvice(r); next != "" {
		b.printf("\nNext: %s.\n", strings.TrimSuffix(next, "."))
	}
	if r.Reproduce != "" {
		b.WriteString("\nReproduce:\n\n" + escape.MarkdownBlock(r.Reproduce))
	}
	if hasCoverage(runDir) {
		b.printf("\nThe coverage of the nodes is in %s/.\n", gocover.Dir)
	}
	printFailedNodesMarkdown(b, r.FailedNodes)
	if len(r.Expectations) > 0 {
		b.WriteString("\n## Expectations\n\n| | expectation | observed | source | details |\n|---|---|---|---|---|\n")
		for _, e := range r.Expectations {
			b.printf("| %s %s | %s | %s | %s | %s |\n",
				VerdictSymbol(string(e.Verdict)), e.Verdict, e.Text, FormatObserved(e), ExpectationPosition(e), e.Why)
		}
	}
	c := r.Consistency
	d := r.Durability
	item := func(what, verdict, words string) {
		b.printf("- %s %s: **%s**", VerdictSymbol(verdict), what, VerdictLabel(verdict))
		if words != "" {
			b.printf(" (%s)", words)
		}
		b.WriteByte('\n')
	}
	b.WriteString("\n## History\n\n")
	numbers := fmt.Sprintf("%d operations, %d keys", c.Ops, c.Keys) + c.CheckedBy.Note() + c.Evidence.Note()
	numbers += c.FollowerReads.Suffix()
	item("linearizable", c.Verdict, formatCheckDetails(c.Verdict, numbers, c.Why))
	for _, v := range c.Violations {
		b.printf("  - %s: %s\n", v.Title(), v.Text)
	}
	item("durable", d.Verdict, describeDurability(d))
	for _, l := range d.Lost {
		b.printf("  - lost: %s\n", l.Text)
	}
	for _, c := range otherChecks(r) {
		item(c.name, c.verdict, c.why)
		printOutputMarkdown(b, c.output)
	}
	printTimelineMarkdown(b, r)
	printPhasesMarkdown(b, r)
	b.WriteString("\n## Testbed\n\n")
	item("load", r.Load.Verdict, formatCheckDetails(r.Load.Verdict, describeLoad(r.Load), r.Load.Why))
	printOutputMarkdown(b, r.Load.Output)
	item("host", r.Host.Noise, formatCheckDetails(r.Host.Noise, describeHost(r.Host), r.Host.Why))
	if o := r.Overhead; o != nil {
		b.printf("- overhead: %s (%s)\n", DescribeOverhead(*o), DescribeOverheadParts(*o))
	}
	if r.Wire.Frames > 0 {
		b.printf("- link emulator (wire): %s\n", describeLinkEmulator(r.Wire))
	}
	if HasOperations(r) {
		b.printf("- leader changes: %d\n", r.LeaderChanges)
	}
	if r.Downstream != nil {
		b.printf("- cache: %s\n", describeDownstream(*r.Downstream))
	}
	_, err := w.Write(truncatePage(b.Bytes(), maxSummaryBytes))
	return err
}

func printFailedNodesMarkdown(b *printer, nodes []run.FailedNode) {
	for _, n := range nodes {
		b.printf("\n## Node %s %s\n", n.Node, n.State)
		if n.FirstError != "" {
			b.printf("\nFirst error: %s\n", n.FirstError)
		}
		if n.Log != "" {
			b.printf("\nLog: %s\n", n.Log)
		}
		if len(n.LogTail) > 0 {
			b.WriteString("\n" + escape.MarkdownBlock(strings.Join(n.LogTail, "\n")))
		}
	}
}

func printPhasesMarkdown(b *printer, r run.Result) {
	if !HasOperations(r) {
		return
	}
	note := "Latency is measured from when an operation was due"
	if origin := r.Load.Origin(); origin != "" {
		note = "Source: " + origin
	}
	defer b.printf("\n%s.\n", strings.Join(append([]string{note}, LatencyTableNotes(r)...), "; "))
	if !r.Load.PerRequest() {
		printMeanLatenciesMarkdown(b, r.Phases)
		return
	}
	printReadsAndWritesMarkdown(b, r)
	b.WriteString("\n## Phases\n\n")
	b.WriteString("| phase | op | rate/s | p50 | p90 | p99 | p99.9 | max | ops | fail | unknown | late |\n")
	b.WriteString("|---|---|---|---|---|---|---|---|---|---|---|---|\n")
	for _, p := range r.Phases {
		for _, row := range phaseRows(p) {
			o := row.Ops
			q := row.Response
			fails := FormatIfMeasured(o, o.Fail)
			if o.Aborts > 0 {
				fails += fmt.Sprintf(" (and %d aborted)", o.Aborts)
			}
			b.printf("| %s | %s | %s |", p.Name, row.name, FormatIfMeasured(o, o.Rate))
			for _, ns := range []int64{q.P50, q.P90, q.P99, q.P999, q.Max} {
				b.printf(" %s |", FormatPercentile(o, ns))
			}
			b.printf(" %s | %s | %s | %d |\n",
				FormatIfMeasured(o, o.All()), fails, FormatIfMeasured(o, o.Unknown), o.Late)
		}
	}
}

// printReadsAndWritesMarkdown prints the latency of reads and of writes in each phase and during each entry of the
// timeline, if the load has both.
func printReadsAndWritesMarkdown(b *printer, r run.Result) {
	rows := (&shortReport{result: r}).latencyRows()
	if !hasReadsAndWrites(r) {
		return
	}
	b.WriteString("\n## Latency\n\n| | ok/s | read p50 | read p99 | write p50 | write p99 | errors |\n")
	b.WriteString("|---|---|---|---|---|---|---|\n")
	for _, row := range rows {
		b.printf("| %s | %.0f | %s | %s | %s | %s | %d |\n", row.name, row.Throughput(),
			FormatQuantile(row.Reads, row.Reads.P50), FormatQuantile(row.Reads, row.Reads.P99),
			FormatQuantile(row.Writes, row.Writes.P50), FormatQuantile(row.Writes, row.Writes.P99), row.Errors())
	}
}

// truncatePage truncates a page to at most n bytes at the end of a line, and appends a note that it was truncated.
func truncatePage(b []byte, n int) []byte {
	const note = "\n(truncated; the full result is in result.json)\n"
	if len(b) <= n {
		return b
	}
	b = b[:n-len(note)]
	return append(b[:bytes.LastIndexByte(b, '\n')+1], note...)
}

// WriteReports writes result.json, summary.md, junit.xml and the diagrams of violations into a run's directory.
func WriteReports(dir string, fsys fs.FS, r run.Result) error {
	if err := run.WriteResult(dir, r); err != nil {
		return fmt.Errorf("write %s: %w", run.ResultFile, err)
	}
	for _, f := range []struct {
		name  string
		write func(io.Writer, fs.FS, run.Result) error
	}{{run.SummaryFile, WriteMarkdownSummary}, {run.JUnitFile, WriteJUnit}} {
		var b bytes.Buffer
		if err := f.write(&b, fsys, r); err != nil {
			return fmt.Errorf("make %s: %w", f.name, err)
		}
		if err := run.WriteFile(filepath.Join(dir, f.name), b.Bytes()); err != nil {
			return fmt.Errorf("write %s: %w", f.name, err)
		}
	}
	if err := run.CheckInsideDir(dir, run.ViolationsDir); err != nil {
		return err
	}
	if err := writeViolations(filepath.Join(dir, run.ViolationsDir), r); err != nil {
		return fmt.Errorf("draw violations: %w", err)
	}
	return nil
}
