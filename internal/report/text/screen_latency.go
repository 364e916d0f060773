package text

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	hist "brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// An intervalRow is a row of the short form's latency table: a phase, or the period of an entry of the timeline.
type intervalRow struct {
	name string
	run.Ops
	run.ReadWriteLatency
}

// hasReadsAndWrites reports whether the run's load had both. It does not depend on what a fault did to them.
func hasReadsAndWrites(r run.Result) bool {
	var reads, writes int64
	for _, p := range r.Phases {
		reads += p.Reads.N + p.Reads.Refused
		writes += p.Writes.N + p.Writes.Refused
	}
	return reads > 0 && writes > 0
}

func hasTransactions(r run.Result) bool {
	return slices.ContainsFunc(r.Phases, func(p run.Phase) bool {
		return p.Ops["all"].Aborts > 0 || p.Ops[string(hist.Transact)].All() > 0
	})
}

func (r intervalRow) formatRate() string {
	if !r.HasRate() {
		return "–"
	}
	return quantity.ThreeDigits(r.Throughput())
}

// A latencyColumn is a right-aligned column of the latency table.
type latencyColumn struct {
	heading  string
	minWidth int // not counting the space that precedes the column
	cell     func(intervalRow) string
	latency  func(intervalRow) boundedLatency // nil unless the column has latencies
}

// The headings of columns that a [FaultTable] treats specially.
const (
	opsHeading    = "ops"
	errorsHeading = "errors"
)

// formatLatency formats a latency that was computed from n operations. It returns a dash if there were none.
func formatLatency(ns, n int64) string {
	if n == 0 {
		return "–"
	}
	return FormatDuration(ns)
}

// latencyColumns returns the columns that follow the name of each row.
func latencyColumns(r run.Result) []latencyColumn {
	reads := func(r intervalRow) run.Quantiles { return r.Reads }
	writes := func(r intervalRow) run.Quantiles { return r.Writes }
	p50 := func(q run.Quantiles) int64 { return q.P50 }
	p99 := func(q run.Quantiles) int64 { return q.P99 }

	columns := []latencyColumn{{heading: "ok/s", minWidth: 4, cell: intervalRow.formatRate}}
	switch {
	case !r.Load.PerRequest():
		columns = append(columns, meanColumn(), countColumn(opsHeading, 8, run.Ops.All))
	case hasReadsAndWrites(r):
		columns = append(columns,
			classColumn("read p50", reads, p50),
			classColumn("read p99", reads, p99),
			classColumn("write p50", writes, p50),
			classColumn("write p99", writes, p99))
	default:
		columns = append(columns,
			percentileColumn("p50", p50),
			percentileColumn("p99", p99),
			percentileColumn("max", func(q run.Quantiles) int64 { return q.Max }),
			countColumn(opsHeading, 8, run.Ops.All))
	}

	columns = append(columns, countColumn(errorsHeading, 7, run.Ops.Errors))
	if hasTransactions(r) {
		columns = append(columns, countColumn("aborts", 7, func(o run.Ops) int64 { return o.Aborts }))
	}
	return columns
}

func countColumn(heading string, minWidth int, of func(run.Ops) int64) latencyColumn {
	cell := func(r intervalRow) string { return FormatIfMeasured(r.Ops, of(r.Ops)) }
	return latencyColumn{heading: heading, minWidth: minWidth, cell: cell}
}

func meanColumn() latencyColumn {
	return latencyColumn{
		heading:  "mean",
		minWidth: 8,
		cell:     func(r intervalRow) string { return formatLatency(r.Mean, r.All()) },
		latency:  func(r intervalRow) boundedLatency { return boundedLatency{nanos: r.Mean} },
	}
}

// classColumn returns the column of a percentile of the reads or of the writes.
func classColumn(heading string, class func(intervalRow) run.Quantiles, of func(run.Quantiles) int64) latencyColumn {
	return latencyColumn{
		heading:  heading,
		minWidth: len(heading) + 1,
		cell:     func(r intervalRow) string { return FormatQuantile(class(r), of(class(r))) },
		latency: func(r intervalRow) boundedLatency {
			return boundedLatency{of(class(r)), class(r).IsLowerBound(of(class(r)))}
		},
	}
}

func percentileColumn(heading string, of func(run.Quantiles) int64) latencyColumn {
	return latencyColumn{
		heading:  heading,
		minWidth: 8,
		cell:     func(r intervalRow) string { return FormatPercentile(r.Ops, of(r.Response)) },
		latency: func(r intervalRow) boundedLatency {
			return boundedLatency{of(r.Response), isOnlyBound(r.Ops, of(r.Response))}
		},
	}
}

// tabulate returns the cells of a table, with its headings first.
func tabulate(title string, columns []latencyColumn, rows []intervalRow) [][]string {
	cells := [][]string{{title}}
	for _, row := range rows {
		cells = append(cells, []string{row.name})
	}
	for _, column := range columns {
		cells[0] = append(cells[0], column.heading)
		for i, row := range rows {
			cells[i+1] = append(cells[i+1], column.cell(row))
		}
	}
	return cells
}

// showsLatency reports whether the short form has the latency table and the diagnosis. A run that seeks failures leaves
// them to --details, unless they may explain why an expectation was not met.
func showsLatency(r run.Result) bool {
	isUnmetLimit := func(e run.Expectation) bool {
		parsed, err := expect.ParseFromResult(e, r)
		return e.Verdict != run.Pass && (err != nil || parsed.CheckName("") == "")
	}
	return !r.SeeksFailures || slices.ContainsFunc(r.Expectations, isUnmetLimit)
}

// printAvailability prints what a reader needs from the notes on the latency table, if that is left out.
func (s *shortReport) printAvailability() {
	r := s.result
	if r.Failovers != nil {
		s.printClippedField("Failovers", r.Failovers.String(), unlimitedRows)
	}
	if r.LongestOutage != nil {
		s.printClippedField("Downtime", withTimeouts(r, "longest: "+DescribeOutage(*r.LongestOutage)), unlimitedRows)
	}
	if text, count := mostFrequentError(r); count > 0 && r.Verdict != run.Pass {
		s.printClippedField("Errors", fmt.Sprintf("most frequent (%d×): %s", count, text), 2)
	}
}

// printRareWork ends a pass of a store with failovers with what it was never seen to do.
func (s *shortReport) printRareWork() {
	var gaps run.Gaps
	gaps.AddRareWork(s.result.RareWork)

	missing, remedies := gaps.Texts()
	if missing != "" && s.result.Verdict == run.Pass && s.result.Failovers != nil {
		s.printClippedField("Not seen", missing, unlimitedRows)
		s.printClippedField("To reach", remedies, unlimitedRows)
	}
}

// printLatency prints the latency table: a row for the baseline, a row for each fault, action or load change, and a row
// for the recovery.
func (s *shortReport) printLatency() {
	if !HasOperations(s.result) {
		return
	}
	rows := latencyRows(s.result, s.density < densityVerifiedOnOneLine)
	names := []string{"Latency"}
	for _, row := range rows {
		names = append(names, "  "+s.escape(row.name))
	}
	numbers := make([]string, len(names))
	for _, column := range latencyColumns(s.result) {
		cells := []string{column.heading}
		for _, row := range rows {
			cells = append(cells, column.cell(row))
		}
		width := max(column.minWidth, maxVisibleWidth(cells))
		for i, cell := range cells {
			numbers[i] += fmt.Sprintf(" %*s", width, cell)
		}
	}
	nameWidth := min(maxVisibleWidth(names)+1, max(s.Width, screenColumns)-visibleWidth(numbers[0]))
	for i, name := range names {
		if visibleWidth(name) > nameWidth { // a name that is too long for its column gets a line of its own
			s.WriteString(Wrap(name, s.Width, 4) + "\n")
			name = ""
		}
		s.printf("%-*s%s\n", nameWidth, escapedText(name), numbers[i])
	}
	if anyEntriesOverlap(s.result) {
		s.printLine("  ", "+ active at the same time, so the row includes their effect", oneRow)
	}
	for _, note := range LatencyTableNotes(s.result) {
		s.printLine("  ", note, 2)
	}
	if extra := s.result.Load.Extra.Describe(); extra != "" {
		s.printLine("  ", extra, unlimitedRows)
	}
	if s.density < densityEssentialsOnly {
		s.printLatencyNotes(slices.ContainsFunc(rows, func(r intervalRow) bool { return r.Errors() > 0 }))
	}
}

func maxVisibleWidth(texts []string) (width int) {
	for _, text := range texts {
		width = max(width, visibleWidth(text))
	}
	return width
}

// latencyRows returns the rows of the short latency table. It always has those of the faults.
func latencyRows(r run.Result, withAllEntries bool) (rows []intervalRow) {
	at := 0 // where the next period goes
	for _, p := range r.Phases {
		if !hasRow(r, p) {
			continue
		}
		rows = append(rows, intervalRow{p.Name + disturbanceMark(p.Disturbed), p.Ops["all"], p.ReadWriteLatency})
		if p.Name == "baseline" {
			at = len(rows)
		}
	}

	spans := entrySpans(r)
	for i, p := range r.Periods {
		fault := slices.ContainsFunc(r.Faults, func(f run.Fault) bool { return plan.EntryID(f.ID) == p.ID })
		if fault || i < 2 || withAllEntries {
			name := namePeriod(p, spans) + disturbanceMark(p.Disturbed)
			rows = slices.Insert(rows, at, intervalRow{name, p.Ops, p.ReadWriteLatency})
			at++
		}
	}
	return rows
}

// printLatencyNotes prints the most frequent client error, and caveats on how to read the latency table.
func (s *shortReport) printLatencyNotes(tableHasErrors bool) {
	rows := s.rowLimit(densityClippedNotes, 2)
	if text, count := mostFrequentError(s.result); tableHasErrors && count > 0 && text != hist.DroppedByToolText {
		s.printLine("  ", fmt.Sprintf("most frequent error (%d×): %s", count, text), rows)
	}
	if t := s.result.Load.Tool; t != nil && t.Restarts > 0 {
		s.printLine("  ", fmt.Sprintf("load tool: %s, %d after a failure", quantity.Plural(t.Restarts, "restart"),
			t.Failures), rows)
	}
	if s.density >= densityClippedNotes {
		return
	}
	var resent, sends int64
	for _, p := range s.result.Phases {
		if p.Name == "warmup" {
			continue
		}
		resent += p.Ops["all"].Resent
		sends += p.Ops["all"].ResentSends
	}
	if resent > 0 {
		s.printLine("  ", fmt.Sprintf("%s retried after an error (%d attempts); latency includes that",
			quantity.Plural(int(resent), "request"), sends), rows)
	}
	if requests := formatP99ByRequest(s.result); requests != "" {
		s.printLine("  ", requests, rows)
	}
	if isRateAdjusted(s.result) && s.density < densityNoHints {
		s.printLine("  ", adjustedRateNote, rows)
	}
	if origin := s.result.Load.Origin(); origin != "" {
		s.printLine("  ", "source: "+origin, rows)
	}
	if s.result.Load.CapacityClients > 0 {
		s.printLine("  ", "capacity: "+describeCapacity(s.result.Load), rows)
	}
	if bound := describePoolBound(s.result.Load); bound != "" {
		s.printLine("  ", bound, unlimitedRows)
	} else if s.result.Load.Verdict == "waited" {
		s.printLine("  ", "latency includes time queued in brownout, waiting for a free client "+
			"(workload.load.clients) or for an audit read", unlimitedRows)
	}
}

// mostFrequentError returns the most frequent error after the warm-up, which the table leaves out.
func mostFrequentError(r run.Result) (text string, count int64) {
	for _, e := range r.ClientErrors {
		if later := e.Count - e.InWarmup; later > count {
			text, count = e.Text, later
		}
	}
	return text, count
}

// formatP99ByRequest returns a line with the p99 latency of each request that the scenario names, in the fault phase or
// else in the baseline. It returns "" for a key-value load, or if there is only one request.
func formatP99ByRequest(r run.Result) (line string) {
	for _, p := range r.Phases {
		var each []string
		for _, row := range phaseRows(p) {
			if row.name != "all" && row.Response.N > 0 {
				each = append(each, row.name+" "+FormatPercentile(row.Ops, row.Response.P99))
			}
		}
		if !r.Load.Keyed() && len(each) > 1 && (p.Name == "baseline" || p.Name == "fault") {
			line = "p99 in the " + p.Name + " phase: " + strings.Join(each, ", ")
		}
	}
	return line
}
