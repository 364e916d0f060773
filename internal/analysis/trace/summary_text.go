package trace

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// WriteSummaryText prints the stages that grew, largest increase first, and then the latency breakdown as tables with a
// column for each phase. The caller wraps long sentences.
func WriteSummaryText(w io.Writer, all []Summary) error {
	shown := shownSummaries(all)
	if len(shown) == 0 {
		return nil
	}
	var b bytes.Buffer
	ranked := rankSummaries(shown)
	if ranked[0].Increase == nil {
		b.WriteString(ranked[0].describeLongestStage())
	}
	for _, s := range ranked {
		if s.Increase == nil {
			break
		}
		fmt.Fprintln(&b, s.describeIncrease(shown))
		if s.Increase.SharedDiskMessage != "" {
			fmt.Fprintf(&b, "  %s\n", s.Increase.SharedDiskMessage)
		}
	}
	for _, class := range []Class{Writes, Reads} {
		writeStageTables(&b, slices.DeleteFunc(slices.Clone(shown), func(s Summary) bool { return s.Class != class }))
	}
	b.WriteString("\nA stage counts only on the critical path, so it can be shorter than one call.\n\n")
	_, err := w.Write(b.Bytes())
	return err
}

// TypicalRequest returns the request that illustrates the first line of [WriteSummaryText]: the one with the median
// latency where the latency grew most. It returns nil if there is no summary.
func TypicalRequest(all []Summary) *RequestTrace {
	if ranked := rankSummaries(shownSummaries(all)); len(ranked) > 0 {
		return ranked[0].median
	}
	return nil
}

// shownSummaries returns the summaries that get a column. The warm-up is not evaluated, and the fault phase repeats the
// columns of its faults. Faults that were active at the same time share a column.
func shownSummaries(all []Summary) (shown []Summary) {
	for _, s := range all {
		hasFault := slices.ContainsFunc(all, func(o Summary) bool { return o.Class == s.Class && o.isFault() })
		if s.Phase == "warmup" || (s.Phase == "fault" && hasFault) {
			continue
		}
		if i := slices.IndexFunc(shown, s.isSimultaneousFault); i >= 0 {
			shown[i].Phase += ", " + s.title()
			continue
		}
		shown = append(shown, s)
	}
	if shown == nil { // the run ended during the warm-up
		return all
	}
	return shown
}

func (s Summary) isFault() bool { return strings.HasPrefix(s.Phase, "fault ") }

// title returns the name of the summary's phase or fault, such as "baseline" or "f1 disk.delay".
func (s Summary) title() string { return strings.TrimPrefix(s.Phase, "fault ") }

// isSimultaneousFault reports whether s and other cover the same class of operations during faults that began and ended
// together, to within 2 % of their duration.
func (s Summary) isSimultaneousFault(other Summary) bool {
	return s.Class == other.Class && s.isFault() && other.isFault() && len(s.spans) > 0 &&
		slices.EqualFunc(s.spans, other.spans, func(a, b run.Span) bool {
			apart := max(a.Start-b.Start, b.Start-a.Start) + max(a.End-b.End, b.End-a.End)
			return apart <= (a.End-a.Start)/50
		})
}

// rankSummaries returns the summaries ordered by their increase over the baseline, largest first. Without an increase,
// writes precede reads.
func rankSummaries(all []Summary) []Summary {
	increase := func(s Summary) float64 { return cmp.Or(s.Increase, &Increase{}).NS }
	return slices.SortedStableFunc(slices.Values(all), func(a, b Summary) int {
		return cmp.Or(cmp.Compare(increase(b), increase(a)), cmp.Compare(b.Class, a.Class))
	})
}

// describeLongestStage returns the first lines of the summary of a run in which no increase was found.
func (s Summary) describeLongestStage() string {
	if len(s.Stages) == 0 {
		return ""
	}
	longest := slices.MaxFunc(s.Stages, func(a, b StageMean) int { return cmp.Compare(a.NS, b.NS) })
	text := fmt.Sprintf("Longest stage of %s during %s: %s, %s of %s\n", s.Class, s.title(), StageLabel(longest.Stage),
		quantity.Time(int64(longest.NS)), quantity.Time(int64(s.Response)))
	if s.Phase == baselinePhase {
		text += fmt.Sprintf("  No median latency rose by %.0f %% or more over the baseline.\n", 100*minIncrease)
	}
	return text
}

// writeStageTables prints the summaries of one class side by side. Columns that do not fit continue in another table,
// which repeats the first column for comparison.
func writeStageTables(b *bytes.Buffer, summaries []Summary) {
	for next := 0; next < len(summaries); {
		columns := []Summary{summaries[0]}
		next = max(next, 1)
		for ; next < len(summaries); next++ {
			wider := append(slices.Clip(columns), summaries[next])
			if len(columns) > 1 && utf8.RuneCountInString(formatStageTable(wider)[0]) > screenWidth {
				break
			}
			columns = wider
		}
		b.WriteString("\n")
		for _, line := range formatStageTable(columns) {
			fmt.Fprintln(b, strings.TrimRight(line, " "))
		}
	}
	for _, s := range summaries {
		if s.SampleSize > 0 {
			fmt.Fprintf(b, "%s: based on a random sample of %d operations\n", s.title(), s.SampleSize)
		}
	}
}

// formatStageTable returns the lines, all of the same width, of a table with a column for each summary and a row for
// each stage.
func formatStageTable(columns []Summary) []string {
	var rows [][]string
	addRow := func(label string, cell func(Summary) string) {
		row := []string{label}
		for _, s := range columns {
			row = append(row, cell(s))
		}
		rows = append(rows, row)
	}
	var stages []string
	headingLines := 0
	for _, s := range columns {
		headingLines = max(headingLines, strings.Count(s.title(), ", ")+1)
		for _, m := range s.Stages {
			if !slices.Contains(stages, m.Stage) {
				stages = append(stages, m.Stage)
			}
		}
	}
	slices.SortStableFunc(stages, func(a, b string) int { return stageRank(a) - stageRank(b) })
	for line := range headingLines { // simultaneous faults are listed one below the other
		addRow("", func(s Summary) string {
			return append(strings.Split(s.title(), ", "), make([]string, headingLines)...)[line]
		})
	}
	rows[0][0] = "typical " + string(columns[0].Class)
	for _, stage := range stages {
		addRow(StageLabel(stage), func(s Summary) string {
			if !slices.ContainsFunc(s.Stages, func(m StageMean) bool { return m.Stage == stage }) {
				return "-"
			}
			return quantity.Time(int64(s.stageMean(stage)))
		})
	}
	addRow("latency (median)", func(s Summary) string { return quantity.Time(int64(s.Response)) })
	addRow("explained", func(s Summary) string { return fmt.Sprintf("%.1f %%", 100*s.ExplainedShare) })
	addRow("operations traced", func(s Summary) string { return strconv.Itoa(s.N) })
	addRow("operations successful", func(s Summary) string { return strconv.Itoa(s.NumSuccessful) })
	return quantity.AlignFigures(rows)
}

// describeIncrease lists the stages that make up most of the increase over the baseline, whose summary it finds in all.
// It separates a stage's own increase, which the table shows, from the time that requests queued behind that stage.
func (s Summary) describeIncrease(all []Summary) string {
	const maxStages, targetShare, minQueuedShare = 3, 0.9, 0.05
	inc := s.Increase
	var before Summary
	isBaseline := func(b Summary) bool { return b.Phase == baselinePhase && b.Class == s.Class }
	if i := slices.IndexFunc(all, isBaseline); i >= 0 {
		before = all[i]
	}
	var parts []string
	sum := 0.0
	for _, m := range inc.Stages {
		if len(parts) == maxStages || sum >= targetShare*inc.NS || m.NS <= 0 {
			break
		}
		sum += m.NS
		own := min(max(s.stageMean(m.Stage)-before.stageMean(m.Stage), 0), m.NS)
		if queued := m.NS - own; queued > minQueuedShare*m.NS {
			parts = append(parts, fmt.Sprintf("%s +%s and +%s queueing behind it",
				StageLabel(m.Stage), quantity.Time(int64(own)), quantity.Time(int64(queued))))
		} else {
			parts = append(parts, fmt.Sprintf("%s +%s", StageLabel(m.Stage), quantity.Time(int64(m.NS))))
		}
	}
	return fmt.Sprintf("%s\n  %s during %s: +%s over the baseline, %.1f %% explained", strings.Join(parts, ", "),
		s.Class, s.title(), quantity.Time(int64(inc.NS)), 100*inc.ExplainedShare)
}

// stageMean returns a stage's mean duration in ns, or 0 if no request passed through the stage.
func (s Summary) stageMean(stage string) float64 {
	if i := slices.IndexFunc(s.Stages, func(m StageMean) bool { return m.Stage == stage }); i >= 0 {
		return s.Stages[i].NS
	}
	return 0
}
