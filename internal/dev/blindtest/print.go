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
	rows = append(rows, rowNoImpact, rowFaultFree)
	columns := append(slices.Clone(run.Culprits), columnOther, columnNoSlowdown, columnNoImpact, columnUnexplained)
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
	line("culprit correct, single faults with client impact", s.SingleFaults.Culprit)
	line("culprit and node correct", s.SingleFaults.Node)
	for _, g := range slices.Sorted(maps.Keys(s.ByTarget)) {
		line("  "+g, s.ByTarget[g].Node)
	}
	line("causes not injected, and slow from the start", s.OtherCauses)
	line("wrong, yet stated as certain", s.ConfidentlyWrong)
	for _, level := range slices.Sorted(maps.Keys(s.ByConfidence)) {
		line(fmt.Sprintf("correct, of the answers with confidence %.2f", level), s.ByConfidence[level])
	}
	line("another culprit named, instead or in addition", s.WrongSuspectNamed)
	line("onset, median error", fmt.Sprintf("%.2f s (n=%d)", stats.Median(s.OnsetErrors), len(s.OnsetErrors)))
	if len(s.ExplainedShares) > 0 {
		mostlyExplained := stats.Ratio{N: len(s.ExplainedShares)}
		for _, share := range s.ExplainedShares {
			mostlyExplained.Hits += btoi(share >= 0.9)
		}
		line("share of the slowdown explained, median", fmt.Sprintf("%.0f %%", 100*stats.Median(s.ExplainedShares)))
		line("  90 % or more", mostlyExplained)
	}
	line("pairs, both found", s.PairsFound)
	line("pairs, at least one found", s.PairsPartlyFound)
	if len(s.PairShareErrors) > 0 {
		line("share of each fault of a pair, median error",
			fmt.Sprintf("%.0f %% of the whole (n=%d)", 100*stats.Median(s.PairShareErrors), len(s.PairShareErrors)))
	}
	line("faults without impact, reported as such", s.NoImpactRecognized)
	line("fault-free windows with a slowdown reported", s.FalsePositives)
	line("culprit named where something else slowed clients", s.BlamedWithoutFault)
	_ = w.Flush()
}

// PrintFaultIntensities writes each fault's intensity and client impact, and the faults that are excluded from scoring.
func PrintFaultIntensities(out io.Writer, all []GroundTruth) {
	type dose struct {
		InjectedFault
		nodes int
		dir   string
	}
	var doses []dose
	for _, l := range all {
		for _, c := range l.Cases {
			for _, t := range c.Faults {
				doses = append(doses, dose{t, l.Nodes, l.Dir})
			}
		}
	}
	slices.SortStableFunc(doses, func(a, b dose) int {
		return cmp.Or(cmp.Compare(a.Culprit, b.Culprit), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Role, b.Role),
			cmp.Compare(a.Impact.MaxLatencyFactor, b.Impact.MaxLatencyFactor))
	})
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "CULPRIT\tFAULT\tROLE\tNODES\tIMPACT\tSLOWDOWN\tINTENSITY\tRUN")
	for _, d := range doses {
		impact := "no"
		switch {
		case !d.Impact.Measured:
			impact = "?"
		case d.Impact.Felt:
			impact = d.Impact.What
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%.1fx\t%s\t%s %s\n", d.Culprit, d.Kind, d.Role, d.nodes, impact,
			d.Impact.MaxLatencyFactor, d.Severity, d.dir, d.Fault)
	}
	_ = w.Flush()
	for _, l := range all {
		disturbed := 0
		for _, c := range l.FaultFree {
			disturbed += btoi(c.Impact.Felt)
		}
		fmt.Fprintf(out, "%s: %d cases, %d clean intervals (%d with other client impact), %d excluded "+
			"(host busy)\n", l.Dir, len(l.Cases), len(l.FaultFree), disturbed, l.Busy)
		for _, why := range l.Exclusions {
			fmt.Fprintf(out, "    excluded: %s\n", why)
		}
	}
}

// Diagnosis returns the causes that BARO blames, in the form of a diagnosis. BARO is run only on the intervals that l
// lists, and always names a cause.
func (baro BARO) Diagnosis(l GroundTruth) run.Diagnosis {
	var d run.Diagnosis
	ask := func(start, end int64) {
		culprit, node := baro.Blame(start, end)
		d.Slow = append(d.Slow, run.SlowTime{
			Start: start, End: end, Answer: run.AnswerSingleCause,
			Suspects: []run.Suspect{{Culprit: cmp.Or(culprit, columnOther), Node: node, Onset: start}},
		})
	}
	for _, c := range l.Cases {
		ask(c.Start, c.End)
	}
	for _, c := range l.FaultFree {
		ask(c.Start, c.End)
	}
	return d
}
