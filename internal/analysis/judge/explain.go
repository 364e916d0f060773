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
	"brownout/internal/quantity"
	"brownout/internal/run"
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
		out.Context = append(out.Context, fmt.Sprintf("%s %s on %s was active from %s to %s", f.ID, f.Kind,
			strings.Join(f.Nodes, ", "), quantity.TimeOffset(f.Start), quantity.TimeOffset(f.End)))
	}
	shard := 0
	if len(c.Core) > 0 {
		shard = record.ShardOf(&rec.Plan.Target, c.Core[0].Key)
	}
	out.Context = append(out.Context, describeLeadersIn(rec, shard, from, to)...)
}

// A leaderTerm records which node was the leader in a term, and since when.
type leaderTerm struct {
	node  string
	term  int64
	since int64
}

// leaderTerms returns the leaders of a shard in chronological order.
func leaderTerms(rec *record.Record, shard int) []leaderTerm {
	var out []leaderTerm
	for _, l := range rec.Testbed.Leaders {
		if l.Node != "" && l.Shard == shard {
			out = append(out, leaderTerm{l.Node, int64(l.Term), l.At})
		}
	}
	return out
}

func describeLeadersIn(rec *record.Record, shard int, from, to int64) (out []string) {
	all := leaderTerms(rec, shard)
	for i, r := range all {
		if r.since > to || (i+1 < len(all) && all[i+1].since < from) {
			continue
		}
		out = append(out, fmt.Sprintf("%s led%s%s, as reported from %s", r.node, progress.ShardSuffix(rec, shard),
			run.TermNote(r.term), quantity.TimeOffset(r.since)))
	}
	return out
}

// findRivalWrites returns the writes that prove a split brain. A node that still claimed to lead acknowledged each,
// although its successor had acknowledged another write before this one was sent.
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
			rivalWrites[o.ID] = true
		}
	}, run.HistoryFile, run.SpoolFile)
	return rivalWrites
}
