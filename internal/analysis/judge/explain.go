package judge

import (
	"fmt"
	"math"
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
	if isSplitBrain(rec, c, shard, byID) {
		const twoLeaders = "two leaders acknowledged writes at the same time: "
		key := c.Key + ": "
		out.Text = key + twoLeaders + strings.TrimPrefix(out.Text, key)
		if out.Brief != "" {
			out.Brief = key + twoLeaders + strings.TrimPrefix(out.Brief, key)
		}
		out.Label = "split brain"
	}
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

// isSplitBrain reports whether two different leaders acknowledged the conflicting writes, and the leader of the older
// term did so after the newer leader had been observed.
func isSplitBrain(rec *record.Record, c *checker.Conflict, shard int, byID map[int64]*history.Op) bool {
	switch c.Label {
	case "lost update", "diverging appends", "lost append", "missing append", "lost acknowledged write":
	default:
		return false
	}
	all := leaderTerms(rec, shard)
	lastTermOf := func(node string, t int64) (r leaderTerm, ok bool) {
		for _, x := range all {
			if x.node == node && x.since <= t {
				r = x
				ok = true
			}
		}
		return r, ok
	}
	for i, a := range c.Ops {
		for _, b := range c.Ops[:i] {
			x, y := byID[a], byID[b]
			if x == nil || y == nil || x.Node == y.Node || x.Outcome != history.OK || y.Outcome != history.OK ||
				x.Kind.IsRead() || y.Kind.IsRead() {
				continue
			}
			if x.Return > y.Return {
				x, y = y, x
			}
			older, ok1 := lastTermOf(y.Node, y.Return)
			newer, ok2 := lastTermOf(x.Node, x.Return)
			if ok1 && ok2 && older.term < newer.term && y.Return > newer.since {
				return true
			}
		}
	}
	return false
}
