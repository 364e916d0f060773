package text

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A FaultTable sets each fault of a run beside what it cost the clients, and the cause that the diagnosis found.
type FaultTable struct {
	Headings []string // of the cells in [FaultRow.Timings]
	Rows     []FaultRow
	// WholeRun is the answer of a diagnosis that found no slow period, or that could not run.
	WholeRun string
}

// A FaultRow is an entry of the timeline with all its repetitions, a phase without faults, or a slow period in which no
// entry was active.
type FaultRow struct {
	ID    string // the entry's id, such as f1; "" for the other rows
	Name  string // its name and kind, or the name of the phase
	Place string // its nodes or links, and how many of its repetitions were verified
	// Mark says whether the entry took effect; see [VerdictSymbol]. It is "" for the other rows.
	Mark           run.Bit
	NeedsAttention bool // the entry was not verified, or the store did not recover from it
	Timing         string
	Intensity      string   // as requested and as measured
	Overlaps       []string // the ids of the entries that were active at the same time

	Timings  []Timing
	Downtime run.Downtime
	Causes   []string

	// The evidence: how the entry was verified, and the slowdowns during it.
	Details   []string
	Slowdowns []SlowdownGroup
}

// A Timing is a cell of a [FaultTable].
type Timing struct {
	Heading, Value string
	Comparison     string // a latency as a multiple of the baseline's, or errors as a share of the requests
}

// NewFaultTable returns the table of a result.
func NewFaultTable(r run.Result) FaultTable {
	b := faultTableBuilder{result: MarkSkippedChecks(r), spans: entrySpans(r), slow: slowPeriodsOf(r)}
	if HasOperations(r) {
		b.columns = slices.DeleteFunc(latencyColumns(r), func(c latencyColumn) bool { return c.heading == opsHeading })
	}

	var table FaultTable
	for _, column := range b.columns {
		table.Headings = append(table.Headings, column.heading)
	}
	if d := b.result.Diagnosis; d.Answer == run.NotChecked || (d.Answer != "" && b.slow == nil) {
		table.WholeRun = describeWholeRun(d)
		b.slow = nil
	}

	before, after := b.phaseRows()
	table.Rows = slices.Concat(before, b.entryRows(), b.unplannedRows(), after)
	return table
}

type faultTableBuilder struct {
	result  run.Result
	spans   []entrySpan
	slow    []slowPeriod
	columns []latencyColumn
}

// phaseRows returns the rows of the phases up to the baseline, and those of the later ones.
func (b faultTableBuilder) phaseRows() (before, after []FaultRow) {
	for _, p := range b.result.Phases {
		if b.columns == nil || !hasRow(b.result, p) {
			continue
		}

		row := FaultRow{Name: p.Name + disturbanceMark(p.Disturbed)}
		row.Timings = b.timingsOf(intervalRow{p.Name, p.Ops["all"], p.ReadWriteLatency})
		if p.Name == "baseline" {
			before = append(before, row)
		} else {
			after = append(after, row)
		}
	}
	return before, after
}

// entryRows returns the rows of the timeline's entries. Those that need attention come first.
func (b faultTableBuilder) entryRows() []FaultRow {
	r := b.result
	r.Resources = nil // They last the whole run, so they have no period of their own.

	var first, rest []FaultRow
	for _, section := range timelineSections(r) {
		for _, repetitions := range groupRepetitions(section.entries, func(e timelineEntry) string { return e.id }) {
			if row := b.entryRow(repetitions); row.NeedsAttention {
				first = append(first, row)
			} else {
				rest = append(rest, row)
			}
		}
	}
	return append(first, rest...)
}

func (b faultTableBuilder) entryRow(repetitions []timelineEntry) FaultRow {
	e := mergeRepetitions(repetitions)[0]
	id := plan.EntryID(e.id)
	row := FaultRow{
		ID:             id,
		Name:           strings.TrimSpace(strings.TrimPrefix(e.name, e.id)),
		Place:          strings.TrimSpace(strings.TrimPrefix(e.label, e.name)),
		Mark:           e.mark,
		NeedsAttention: !e.isVerified() || b.leftStoreDown(id),
		Timing:         e.timing,
		Intensity:      joinNonEmpty("; ", append([]string{e.requested}, e.notes...)...),
		Overlaps:       overlappingEntries(b.spans, id),
		Details:        slices.DeleteFunc(slices.Clone(e.details), func(line string) bool { return line == "" }),
	}
	if e.id != id {
		row.Timing = e.id + " " + row.Timing
	}
	if b.leftStoreDown(id) {
		row.Timing += "; the store did not recover"
	}
	if len(repetitions) > 1 {
		row.Details = append(row.Details, "all repetitions: "+summarizeRepetitions(repetitions))
	}

	i := slices.IndexFunc(b.result.Periods, func(p run.Period) bool { return p.ID == id })
	if i < 0 {
		return row
	}
	period := b.result.Periods[i]
	row.Name += disturbanceMark(period.Disturbed)
	row.Timings = b.timingsOf(intervalRow{id, period.Ops, period.ReadWriteLatency})
	row.Downtime = period.Downtime

	isElsewhere := func(p slowPeriod) bool { return !slices.Contains(p.entries, id) }
	b.addCauses(&row, slices.DeleteFunc(slices.Clone(b.slow), isElsewhere))
	return row
}

func (b faultTableBuilder) leftStoreDown(id string) bool {
	return slices.ContainsFunc(b.result.Faults, func(f run.Fault) bool { return f.NotBack && plan.EntryID(f.ID) == id })
}

// unplannedRows returns a row for each slow period that no entry with timings coincides with.
func (b faultTableBuilder) unplannedRows() (rows []FaultRow) {
	for _, p := range b.slow {
		isInPeriod := func(period run.Period) bool { return slices.Contains(p.entries, period.ID) }
		if slices.ContainsFunc(b.result.Periods, isInPeriod) {
			continue
		}

		row := FaultRow{Name: "slowdown", Timing: p.when}
		if p.slowdown != nil {
			row.Intensity = describeWorstImpact(*p.slowdown)
		}
		b.addCauses(&row, []slowPeriod{p})
		rows = append(rows, row)
	}
	return rows
}

// addCauses gives a row the causes and the evidence of its slow periods.
func (b faultTableBuilder) addCauses(row *FaultRow, periods []slowPeriod) {
	const maxCauses = 3

	during := run.Diagnosis{Text: b.result.Diagnosis.Text}
	for _, p := range periods {
		for _, cause := range p.causes {
			if len(p.entries) > 1 { // The cause may be that of another entry.
				cause = p.when + ": " + cause
			}
			row.Causes = append(row.Causes, cause)
		}
		if p.slowdown != nil {
			during.Slow = append(during.Slow, *p.slowdown)
		}
	}
	row.Slowdowns = GroupSlowdowns(during)

	if more := len(row.Causes) - maxCauses; more > 0 {
		row.Causes = append(row.Causes[:maxCauses], fmt.Sprintf("and %d more", more))
	}
	if row.Causes != nil {
		return
	}
	if answer := b.result.Diagnosis.Answer; answer == "" || answer == run.NotChecked {
		row.Causes = []string{notCheckedLabel}
	} else {
		row.Causes = []string{"no slowdown"}
	}
}

// timingsOf returns the cells of a period, each compared with the baseline.
func (b faultTableBuilder) timingsOf(period intervalRow) (cells []Timing) {
	var baseline intervalRow
	for _, p := range b.result.Phases {
		if p.Name == "baseline" && period.name != p.Name {
			baseline = intervalRow{p.Name, p.Ops["all"], p.ReadWriteLatency}
		}
	}

	for _, column := range b.columns {
		cell := Timing{Heading: column.heading, Value: column.cell(period)}
		switch {
		case column.latency != nil:
			cell.Comparison = formatFactor(column.latency(period), column.latency(baseline))
		case column.heading == errorsHeading && period.Errors() > 0:
			share := float64(period.Errors()) / float64(period.All())
			cell.Comparison = quantity.ThreeDigits(quantity.RoundToDigits(100*share, 2)) + "% of requests"
		}
		cells = append(cells, cell)
	}
	return cells
}

// formatFactor returns a latency as a multiple of the baseline's, or "" if either is unknown.
func formatFactor(now, baseline boundedLatency) string {
	if now.nanos <= 0 || baseline.nanos <= 0 || baseline.isLowerBound {
		return ""
	}
	factor := quantity.RoundToDigits(float64(now.nanos)/float64(baseline.nanos), 2)
	return markBound(quantity.ThreeDigits(factor)+"×", now.isLowerBound)
}

// SummarizePeriods returns the gist of a long [FaultTable]: the kinds of its entries, and the worst that clients saw.
func SummarizePeriods(periods []run.Period) string {
	if len(periods) == 0 {
		return ""
	}

	counts := map[string]int{}
	for _, p := range periods {
		counts[p.Kind]++
	}
	var kinds []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		kinds = append(kinds, fmt.Sprintf("%d %s", counts[kind], kind))
	}

	sentences := []string{strings.Join(kinds, ", ")}
	addWorst := func(what string, value func(run.Period) int64, format func(run.Period) string) {
		worst := slices.MaxFunc(periods, func(a, b run.Period) int { return cmp.Compare(value(a), value(b)) })
		if value(worst) > 0 {
			sentences = append(sentences, what+": "+format(worst)+" during "+worst.ID+" "+worst.Kind)
		}
	}
	addWorst("Highest p99",
		func(p run.Period) int64 { return p.Ops.Response.P99 },
		func(p run.Period) string { return FormatPercentile(p.Ops, p.Ops.Response.P99) })
	if !slices.ContainsFunc(periods, func(p run.Period) bool { return p.Ops.Errors() > 0 || p.Ops.NotMeasured }) {
		sentences = append(sentences, "No errors")
	}
	addWorst("Most errors",
		func(p run.Period) int64 { return p.Ops.Errors() },
		func(p run.Period) string { return fmt.Sprint(p.Ops.Errors()) })
	addWorst("Longest downtime",
		func(p run.Period) int64 { return p.Downtime.Max },
		func(p run.Period) string { return DescribeDowntime(p.Downtime) })
	return strings.Join(sentences, ". ") + "."
}
