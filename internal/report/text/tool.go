package text

import (
	"fmt"
	"math"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// HasOnlyMeanLatencies reports whether a run's operations were derived from an external load tool's periodic summaries,
// which have only mean latencies.
func HasOnlyMeanLatencies(r run.Result) bool {
	return r.Load.Tool != nil && r.Load.Tool.Source == run.FromIntervals
}

// DescribeLoadTool describes the run of an external load tool: its command, its restarts and the number of its packets
// that brownout failed to capture.
func DescribeLoadTool(t run.Tool) string {
	words := shorten(strings.Join(strings.Fields(t.Command), " "), 100)
	if t.Restarts > 0 {
		words += fmt.Sprintf("; %s, %d after a failure", quantity.Plural(t.Restarts, "restart"), t.Failures)
	}
	if t.Dropped > 0 {
		words += fmt.Sprintf("; %d packets not captured", t.Dropped)
	}
	return words
}

// FormatIfMeasured formats a count of o. It returns a dash if o was not measured.
func FormatIfMeasured(o run.Ops, count int64) string {
	if o.NotMeasured {
		return "–"
	}
	return fmt.Sprint(count)
}

// FormatRate formats the rate of o, without an adjustment, as an integer. It returns a dash if o has none.
func FormatRate(o run.Ops) string {
	if !o.HasRate() {
		return "–"
	}
	return fmt.Sprint(int64(math.Round(o.Rate)))
}

// LoadToolNotes returns the notes on a latency table that name the periods without a whole summary of the load tool,
// and count the requests that the tool dropped.
func LoadToolNotes(r run.Result) (notes []string) {
	var unmeasured, dropped []string
	for _, row := range latencyRows(r, true) {
		if row.NotMeasured {
			unmeasured = append(unmeasured, row.name)
		}
		if row.Dropped > 0 {
			dropped = append(dropped, fmt.Sprintf("%d in %s", row.Dropped, row.name))
		}
	}

	if unmeasured != nil && r.Load.Tool.UnreliableCounts() == "" { // otherwise a warning has the reason
		notes = append(notes, "not measured (no whole summary of the load tool): "+strings.Join(unmeasured, ", "))
	}
	if dropped != nil {
		notes = append(notes, "dropped by the load tool, and counted as errors and as slowest: "+
			strings.Join(dropped, ", "))
	}
	return notes
}

// describePlannedTool returns the command of an external load tool, and a line that states how its operations will be
// measured.
func describePlannedTool(t *plan.Tool) []string {
	source := "JSON lines in its output if it prints any, else the clients' link"
	switch {
	case t.Output.Format == plan.OutputIgnored:
		source = "the clients' link"
	case t.Output.Summaries():
		source = "its summaries, with percentiles from the clients' link"
	case t.Output.Expected():
		source = "its output"
	}
	return []string{QuoteCommand(t.Command...), "measured from " + source}
}

// describePlannedChecks returns a line for each of a plan's check commands.
func describePlannedChecks(checks []plan.Check) (out []string) {
	for _, c := range checks {
		out = append(out, fmt.Sprintf("%s%s, timeout %s: %s",
			c.Name, withLabel(" on ", c.On), quantity.Duration(c.Timeout), QuoteCommand(c.Command...)))
	}
	return out
}
