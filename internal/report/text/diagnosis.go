package text

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Why returns a one-sentence diagnosis of what slowed a run's clients, or "" if there is no diagnosis.
func Why(d run.Diagnosis) string {
	if d.Answer == "" {
		return ""
	}
	text := d.Text
	if d.Answer == run.NotChecked && !strings.HasPrefix(text, notChecked) {
		return strings.TrimSuffix(notChecked+": "+text, ": ")
	}
	slow := 0
	for _, t := range d.Slow {
		if t.Answer != run.Hidden {
			slow++
		}
	}
	if slow > 1 {
		text += fmt.Sprintf(" (worst of %d slowdowns)", slow)
	}
	return text
}

// Diagnosis prints a diagnosis with its evidence for a terminal.
func (t Terminal) Diagnosis(w io.Writer, d run.Diagnosis) error {
	b := t.printer()
	if len(d.Slow) == 0 {
		b.printf("%s\n", cmp.Or(Why(d), d.Text))
	}
	for i, t := range d.Slow {
		if i > 0 {
			b.WriteByte('\n')
		}
		b.printf("%s to %s  %s\n", quantity.At(t.Start), quantity.At(t.End), t.Text)
		for _, s := range t.Suspects {
			suspect(b, t, s)
		}
		if len(t.Felt) > 0 {
			b.WriteString("  client impact\n")
			for _, f := range t.Felt {
				b.printf("    %-12s %s → %s\n", f.What, Quantity(f.Before, f.Unit), Quantity(f.Now, f.Unit))
			}
		}
		if len(t.RuledOut) > 0 {
			b.WriteString("  ruled out\n")
			for _, r := range t.RuledOut {
				b.printf("    %-14s %s\n", r.Culprit, r.Because)
			}
		}
	}
	for _, m := range d.Missing {
		b.printf("\nNot available: %s\n", m)
	}
	return b.show(w)
}

func suspect(b *printer, t run.SlowTime, s run.Suspect) {
	role := ""
	if s.Role != "" {
		role = " (" + s.Role + ")"
	}
	share, explains := "", ""
	switch {
	case s.Share == nil:
	case t.Answer == run.Several:
		share = fmt.Sprintf(", %s %% of the slowdown", quantity.Digits(100**s.Share))
	case t.Answer == run.Named:
		explains = fmt.Sprintf("; it explains %s %% of the added latency", quantity.Digits(100**s.Share))
	}
	b.printf("  %s on %s%s since %s%s, confidence %.2f%s\n",
		s.Culprit, s.Node, role, quantity.At(s.Onset), share, s.Confidence, explains)
	for _, e := range s.Evidence {
		b.printf("    %s\n", strings.TrimPrefix(e, s.Node+": "))
	}
}
