package text

import (
	"cmp"
	"fmt"
	"io"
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
	if d.Answer == run.NotChecked && !strings.HasPrefix(text, notCheckedLabel) {
		return strings.TrimSuffix(notCheckedLabel+": "+text, ": ")
	}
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

// BottleneckLines returns the sentence about a run's bottleneck as a one-element list, or nil if the run has no
// bottleneck.
func BottleneckLines(d run.Diagnosis) []string {
	if d.Bottleneck == nil || d.Answer == run.NotChecked {
		return nil
	}
	return []string{d.Bottleneck.Text}
}

// Diagnosis prints the diagnosis of a run's slowdowns, with its evidence, as terminal text.
func (t Terminal) Diagnosis(w io.Writer, d run.Diagnosis) error {
	b := t.newPrinter()
	if why := cmp.Or(SummarizeDiagnosis(d), d.Text); len(d.Slow) == 0 && why != "" {
		b.printf("%s\n", why)
	}
	for i, t := range d.Slow {
		if i > 0 {
			b.WriteByte('\n')
		}
		b.printf("%s to %s  %s\n", FormatRunTime(t.Start), FormatRunTime(t.End), t.Text)
		for _, s := range t.Suspects {
			printSuspectedCause(b, t, s)
		}
		if len(t.Felt) > 0 {
			b.WriteString("  client impact\n")
			for _, f := range t.Felt {
				before := ""
				if f.Before > 0 {
					before = FormatQuantity(f.Before, f.Unit) + " → "
				}
				b.printf("    %-12s %s%s\n", f.What, before, FormatQuantity(f.Now, f.Unit))
			}
		}
		if len(t.RuledOut) > 0 {
			b.WriteString("  ruled out\n")
			for _, r := range t.RuledOut {
				b.printf("    %-14s %s\n", r.Culprit, r.Because)
			}
		}
	}
	if x := d.Bottleneck; x != nil {
		if b.Len() > 0 {
			b.WriteByte('\n')
		}
		b.printf("Bottleneck: %s\n", RoundMeasurements(x.Text))
		printEvidence(b, "  ", x.Node, x.Evidence, x.Remedy, x.Command)
	}
	if len(d.Accounts) > 0 {
		printLatencyBreakdown(b, d.Accounts)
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

// printSuspectedCause prints one suspected cause of the slowdown t, with its evidence and remedy.
func printSuspectedCause(b *printer, t run.SlowTime, s run.Suspect) {
	role := ""
	if s.Role != "" && s.Role != s.Node {
		role = " (" + s.Role + ")"
	}
	share := ""
	explains := ""
	switch {
	case s.Share == nil:
	case t.Answer == run.AnswerSeveralCauses:
		share = fmt.Sprintf(", %s %% of the slowdown", quantity.ThreeDigits(100**s.Share))
	case t.Answer == run.AnswerSingleCause:
		explains = fmt.Sprintf("; it explains %s %% of the added latency", quantity.ThreeDigits(100**s.Share))
	}
	b.printf("  %s on %s%s since %s%s, confidence %.2f%s\n",
		s.Culprit, s.Node, role, FormatRunTime(s.Onset), share, s.Confidence, explains)
	printEvidence(b, "    ", s.Node, s.Evidence, s.Remedy, s.Command)
}

// printEvidence prints the evidence about a node, then the remedy and the command to run in production.
func printEvidence(b *printer, indent, node string, all []string, remedy, command string) {
	for _, e := range all {
		b.printf("%s%s\n", indent, strings.TrimPrefix(e, node+": "))
	}
	if remedy != "" {
		b.printf("%sremedy: %s\n%sin production: %s\n", indent, remedy, indent, command)
	}
}
