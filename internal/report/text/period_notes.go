package text

import (
	"fmt"
	"strings"

	"brownout/internal/run"
)

// LatencyTableNotes returns the notes that belong under every latency table.
func LatencyTableNotes(r run.Result) (notes []string) {
	for _, p := range r.Periods {
		if p.Downtime.Max > 0 {
			notes = append(notes, fmt.Sprintf("downtime of %s %s: %s", p.ID, p.Kind, DescribeDowntime(p.Downtime)))
		}
	}

	for _, p := range r.Phases {
		if p.ByNode != nil {
			notes = append(notes, describeNodeLoads(p.Name, p.ByNode))
		}
	}
	for _, p := range r.Periods {
		if p.ByNode != nil {
			notes = append(notes, describeNodeLoads(p.ID, p.ByNode))
		}
	}
	return append(notes, LoadToolNotes(r)...)
}

// DescribeDowntime returns the length of an outage, and which requests it concerns.
func DescribeDowntime(d run.Downtime) string {
	text := markBound(FormatDuration(d.Max), d.AtLeast)
	if d.Repetitions > 1 {
		text = fmt.Sprintf("median %s, max %s, n=%d", FormatDuration(d.Median), text, d.Repetitions)
	}
	return text + " (" + d.Of + ")"
}

func describeNodeLoads(period string, loads *run.NodeLoads) string {
	var each []string
	for _, n := range loads.Nodes {
		each = append(each, fmt.Sprintf("%s %.0f%% %s", n.Node, 100*n.Share, FormatQuantile(n.Latency, n.Latency.P90)))
	}
	return fmt.Sprintf("share and p90 of %s in %s: %s", loads.Of, period, strings.Join(each, ", "))
}
