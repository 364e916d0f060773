package compare

import (
	"encoding/xml"
	"fmt"
	"io"
	"slices"
	"strings"

	"brownout/internal/escape"
	"brownout/internal/run"
)

// JUnit writes the report as JUnit XML, with one test case for each compared metric and one for the verdict. As in a
// single run's report, a failed gate is a failure and an inconclusive answer is an error. In a comparison of two stored
// runs, each metric is a skipped case.
func (r *Report) JUnit(w io.Writer) error {
	type outcome struct {
		XMLName xml.Name
		Message string `xml:"message,attr"`
	}
	type testCase struct {
		Class   string `xml:"classname,attr"`
		Name    string `xml:"name,attr"`
		Outcome *outcome
		Out     string `xml:"system-out"`
	}
	var all struct {
		XMLName xml.Name `xml:"testsuites"`
		Suite   struct {
			Name     string     `xml:"name,attr"`
			Tests    int        `xml:"tests,attr"`
			Failures int        `xml:"failures,attr"`
			Errors   int        `xml:"errors,attr"`
			Skipped  int        `xml:"skipped,attr"`
			Cases    []testCase `xml:"testcase"`
		} `xml:"testsuite"`
	}
	s := &all.Suite
	seen := map[string]int{}
	s.Name = "brownout.compare." + escape.Line(r.name)
	s.Tests = len(r.ciCases)
	for _, c := range r.ciCases {
		tc := testCase{Class: s.Name, Name: escape.Line(c.name), Out: escape.Visible(c.text)}
		seen[c.name]++
		if seen[c.name] > 1 { // CI systems keep only one of two cases with the same name
			tc.Name += fmt.Sprintf(" (%d)", seen[c.name])
		}
		mark := func(element string, count *int) {
			tc.Outcome = &outcome{xml.Name{Local: element}, tc.Out}
			*count++
		}
		switch c.verdict {
		case run.Pass:
		case run.NotChecked:
			mark("skipped", &s.Skipped)
		case run.Inconclusive:
			mark("error", &s.Errors)
		default:
			mark("failure", &s.Failures)
		}
		s.Cases = append(s.Cases, tc)
	}
	b, err := xml.MarshalIndent(all, "", "  ")
	if err == nil {
		_, err = fmt.Fprintf(w, "%s%s\n", xml.Header, b)
	}
	return err
}

// GitHub writes GitHub Actions annotations: errors for failed gates and violations, warnings for inconclusive answers
// and for regressions without a gate.
func (r *Report) GitHub(w io.Writer) error {
	var b strings.Builder
	for _, c := range r.ciCases {
		command := "warning"
		text := c.name + ": " + c.text
		switch {
		case c.name == "verdict" && slices.ContainsFunc(r.ciCases, c.repeatsAnswer):
			continue
		case c.verdict == run.Fail, c.verdict == run.Violation:
			command = "error"
		case c.verdict != run.Inconclusive && !c.warn:
			continue
		}
		title := escape.GitHubProperty("brownout compare: " + r.name)
		fmt.Fprintf(&b, "::%s title=%s::%s\n", command, title, escape.GitHub(text))
	}
	_, err := io.WriteString(escape.Raw(w), b.String())
	return err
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

// repeatsAnswer reports whether c, the test case of the overall verdict, only repeats the test case of one metric,
// which has its own annotation.
func (c ciCase) repeatsAnswer(answer ciCase) bool {
	return answer.verdict == c.verdict && c.text == answer.name+": "+answer.text
}
