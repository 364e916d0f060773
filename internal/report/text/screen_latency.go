package text

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// printLatency prints the latency table: a row for the baseline, a row for each fault, action or load change, and a row
// for the recovery.
func (s *shortReport) printLatency() {
	if !HasOperations(s.result) {
		return
	}
	rows := s.latencyRows()
	nameWidth := len("Latency")
	for _, row := range rows {
		nameWidth = max(nameWidth, 2+visibleWidth(row.name))
	}
	cells := func(p50, p99, maxLatency, mean string) string {
		if !s.result.Load.PerRequest() {
			return fmt.Sprintf("%8s", mean)
		}
		return fmt.Sprintf("%8s %8s %8s", p50, p99, maxLatency)
	}
	aborts := func(cell any) string {
		if !slices.ContainsFunc(rows, func(r latencyRow) bool { return r.Aborts > 0 }) {
			return ""
		}
		return fmt.Sprintf(" %6v", cell)
	}
	const format = "%-*s %7s %s %8v %7v%s\n"
	s.printf(format, nameWidth, "Latency", "ok/s", cells("p50", "p99", "max", "mean"), "n", "errors", aborts("aborts"))
	for _, row := range rows {
		q := row.Response
		n := row.All()
		times := cells(FormatDuration(q.P50), FormatDuration(q.P99), FormatDuration(q.Max), formatMeanLatency(row.Ops))
		if n == 0 {
			times = cells("–", "–", "–", "–")
		}
		s.printf(format, nameWidth, "  "+row.name, quantity.ThreeDigits(row.Rate), times, n, row.Errors(),
			aborts(row.Aborts))
	}
	if s.density < densityEssentialsOnly {
		s.printLatencyNotes()
	}
}

// latencyRows returns the rows of the latency table. The phase "fault" gets a row only if the result has no separate
// statistics (Periods) for each fault, action or load change.
func (s *shortReport) latencyRows() (rows []latencyRow) {
	for _, p := range s.result.Phases {
		if (p.Name == "warmup" && len(s.result.Phases) > 1) || (p.Name == "fault" && len(s.result.Periods) > 0) {
			continue
		}
		rows = append(rows, latencyRow{p.Name, p.Ops["all"]})
	}
	at := slices.IndexFunc(rows, func(r latencyRow) bool { return r.name == "baseline" }) + 1
	for i, p := range s.result.Periods {
		fault := slices.ContainsFunc(s.result.Faults, func(f run.Fault) bool { return plan.EntryID(f.ID) == p.ID })
		if fault || i < 2 || s.density < densityVerifiedOnOneLine {
			rows = slices.Insert(rows, at, latencyRow{shorten(p.ID+" "+p.Kind, 22), p.Ops})
			at++
		}
	}
	return rows
}

// printLatencyNotes prints the most frequent client error, and caveats on how to read the latency table.
func (s *shortReport) printLatencyNotes() {
	rows := s.rowLimit(densityClippedNotes, 2)
	if all := s.result.ClientErrors; len(all) > 0 {
		s.printLine("  ", fmt.Sprintf("most frequent error (%d×): %s", all[0].Count, all[0].Text), rows)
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
		resent += p.Ops["all"].Resent
		sends += p.Ops["all"].ResentSends
	}
	if resent > 0 {
		s.printLine("  ", fmt.Sprintf("%s refused and repeated, in %d sends; latency spans them all",
			quantity.Plural(int(resent), "request"), sends), rows)
	}
	if requests := formatP99ByRequest(s.result); requests != "" {
		s.printLine("  ", requests, rows)
	}
	if origin := s.result.Load.Origin(); origin != "" {
		s.printLine("  ", "source: "+origin, rows)
	}
	if s.result.Load.Verdict == "waited" {
		s.printLine("  ", "latency includes waits in brownout, for a client (workload.load.clients) or an audit read",
			rows)
	}
}

// formatP99ByRequest returns a line with the p99 latency of each request that the scenario names, in the fault phase or
// else in the baseline. It returns "" for a key-value load, or if there is only one request.
func formatP99ByRequest(r run.Result) (line string) {
	for _, p := range r.Phases {
		var each []string
		for _, row := range phaseRows(p) {
			if row.name != "all" && row.Response.N > 0 {
				each = append(each, row.name+" "+FormatDuration(row.Response.P99))
			}
		}
		if !r.Load.Keyed() && len(each) > 1 && (p.Name == "baseline" || p.Name == "fault") {
			line = "p99 in the " + p.Name + " phase: " + strings.Join(each, ", ")
		}
	}
	return line
}
