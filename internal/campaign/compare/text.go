package compare

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"brownout/internal/escape"
	"brownout/internal/run"
)

// Text returns the answer as a phrase.
func (a Answer) Text() string {
	switch a.Finding {
	case More, Less:
		return fmt.Sprintf("%s from a to b (%s)", signed(a.Change), a.interval())
	case Same:
		return fmt.Sprintf("no difference larger than %.2g %%", max(-*a.Low, *a.High))
	case Kept:
		return fmt.Sprintf("passed: %s (%s)", signed(a.Change), a.interval())
	case Broken:
		return fmt.Sprintf("failed: %s (%s)", signed(a.Change), a.interval())
	}
	switch {
	case a.Withheld != "":
		return "inconclusive: " + a.Withheld
	case a.Pairs == 0:
		return "inconclusive: " + a.Why
	case a.Low == nil || a.High == nil:
		return "inconclusive: one pair gives no confidence interval"
	case a.Needed == 1:
		return fmt.Sprintf("inconclusive (%s); needs about 1 more pair", a.interval())
	case a.Needed == 0:
		return fmt.Sprintf("inconclusive (%s); too close to the limit for 1000 more pairs to decide", a.interval())
	}
	return fmt.Sprintf("inconclusive (%s); needs about %d more pairs", a.interval(), a.Needed)
}

func (a Answer) interval() string { return signed(a.Low) + " to " + signed(a.High) }

func signed(v *float64) string {
	switch {
	case v == nil:
		return "?"
	case *v > 1000:
		return "more than +1000 %"
	case *v > -10 && *v < 10:
		return fmt.Sprintf("%+.1f %%", *v)
	}
	return fmt.Sprintf("%+.0f %%", *v)
}

// Text prints an experiment as text.
func Text(w io.Writer, e *Experiment) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "%s\t%s\n\n", strings.ToUpper(string(e.Verdict)), escape.Line(e.Why))
	fmt.Fprintf(table, "a  %s\nb  %s\n\n", of(e.A), of(e.B))
	for _, a := range e.Answers {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", a.Question, a.A, a.B, escape.Line(a.Text()))
	}
	fmt.Fprintf(table, "\n%d pairs of runs; joint confidence level %g %%\n", len(e.Pairs), 100-100*e.Risk)
	fmt.Fprintln(table, "\nOther metrics (95 % confidence intervals):")
	for _, a := range e.Details {
		switch {
		case a.Withheld != "" || a.Pairs == 0:
			fmt.Fprintf(table, "%s\t-\t-\t%s\n", a.Question, escape.Line(cmp.Or(a.Withheld, a.Why)))
		case a.Low != nil:
			fmt.Fprintf(table, "%s\t%s\t%s\t%s (%s)\n", a.Question, a.A, a.B, signed(a.Change), a.interval())
		default:
			fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", a.Question, a.A, a.B, signed(a.Change))
		}
	}
	if err := table.Flush(); err != nil {
		return err
	}
	var odd []Arm
	for _, p := range e.Pairs {
		odd = append(odd, p.A, p.B)
	}
	odd = slices.DeleteFunc(odd, func(a Arm) bool { return a.Verdict == run.Pass })
	if len(odd) > 0 {
		fmt.Fprintf(w, "\n%d of %d runs did not pass on their own:\n", len(odd), 2*len(e.Pairs))
	}
	for i, a := range odd {
		if i == 5 {
			fmt.Fprintf(w, "  and %d more\n", len(odd)-i)
			break
		}
		fmt.Fprintf(w, "  %s  %s: %s\n", escape.Line(a.Dir), a.Verdict, escape.Line(a.Why))
	}
	return nil
}

func of(set []string) string {
	if len(set) == 0 {
		return "the unchanged scenario"
	}
	return escape.Line(strings.Join(set, ", "))
}
