package judge

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/run/periods"
)

// explainConflict adds context to a conflict: the faults that were active during its operations, and the leaders at
// that time.
func explainConflict(rec *record.Record, out *run.Conflict, c *checker.Conflict, faults []run.Fault) {
	from, to := int64(math.MaxInt64), c.At
	byID := map[int64]*history.Op{}
	for i := range c.Core {
		byID[c.Core[i].ID] = &c.Core[i]
	}
	for _, id := range c.Ops {
		if o := byID[id]; o != nil {
			from = min(from, o.Call)
			if o.Outcome == history.OK {
				to = max(to, o.Return)
			}
		}
	}
	for _, f := range faults {
		if (f.Start == 0 && f.End == 0) || f.Start > to || f.End < from {
			continue
		}
		end := "to " + quantity.TimeOffset(f.End)
		if f.Healed == run.HealedNo && f.End >= rec.LoadEnd() { // The end of the load only stands in for its own.
			end = "on"
		}
		out.Context = append(out.Context, fmt.Sprintf("%s %s on %s was active from %s %s", f.ID, f.Kind,
			strings.Join(f.Nodes, ", "), quantity.TimeOffset(f.Start), end))
	}
	shard := 0
	if len(c.Core) > 0 {
		shard = record.ShardOf(&rec.Plan.Target, c.Core[0].Key)
	}
	out.Context = append(out.Context, describeLeadersIn(rec, shard, from, to)...)
}

func describeLeadersIn(rec *record.Record, shard int, from, to int64) (out []string) {
	isOfRivals := func(e run.LeaderEvent) bool { return e.IsOfRivals }
	leaders := slices.DeleteFunc(rec.Testbed.Leaders.Known(), isOfRivals)
	since := leaders.LeaderAt(shard, from-1).At
	for _, e := range leaders {
		if e.Shard == shard && since <= e.At && e.At <= to {
			out = append(out, fmt.Sprintf("%s led%s%s, as reported from %s", e.Node, progress.ShardSuffix(rec, shard),
				run.TermNote(int64(e.Term)), quantity.TimeOffset(e.At)))
		}
	}
	return out
}

// findRivalWrites returns the writes that prove a split brain. A node that still claimed to lead acknowledged each,
// although its successor had acknowledged another write before this one was sent. The node may only have passed the
// write on, unless it has acknowledged one while it was cut off from its successor.
func findRivalWrites(rec *record.Record) map[int64]bool {
	leadership := rec.Testbed.Leaders
	if !slices.ContainsFunc(leadership, func(e run.LeaderEvent) bool { return len(e.Rivals) > 0 }) {
		return nil
	}

	type ack struct {
		node string
		at   int64
	}
	firstAcks := map[int]ack{} // of each shard's current leader
	rivalWrites := map[int64]bool{}
	commitsAlone := map[string]bool{}
	faults := periods.OfFaultsAndActions(rec.Index().SortedEvents, math.MaxInt64)

	// The history is in the order of calls. The judge has read it before, and has reported any error.
	_, _ = history.Scan(rec.Fsys, func(o *history.Op) {
		if o.Outcome != history.OK || o.Kind.IsRead() || (o.Kind == history.CAS && !o.Swapped) {
			return
		}

		shard := record.ShardOf(&rec.Plan.Target, o.Key)
		leader, first := leadership.LeaderAt(shard, o.Return), firstAcks[shard]
		switch {
		case o.Node == leader.Node && first.node != leader.Node:
			firstAcks[shard] = ack{leader.Node, o.Return}
		case leader.Leads(o.Node) || !leadership.Claims(o.Node, shard, o.Return):
		case first.node == leader.Node && first.at < o.Call:
			commitsAlone[o.Node] = commitsAlone[o.Node] || wasCutOffFrom(leader.Node, o, faults)
			rivalWrites[o.ID] = commitsAlone[o.Node]
		}
	}, run.HistoryFile, run.SpoolFile)
	return rivalWrites
}

// wasCutOffFrom reports whether a fault cut a link between a peer and a request's node, from the call to the reply.
func wasCutOffFrom(peer string, o *history.Op, faults []periods.Period) bool {
	isBetween := func(l run.Link) bool { return l.Touches(peer) && l.Touches(o.Node) }
	return slices.ContainsFunc(faults, func(f periods.Period) bool {
		return f.Contains(o.Call) && f.Contains(o.Return) && record.EffectsOfEvent(f.Began).Any(plan.DropsConnections) &&
			slices.ContainsFunc(f.Began.Site().Links, isBetween)
	})
}
