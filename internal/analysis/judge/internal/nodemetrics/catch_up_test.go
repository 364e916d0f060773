package nodemetrics

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func stillBehindResult(node string, took int64) metric.SeriesValue {
	return metric.SeriesValue{Of: node, Value: float64(took), Low: float64(took), High: math.Inf(1)}
}

func TestNodeHasCaughtUpWhenItReachesLeadersPreviousPosition(t *testing.T) {
	n1 := func(at int64, leader, position float64) run.Sample {
		return judgetest.PositionSample("n1", at, leader, position)
	}
	withoutLeader := n1(4*s, 0, 10)
	delete(withoutLeader.Values, run.ReplicationLeaderPosition)
	otherSource := n1(3*s, 10, 10)
	otherSource.Source = run.RuntimeSource
	for _, tt := range []struct {
		name    string
		samples []run.Sample
		want    metric.SeriesValue
	}{
		{"level with the leader", []run.Sample{n1(3*s, 10, 10)}, judgetest.CaughtUpResult("n1", s)},
		{"level at the heal", []run.Sample{n1(2*s, 10, 10)}, judgetest.CaughtUpResult("n1", 0)},
		{"one sample behind", []run.Sample{n1(3*s, 10, 5), n1(4*s, 20, 10)}, judgetest.CaughtUpResult("n1", 2*s)},
		{"further behind", []run.Sample{n1(3*s, 10, 5), n1(4*s, 20, 9)}, stillBehindResult("n1", 2*s)},
		{"level only before the heal", []run.Sample{n1(s, 10, 10), n1(3*s, 20, 5)}, stillBehindResult("n1", s)},
		{"a sample without the leader", []run.Sample{n1(3*s, 10, 5), withoutLeader}, stillBehindResult("n1", s)},
		{
			"a node without a fault is behind",
			[]run.Sample{n1(3*s, 10, 10), judgetest.PositionSample("n2", 3*s, 10, 5)},
			stillBehindResult("n2", s),
		},
		{
			"a node without a fault has left",
			[]run.Sample{judgetest.PositionSample("n2", s, 10, 5), n1(3*s, 10, 10)},
			judgetest.CaughtUpResult("n1", s),
		},
		{
			"no sample after the heal",
			[]run.Sample{n1(2*s, 10, 5)},
			metric.SeriesValue{Problem: "telemetry has no position of n1 and its leader after the heal"},
		},
		{
			"only another source",
			[]run.Sample{otherSource},
			metric.SeriesValue{Problem: "telemetry has no replication position of n1"},
		},
	} {
		rec := &record.Record{Nodes: replicasNamed("n1"), Fsys: judgetest.TelemetryOf(t, tt.samples...)}
		judgetest.AssertEqual(t, tt.name, MeasureCatchUp(rec, metric.Series{}, judgetest.FaultOnN1HealedAt2s), tt.want)
	}
}

func TestCatchUpTimeIsThatOfSlowestSelectedNode(t *testing.T) {
	level := func(node string, at int64) run.Sample { return judgetest.PositionSample(node, at, 10, 10) }
	behind := func(node string, at int64) run.Sample { return judgetest.PositionSample(node, at, 10, 5) }
	for _, tt := range []struct {
		name, nodes string
		samples     []run.Sample
		want        metric.SeriesValue
	}{
		{
			"n1 is slower", "n1,n2",
			[]run.Sample{level("n2", 3*s), level("n1", 4*s)},
			judgetest.CaughtUpResult("n1", 2*s),
		},
		{
			"n2 is slower", "n1,n2",
			[]run.Sample{level("n1", 3*s), level("n2", 4*s)},
			judgetest.CaughtUpResult("n2", 2*s),
		},
		{"a tie", "n1,n2", []run.Sample{level("n1", 3*s), level("n2", 3*s)}, judgetest.CaughtUpResult("n1", s)},
		{
			"only n2 is selected", "n2",
			[]run.Sample{level("n2", 3*s), level("n1", 4*s)},
			judgetest.CaughtUpResult("n2", s),
		},
		{"both are behind", "n1,n2", []run.Sample{behind("n1", 3*s), behind("n2", 4*s)}, stillBehindResult("n2", 2*s)},
		{
			"n1 is behind when its samples end, and n2 takes long", "n1,n2",
			[]run.Sample{behind("n1", 3*s), level("n2", 5*s)},
			metric.SeriesValue{Of: "n1", Value: 1e9, Low: 3e9, High: math.Inf(1)},
		},
		{
			"no node has the role", "leader",
			[]run.Sample{level("n1", 3*s)},
			metric.SeriesValue{Problem: "telemetry has no replication position of these nodes after a heal"},
		},
	} {
		rec := &record.Record{Nodes: replicasNamed("n1"), Fsys: judgetest.TelemetryOf(t, tt.samples...)}
		judgetest.AssertEqual(t, tt.name,
			MeasureCatchUp(rec, metric.Series{Nodes: tt.nodes}, judgetest.FaultOnN1HealedAt2s), tt.want)
	}
}

func TestStallTimeIsSubtractedFromReplicaCatchUpTime(t *testing.T) {
	rec := &record.Record{
		Nodes: replicasNamed("n1"),
		Fsys:  judgetest.TelemetryOf(t, judgetest.PositionSample("n1", 5*s, 10, 10)),
	}
	rec.Correction = judgetest.WithoutStall(3*s, 4*s)
	judgetest.AssertEqual(t, "reading", MeasureCatchUp(rec, metric.Series{}, judgetest.FaultOnN1HealedAt2s),
		judgetest.CaughtUpResult("n1", 2*s))
}

// A node that had no fault of its own uses the heal times of all faults.
func TestNodeCatchUpIsTimedFromTheEndOfItsOwnFaultsIfAny(t *testing.T) {
	faults := []metric.Fault{
		{Fault: run.Fault{Nodes: []string{"n1"}, Start: 1, End: 3}},
		{Fault: run.Fault{Nodes: []string{"n2"}, Start: 2, End: 4}},
		{Fault: run.Fault{Nodes: []string{"n1"}, Start: 6, End: 7}},
	}
	for node, want := range map[string][]int64{"n1": {3, 7}, "n2": {4}, "n3": {4, 7}} {
		judgetest.AssertEqual(t, node, healTimesOf(node, faults), want)
	}
}

func TestCatchUpAfterAFaultOnLinksIsThatOfTheSlowestReplica(t *testing.T) {
	rec := &record.Record{Nodes: replicasNamed("n1"), Fsys: judgetest.TelemetryOf(t,
		judgetest.PositionSample("n1", 3*s, 10, 10), judgetest.PositionSample("n2", 4*s, 10, 10))}
	partition := run.Fault{Nodes: []string{"n1>n2", "n2>n1", "n2>client"}, Start: s, End: 2 * s}
	got := MeasureCatchUp(rec, metric.Series{}, []metric.Fault{{Fault: partition}})
	judgetest.AssertEqual(t, "reading", got, judgetest.CaughtUpResult("n2", 2*s))
}

func TestCatchUpAfterAKillAndAPartitionCoversBoth(t *testing.T) {
	faults := []metric.Fault{
		{Fault: run.Fault{Nodes: []string{"n1"}, Start: s, End: 2 * s}},
		{Fault: run.Fault{Nodes: []string{"n1>n3", "n3>n1"}, Start: 4 * s, End: 5 * s}},
	}
	level := func(node string, at int64) run.Sample { return judgetest.PositionSample(node, at, 10, 10) }
	for _, tt := range []struct {
		name    string
		samples []run.Sample
		want    metric.SeriesValue
	}{
		{
			"the partitioned node is slow",
			[]run.Sample{level("n1", 3*s), level("n3", 3*s), level("n1", 6*s), level("n3", 8*s)},
			judgetest.CaughtUpResult("n3", 3*s),
		},
		{
			"the killed node is slow after the partition",
			[]run.Sample{level("n1", 3*s), level("n3", 3*s), level("n3", 6*s), level("n1", 8*s)},
			judgetest.CaughtUpResult("n1", 3*s),
		},
		{
			"the killed node has no samples",
			[]run.Sample{level("n3", 3*s), level("n3", 6*s)},
			metric.SeriesValue{Problem: "telemetry has no replication position of n1"},
		},
	} {
		rec := &record.Record{Nodes: replicasNamed("n1"), Fsys: judgetest.TelemetryOf(t, tt.samples...)}
		judgetest.AssertEqual(t, tt.name, MeasureCatchUp(rec, metric.Series{}, faults), tt.want)
	}
}

func replicasNamed(names ...string) (nodes plan.Layout) {
	for _, name := range names {
		nodes = append(nodes, plan.Node{Name: name, Serves: true})
	}
	return nodes
}

// positionsEachSecond returns a node's samples from 1 s on. A word is the leader's position, a slash and the node's.
func positionsEachSecond(node, words string) (samples []run.Sample) {
	for i, word := range strings.Fields(words) {
		var leader, position float64
		_, _ = fmt.Sscanf(word, "%g/%g", &leader, &position)
		sample := judgetest.PositionSample(node, int64(i+1)*s, leader, position)
		sample.Values[run.ReplicationLag] = leader - position
		samples = append(samples, sample)
	}
	return samples
}

func TestReplicaHasCaughtUpWhenItFollowsAsBeforeTheFault(t *testing.T) {
	faults := []metric.Fault{{Fault: run.Fault{ID: "f1", Nodes: []string{"n1"}, Start: 4 * s, End: 5 * s}}}
	events := []run.Event{{Type: run.FaultFired, Fault: "f1", T: 4 * s}, {Type: run.FaultFired, Fault: "f2", T: 9 * s}}
	events = append(events, run.Event{Type: run.LeaderChanged, T: 6 * s}) // This event is no fault.
	for _, tt := range []struct {
		name, positions string
		delay           int64
		want            metric.SeriesValue
	}{
		{"follows as soon as writes resume", "1/1 2/2 3/3 3/3 3/3 4/4 5/4 6/4", 0, judgetest.CaughtUpResult("n1", 0)},
		{
			"level only while the leader is idle", "1/1 2/2 3/3 3/3 3/3 4/3 5/3 6/6", 0,
			judgetest.CaughtUpResult("n1", 3*s),
		},
		{"level until the next fault", "1/1 2/2 3/3 3/3 3/3 3/3 3/3 4/3 5/3 6/3", 0, judgetest.CaughtUpResult("n1", 0)},
		{
			"catches up during the next fault", "1/1 2/2 3/3 4/3 5/3 6/3 7/3 8/3 9/3 9/9", 0,
			judgetest.CaughtUpResult("n1", 5*s),
		},
		{"always two entries behind", "1/0 2/0 3/1 4/1 5/1 6/3 7/5", 0, judgetest.CaughtUpResult("n1", 2*s)},
		{"further behind than before", "1/1 2/2 3/3 4/3 5/3 6/4 7/5", 0, stillBehindResult("n1", 2*s)},
		{"frozen from the start", "1/0 2/0 3/0 4/0 5/0 6/0", 0, stillBehindResult("n1", s)},
		{
			"delayed for longer than the baseline", "1/0 2/0 3/0 4/0 5/0 6/0 7/3", 3 * s,
			judgetest.CaughtUpResult("n1", 2*s),
		},
		{"replays its log", "1/1 2/2 3/3 3/3 3/0 3/2 3/3", 0, judgetest.CaughtUpResult("n1", 2*s)},
		{"a new leader has less", "1/1 2/2 9/9 9/9 5/4 5/5", 0, judgetest.CaughtUpResult("n1", s)},
	} {
		rec := &record.Record{
			Nodes: replicasNamed("n1"), Events: events,
			Fsys: judgetest.TelemetryOf(t, positionsEachSecond("n1", tt.positions)...),
		}
		rec.Testbed.CatchUp = &run.CatchUpData{Replicas: []run.ReplicaCatchUp{{Node: "n1", Delay: tt.delay}}}
		judgetest.AssertEqual(t, tt.name, MeasureCatchUp(rec, metric.Series{}, faults), tt.want)
	}
}

func TestCatchUpTimeIsUncertainByTheGapBetweenReadings(t *testing.T) {
	sample := judgetest.PositionSample("n1", 5*s, 10, 10)
	sample.Values[run.ReplicationUnobserved] = 2e9
	rec := &record.Record{Fsys: judgetest.TelemetryOf(t, sample)}
	want := metric.SeriesValue{Of: "n1", Value: 3e9, Low: 1e9, High: 3e9}
	judgetest.AssertEqual(t, "reading", MeasureCatchUp(rec, metric.Series{}, judgetest.FaultOnN1HealedAt2s), want)
}

func TestSlowProbeDoesNotHideLag(t *testing.T) {
	for position, wantLevel := range map[float64]bool{380: true, 379: false} {
		late := judgetest.PositionSample("n1", 4*s, 400, position)
		late.Values[run.ReplicationUnobserved] = 3e9
		rec := &record.Record{Fsys: judgetest.TelemetryOf(t, judgetest.PositionSample("n1", s, 100, 100), late)}
		got := MeasureCatchUp(rec, metric.Series{}, judgetest.FaultOnN1HealedAt2s)
		judgetest.AssertEqual(t, fmt.Sprint("level at ", position), !math.IsInf(got.High, 1), wantLevel)
	}
}

func TestCatchUpCoversOtherReplicasUnlessTheyHadTheirOwnTrouble(t *testing.T) {
	fsys := judgetest.TelemetryOf(t, judgetest.PositionSample("n1", 3*s, 10, 10),
		judgetest.PositionSample("n2", 4*s, 10, 10))
	onN2 := func(typ run.EventType, id string, at int64) run.Event {
		return run.Event{Type: typ, Fault: id, Nodes: []string{"n2"}, T: at}
	}
	ofN1, ofN2 := judgetest.CaughtUpResult("n1", s), judgetest.CaughtUpResult("n2", 2*s)
	for _, tt := range []struct {
		name, faulted string
		other         run.Event
		want          metric.SeriesValue
	}{
		{"a fault on a proxy", "proxy", run.Event{}, ofN2},
		{"a fault on an arbiter", "n3", run.Event{}, ofN2},
		{"another fault on n2", "n1", onN2(run.FaultFired, "f2", 4*s), ofN1},
		{"an action on n2", "n1", onN2(run.ActionStarted, "a1", s), ofN1},
		{"n2 joined late", "n1", run.Event{Type: run.MemberChanged, Node: "n2", T: 3 * s}, ofN1},
		{"n2 was elected", "n1", run.Event{Type: run.LeaderChanged, Node: "n2", T: 3 * s}, ofN2},
		{"the measured fault reached n2", "n1", onN2(run.FaultFired, "f1", s), ofN2},
		{"a later fault on n2", "n1", onN2(run.FaultFired, "f2", 5*s), ofN2},
		{"both faults on n2", "n2", onN2(run.FaultFired, "f2", s), ofN2},
	} {
		rec := &record.Record{Nodes: replicasNamed("n1", "n2", "n3"), Fsys: fsys, Events: []run.Event{tt.other}}
		rec.Testbed.CatchUp = &run.CatchUpData{Replicas: []run.ReplicaCatchUp{{Node: "n3", Outcome: run.ReplicaExempt}}}
		faults := []metric.Fault{{Fault: run.Fault{ID: "f1", Nodes: []string{tt.faulted}, Start: s, End: 2 * s}}}
		judgetest.AssertEqual(t, tt.name, MeasureCatchUp(rec, metric.Series{}, faults), tt.want)
	}
}

// The node is ready at 6 s, and its first position at 7 s follows 5 s without one.
func TestCatchUpAfterARestartCountsFromTheStartOfTheProcess(t *testing.T) {
	level := judgetest.PositionSample("n1", 7*s, 10, 10)
	level.Values[run.ReplicationUnobserved] = float64(5 * s)
	rec := &record.Record{
		Nodes: replicasNamed("n1"),
		Fsys:  judgetest.TelemetryOf(t, level),
		Events: []run.Event{
			{T: -s, Type: run.NodeStarted, Node: "n1"},
			{T: 2 * s, Type: run.NodeStarted, Node: "n1"},
			{T: 3 * s, Type: run.NodeStarted, Node: "n2"},
			{T: 6 * s, Type: run.NodeReady, Node: "n1"},
		},
	}
	kill := run.Fault{Kind: "process.kill", Nodes: []string{"n1"}, Start: s, End: 6 * s}

	got := MeasureCatchUp(rec, metric.Series{}, []metric.Fault{{Fault: kill}})
	judgetest.AssertEqual(t, "time", got, metric.SeriesValue{Of: "n1", Value: 5e9, Low: 4e9, High: 5e9})

	replica := run.ReplicaLag{MaxLag: new(9.0), Behind: &run.Span{Start: 3 * s, End: 7 * s}}
	replica.Node = "n1"
	judgetest.AssertEqual(t, "line", describeCaughtUp(rec, []run.ReplicaLag{replica}, []run.Fault{kill}),
		"n1 fell 9 entries behind, caught up 5s after its restart")
}
