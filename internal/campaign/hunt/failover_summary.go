package hunt

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/report/summary"
	"brownout/internal/run"
)

// describe says how many outages of the leader ended in a failover.
func (c *FailoverCoverage) describe() string {
	outages := quantity.Plural(c.Outages, "outage") + " of the leader"
	switch {
	case c.Outages == 0:
		return "no failover, since no outage of the leader lasted for its planned time"
	case c.Completed == 0:
		return "no failover in " + outages
	}

	text := quantity.Plural(c.Completed, "failover") + " in " + outages
	if mostWereMeasured := 2*c.Completed > c.Outages; mostWereMeasured {
		text += "; an election takes " + quantity.Time(int64(c.medianTime()))
	}
	return run.WithTimeouts(text, c.ChangedTimeouts)
}

// lacksFailover reports whether the hunt took the leader down, but never saw it replaced. c may be nil.
func (c *FailoverCoverage) lacksFailover() bool { return c != nil && c.Runs > 0 && c.Completed == 0 }

// rows say which races were verified. c may be nil.
func (c *RaceCoverage) rows() []summary.Row {
	if c.numRuns() == 0 {
		return nil
	}

	holds := fmt.Sprintf("%d with a held function (%d of the leader's %d)", c.Holds, len(c.Held), len(c.Functions))
	if len(c.Functions) == 0 {
		holds = "none with a held function, since no function of the leader was found that can be held"
	}
	text := fmt.Sprintf("%d with a burst of writes, %d after failed transfers, %d with late replies, %s",
		c.Bursts, c.Transfers, c.LateReplies, holds)
	return []summary.Row{{Label: "Races", Text: text}}
}

// otherSearchRows say what a hunt with failover plans has tried besides them. covered describes that as a count.
func (r Report) otherSearchRows(covered string) []summary.Row {
	var untried []string
	if r.Races != nil && r.Races.Runs == 0 && !r.Failovers.lacksFailover() {
		untried = append(untried, "races")
	}
	hasRandomRuns := r.Runs > r.runsWithOwnNumbers()
	if !hasRandomRuns {
		untried = append(untried, "random plans")
	}
	if r.Graphs != nil && r.Graphs.Runs == 0 {
		untried = append(untried, "link graphs")
	}

	var rows []summary.Row
	if hasOthers := r.Runs > r.Failovers.Runs+r.Races.numRuns(); hasOthers {
		rows = []summary.Row{{Label: "Others", Text: covered}}
	}
	if untried != nil {
		rows = append(rows, summary.Row{Label: "Not tried", Text: strings.Join(untried, ", ") + "; raise --for"})
	}
	return slices.Concat(r.Races.rows(), rows)
}
