package judge

import (
	"bytes"
	"testing"
	"testing/fstest"
	"time"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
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
	neverHealed := fault("f5", 2*s, 7*s)
	neverHealed.Healed = run.HealedNo
	faults = append(faults, neverHealed)

	rec := &record.Record{Plan: plan.Plan{Phases: []plan.Phase{{End: 7 * time.Second}}}}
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
		"f5 net.loss on n1, n2 was active from 2s on",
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

func TestSplitBrainNeedsTwoLeadersThatAcknowledgeWritesAtTheSameTime(t *testing.T) {
	rivalry := run.Leadership{{Node: "n1"}, {At: 10, Node: "n2", Rivals: []string{"n1"}}, {At: 50, Node: "n2"}}
	for _, tt := range []struct {
		name      string
		node      string
		call, ret int64
		want      bool
	}{
		{"the old leader, after its successor", "n1", 21, 30, true},
		{"the old leader, with a late reply", "n1", 19, 30, false},
		{"the old leader, which can pass the write on", "n1", 41, 45, false},
		{"the old leader, as a follower", "n1", 21, 60, false},
		{"a follower", "n3", 21, 30, false},
		{"the successor", "n2", 21, 30, false},
	} {
		first, second := judgetest.AckedPut(1, 15, 20), judgetest.AckedPut(2, tt.call, tt.ret)
		first.ID, second.ID = 1, 2
		first.Value, second.Value = new("v1"), new("v2")
		first.Node = "n2"
		second.Node = tt.node

		var lines []byte
		for _, o := range []history.Op{first, second} {
			lines = append(bytes.TrimSpace(history.AppendJSON(lines, &o)), '\n')
		}
		rec := &record.Record{Fsys: fstest.MapFS{run.HistoryFile: {Data: lines}}}
		rec.Testbed.Leaders = rivalry
		rec.Events = []run.Event{
			{T: 5, Type: run.FaultFired, Fault: "f1", Kind: "net.partition", Nodes: []string{"n1>n2", "n3>n2"}},
			{T: 40, Type: run.FaultHealed, Fault: "f1"},
		}
		judgetest.AssertEqual(t, tt.name, findRivalWrites(rec)[second.ID], tt.want)
	}
}
