package progress

import (
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func assess(r *judgetest.PartitionRun) []run.Partition {
	r.MeasuredOps = history.NewTable(r.Ops)
	return AssessPartitions(r.Record, r.Faults)
}

func TestStallOfAConnectedMajorityIsBlamedRightly(t *testing.T) {
	const progress, stall = run.MajorityProgressed, run.MajorityStalled
	const unknown, notChecked = run.ProgressUnknown, run.ProgressNotChecked
	for _, tt := range []struct {
		name string
		edit func(*judgetest.PartitionRun)
		want run.PartitionOutcome
		why  string
	}{
		{
			"no write", func(*judgetest.PartitionRun) {}, stall,
			"n2,n3 acknowledged no write for 20s; leaders: n1 (term 2), none",
		},
		{"a slow election", func(r *judgetest.PartitionRun) {
			r.AddWrites("n3", history.OK, 27*s, 30*s)
		}, progress, "gap was 17s"},
		{
			"writes through a proxy", func(r *judgetest.PartitionRun) { r.AddWrites("lb", history.OK, 12*s, 30*s) },
			progress, "",
		},
		{
			"only the cut-off node serves", func(r *judgetest.PartitionRun) {
				r.AddWrites("n1", history.OK, 10*s, 30*s)
			},
			stall, "",
		},
		{"writes only at first", func(r *judgetest.PartitionRun) {
			r.AddWrites("n2", history.OK, 10*s, 12*s)
		}, stall, "last 18.5s"},
		{"writes stop late", func(r *judgetest.PartitionRun) {
			r.AddWrites("n2", history.OK, 10*s, 27*s)
		}, unknown, "may take 5s"},
		{"writes that were sent before, or acknowledged after the partition", func(r *judgetest.PartitionRun) {
			r.Ops = append(r.Ops, judgetest.AckedPutOp(9*s, 29*s), judgetest.AckedPutOp(29*s, 31*s))
		}, stall, "no write for 20s"},
		{"only reads succeed", func(r *judgetest.PartitionRun) {
			r.Ops = append(r.Ops, judgetest.OnTimeOp(history.Get, history.OK, 29*s, 29*s))
		}, stall, ""},
		{
			"a long failover", func(r *judgetest.PartitionRun) { r.Manifest.Target.FailoverTime = 21 * s }, unknown,
			"last 42s",
		},
		{"no majority", func(r *judgetest.PartitionRun) {
			r.Faults[0].Nodes = append(r.Faults[0].Nodes, "n2>n3")
		}, run.NoMajority, ""},
		{
			"an unverified fault", func(r *judgetest.PartitionRun) { r.Faults[0].Bit = run.EffectAbsent }, unknown,
			"not verified",
		},
		{"pinned clients", func(r *judgetest.PartitionRun) {
			r.Plan.Load.Endpoints = "n2"
			r.RemoveOps("n3")
		}, notChecked, "no write was sent to n3"},
		{"redirected clients", func(r *judgetest.PartitionRun) { r.RemoveOps("n3") }, stall, ""},
		{"clients that stay with one node of a store without leaders", func(r *judgetest.PartitionRun) {
			r.RemoveOps("n3")
			r.Testbed.Leaders = nil
		}, notChecked, "other nodes than n3"},
		{"clients that miss the new leader", func(r *judgetest.PartitionRun) {
			r.RemoveOps("n3")
			r.Testbed.Leaders[2].Node = "n3"
		}, notChecked, "other nodes than n3"},
		{"no writes", func(r *judgetest.PartitionRun) { r.Ops = r.Ops[:3] }, notChecked, "sent only 2 writes"},
		{"only reads were sent", func(r *judgetest.PartitionRun) {
			for i := 1; i < len(r.Ops); i++ {
				r.Ops[i].Kind = history.Get
			}
		}, notChecked, "sent only 0 writes"},
		{"cut-off clients", func(r *judgetest.PartitionRun) {
			r.Faults[0].Nodes = append(r.Faults[0].Nodes, "client>n2")
		}, notChecked, "cut off from n2"},
		{
			"a store that never worked", func(r *judgetest.PartitionRun) { r.Ops = r.Ops[1:] }, unknown,
			"before the partition",
		},
		{
			"another fault", func(r *judgetest.PartitionRun) { r.AddFault("disk.hang", 12*s, 28*s, "n2") }, unknown,
			"f2 disk.hang",
		},
		{"an earlier fault", func(r *judgetest.PartitionRun) { r.AddFault("disk.hang", 12*s, 14*s, "n2") }, stall, ""},
		{"a node that is down", func(r *judgetest.PartitionRun) {
			r.Events = append(r.Events, run.Event{T: 5 * s, Type: run.NodeExited, Node: "n3"})
		}, unknown, "a node was down"},
		{"a busy host", func(r *judgetest.PartitionRun) {
			r.Testbed.HostPhases = judgetest.HostPhaseWithIntervals("fault",
				judgetest.ContendedCPUInterval(10*s, 30*s, 0.9, 0))
		}, stall, ""},
		{"a host that left too little time for a failover", func(r *judgetest.PartitionRun) {
			r.Testbed.HostPhases = judgetest.HostPhaseWithIntervals("fault",
				judgetest.ContendedCPUInterval(10*s, 30*s, 0.9, 0.8))
		}, unknown, "CPU steal"},
		{"a stalled load generator", func(r *judgetest.PartitionRun) {
			r.Testbed.Load = &run.LoadData{Lateness: run.Lateness{Max: 16 * s}}
		}, unknown, "the load generator stalled"},
		{
			"a stopped node", func(r *judgetest.PartitionRun) { r.StallNode("n2", run.NodeStopped, 20*s, 28*s) },
			unknown,
			"planned",
		},
		{"a node that stopped earlier", func(r *judgetest.PartitionRun) {
			r.StallNode("n2", run.NodeStopped, 12*s, 14*s)
		}, stall, ""},
		{"a stalled supervisor", func(r *judgetest.PartitionRun) {
			r.StallNode("", run.SupervisorStalled, 26*s, 27*s)
		}, stall, ""},
		{"a store that only served reads before", func(r *judgetest.PartitionRun) {
			r.Ops[0] = judgetest.OnTimeOp(history.Get, history.OK, s, s+ms)
		}, unknown, "before the partition"},
		{"writes that were never sent", func(r *judgetest.PartitionRun) {
			for i := 1; i < len(r.Ops); i++ {
				r.Ops[i].Outcome, r.Ops[i].Return, r.Ops[i].Error = history.Fail, r.Ops[i].Call, "dropped"
			}
		}, notChecked, "sent only 0 writes"},
		{"acknowledgements out of order", func(r *judgetest.PartitionRun) {
			r.AddWrites("n2", history.OK, 20*s, 21*s)
			r.Ops[len(r.Ops)-2].Return = 29 * s
		}, progress, "gap was 10.5s"},
		{"a leader of another shard", func(r *judgetest.PartitionRun) {
			r.RemoveOps("n3")
			r.Testbed.Leaders = append(r.Testbed.Leaders, run.LeaderEvent{At: 13 * s, Node: "n3", Shard: 1})
		}, stall, ""},
		{"a leader for a moment", func(r *judgetest.PartitionRun) {
			r.RemoveOps("n3")
			brief := []run.LeaderEvent{{At: 13 * s, Node: "n3"}, {At: 13*s + ms}}
			r.Testbed.Leaders = append(r.Testbed.Leaders, brief...)
		}, stall, ""},
		{"a load tool", func(r *judgetest.PartitionRun) { r.Plan.Load.Tool = &plan.Tool{} }, notChecked, "load tool"},
	} {
		r := judgetest.NewPartitionRun()
		tt.edit(r)
		if got := assess(r); len(got) != 1 || got[0].Outcome != tt.want || !strings.Contains(got[0].Why, tt.why) {
			t.Errorf("%s: %+v; want %s and %q", tt.name, got, tt.want, tt.why)
		}
	}
}

func TestAStallOfAStoreWithoutRolesListsNoLeaders(t *testing.T) {
	r := judgetest.NewPartitionRun()
	r.Testbed.Leaders = nil
	judgetest.AssertEqual(t, "why", assess(r)[0].Why, "the connected majority n2,n3 acknowledged no write for 20s")
}

func TestAPartitionListsOnlyTheLeadersOfItsOwnPeriod(t *testing.T) {
	r := judgetest.NewPartitionRun()
	r.Testbed.Leaders = append(r.Testbed.Leaders, run.LeaderEvent{At: 30 * s, Node: "n2", Term: 3})
	judgetest.AssertEqual(t, "leaders", assess(r)[0].Leaders.String(), "n1 (term 2), none")
}

func TestTheMomentBetweenTwoSimultaneousPartitionsIsNotAssessed(t *testing.T) {
	r := judgetest.NewPartitionRun()
	r.AddFault(plan.Partition, 10*s+ms, 30*s, "n2>n3")
	if got := assess(r); len(got) != 1 || got[0].Outcome != run.NoMajority {
		t.Errorf("got %+v, want one period without a majority", got)
	}
}

func TestAnHTTPRequestIsAWriteUnlessItsMethodOnlyReads(t *testing.T) {
	rec := judgetest.RecordEndingAt(s)
	rec.Plan.Load.HTTP = &plan.HTTPLoad{Requests: []plan.HTTPRequest{
		{Name: "list", Method: "GET"}, {Name: "exists", Method: "HEAD"}, {Name: "order", Method: "POST"},
	}}
	for name, want := range map[history.Kind]bool{"list": false, "exists": false, "order": true} {
		judgetest.AssertEqual(t, string(name), isWrite(rec, &partitionPeriod{}, &history.Op{Kind: name}), want)
	}
}
