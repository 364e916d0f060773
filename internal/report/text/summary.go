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

// WriteMarkdownSummary writes a result as Markdown. It has the sections of --details, with the findings first.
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

	if r.Story != nil {
		b.WriteString(escape.MarkdownBlock(storyAsText(r)) + "\n")
	}
	for _, f := range conclusions(r, NextStepAdvice(r), "") {
		b.printf("%s: %s.\n\n", f.label, strings.TrimSuffix(f.text, "."))
	}
	b.printf("%s, run %s, exit code %d.\n", describeTarget(r), r.Run, r.ExitCode)
	if r.Reproduce != "" {
		b.WriteString("\nReproduce:\n\n" + escape.MarkdownBlock(r.Reproduce))
	}
	if hasCoverage(runDir) {
		b.printf("\nThe coverage of the nodes is in %s/.\n", gocover.Dir)
	}

	for _, printSection := range []func(*printer, run.Result){
		printFailedNodes, printExpectations, printHistory, printTimelineDetails, printLatencyDetails, printTestbed,
	} {
		printSection(b, r)
	}
	_, err := w.Write(truncatePage(b.Bytes(), maxSummaryBytes))
	return err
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
