package text

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Diagnosis prints the diagnosis of a run or of inspected processes, with its evidence, as terminal text.
func (t Terminal) Diagnosis(w io.Writer, d run.Diagnosis) error {
	b := t.newPrinter()
	causes := causePrinter{printer: b, remedyOwners: map[run.Remedy]string{}}
	isInspection := len(d.Slow) == 0 && (len(d.Suspects) > 0 || d.Table != nil)
	if len(d.Slow) == 0 && d.Text != "" {
		b.printf("%s\n", d.Text)
	}
	for _, group := range GroupSlowdowns(d) {
		causes.printSlowdown(group)
	}
	if isInspection {
		causes.printInspection(d)
	} else if bottleneck := DistinctBottleneck(d); bottleneck != nil {
		causes.printBottleneck(*bottleneck)
	}
	if len(d.Accounts) > 0 {
		switch {
		case d.Table != nil:
			printSlowestRequests(b, d.Accounts[0])
		case !slices.ContainsFunc(d.Slow, func(t run.SlowTime) bool { return t.Table != nil }):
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

// printSlowdown prints a slowdown's client impact, its table and its causes, the largest first. It then lists the other
// slowdowns that have the same causes.
func (p causePrinter) printSlowdown(group SlowdownGroup) {
	t := group.SlowTime
	p.startParagraph()
	p.printf("Client impact, %s to %s\n", FormatRunTime(t.Start), FormatRunTime(t.End))
	for _, f := range t.Felt {
		p.printf("  %-12s %s\n", f.What, FormatImpact(f))
	}

	p.printTable(TableTitle(t), t.Table)
	p.printCauses(t)
	if len(t.Suspects) == 0 {
		p.printf("Cause: %s\n", UnknownCause)
	}

	if len(t.RuledOut) > 0 {
		p.WriteString("Ruled out\n")
	}
	for _, r := range t.RuledOut {
		p.printf("  %-14s %s\n", r.Culprit, r.Because)
	}
	if len(group.Repeats) > 0 {
		p.WriteString("Other slowdowns with the same cause\n")
	}
	for _, repeat := range group.Repeats {
		p.printf("  %s\n", DescribeRepeat(repeat))
	}
}

// UnknownCause stands for the cause of a slowdown that has no suspect.
const UnknownCause = "unknown, no measurement explains it"

func (p causePrinter) printCauses(t run.SlowTime) {
	for _, s := range t.Suspects {
		p.printf("Cause: %s%s\n", s.Describe(), QualifySuspect(t, s))
		p.printEvidence(s)
	}
}

// printTable prints how the time of requests divides.
func (p causePrinter) printTable(title string, rows []run.Row) {
	if len(rows) == 0 {
		return
	}
	siteWidth, requestsWidth := 0, 0
	for _, r := range rows {
		siteWidth = max(siteWidth, len(DescribeRowSite(r)))
		requestsWidth = max(requestsWidth, len(DescribeRowRequests(r)))
	}

	p.printf("%s\n", title)
	for _, r := range rows {
		p.printf("  %-*s  %-*s %7s %4s\n", siteWidth, DescribeRowSite(r), requestsWidth, DescribeRowRequests(r),
			quantity.Time(int64(r.NS)), FormatRowShare(r))
		if r.WaitsFor() != "" && (r.Culprit != "" || r.MayBeLongPoll) {
			p.printf("    waiting for %s\n", r.WaitsFor())
		}
	}
}

// FormatRowShare formats a row's share. Long polls may have none.
func FormatRowShare(r run.Row) string {
	if r.MayBeLongPoll && r.Share == 0 {
		return "–"
	}
	return fmt.Sprintf("%.0f%%", 100*r.Share)
}

const wholeTimeTitle = "Mean time of a request (no baseline)"

// TableTitle says what the times in a slowdown's table are.
func TableTitle(t run.SlowTime) string {
	if HasBaseline(t) {
		return "Mean time added to a request"
	}
	return wholeTimeTitle
}

// DescribeRowSite names the state of a row and its node or link, as in "network n1 to n2". It adds the name under which
// the row is a cause, if that differs.
func DescribeRowSite(r run.Row) string {
	site := stateName(r.State) + withLabel(" ", r.Node) + withLabel(" to ", r.Peer)
	if r.Culprit == string(r.State) {
		return site
	}
	return site + inParentheses(r.Culprit)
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
	p.startParagraph()
	if len(d.Accounts) > 0 && d.Accounts[0].Latency > 0 {
		p.printf("Client impact\n  mean  %s\n", quantity.Time(int64(d.Accounts[0].Latency)))
	}
	p.printTable(wholeTimeTitle, d.Table)

	var printed []string
	whole := run.SlowTime{Table: d.Table, Suspects: d.Suspects}
	for _, s := range d.Suspects {
		whole.Start = max(whole.Start, s.Onset)
		printed = append(printed, s.Evidence...)
	}
	p.printCauses(whole)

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
	p.printEvidence(BottleneckAsSuspect(b))
}

// printEvidence prints the evidence for a cause, then the remedy and the command to run in production.
func (p causePrinter) printEvidence(s run.Suspect) {
	for _, line := range s.Evidence {
		p.printf("  %s\n", strings.TrimPrefix(line, s.Node+": "))
	}
	if s.Remedy == "" {
		return
	}
	remedy := run.Remedy{Action: s.Remedy, Command: s.Command}
	if owner, isPrinted := p.remedyOwners[remedy]; isPrinted {
		p.printf("  remedy: as for %s, above\n", owner)
		return
	}
	p.remedyOwners[remedy] = run.Suspect{Culprit: s.Culprit, Node: s.Node, Shared: s.Shared}.Describe()
	p.printf("  remedy: %s\n", s.Remedy)
	if s.Command != "" {
		p.printf("  in production: %s\n", s.Command)
	}
}
