// Package ci writes the formats that CI systems read: JUnit XML and the annotations of GitHub Actions.
package ci

import (
	"encoding/xml"
	"fmt"
	"io"
	"strings"

	"brownout/internal/escape"
	"brownout/internal/run"
)

// A Suite is a JUnit test suite. [Suite.Add] adds its cases and keeps the counts.
type Suite struct {
	XMLName  xml.Name `xml:"testsuite"`
	Name     string   `xml:"name,attr"` // also the class name of each case
	Tests    int      `xml:"tests,attr"`
	Failures int      `xml:"failures,attr"`
	Errors   int      `xml:"errors,attr"`
	Skipped  int      `xml:"skipped,attr"`
	Seconds  string   `xml:"time,attr,omitempty"`
	Cases    []testCase
	Output   string `xml:"system-out,omitempty"`

	nameCounts map[string]int // number of cases that were added under each name
}

// A Case is the outcome of one test case.
type Case struct {
	Name    string
	Verdict run.Verdict
	// Message, Type and Details describe a case that did not pass. A skipped case shows only Message.
	Message, Type, Details string
	Output                 string // shown for any verdict
}

// text begins with the message, because GitLab shows only the text of an element that has both.
func (c Case) text() string {
	if strings.HasPrefix(c.Details, c.Message) {
		return c.Details
	}
	return strings.TrimSuffix(c.Message+"\n"+c.Details, "\n")
}

// A testCase is the XML element for a [Case].
type testCase struct {
	XMLName xml.Name `xml:"testcase"`
	Class   string   `xml:"classname,attr"`
	Name    string   `xml:"name,attr"`
	Failure *problem `xml:"failure"`
	Error   *problem `xml:"error"`
	Skipped *problem `xml:"skipped"`
	Output  string   `xml:"system-out,omitempty"`
}

// A problem is the XML element that says why a test case did not pass.
type problem struct {
	Message string `xml:"message,attr"`
	Type    string `xml:"type,attr,omitempty"`
	Details string `xml:",chardata"`
}

// Add adds a test case. An inconclusive case is an error, not a skip, because CI systems count skips as green. A
// repeated name gets a number, because CI systems keep only one of two cases with the same name.
func (s *Suite) Add(c Case) {
	added := testCase{Class: s.Name, Name: escape.SingleLine(c.Name), Output: escape.NonGraphic(c.Output)}
	if s.nameCounts == nil {
		s.nameCounts = map[string]int{}
	}
	s.nameCounts[added.Name]++
	if n := s.nameCounts[added.Name]; n > 1 {
		added.Name += fmt.Sprintf(" (%d)", n)
	}
	p := &problem{Message: escape.NonGraphic(c.Message), Type: c.Type, Details: escape.NonGraphic(c.text())}
	switch c.Verdict {
	case run.Pass:
	case run.NotChecked:
		added.Skipped = &problem{Message: p.Message}
		s.Skipped++
	case run.Inconclusive:
		added.Error = p
		s.Errors++
	default:
		added.Failure = p
		s.Failures++
	}
	s.Cases = append(s.Cases, added)
	s.Tests++
}

// JUnitMarks tell the JUnit file of a run, a suite or a comparison from a user's file. The second is a suite without
// runs.
var JUnitMarks = []string{`<testsuite name="brownout.`, "<testsuites></testsuites>"}

// WriteSuite writes a JUnit document whose root is one suite.
func WriteSuite(w io.Writer, s Suite) error { return writeXML(w, s) }

// WriteSuites writes a JUnit document whose root is a list of suites.
func WriteSuites(w io.Writer, suites ...Suite) error {
	return writeXML(w, struct {
		XMLName xml.Name `xml:"testsuites"`
		Suites  []Suite
	}{Suites: suites})
}

func writeXML(w io.Writer, root any) error {
	b, err := xml.MarshalIndent(root, "", "  ")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, "%s%s\n", xml.Header, b)
	return err
}
