package text

import (
	"fmt"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// describePlannedLoad returns a line for each scheduled change of the load in a plan. A repeated change is listed once.
func describePlannedLoad(p *plan.Plan) (lines []string) {
	for _, e := range p.Load.Entries {
		if e.ID == plan.EntryID(e.ID) {
			lines = append(lines, fmt.Sprintf("%s  at %s for %s  %s",
				joinNonEmpty(" ", e.ID, e.Name), quantity.Duration(e.Start),
				quantity.Duration(e.End-e.Start), e.Text()))
		}
	}
	return lines
}

// describePlannedRepeat describes how often a plan repeats its timeline. It returns nil if the plan does not repeat.
func describePlannedRepeat(p *plan.Plan) []string {
	if p.Repeat == nil {
		return nil
	}
	interval := quantity.Spread{Mean: p.Repeat.Every, Dev: p.Repeat.Spread}
	return []string{fmt.Sprintf("%s, every %s", quantity.Plural(p.Repeat.Times, "time"), interval)}
}

// DescribeOfferedLoad describes the load that was actually offered during a scheduled change of the load.
func DescribeOfferedLoad(e run.LoadEntry) string {
	var shares []string
	for _, s := range e.Shares {
		shares = append(shares, fmt.Sprintf("%s %.0f %%", s.Name, 100*s.Offered))
	}
	sent := ""
	if e.SentPerS < 0.97*e.OfferedPerS {
		sent = fmt.Sprintf("only %.0f/s were sent, the rest waited for a free client", e.SentPerS)
	}
	return joinNonEmpty("; ", e.Why, strings.Join(shares, ", "), sent)
}
