package blindtest

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"brownout/internal/campaign/turns"
	"brownout/internal/run"
)

// Print writes what some diagnoses were worth, and what is wrong with them.
func (s *Score) Print(out io.Writer, title string) {
	fmt.Fprintf(out, "\n%s\n", title)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	rows := append(slices.Clone(run.Culprits), rowUnfelt, rowClean)
	columns := append(slices.Clone(run.Culprits), answerOther, answerNone, answerHidden, answerUnclear)
	columns = slices.DeleteFunc(columns, func(c string) bool { // those that nobody gave
		return !slices.ContainsFunc(rows, func(r string) bool { return s.Matrix[r][c] > 0 })
	})
	fmt.Fprintf(w, "was \\ named\t%s\n", strings.Join(columns, "\t"))
	for _, r := range rows {
		if len(s.Matrix[r]) == 0 {
			continue
		}
		fmt.Fprint(w, r)
		for _, c := range columns {
			n := fmt.Sprint(s.Matrix[r][c])
			if n == "0" {
				n = "."
			}
			fmt.Fprintf(w, "\t%s", n)
		}
		fmt.Fprintln(w)
	}
	_ = w.Flush()
	fmt.Fprintln(out)
	line := func(what string, v any) { fmt.Fprintf(w, "%s\t%v\n", what, v) }
	line("culprit right, single faults that were felt", s.Single.Culprit)
	line("culprit and node right", s.Single.Node)
	for _, g := range slices.Sorted(maps.Keys(s.Groups)) {
		line("  "+g, s.Groups[g].Node)
	}
	line("another culprit named, alone or beside it", s.Beside)
	line("onset, error at the median", fmt.Sprintf("%.2f s (n=%d)", turns.Median(s.Onsets), len(s.Onsets)))
	if len(s.Shares) > 0 {
		most := Ratio{N: len(s.Shares)}
		for _, share := range s.Shares {
			most.Hits += btoi(share >= 0.9)
		}
		line("share of the slowdown that it explains, median", fmt.Sprintf("%.0f %%", 100*turns.Median(s.Shares)))
		line("  90 % or more", most)
	}
	line("pairs, both found", s.Pairs)
	line("pairs, at least one found", s.Either)
	if len(s.Parts) > 0 {
		line("share of each of a pair, error at the median", fmt.Sprintf("%.0f %% of the whole (n=%d)", 100*turns.Median(s.Parts), len(s.Parts)))
	}
	line("faults not felt, nothing blamed on clients' behalf", s.Unfelt)
	line("clean stretches in which a culprit was named", s.Blamed)
	line("the same where clients were slowed down by something else", s.Other)
	_ = w.Flush()
}

// PrintDoses writes which doses clients felt, and which faults were no case.
func PrintDoses(out io.Writer, all []Labels) {
	type dose struct {
		Truth
		nodes int
		dir   string
	}
	var doses []dose
	for _, l := range all {
		for _, c := range l.Cases {
			for _, t := range c.Truths {
				doses = append(doses, dose{t, l.Nodes, l.Dir})
			}
		}
	}
	slices.SortStableFunc(doses, func(a, b dose) int {
		return cmp.Or(cmp.Compare(a.Culprit, b.Culprit), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Role, b.Role), cmp.Compare(a.Effect.Slow, b.Effect.Slow))
	})
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "CULPRIT\tFAULT\tROLE\tNODES\tFELT\tMOST SLOWED\tDOSE\tWHERE")
	for _, d := range doses {
		felt := "no"
		switch {
		case !d.Effect.Known:
			felt = "?"
		case d.Effect.Felt:
			felt = d.Effect.What
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%.1fx\t%s\t%s %s\n", d.Culprit, d.Kind, d.Role, d.nodes, felt, d.Effect.Slow, d.Severity, d.dir, d.Fault)
	}
	_ = w.Flush()
	for _, l := range all {
		disturbed := 0
		for _, c := range l.Clean {
			disturbed += btoi(c.Effect.Felt)
		}
		fmt.Fprintf(out, "%s: %d cases, %d clean stretches, in %d of them clients were slowed down by something else; %d more left out, since other programs took the CPUs; usual spread", l.Dir, len(l.Cases), len(l.Clean), disturbed, l.Busy)
		for _, name := range slices.Sorted(maps.Keys(l.Spread)) {
			fmt.Fprintf(out, " %s %.2fx", name, l.Spread[name])
		}
		fmt.Fprintln(out)
		for _, why := range l.No {
			fmt.Fprintf(out, "    no case: %s\n", why)
		}
	}
}

// Diagnosis makes a rival's answers look like a diagnosis. It is asked only where a fault
// or a clean stretch is, and always names something.
func (r Rival) Diagnosis(l Labels) run.Diagnosis {
	var d run.Diagnosis
	ask := func(start, end int64) {
		culprit, node := r.Names(start, end)
		d.Slow = append(d.Slow, run.SlowTime{Start: start, End: end, Answer: run.Named, Suspects: []run.Suspect{{Culprit: cmp.Or(culprit, answerOther), Node: node, Onset: start}}})
	}
	for _, c := range l.Cases {
		ask(c.Start, c.End)
	}
	for _, c := range l.Clean {
		ask(c.Start, c.End)
	}
	return d
}
