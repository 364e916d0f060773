package compare

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"brownout/internal/escape"
	"brownout/internal/report/ci"
	"brownout/internal/run"
)

// JUnit writes the report as JUnit XML, with one test case for each compared metric and one for the verdict. As in a
// single run's report, a failed gate is a failure and an inconclusive result is an error. In a comparison of two stored
// runs, each metric is a skipped case.
func (r *Report) JUnit(w io.Writer) error {
	suite := ci.Suite{Name: "brownout.compare." + escape.SingleLine(r.name)}
	for _, c := range r.ciCases {
		suite.Add(ci.Case{Name: c.name, Verdict: c.verdict, Message: c.text, Output: c.text})
	}
	return ci.WriteSuites(w, suite)
}

// GitHub writes GitHub Actions annotations: errors for failed gates and violations, warnings for inconclusive results
// and for regressions without a gate.
func (r *Report) GitHub(w io.Writer) error {
	var annotations []ci.Annotation
	for _, c := range r.ciCases {
		if c.name == "verdict" && slices.ContainsFunc(r.ciCases, c.duplicates) {
			continue
		}
		failed := c.verdict == run.Fail || c.verdict == run.Violation
		if failed || c.verdict == run.Inconclusive || c.warn {
			annotations = append(annotations,
				ci.Annotation{IsError: failed, Title: "brownout compare: " + r.name, Text: c.name + ": " + c.text})
		}
	}
	return ci.WriteAnnotations(w, annotations)
}

// maxStepSummaryBytes is the size above which GitHub Actions drops a step summary.
const maxStepSummaryBytes = 1 << 20

// StepSummary writes the report as Markdown for a GitHub Actions step summary. currentSize is the size in bytes that
// the summary already has. If the report would exceed GitHub's size limit, StepSummary omits the tables, or writes
// nothing.
func (r *Report) StepSummary(w io.Writer, currentSize int64) error {
	var b strings.Builder
	md := escape.Markdown
	fmt.Fprintf(&b, "## brownout compare: %s\n\n**%s**\n\n- a: %s\n- b: %s\n\n",
		md(r.name), md(r.conclusion()), md(r.sides[0]), md(r.sides[1]))
	head := b.Len()
	line := func(cells []string) {
		for _, c := range cells {
			fmt.Fprintf(&b, "| %s ", md(c))
		}
		b.WriteString("|\n")
	}
	for _, t := range r.tables {
		if len(t.Rows) == 0 {
			continue
		}
		fmt.Fprintf(&b, "### %s\n\n", t.Title)
		line(t.Columns)
		for i := range t.Columns {
			b.WriteString(map[bool]string{false: "|---", true: "|--:"}[t.Numeric(i)])
		}
		b.WriteString("|\n")
		for _, row := range t.Rows {
			line(row.Cells)
		}
		fmt.Fprintf(&b, "\n%s\n\n", md(t.Legend))
	}
	for _, note := range r.notes {
		fmt.Fprintf(&b, "- %s\n", md(note))
	}
	b.WriteString("\n")
	for _, n := range []int{b.Len(), head} {
		if currentSize+int64(n) <= maxStepSummaryBytes {
			_, err := io.WriteString(w, b.String()[:n])
			return err
		}
	}
	return nil
}

// duplicates reports whether c, the test case of the overall verdict, only repeats metricCase, the test case of one
// metric. That metric already has its own annotation.
func (c ciCase) duplicates(metricCase ciCase) bool {
	return metricCase.verdict == c.verdict && c.text == metricCase.name+": "+metricCase.text
}
