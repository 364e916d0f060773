package text

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"brownout/internal/escape"
	"brownout/internal/report/ci"
	"brownout/internal/run"
)

// WriteJUnit writes a result as JUnit XML. It writes one test case for each expectation, for linearizability, for
// durability, for each fault's verification, and for the run as a whole.
//
// A missed expectation is a failure. An inconclusive expectation is an error. A history check that had no data is
// skipped, and the test case "verdict" has the run's outcome.
//
// Class and name are unique among the runs in one directory. CI systems keep only one of two duplicate test cases, and
// it may not be the one that failed.
func WriteJUnit(w io.Writer, _ fs.FS, r run.Result) error { return ci.WriteSuite(w, newJUnitSuite(r)) }

// junitClassName returns the JUnit class name of a run. It includes the run's number, so that runs of the same scenario
// in one directory have different names.
func junitClassName(scenario string, number int) string {
	scenario = escape.SingleLine(scenario)
	if number > 1 {
		return fmt.Sprintf("brownout.%s.%d", scenario, number)
	}
	return "brownout." + scenario
}

// verdictSkipped is the verdict of a test case that had nothing to check.
const verdictSkipped run.Verdict = run.NotChecked

func newJUnitSuite(r run.Result) ci.Suite {
	r = MarkSkippedChecks(r)
	s := ci.Suite{Name: junitClassName(r.Scenario, r.Number)}
	out := VerdictNotes(r)
	out = append(out, openQuestions(r)...)
	for _, line := range RecoveryLines(r.Recovery) {
		out = append(out, "recovery: "+line)
	}
	for _, line := range DiagnosisLines(r) {
		out = append(out, "diagnosis: "+line)
	}
	s.Output = escape.NonGraphic(strings.Join(out, "\n"))
	add := func(name string, v run.Verdict, kind, message, details string) {
		if v == verdictSkipped {
			message = joinNonEmpty(": ", notCheckedLabel, message)
		}
		s.Add(ci.Case{Name: name, Verdict: v, Message: message, Type: kind, Details: details})
	}
	for _, e := range r.Expectations {
		add("expect: "+e.Text, e.Verdict, string(e.Verdict), cmp.Or(e.Why, FormatObserved(e)),
			strings.TrimSpace(FormatObserved(e)+"\n"+ExpectationPosition(e)))
	}
	var conflicts []string
	for _, v := range r.Consistency.Violations {
		conflicts = append(conflicts, v.Title()+": "+v.Text)
	}
	var lost []string
	for _, l := range r.Durability.Lost {
		lost = append(lost, l.Text)
	}
	if c, d := r.Consistency, r.Durability; !hasOnlyWorkloadChecks(r) {
		add("history: linearizable", historyCheckVerdict(c.Verdict), c.Verdict, c.Why, strings.Join(conflicts, "\n"))
		add("history: no acknowledged write is lost", historyCheckVerdict(d.Verdict), d.Verdict, d.Why,
			strings.Join(lost, "\n"))
	}
	for _, c := range r.Checks {
		add("history: "+c.Name, c.Verdict, string(c.Verdict), c.Why, strings.Join(c.Output, "\n"))
	}
	for _, section := range timelineSections(r) {
		for _, e := range section.entries {
			verdict := run.Inconclusive
			if e.isVerified() {
				verdict = run.Pass
			}
			kind := strings.Replace(e.kind, "fault", "dose", 1) // CI systems have stored this type
			message := joinNonEmpty(": ", e.timing, e.notes[0])
			add(e.kind+": "+e.name, verdict, kind, message, joinNonEmpty("\n", e.details...))
		}
	}
	add("verdict", r.Verdict, string(r.Verdict), r.Why, verdictCaseBody(r))
	var end int64
	for _, p := range r.Phases {
		end = max(end, p.End)
	}
	s.Seconds = fmt.Sprintf("%.3f", float64(end)/1e9)
	return s
}

// openQuestions returns the undecided checks that have no test case, since they do not decide the verdict.
func openQuestions(r run.Result) (lines []string) {
	if r.Failovers != nil {
		lines = append(lines, r.Failovers.String())
	}

	for _, u := range r.Unclaimed {
		lines = append(lines, u.Check+" "+verdictUnclaimed+": "+u.Text)
	}

	r.Checks = nil
	r.Unclaimed = nil
	for _, c := range otherChecks(r) {
		if c.verdict == "unknown" || c.verdict == "stalled" {
			lines = append(lines, c.name+" "+c.verdict+": "+c.why)
		}
	}
	return lines
}

// verdictCaseBody returns the body of the test case "verdict": the notes, the story, and the end of each failed
// node's log.
func verdictCaseBody(r run.Result) string {
	lines := VerdictNotes(r)
	if r.Story != nil {
		lines = append(lines, storyAsText(r)+"Next       "+NextStepAdvice(r))
	}
	for _, n := range r.FailedNodes {
		lines = append(lines, n.Node+" "+n.State)
		if n.FirstError != "" {
			lines = append(lines, "first error: "+n.FirstError)
		}
		if n.Log != "" {
			lines = append(lines, "log: "+n.Log)
		}
		for _, line := range n.LogTail {
			lines = append(lines, "| "+line)
		}
	}
	return strings.Join(lines, "\n")
}

// historyCheckVerdict maps the result of a linearizability or durability check to the verdict of its test case.
func historyCheckVerdict(word string) run.Verdict {
	switch word {
	case "ok":
		return run.Pass
	case "illegal", "lost":
		return run.Fail
	case run.NotChecked:
		return verdictSkipped
	}
	return run.Inconclusive
}
