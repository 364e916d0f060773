package blindtest

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// Print writes the confusion matrix and the accuracy figures.
func (s *Score) Print(out io.Writer, title string) {
	fmt.Fprintf(out, "\n%s\n", title)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	rows := slices.Clone(run.Culprits)
	for _, c := range causeSetups {
		rows = append(rows, c.Name)
	}
	rows = append(rows, rowNoImpact, rowClean)
	columns := append(slices.Clone(run.Culprits), answerOther, answerNone, answerHidden, answerUnclear)
	columns = slices.DeleteFunc(columns, func(c string) bool { // drop the answers that were never given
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
	line("culprit correct, single faults with client impact", s.Single.Culprit)
	line("culprit and node correct", s.Single.Node)
	for _, g := range slices.Sorted(maps.Keys(s.Groups)) {
		line("  "+g, s.Groups[g].Node)
	}
	line("causes not injected, and slow from the start", s.Causes)
	line("wrong, yet stated as certain", s.Misled)
	for _, level := range slices.Sorted(maps.Keys(s.Levels)) {
		line(fmt.Sprintf("correct, of the answers with confidence %.2f", level), s.Levels[level])
	}
	line("another culprit named, instead or in addition", s.Beside)
	line("onset, median error", fmt.Sprintf("%.2f s (n=%d)", stats.Median(s.Onsets), len(s.Onsets)))
	if len(s.Shares) > 0 {
		mostlyExplained := stats.Ratio{N: len(s.Shares)}
		for _, share := range s.Shares {
			mostlyExplained.Hits += btoi(share >= 0.9)
		}
		line("share of the slowdown explained, median", fmt.Sprintf("%.0f %%", 100*stats.Median(s.Shares)))
		line("  90 % or more", mostlyExplained)
	}
	line("pairs, both found", s.Pairs)
	line("pairs, at least one found", s.Either)
	if len(s.Parts) > 0 {
		line("share of each fault of a pair, median error",
			fmt.Sprintf("%.0f %% of the whole (n=%d)", 100*stats.Median(s.Parts), len(s.Parts)))
	}
	line("faults without impact, reported as such", s.Unfelt)
	line("fault-free windows with a slowdown reported", s.Blamed)
	line("culprit named where something else slowed clients", s.Other)
	_ = w.Flush()
}

// PrintDoses writes each fault's intensity and client impact, and the faults that are excluded from scoring.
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
		return cmp.Or(cmp.Compare(a.Culprit, b.Culprit), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Role, b.Role),
			cmp.Compare(a.Effect.Slow, b.Effect.Slow))
	})
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "CULPRIT\tFAULT\tROLE\tNODES\tIMPACT\tSLOWDOWN\tINTENSITY\tRUN")
	for _, d := range doses {
		impact := "no"
		switch {
		case !d.Effect.Known:
			impact = "?"
		case d.Effect.Felt:
			impact = d.Effect.What
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%.1fx\t%s\t%s %s\n", d.Culprit, d.Kind, d.Role, d.nodes, impact,
			d.Effect.Slow, d.Severity, d.dir, d.Fault)
	}
	_ = w.Flush()
	for _, l := range all {
		disturbed := 0
		for _, c := range l.Clean {
			disturbed += btoi(c.Effect.Felt)
		}
		fmt.Fprintf(out, "%s: %d cases, %d clean intervals (%d with other client impact), %d excluded "+
			"(host busy); spread", l.Dir, len(l.Cases), len(l.Clean), disturbed, l.Busy)
		for _, name := range slices.Sorted(maps.Keys(l.Spread)) {
			fmt.Fprintf(out, " %s %.2fx", name, l.Spread[name])
		}
		fmt.Fprintln(out)
		for _, why := range l.No {
			fmt.Fprintf(out, "    excluded: %s\n", why)
		}
	}
}

// Diagnosis returns BARO's answers in the form of a diagnosis. BARO is run only on the intervals that l lists, and
// always names a culprit.
func (r Rival) Diagnosis(l Labels) run.Diagnosis {
	var d run.Diagnosis
	ask := func(start, end int64) {
		culprit, node := r.Names(start, end)
		d.Slow = append(d.Slow, run.SlowTime{
			Start: start, End: end, Answer: run.Named,
			Suspects: []run.Suspect{{Culprit: cmp.Or(culprit, answerOther), Node: node, Onset: start}},
		})
	}
	for _, c := range l.Cases {
		ask(c.Start, c.End)
	}
	for _, c := range l.Clean {
		ask(c.Start, c.End)
	}
	return d
}
