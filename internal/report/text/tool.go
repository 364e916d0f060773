package text

import (
	"fmt"
	"strings"

	"brownout/internal/escape"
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

// printQuoted prints lines of a command's output, each prefixed with "|".
func (b *printer) printQuoted(lines []string) {
	for _, line := range lines {
		b.printf("      | %s\n", line)
	}
}

func printOutputMarkdown(b *printer, lines []string) {
	if len(lines) > 0 {
		b.WriteString("\n" + escape.MarkdownBlock(strings.Join(lines, "\n")) + "\n")
	}
}

func formatMeanLatency(o run.Ops) string {
	if o.OK+o.Unknown == 0 {
		return "unknown"
	}
	return FormatDuration(o.Mean)
}

// printMeanLatencies prints the latency table for a load that reports only mean latencies.
func printMeanLatencies(b *printer, phases []run.Phase) {
	const format = "%-19s %7v %8s %8v %7v\n"
	b.printf("\n"+format, "Latency", "rate/s", "mean", "n", "errors")
	for _, p := range phases {
		o := p.Ops["all"]
		b.printf(format, "  "+p.Name, int64(o.Rate+0.5), formatMeanLatency(o), o.OK+o.Unknown, o.Unknown)
	}
}

func printMeanLatenciesMarkdown(b *printer, phases []run.Phase) {
	b.WriteString("\n## Phases\n\n| phase | rate/s | mean | n | errors |\n|---|---|---|---|---|\n")
	for _, p := range phases {
		o := p.Ops["all"]
		b.printf("| %s | %.0f | %s | %d | %d |\n", p.Name, o.Rate, formatMeanLatency(o), o.OK+o.Unknown, o.Unknown)
	}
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
