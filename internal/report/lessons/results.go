package lessons

import (
	"fmt"
	"slices"
	"strings"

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

// formatTable formats rows as aligned columns for a terminal.
func formatTable(rows [][]string) string {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], len([]rune(cell)))
		}
	}
	widths[0] = -widths[0] // A negative width aligns the first column to the left.
	var b strings.Builder
	for _, row := range rows {
		line := ""
		for i, cell := range row {
			line += fmt.Sprintf("  %*s", widths[i], cell)
		}
		b.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	return b.String()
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

// wrapText breaks text into lines of at most width characters, each of which starts with indent.
func wrapText(text string, width int, indent string) string {
	var b strings.Builder
	line := ""
	for _, word := range strings.Fields(text) {
		if line != "" && len([]rune(indent+line+" "+word)) > width {
			b.WriteString(indent + line + "\n")
			line = ""
		}
		line = strings.TrimSpace(line + " " + word)
	}
	return b.String() + indent + line + "\n"
}
