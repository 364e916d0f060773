package judge

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A partitionRun is a run of three nodes in which the leader n1 is isolated from 10 s to 30 s. Before an edit, n2 and
// n3 are sent writes and acknowledge none.
type partitionRun struct {
	*record
	ops    []history.Op
	faults []run.Fault
}

func newPartitionRun() *partitionRun {
	r := &partitionRun{record: recordEndingAt(40 * s), ops: []history.Op{ackedPutOp(s, s+ms)}}
	r.plan.Target = plan.Target{Nodes: 3}
	r.plan.Load.Endpoints = plan.RouteAny
	r.nodes = r.plan.Layout()
	r.testbed.leaders = []leaderEvent{{at: -s, node: "n3", term: 1}, {node: "n1", term: 2}, {at: 12 * s}}
	r.addFault(plan.Partition, 10*s, 30*s, "n1>n2", "n2>n1", "n1>n3", "n3>n1")
	r.addWrites("n2", history.Unknown, 10*s, 30*s)
	r.addWrites("n3", history.Unknown, 10*s, 30*s)
	return r
}

func (r *partitionRun) addFault(kind string, start, end int64, nodes ...string) {
	id := "f" + string(rune('1'+len(r.faults)))
	r.plan.Faults = append(r.plan.Faults, plan.Fault{ID: id, Kind: kind})
	r.faults = append(r.faults, run.Fault{
		ID: id, Kind: kind, Start: start, End: end, Nodes: nodes, Bit: run.EffectVerified,
	})
}

// addWrites adds two writes a second through a node.
func (r *partitionRun) addWrites(node string, outcome history.Outcome, from, to int64) {
	for at := from; at < to; at += 500 * ms {
		o := onTimeOp(history.Put, outcome, at, at+ms)
		o.Node = node
		r.ops = append(r.ops, o)
	}
}

func (r *partitionRun) removeOps(node string) {
	r.ops = slices.DeleteFunc(r.ops, func(o history.Op) bool { return o.Node == node })
}

// stallNode records a stall that no fault explains.
func (r *partitionRun) stallNode(node string, kind run.StallKind, from, to int64) {
	stall := run.StallData{Span: run.Span{Start: from, End: to}, Kind: kind}
	r.testbed.nodeStalls = append(r.testbed.nodeStalls, stallOf(node, stall))
}

func (r *partitionRun) assess() []run.Partition {
	r.measuredOps = history.NewTable(r.ops)
	return r.assessPartitions(r.faults)
}

func TestStallOfAConnectedMajorityIsBlamedRightly(t *testing.T) {
	const progress, stall = run.MajorityProgressed, run.MajorityStalled
	const unknown, notChecked = run.ProgressUnknown, run.ProgressNotChecked
	for _, tt := range []struct {
		name string
		edit func(*partitionRun)
		want run.PartitionOutcome
		why  string
	}{
		{"no write", func(*partitionRun) {}, stall, "n2,n3 acknowledged no write for 20s; leaders: n1 (term 2), none"},
		{"a slow election", func(r *partitionRun) {
			r.addWrites("n3", history.OK, 27*s, 30*s)
		}, progress, "gap was 17s"},
		{"writes through a proxy", func(r *partitionRun) { r.addWrites("lb", history.OK, 12*s, 30*s) }, progress, ""},
		{"only the cut-off node serves", func(r *partitionRun) { r.addWrites("n1", history.OK, 10*s, 30*s) }, stall, ""},
		{"writes only at first", func(r *partitionRun) {
			r.addWrites("n2", history.OK, 10*s, 12*s)
		}, stall, "last 18.5s"},
		{"writes stop late", func(r *partitionRun) {
			r.addWrites("n2", history.OK, 10*s, 27*s)
		}, unknown, "may take 5s"},
		{"writes that were sent before, or acknowledged after the partition", func(r *partitionRun) {
			r.ops = append(r.ops, ackedPutOp(9*s, 29*s), ackedPutOp(29*s, 31*s))
		}, stall, "no write for 20s"},
		{"only reads succeed", func(r *partitionRun) {
			r.ops = append(r.ops, onTimeOp(history.Get, history.OK, 29*s, 29*s))
		}, stall, ""},
		{"a long failover", func(r *partitionRun) { r.manifest.Target.FailoverTime = 21 * s }, unknown, "last 42s"},
		{"no majority", func(r *partitionRun) {
			r.faults[0].Nodes = append(r.faults[0].Nodes, "n2>n3")
		}, run.NoMajority, ""},
		{"an unverified fault", func(r *partitionRun) { r.faults[0].Bit = run.EffectAbsent }, unknown, "not verified"},
		{"pinned clients", func(r *partitionRun) {
			r.plan.Load.Endpoints = "n2"
			r.removeOps("n3")
		}, notChecked, "no write was sent to n3"},
		{"redirected clients", func(r *partitionRun) { r.removeOps("n3") }, stall, ""},
		{"clients that stay with one node of a store without leaders", func(r *partitionRun) {
			r.removeOps("n3")
			r.testbed.leaders = nil
		}, notChecked, "other nodes than n3"},
		{"clients that miss the new leader", func(r *partitionRun) {
			r.removeOps("n3")
			r.testbed.leaders[2].node = "n3"
		}, notChecked, "other nodes than n3"},
		{"no writes", func(r *partitionRun) { r.ops = r.ops[:3] }, notChecked, "sent only 2 writes"},
		{"only reads were sent", func(r *partitionRun) {
			for i := 1; i < len(r.ops); i++ {
				r.ops[i].Kind = history.Get
			}
		}, notChecked, "sent only 0 writes"},
		{"cut-off clients", func(r *partitionRun) {
			r.faults[0].Nodes = append(r.faults[0].Nodes, "client>n2")
		}, notChecked, "cut off from n2"},
		{"a store that never worked", func(r *partitionRun) { r.ops = r.ops[1:] }, unknown, "before the partition"},
		{"another fault", func(r *partitionRun) { r.addFault("disk.hang", 12*s, 28*s, "n2") }, unknown, "f2 disk.hang"},
		{"an earlier fault", func(r *partitionRun) { r.addFault("disk.hang", 12*s, 14*s, "n2") }, stall, ""},
		{"a node that is down", func(r *partitionRun) {
			r.events = append(r.events, run.Event{T: 5 * s, Type: run.NodeExited, Node: "n3"})
		}, unknown, "a node was down"},
		{"a busy host", func(r *partitionRun) {
			r.testbed.hostPhases = hostPhaseWithIntervals("fault", contendedCPUInterval(10*s, 30*s, 0.9, 0))
		}, stall, ""},
		{"a host that left too little time for a failover", func(r *partitionRun) {
			r.testbed.hostPhases = hostPhaseWithIntervals("fault", contendedCPUInterval(10*s, 30*s, 0.9, 0.8))
		}, unknown, "CPU steal"},
		{"a stalled load generator", func(r *partitionRun) {
			r.testbed.load = &run.LoadData{Lateness: run.Lateness{Max: 16 * s}}
		}, unknown, "the load generator stalled"},
		{"a stopped node", func(r *partitionRun) { r.stallNode("n2", run.NodeStopped, 20*s, 28*s) }, unknown, "planned"},
		{"a node that stopped earlier", func(r *partitionRun) {
			r.stallNode("n2", run.NodeStopped, 12*s, 14*s)
		}, stall, ""},
		{"a stalled supervisor", func(r *partitionRun) {
			r.stallNode("", run.SupervisorStalled, 26*s, 27*s)
		}, stall, ""},
		{"a store that only served reads before", func(r *partitionRun) {
			r.ops[0] = onTimeOp(history.Get, history.OK, s, s+ms)
		}, unknown, "before the partition"},
		{"writes that were never sent", func(r *partitionRun) {
			for i := 1; i < len(r.ops); i++ {
				r.ops[i].Outcome, r.ops[i].Return, r.ops[i].Error = history.Fail, r.ops[i].Call, "dropped"
			}
		}, notChecked, "sent only 0 writes"},
		{"acknowledgements out of order", func(r *partitionRun) {
			r.addWrites("n2", history.OK, 20*s, 21*s)
			r.ops[len(r.ops)-2].Return = 29 * s
		}, progress, "gap was 10.5s"},
		{"a leader of another shard", func(r *partitionRun) {
			r.removeOps("n3")
			r.testbed.leaders = append(r.testbed.leaders, leaderEvent{at: 13 * s, node: "n3", shard: 1})
		}, stall, ""},
		{"a leader for a moment", func(r *partitionRun) {
			r.removeOps("n3")
			brief := []leaderEvent{{at: 13 * s, node: "n3"}, {at: 13*s + ms}}
			r.testbed.leaders = append(r.testbed.leaders, brief...)
		}, stall, ""},
		{"a load tool", func(r *partitionRun) { r.plan.Load.Tool = &plan.Tool{} }, notChecked, "load tool"},
	} {
		r := newPartitionRun()
		tt.edit(r)
		if got := r.assess(); len(got) != 1 || got[0].Outcome != tt.want || !strings.Contains(got[0].Why, tt.why) {
			t.Errorf("%s: %+v; want %s and %q", tt.name, got, tt.want, tt.why)
		}
	}
}

func TestAStallOfAStoreWithoutRolesListsNoLeaders(t *testing.T) {
	r := newPartitionRun()
	r.testbed.leaders = nil
	assertEqual(t, "why", r.assess()[0].Why, "the connected majority n2,n3 acknowledged no write for 20s")
}

func TestAPartitionListsOnlyTheLeadersOfItsOwnPeriod(t *testing.T) {
	r := newPartitionRun()
	r.testbed.leaders = append(r.testbed.leaders, leaderEvent{at: 30 * s, node: "n2", term: 3})
	assertEqual(t, "leaders", r.assess()[0].Leaders.String(), "n1 (term 2), none")
}

func TestTheMomentBetweenTwoSimultaneousPartitionsIsNotAssessed(t *testing.T) {
	r := newPartitionRun()
	r.addFault(plan.Partition, 10*s+ms, 30*s, "n2>n3")
	if got := r.assess(); len(got) != 1 || got[0].Outcome != run.NoMajority {
		t.Errorf("got %+v, want one period without a majority", got)
	}
}

func TestAnHTTPRequestIsAWriteUnlessItsMethodOnlyReads(t *testing.T) {
	rec := recordEndingAt(s)
	rec.plan.Load.HTTP = &plan.HTTPLoad{Requests: []plan.HTTPRequest{
		{Name: "list", Method: "GET"}, {Name: "exists", Method: "HEAD"}, {Name: "order", Method: "POST"},
	}}
	for name, want := range map[history.Kind]bool{"list": false, "exists": false, "order": true} {
		assertEqual(t, string(name), rec.isWrite(&partitionPeriod{}, &history.Op{Kind: name}), want)
	}
}

// While f2 overlaps f1, the two together leave no majority. The expectations consider only their own fault's periods.
func TestExpectationsOnAMajorityJudgeTheLinksOfAllActivePartitions(t *testing.T) {
	r := newPartitionRun()
	r.addFault(plan.Partition, 20*s, 35*s, "n2>n3")
	r.addWrites("n1", history.OK, 30*s, 35*s)
	r.addFault(plan.Partition, 36*s, 37*s, "n1>n2", "n2>n3", "n3>n1")
	r.plan.Faults[0].Name = "cut"
	j := &judgement{rec: r.record, res: &run.Result{Partitions: r.assess()}}
	var outcomes []string
	for _, p := range j.res.Partitions {
		outcomes = append(outcomes, string(p.Outcome))
	}
	assertEqual(t, "outcomes", strings.Join(outcomes, " "), "stall no_majority progress no_majority")
	assertEqual(t, "warnings", len(j.stallWarnings()), 1)
	r.expectations = []expectation{parsedExpectationOf(t, "majority stalls during f1")}
	assertEqual(t, "warnings about an expected stall", len(j.stallWarnings()), 0)
	for text, want := range map[string]run.Verdict{
		"majority makes progress":           run.Fail,
		"majority stalls during cut":        run.Pass,
		"majority stalls during f1":         run.Pass,
		"majority makes progress during f2": run.Pass,
		"majority stalls during f2":         run.Fail,
		"majority makes progress during f3": run.Inconclusive,
	} {
		x := parsedExpectationOf(t, text)
		x.Line = 7
		e, _ := j.evaluate(x)
		assertEqual(t, text+": line", e.Line, 7)
		assertEqual(t, text, e.Verdict, want)
		assertEqual(t, text+" cites writes", strings.Contains(e.Why, "acknowledged"), want != run.Inconclusive)
	}
}
