package text

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// printLatencyBreakdown prints how the mean latency of the requests in breakdowns[0] divides into parts, such as disk
// and network time. If there is a second breakdown, it covers a reference period, and its times are printed for
// comparison.
func printLatencyBreakdown(b *printer, breakdowns []run.Account) {
	a := breakdowns[0]
	if len(a.Parts) == 0 {
		return
	}
	source := "estimated from kernel data"
	switch a.Source {
	case run.FromTraceRecords:
		source = "from trace records and kernel data"
	case run.FromSockets:
		source = "measured in the kernel"
	}
	b.printf("\nMean time of %s, %s to %s, %s\n",
		cmp.Or(a.Of, "requests"), FormatRunTime(a.Start), FormatRunTime(a.End), source)
	printBreakdownRows(b, a.Parts, breakdowns[1:])
	if len(breakdowns) > 1 {
		b.printf("  reference: %s to %s\n", FormatRunTime(breakdowns[1].Start), FormatRunTime(breakdowns[1].End))
	}
	printSlowestRequests(b, a)
}

func printSlowestRequests(b *printer, a run.Account) {
	if len(a.SlowParts) > 0 {
		b.printf("\nMean time of the slowest %s %%, which took %s or more\n",
			quantity.ThreeDigits(100*a.SlowShare), quantity.Time(int64(a.SlowFrom)))
		printBreakdownRows(b, a.SlowParts, nil)
	}
}

// printBreakdownRows prints a row for each part of a latency breakdown, with the part's time in the reference period if
// there is one. Parts below 0.5 % of the latency are omitted.
func printBreakdownRows(b *printer, parts []run.Part, reference []run.Account) {
	parts = slices.DeleteFunc(slices.Clone(parts), func(p run.Part) bool { return p.Share < 0.005 })
	where := func(p run.Part) string { return strings.TrimSuffix(p.Node+" to "+p.Peer, " to ") }
	width := 12
	for _, p := range parts {
		width = max(width, len(where(p)))
	}
	for _, p := range parts {
		b.printf("  %-14s %-*s %8s %4.0f %%",
			stateName(p.State), width, where(p), quantity.Time(int64(p.NS)), 100*p.Share)
		if len(reference) > 0 {
			before := 0.0
			for _, x := range reference[0].Parts {
				if x.State == p.State && (reference[0].Source != run.FromSockets || where(x) == where(p)) {
					before += x.NS
				}
			}
			b.printf("   reference %s", quantity.Time(int64(before)))
		}
		b.WriteByte('\n')
	}
}

func stateName(s run.State) string {
	if s == run.Unexplained {
		return "unattributed"
	}
	return string(s)
}

// printCallGraph prints each edge of g, with the latency that its link and its callee added to a client's request. g
// may be nil.
func printCallGraph(b *printer, g *run.CallGraph) {
	if g == nil || len(g.Edges) < 2 {
		return
	}
	width := len("Call graph")
	for _, e := range g.Edges {
		width = max(width, len(e.From+" to "+e.To))
	}
	formatTime := func(v float64) string {
		if v < 1e3 {
			return "-"
		}
		return quantity.Time(int64(v))
	}
	const row = "%-*s %8s %8s %9s %9s %11s\n"
	b.printf("\n"+row, width+2, "Call graph", "calls/s", "latency", "reference", "link adds", "callee adds")
	added := map[string]float64{}
	for _, n := range g.Nodes {
		added[n.Name] = n.Added
	}
	for _, e := range g.Edges {
		b.printf("  "+row, width, e.From+" to "+e.To, quantity.ThreeDigits(e.PerS), formatTime(e.Latency),
			formatTime(e.Before), formatTime(e.Added),
			formatTime(added[e.To]))
		if calls := DescribeCallsPerRequest(e); calls != "" {
			b.printf("    calls per request: %s\n", calls)
		}
	}
}

// minCallCountFactor is the factor by which the number of calls per request must differ from 1, or from its baseline
// value, to be shown.
const minCallCountFactor = 1.25

// DescribeCallsPerRequest returns the number of calls that an edge carries for each request of its caller, as in "40"
// or, if the number changed, "1 → 40". It returns "" if the number is unknown, or if it was about 1 throughout.
func DescribeCallsPerRequest(e run.CallEdge) string {
	differs := func(a, b float64) bool { return max(a, b) >= minCallCountFactor*min(a, b) }
	switch {
	case e.PerRequest == 0:
		return ""
	case e.PerRequestBefore > 0 && differs(e.PerRequest, e.PerRequestBefore):
		return FormatCallCount(e.PerRequestBefore) + " → " + FormatCallCount(e.PerRequest)
	case differs(e.PerRequest, 1):
		return FormatCallCount(e.PerRequest)
	}
	return ""
}

// FormatCallCount formats a mean number of calls: as a whole number from 10 on, and otherwise with two significant
// digits.
func FormatCallCount(calls float64) string {
	if calls >= 10 {
		return fmt.Sprintf("%.0f", calls)
	}
	return fmt.Sprintf("%.2g", calls)
}

// printThreadTime prints a table of thread time, with a row for each node and a column for each measured thread state.
func printThreadTime(b *printer, a run.Account) {
	if len(a.Nodes) == 0 {
		return
	}
	states := slices.DeleteFunc(slices.Clone(run.States), func(s run.State) bool {
		return !slices.ContainsFunc(a.Nodes, func(n run.NodeAccount) bool { return n.Time[s] >= 0.0005 })
	})
	width := 0
	for _, n := range a.Nodes {
		width = max(width, len(n.Node))
	}
	b.printf("\nThread time, in %% of one thread\n")
	const saturatedHeading = "  saturated"
	used, first := 2+width, 0
	for i, s := range states { // columns that do not fit the screen continue in another table
		columnWidth := 2 + max(len(s), minStateWidth)
		if i > first && used+columnWidth+len(saturatedHeading) > screenColumns {
			printThreadStates(b, a.Nodes, width, states[first:i], false)
			used, first = 2+width, i
		}
		used += columnWidth
	}
	printThreadStates(b, a.Nodes, width, states[first:], true)
}

// minStateWidth is the minimum width of a column in the table of thread time.
const minStateWidth = 6

// printThreadStates prints the given columns of the table of thread time. If isLast is set, it adds the column of
// saturated resources.
func printThreadStates(b *printer, nodes []run.NodeAccount, nameWidth int, states []run.State, isLast bool) {
	endRow := func(saturated string) {
		if isLast {
			b.printf("  %s", saturated)
		}
		b.WriteByte('\n')
	}
	b.printf("  %*s", nameWidth, "")
	for _, s := range states {
		b.printf("  %*s", minStateWidth, s)
	}
	endRow("saturated")
	for _, n := range nodes {
		b.printf("  %-*s", nameWidth, n.Node)
		for _, s := range states {
			cell := "?"
			if v, measured := n.Time[s]; measured {
				cell = fmt.Sprintf("%.1f", 100*v)
			}
			b.printf("  %*s", max(len(s), minStateWidth), cell)
		}
		endRow(cmp.Or(strings.Join(n.Saturated, ", "), "-"))
	}
}

// maxListedLinks is the maximum number of links that printLinks lists.
const maxListedLinks = 6

// printLinks prints the RTT, queueing delay and packet loss of the worst links, ordered by loss and then by delay.
func printLinks(b *printer, a run.Account) {
	if len(a.Links) == 0 {
		return
	}
	all := slices.SortedStableFunc(slices.Values(a.Links), func(x, y run.LinkAccount) int {
		return cmp.Or(cmp.Compare(y.Loss, x.Loss), cmp.Compare(y.Delay+y.Queue, x.Delay+x.Queue))
	})
	shown := all[:min(len(all), maxListedLinks)]
	width := 0
	for _, l := range shown {
		width = max(width, len(l.Node+" to "+l.Peer))
	}
	b.printf("\n%-*s %8s %8s %8s\n", width+2, "Links", "RTT", "queue", "loss")
	for _, l := range shown {
		b.printf("  %-*s %8s %8s %6.1f %%\n",
			width, l.Node+" to "+l.Peer, quantity.Time(int64(l.Delay)), quantity.Time(int64(l.Queue)), 100*l.Loss)
	}
	if more := len(all) - maxListedLinks; more > 0 {
		b.printf("  and %d faster ones\n", more)
	}
}
