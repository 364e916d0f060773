package judge

import (
	"slices"
	"testing"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestViolationReportListsFaultsAndLeadersActiveAtTheTime(t *testing.T) {
	op := func(id int64, outcome history.Outcome, call, ret int64) history.Op {
		o := opSentWhenDue(history.Put, outcome, call, ret)
		o.ID = id
		return o
	}
	// The conflict lasts from 3 s to 6 s. Operation 3 only provides a value, and operation 9 is not in the core.
	conflict := checker.Conflict{At: 5 * s, Ops: []int64{1, 2, 9}, Core: []history.Op{
		op(3, history.OK, s, 2*s), op(1, history.Unknown, 3*s, 9*s), op(2, history.OK, 4*s, 6*s),
	}}
	fault := func(id string, start, end int64) run.Fault {
		return run.Fault{ID: id, Kind: "net.loss", Nodes: []string{"n1", "n2"}, Start: start, End: end}
	}
	faults := []run.Fault{fault("f1", s, 3*s-1), fault("f2", 0, 3*s), fault("f3", 6*s, 7*s), fault("f4", 6*s+1, 7*s)}
	rec := &record{}
	rec.testbed.leaders = []leaderEvent{
		{at: 0, node: "n1", term: 1},
		{at: s, node: "n2", term: 2},
		{at: 3 * s, node: "n3", term: 3},
		{at: 4 * s, term: 4},
		{at: 5 * s, node: "n2", term: 9, shard: 1},
		{at: 6 * s, node: "n1", term: 5},
		{at: 6*s + 1, node: "n2", term: 6},
	}
	var got run.Conflict
	rec.explainConflict(&got, &conflict, faults)
	assertEqual(t, "conflict", got, run.Conflict{Context: []string{
		"f2 net.loss on n1, n2 was active from 0s to 3s",
		"f3 net.loss on n1, n2 was active from 6s to 7s",
		"n2 led (term 2), as reported from 1s",
		"n3 led (term 3), as reported from 3s",
		"n1 led (term 5), as reported from 6s",
	}})
}

func TestViolationReportOmitsFaultsThatNeverRanAndLeadersOfOtherShards(t *testing.T) {
	rec := &record{}
	rec.plan.Target.Config = map[string]string{"shards": "2"}
	rec.testbed.leaders = []leaderEvent{{node: "n1", term: 1}, {node: "n2", term: 1, shard: 1}}
	write := ackedPut(0, 0, s)
	for shardOf(&rec.plan.Target, write.Key) != 1 {
		write.Key += "x"
	}
	for want, conflict := range map[string]checker.Conflict{
		"n2 led shard 1 (term 1), as reported from 0s": {Ops: []int64{write.ID}, Core: []history.Op{write}},
		"n1 led shard 0 (term 1), as reported from 0s": {},
	} {
		var got run.Conflict
		rec.explainConflict(&got, &conflict, []run.Fault{{ID: "never injected"}})
		assertEqual(t, "context", got.Context, []string{want})
	}
}

// newSplitBrain returns a lost update in which n2, the leader of term 2 since time 10, acknowledges operation 1 at 20.
// Then n1, the leader of term 1, acknowledges operation 2 at 30.
func newSplitBrain() (*record, *checker.Conflict) {
	rec := &record{}
	rec.testbed.leaders = []leaderEvent{{at: 0, node: "n1", term: 1}, {at: 10, node: "n2", term: 2}}
	return rec, &checker.Conflict{Key: "k", Label: "lost update", Ops: []int64{1, 2}, Core: []history.Op{
		{ID: 1, Kind: history.CAS, Outcome: history.OK, Node: "n2", Return: 20},
		{ID: 2, Kind: history.CAS, Outcome: history.OK, Node: "n1", Return: 30},
	}}
}

// A conflict is a split brain only if the old leader acknowledges a write after the new leader has acknowledged one.
func TestSplitBrainIsReportedOnlyIfOldLeaderAcknowledgesAWriteAfterNewLeader(t *testing.T) {
	type conflict = checker.Conflict
	for _, tt := range []struct {
		name string
		edit func(*record, *conflict)
		want bool
	}{
		{"the base case", func(*record, *conflict) {}, true},
		{"the operations in the other order", func(_ *record, c *conflict) { slices.Reverse(c.Ops) }, true},
		{"a stale read", func(_ *record, c *conflict) { c.Label = "stale read" }, false},
		{"the first write is not in the core", func(_ *record, c *conflict) { c.Core = c.Core[1:] }, false},
		{"the second write is not in the core", func(_ *record, c *conflict) { c.Core = c.Core[:1] }, false},
		{"the first write timed out", func(_ *record, c *conflict) { c.Core[0].Outcome = history.Unknown }, false},
		{"the second write timed out", func(_ *record, c *conflict) { c.Core[1].Outcome = history.Unknown }, false},
		{"the first operation reads", func(_ *record, c *conflict) { c.Core[0].Kind = history.Get }, false},
		{"the second operation reads", func(_ *record, c *conflict) { c.Core[1].Kind = history.Get }, false},
		{"the old leader acknowledges first", func(_ *record, c *conflict) { c.Core[1].Return = 15 }, false},
		{"the second node never led", func(_ *record, c *conflict) { c.Core[1].Node = "n3" }, false},
		{"the first node never led", func(_ *record, c *conflict) { c.Core[0].Node = "n3" }, false},
		{"n2 is observed as it acknowledges", func(rec *record, _ *conflict) { rec.testbed.leaders[1].at = 20 }, true},
		{"n2 is observed later", func(rec *record, _ *conflict) { rec.testbed.leaders[1].at = 21 }, false},
		{"both have the same term", func(rec *record, _ *conflict) { rec.testbed.leaders[1].term = 1 }, false},
		{"both acknowledge as n2 is observed", func(_ *record, c *conflict) {
			slices.Reverse(c.Ops)
			c.Core[0].Return = 10
			c.Core[1].Return = 10
		}, false},
		{"n1 has been elected again", func(rec *record, _ *conflict) {
			rec.testbed.leaders = append(rec.testbed.leaders, leaderEvent{at: 25, node: "n1", term: 3})
		}, false},
		{"one node whose term was reset", func(rec *record, c *conflict) {
			c.Core[1].Node = "n2"
			rec.testbed.leaders = append(rec.testbed.leaders, leaderEvent{at: 25, node: "n2", term: 1})
		}, false},
	} {
		rec, c := newSplitBrain()
		tt.edit(rec, c)
		var out run.Conflict
		rec.explainConflict(&out, c, nil)
		assertEqual(t, tt.name, out.Label == "split brain", tt.want)
	}
}

func TestSplitBrainAppearsInLongAndShortMessages(t *testing.T) {
	const prefix = "k: two leaders acknowledged writes at the same time: "
	for brief, want := range map[string]string{"": "", "k: short": prefix + "short"} {
		rec, c := newSplitBrain()
		out := run.Conflict{Text: "k: long", Brief: brief}
		rec.explainConflict(&out, c, nil)
		assertEqual(t, "texts", []string{out.Text, out.Brief}, []string{prefix + "long", want})
	}
}
