package lessons

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// clientMetrics returns a header row and a row of client metrics for each phase of a run.
func clientMetrics(res run.Result) [][]string {
	rows := [][]string{{"", "write p50", "read p50", "p99", "throughput", "errors"}}
	for _, phase := range []string{"baseline", "fault", "fixed"} {
		i := slices.IndexFunc(res.Phases, func(p run.Phase) bool { return p.Name == phase })
		if i < 0 {
			continue
		}
		ops := res.Phases[i].Ops
		all := ops["all"]
		errorRate := "none"
		if n := all.Errors(); n > 0 {
			errorRate = fmt.Sprintf("%.2g %%", 100*float64(n)/float64(all.OK+all.Fail+all.Unknown))
		}
		rate := "–"
		if all.HasRate() {
			rate = fmt.Sprintf("%.0f/s", all.Throughput())
		}
		put, get := ops["put"].Response, ops["get"].Response
		rows = append(rows, []string{
			phase,
			text.FormatBounded(put.P50, put.AtLeastFrom),
			text.FormatBounded(get.P50, get.AtLeastFrom),
			text.FormatBounded(all.Response.P99, all.Response.AtLeastFrom),
			rate,
			errorRate,
		})
	}
	return rows
}

// formatTable formats rows as indented columns for a terminal.
func formatTable(rows [][]string) string {
	return "  " + strings.Join(quantity.AlignFigures(rows), "\n  ") + "\n"
}

// diagnosisLines returns lines with the diagnosis before the fix and after it.
func diagnosisLines(res run.Result) []string {
	slow := phaseDiagnosis(res, "fault")
	fixed := phaseDiagnosis(res, "fixed")
	if slow == fixed { // The fix did not change the diagnosis.
		return []string{"before and after the fix: " + slow}
	}
	return []string{"before the fix: " + slow, "after the fix: " + fixed}
}

// phaseDiagnosis returns the diagnosis of the slow period that overlaps the given phase most.
func phaseDiagnosis(res run.Result, phase string) string {
	if res.Diagnosis.Answer == "" {
		return "not diagnosed"
	}
	i := slices.IndexFunc(res.Phases, func(p run.Phase) bool { return p.Name == phase })
	text := "no client impact"
	maxOverlap := int64(0)
	for _, t := range res.Diagnosis.Slow {
		if i < 0 {
			break
		}
		p := res.Phases[i]
		overlap := min(t.End, p.End) - max(t.Start, p.Start)
		if overlap > maxOverlap && 2*overlap > min(t.End-t.Start, p.End-p.Start) {
			text = t.Text
			maxOverlap = overlap
		}
	}
	return text
}

// paragraph breaks words into indented lines.
func paragraph(words, indent string) string {
	return text.Wrap(indent+strings.Join(strings.Fields(words), " "), lineWidth, len(indent)) + "\n"
}
