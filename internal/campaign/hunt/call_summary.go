package hunt

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/campaign/search"
	"brownout/internal/quantity"
	"brownout/internal/report/summary"
	"brownout/internal/run"
)

// count returns the number of calls that get faults, and how many of their faults are covered out of how many.
func (c *CallCoverage) count() (calls, covered, faults int) {
	if c == nil {
		return 0, 0, 0
	}
	for _, call := range c.Calls {
		if call.Skipped == "" {
			calls++
		}
		covered += len(call.Covered)
		faults += len(call.Faults)
	}
	return calls, covered, faults
}

// describeLearned returns the progress message for the end of the fault-free run.
func (c *CallCoverage) describeLearned() string {
	calls, _, faults := c.count()
	text := fmt.Sprintf("learned %s, with %s to try", quantity.Plural(len(c.Calls), "call"),
		quantity.Plural(faults, "fault"))
	if skipped := len(c.Calls) - calls; skipped > 0 {
		text += fmt.Sprintf("; skipping %s", quantity.Plural(skipped, "call"))
	}
	return text
}

// withCallCoverage puts the coverage of the calls, if the hunt has any, before the coverage of its other plans.
func (r Report) withCallCoverage(other string) string {
	calls, covered, faults := r.Calls.count()
	if calls == 0 {
		return other
	}
	text := fmt.Sprintf("%d of %s on %s", covered, quantity.Plural(faults, "fault"), quantity.Plural(calls, "call"))
	if r.Cells == 0 {
		return text
	}
	return text + "; " + other
}

// callRows returns the coverage of the calls. After a failure, it says why an injected fault may be missing from it.
func (r Report) callRows() []summary.Row {
	rows := r.Calls.rows()
	if _, covered, faults := r.Calls.count(); covered < faults && r.Verdict() != run.Pass {
		rows = append(rows, summary.Row{
			Label: "Note", Text: "faults injected after a failure began count as not tried",
		})
	}

	if r.Calls != nil && r.Calls.UnclearStormRuns > 0 {
		text := "not checked in " + quantity.Plural(r.Calls.UnclearStormRuns, "run") +
			", where a busy caller or host may have limited the retries; use fewer --jobs"
		rows = append(rows, summary.Row{Label: "Storms", Text: text})
	}
	return rows
}

// rows returns a row for each call, with the faults that have not covered it. The least covered calls come first.
func (c *CallCoverage) rows() []summary.Row {
	switch {
	case c == nil:
		return nil
	case !c.Learned:
		return []summary.Row{{Label: "Calls", Text: "not tested, because no fault-free run has listed them"}}
	case len(c.Calls) == 0:
		return []summary.Row{{Label: "Calls", Text: "the fault-free run showed no HTTP or gRPC call"}}
	}

	var tested, skipped []summary.Row
	byCoverage := func(a, b LearnedCall) int { return len(a.Covered) - len(b.Covered) }
	for _, call := range slices.SortedStableFunc(slices.Values(c.Calls), byCoverage) {
		if call.Skipped != "" {
			text := call.String() + ": " + skipExplanations[call.Skipped]
			skipped = append(skipped, summary.Row{Text: text, OnPage: summary.InUntried})
			continue
		}

		row := summary.Row{Text: call.String() + ": " + call.describeCoverage()}
		if len(call.Attempts)+len(call.Covered) == 0 {
			row.OnPage = summary.InUntried
		}
		tested = append(tested, row)
	}
	return slices.Concat(listWithOverflow("Calls", tested), listWithOverflow("Skipped", skipped))
}

// listWithOverflow labels a list of rows, and says how many of them the screen leaves out.
func listWithOverflow(label string, rows []summary.Row) []summary.Row {
	if len(rows) > 0 {
		rows[0].Label = label
	}
	if len(rows) <= search.MaxListed {
		return rows
	}

	hidden := summary.AsDetails(rows[search.MaxListed-1:])
	more := fmt.Sprintf("and %d more, which the page and --details show:", len(hidden))
	return slices.Insert(rows, search.MaxListed-1, summary.Row{Text: more, OnPage: summary.Omitted})
}

func (c *LearnedCall) describeCoverage() string {
	isCovered := func(name string) bool { return slices.Contains(c.Covered, name) }
	missed := slices.DeleteFunc(slices.Clone(c.Faults), isCovered)
	switch {
	case len(missed) == 0:
		return "all " + quantity.Plural(len(c.Faults), "fault")
	case len(c.Attempts) == 0:
		return "not covered"
	case len(c.Covered) == 0:
		return "no fault hit it in a run with a verdict"
	}
	return fmt.Sprintf("%d of %d faults; not covered: %s", len(c.Covered), len(c.Faults), strings.Join(missed, ", "))
}
