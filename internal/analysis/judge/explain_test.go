package judge

import (
	"slices"
	"testing"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestViolationReportListsFaultsAndLeadersActiveAtTheTime(t *testing.T) {
	op := func(id int64, outcome history.Outcome, call, ret int64) history.Op {
		o := judgetest.OpSentWhenDue(history.Put, outcome, call, ret)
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
	rec := &record.Record{}
	rec.Testbed.Leaders = []run.LeaderEvent{
		{At: 0, Node: "n1", Term: 1},
		{At: s, Node: "n2", Term: 2},
		{At: 3 * s, Node: "n3", Term: 3},
		{At: 4 * s, Term: 4},
		{At: 5 * s, Node: "n2", Term: 9, Shard: 1},
		{At: 6 * s, Node: "n1", Term: 5},
		{At: 6*s + 1, Node: "n2", Term: 6},
	}
	var got run.Conflict
	explainConflict(rec, &got, &conflict, faults)
	judgetest.AssertEqual(t, "conflict", got, run.Conflict{Context: []string{
		"f2 net.loss on n1, n2 was active from 0s to 3s",
		"f3 net.loss on n1, n2 was active from 6s to 7s",
		"n2 led (term 2), as reported from 1s",
		"n3 led (term 3), as reported from 3s",
		"n1 led (term 5), as reported from 6s",
	}})
}

func TestViolationReportOmitsFaultsThatNeverRanAndLeadersOfOtherShards(t *testing.T) {
	rec := &record.Record{}
	rec.Plan.Target.Config = map[string]string{"shards": "2"}
	rec.Testbed.Leaders = []run.LeaderEvent{{Node: "n1", Term: 1}, {Node: "n2", Term: 1, Shard: 1}}
	write := judgetest.AckedPut(0, 0, s)
	for record.ShardOf(&rec.Plan.Target, write.Key) != 1 {
		write.Key += "x"
	}
	for want, conflict := range map[string]checker.Conflict{
		"n2 led shard 1 (term 1), as reported from 0s": {Ops: []int64{write.ID}, Core: []history.Op{write}},
		"n1 led shard 0 (term 1), as reported from 0s": {},
	} {
		var got run.Conflict
		explainConflict(rec, &got, &conflict, []run.Fault{{ID: "never injected"}})
		judgetest.AssertEqual(t, "context", got.Context, []string{want})
	}
}

// newSplitBrain returns a lost update in which n2, the leader of term 2 since time 10, acknowledges operation 1 at 20.
// Then n1, the leader of term 1, acknowledges operation 2 at 30.
func newSplitBrain() (*record.Record, *checker.Conflict) {
	rec := &record.Record{}
	rec.Testbed.Leaders = []run.LeaderEvent{{At: 0, Node: "n1", Term: 1}, {At: 10, Node: "n2", Term: 2}}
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
		edit func(*record.Record, *conflict)
		want bool
	}{
		{"the base case", func(*record.Record, *conflict) {}, true},
		{"the operations in the other order", func(_ *record.Record, c *conflict) { slices.Reverse(c.Ops) }, true},
		{"a stale read", func(_ *record.Record, c *conflict) { c.Label = "stale read" }, false},
		{"the first write is not in the core", func(_ *record.Record, c *conflict) { c.Core = c.Core[1:] }, false},
		{"the second write is not in the core", func(_ *record.Record, c *conflict) { c.Core = c.Core[:1] }, false},
		{
			"the first write timed out", func(_ *record.Record, c *conflict) { c.Core[0].Outcome = history.Unknown },
			false,
		},
		{
			"the second write timed out", func(_ *record.Record, c *conflict) { c.Core[1].Outcome = history.Unknown },
			false,
		},
		{"the first operation reads", func(_ *record.Record, c *conflict) { c.Core[0].Kind = history.Get }, false},
		{"the second operation reads", func(_ *record.Record, c *conflict) { c.Core[1].Kind = history.Get }, false},
		{"the old leader acknowledges first", func(_ *record.Record, c *conflict) { c.Core[1].Return = 15 }, false},
		{"the second node never led", func(_ *record.Record, c *conflict) { c.Core[1].Node = "n3" }, false},
		{"the first node never led", func(_ *record.Record, c *conflict) { c.Core[0].Node = "n3" }, false},
		{
			"n2 is observed as it acknowledges", func(rec *record.Record, _ *conflict) {
				rec.Testbed.Leaders[1].At = 20
			},
			true,
		},
		{"n2 is observed later", func(rec *record.Record, _ *conflict) { rec.Testbed.Leaders[1].At = 21 }, false},
		{"both have the same term", func(rec *record.Record, _ *conflict) { rec.Testbed.Leaders[1].Term = 1 }, false},
		{"both acknowledge as n2 is observed", func(_ *record.Record, c *conflict) {
			slices.Reverse(c.Ops)
			c.Core[0].Return = 10
			c.Core[1].Return = 10
		}, false},
		{"n1 has been elected again", func(rec *record.Record, _ *conflict) {
			rec.Testbed.Leaders = append(rec.Testbed.Leaders, run.LeaderEvent{At: 25, Node: "n1", Term: 3})
		}, false},
		{"one node whose term was reset", func(rec *record.Record, c *conflict) {
			c.Core[1].Node = "n2"
			rec.Testbed.Leaders = append(rec.Testbed.Leaders, run.LeaderEvent{At: 25, Node: "n2", Term: 1})
		}, false},
	} {
		rec, c := newSplitBrain()
		tt.edit(rec, c)
		var out run.Conflict
		explainConflict(rec, &out, c, nil)
		judgetest.AssertEqual(t, tt.name, out.Label == "split brain", tt.want)
	}
}

func TestSplitBrainAppearsInLongAndShortMessages(t *testing.T) {
	const prefix = "k: two leaders acknowledged writes at the same time: "
	for brief, want := range map[string]string{"": "", "k: short": prefix + "short"} {
		rec, c := newSplitBrain()
		out := run.Conflict{Text: "k: long", Brief: brief}
		explainConflict(rec, &out, c, nil)
		judgetest.AssertEqual(t, "texts", []string{out.Text, out.Brief}, []string{prefix + "long", want})
	}
}
