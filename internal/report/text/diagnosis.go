package text

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// SummarizeDiagnosis returns a one-sentence diagnosis of what slowed a run's clients, or "" if there is no diagnosis.
func SummarizeDiagnosis(d run.Diagnosis) string {
	if d.Answer == "" {
		return ""
	}
	text := d.Text
	slow := 0
	for _, t := range d.Slow {
		if t.Answer != run.AnswerNoClientImpact {
			slow++
		}
	}
	if slow > 1 {
		text += fmt.Sprintf(" (worst of %d slowdowns)", slow)
	}
	return text
}

// BottleneckLines returns the sentence about a run's bottleneck as a one-element list. It returns nil if the run has no
// bottleneck, or if [SummarizeDiagnosis] already names it.
func BottleneckLines(d run.Diagnosis) []string {
	if DistinctBottleneck(d) == nil || d.Answer == run.NotChecked {
		return nil
	}
	return []string{d.Bottleneck.Text}
}

// Diagnosis prints the diagnosis of a run or of inspected processes, with its evidence, as terminal text.
func (t Terminal) Diagnosis(w io.Writer, d run.Diagnosis) error {
	b := t.newPrinter()
	causes := causePrinter{printer: b, remedyOwners: map[run.Remedy]string{}}
	if why := cmp.Or(SummarizeDiagnosis(d), d.Text); len(d.Slow) == 0 && why != "" {
		b.printf("%s\n", why)
	}
	for _, group := range GroupSlowdowns(d) {
		causes.printSlowdown(group)
	}
	if len(d.Slow) == 0 && len(d.Suspects) > 0 {
		causes.printInspection(d)
	} else if bottleneck := DistinctBottleneck(d); bottleneck != nil {
		causes.printBottleneck(*bottleneck)
	}
	if len(d.Accounts) > 0 {
		if !slices.ContainsFunc(d.Slow, func(t run.SlowTime) bool { return t.Table != nil }) {
			printLatencyBreakdown(b, d.Accounts)
		}
		printCallGraph(b, d.Graph)
		printThreadTime(b, d.Accounts[0])
		printLinks(b, d.Accounts[0])
	}
	switch d.Method {
	case run.MethodRequestTracing:
		b.WriteString("\nMethod: requests, timed in the kernel\n")
	case run.MethodNodeMetrics:
		b.printf("\nMethod: meters, because %s\n", d.MethodWhy)
	}
	for _, m := range d.Missing {
		b.printf("\nNot available: %s\n", m)
	}
	return b.writeWrapped(w)
}

// A causePrinter prints the causes that a diagnosis names. It prints each remedy only once.
type causePrinter struct {
	*printer
	// remedyOwners maps each remedy that has been printed to the cause under which it appears.
	remedyOwners map[run.Remedy]string
}

// startParagraph writes an empty line, unless nothing has been printed yet.
func (p causePrinter) startParagraph() {
	if p.Len() > 0 {
		p.WriteByte('\n')
	}
}

// printSlowdown prints a slowdown with its causes, and lists the other slowdowns that have the same causes.
func (p causePrinter) printSlowdown(group SlowdownGroup) {
	t := group.SlowTime
	p.startParagraph()
	p.printf("%s to %s  ", FormatRunTime(t.Start), FormatRunTime(t.End))
	indent := "  "
	switch {
	case len(t.Suspects) == 0, t.Answer == run.AnswerUnexplained:
		p.printf("%s\n", t.Text)
	case len(t.Suspects) > 1:
		p.printf("%d causes\n", len(t.Suspects))
	default: // The only cause continues the line of the period.
		indent = ""
	}
	for _, s := range t.Suspects {
		p.printf("%s%s%s\n", indent, DescribeSuspect(s), QualifySuspect(t, s))
		p.printEvidence(indent+"  ", s)
	}
	p.printTable(t)
	if len(t.Felt) > 0 {
		p.WriteString("  client impact\n")
	}
	for _, f := range t.Felt {
		p.printf("    %-12s %s\n", f.What, formatImpact(f))
	}
	if len(t.RuledOut) > 0 {
		p.WriteString("  ruled out\n")
	}
	for _, r := range t.RuledOut {
		p.printf("    %-14s %s\n", r.Culprit, r.Because)
	}
	if len(group.Repeats) > 0 {
		p.WriteString("  other slowdowns with the same cause\n")
	}
	for _, repeat := range group.Repeats {
		p.printf("    %s\n", DescribeRepeat(repeat))
	}
}

// printTable prints how the time that a slowdown added to requests divides, and which rows are its causes.
func (p causePrinter) printTable(t run.SlowTime) {
	if len(t.Table) == 0 {
		return
	}
	width := 0
	for _, r := range t.Table {
		width = max(width, len(DescribeRowSite(r)))
	}

	p.printf("  %s\n", TableTitle(t))
	for _, r := range t.Table {
		p.printf("    %-*s  %-14s %8s %4.0f %%%s\n", width, DescribeRowSite(r), DescribeRowRequests(r),
			quantity.Time(int64(r.NS)), 100*r.Share, withLabel("  cause: ", r.Culprit))
	}
}

// TableTitle says what the times in a slowdown's table are.
func TableTitle(t run.SlowTime) string {
	if HasBaseline(t) {
		return "mean time added to a request"
	}
	return "mean time of a request"
}

// DescribeRowSite names the state of a row and its node or link, as in "network n1 to n2".
func DescribeRowSite(r run.Row) string {
	return stateName(r.State) + withLabel(" ", r.Node) + withLabel(" to ", r.Peer)
}

// DescribeRowRequests names the requests to which a row added time, as in "writes" or "writes, tail".
func DescribeRowRequests(r run.Row) string {
	if r.InTail {
		return r.Of + ", tail"
	}
	return r.Of
}

// printInspection prints the suspected causes of a diagnosis that has no slowdowns, as that of inspected processes. The
// bottleneck is the first of these causes, so only its further evidence is printed.
func (p causePrinter) printInspection(d run.Diagnosis) {
	var printed []string
	for _, s := range d.Suspects {
		p.startParagraph()
		p.printf("%s%s\n", DescribeSuspect(s), confidenceAndShare(s, "a request's time"))
		p.printEvidence("  ", s)
		printed = append(printed, s.Evidence...)
	}
	if d.Bottleneck == nil {
		return
	}
	further := slices.DeleteFunc(slices.Clone(d.Bottleneck.Evidence),
		func(line string) bool { return slices.Contains(printed, line) })
	if len(further) > 0 {
		p.WriteString("\nAlso observed\n")
	}
	for _, line := range further {
		p.printf("  %s\n", line)
	}
}

func (p causePrinter) printBottleneck(b run.Bottleneck) {
	period := ""
	if b.Culprit != run.CulpritUnknown && b.End > b.Start {
		period = " from " + FormatRunTime(b.Start) + " to " + FormatRunTime(b.End)
		if b.NoBaseline {
			period += " (no faster period to compare)"
		}
	}
	p.startParagraph()
	p.printf("Bottleneck: %s%s\n", DescribeBottleneck(b), period)
	p.printEvidence("  ", BottleneckAsSuspect(b))
}

// printEvidence prints the evidence for a cause, then the remedy and the command to run in production.
func (p causePrinter) printEvidence(indent string, s run.Suspect) {
	for _, line := range s.Evidence {
		p.printf("%s%s\n", indent, strings.TrimPrefix(line, s.Node+": "))
	}
	if s.Remedy == "" {
		return
	}
	remedy := run.Remedy{Action: s.Remedy, Command: s.Command}
	if owner, isPrinted := p.remedyOwners[remedy]; isPrinted {
		p.printf("%sremedy: as for %s, above\n", indent, owner)
		return
	}
	p.remedyOwners[remedy] = DescribeSuspect(run.Suspect{Culprit: s.Culprit, Node: s.Node, Shared: s.Shared})
	p.printf("%sremedy: %s\n", indent, s.Remedy)
	if s.Command != "" {
		p.printf("%sin production: %s\n", indent, s.Command)
	}
}
