package judge

import (
	"math"
	"testing"

	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

func positionSample(node string, at int64, leader, position float64) run.Sample {
	values := map[string]float64{run.ReplicationLeaderPosition: leader, run.ReplicationPosition: position}
	return run.Sample{T: at, Node: node, Source: run.ReplicationSource, Values: values}
}

func caughtUpResult(node string, took int64) metric.SeriesValue {
	return metric.SeriesValue{Of: node, Value: float64(took), Low: float64(took), High: float64(took)}
}

func stillBehindResult(node string, took int64) metric.SeriesValue {
	return metric.SeriesValue{Of: node, Value: float64(took), Low: float64(took), High: math.Inf(1)}
}

var faultOnN1HealedAt2s = []metric.Fault{{Fault: run.Fault{Nodes: []string{"n1"}, Start: s, End: 2 * s}}}

func TestNodeHasCaughtUpWhenItReachesLeadersPreviousPosition(t *testing.T) {
	n1 := func(at int64, leader, position float64) run.Sample { return positionSample("n1", at, leader, position) }
	withoutLeader := n1(4*s, 0, 10)
	delete(withoutLeader.Values, run.ReplicationLeaderPosition)
	otherSource := n1(3*s, 10, 10)
	otherSource.Source = run.RuntimeSource
	for _, tt := range []struct {
		name    string
		samples []run.Sample
		want    metric.SeriesValue
	}{
		{"level with the leader", []run.Sample{n1(3*s, 10, 10)}, caughtUpResult("n1", s)},
		{"level at the heal", []run.Sample{n1(2*s, 10, 10)}, caughtUpResult("n1", 0)},
		{"one sample behind", []run.Sample{n1(3*s, 10, 5), n1(4*s, 20, 10)}, caughtUpResult("n1", 2*s)},
		{"further behind", []run.Sample{n1(3*s, 10, 5), n1(4*s, 20, 9)}, stillBehindResult("n1", 2*s)},
		{"level only before the heal", []run.Sample{n1(s, 10, 10), n1(3*s, 20, 5)}, stillBehindResult("n1", s)},
		{"a sample without the leader", []run.Sample{n1(3*s, 10, 5), withoutLeader}, stillBehindResult("n1", s)},
		{
			"a node without a fault is behind",
			[]run.Sample{n1(3*s, 10, 10), positionSample("n2", 3*s, 10, 5)},
			caughtUpResult("n1", s),
		},
		{
			"no sample after the heal",
			[]run.Sample{n1(2*s, 10, 5)},
			metric.SeriesValue{Problem: "telemetry has no position of the leader after the heal"},
		},
		{
			"only another source",
			[]run.Sample{otherSource},
			metric.SeriesValue{Problem: "telemetry has no replication position of n1"},
		},
	} {
		rec := &record{fsys: telemetryOf(t, tt.samples...)}
		assertEqual(t, tt.name, rec.measureCatchUp(metric.Series{}, faultOnN1HealedAt2s), tt.want)
	}
}

func TestCatchUpTimeIsThatOfSlowestSelectedNode(t *testing.T) {
	level := func(node string, at int64) run.Sample { return positionSample(node, at, 10, 10) }
	behind := func(node string, at int64) run.Sample { return positionSample(node, at, 10, 5) }
	for _, tt := range []struct {
		name, nodes string
		samples     []run.Sample
		want        metric.SeriesValue
	}{
		{"n1 is slower", "n1,n2", []run.Sample{level("n2", 3*s), level("n1", 4*s)}, caughtUpResult("n1", 2*s)},
		{"n2 is slower", "n1,n2", []run.Sample{level("n1", 3*s), level("n2", 4*s)}, caughtUpResult("n2", 2*s)},
		{"a tie", "n1,n2", []run.Sample{level("n1", 3*s), level("n2", 3*s)}, caughtUpResult("n1", s)},
		{"only n2 is selected", "n2", []run.Sample{level("n2", 3*s), level("n1", 4*s)}, caughtUpResult("n2", s)},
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
		rec := &record{fsys: telemetryOf(t, tt.samples...)}
		assertEqual(t, tt.name, rec.measureCatchUp(metric.Series{Nodes: tt.nodes}, faultOnN1HealedAt2s), tt.want)
	}
}

func TestStallTimeIsSubtractedFromReplicaCatchUpTime(t *testing.T) {
	rec := &record{fsys: telemetryOf(t, positionSample("n1", 5*s, 10, 10))}
	rec.correction = withoutStall(3*s, 4*s)
	assertEqual(t, "reading", rec.measureCatchUp(metric.Series{}, faultOnN1HealedAt2s), caughtUpResult("n1", 2*s))
}

// A node that had no fault of its own uses the heal times of all faults.
func TestNodeCatchUpIsTimedFromTheEndOfItsOwnFaultsIfAny(t *testing.T) {
	faults := []metric.Fault{
		{Fault: run.Fault{Nodes: []string{"n1"}, Start: 1, End: 3}},
		{Fault: run.Fault{Nodes: []string{"n2"}, Start: 2, End: 4}},
		{Fault: run.Fault{Nodes: []string{"n1"}, Start: 6, End: 7}},
	}
	for node, want := range map[string][]int64{"n1": {3, 7}, "n2": {4}, "n3": {4, 7}} {
		assertEqual(t, node, healTimesOf(node, faults), want)
	}
}

func TestCatchUpAfterAFaultOnLinksIsThatOfTheSlowestReplica(t *testing.T) {
	rec := &record{fsys: telemetryOf(t, positionSample("n1", 3*s, 10, 10), positionSample("n2", 4*s, 10, 10))}
	partition := run.Fault{Nodes: []string{"n1>n2", "n2>n1", "n2>client"}, Start: s, End: 2 * s}
	got := rec.measureCatchUp(metric.Series{}, []metric.Fault{{Fault: partition}})
	assertEqual(t, "reading", got, caughtUpResult("n2", 2*s))
}

func TestCatchUpAfterAKillAndAPartitionCoversBoth(t *testing.T) {
	faults := []metric.Fault{
		{Fault: run.Fault{Nodes: []string{"n1"}, Start: s, End: 2 * s}},
		{Fault: run.Fault{Nodes: []string{"n1>n3", "n3>n1"}, Start: 4 * s, End: 5 * s}},
	}
	level := func(node string, at int64) run.Sample { return positionSample(node, at, 10, 10) }
	for _, tt := range []struct {
		name    string
		samples []run.Sample
		want    metric.SeriesValue
	}{
		{
			"the partitioned node is slow",
			[]run.Sample{level("n1", 3*s), level("n3", 3*s), level("n1", 6*s), level("n3", 8*s)},
			caughtUpResult("n3", 3*s),
		},
		{
			"the killed node is slow after the partition",
			[]run.Sample{level("n1", 3*s), level("n3", 3*s), level("n3", 6*s), level("n1", 8*s)},
			caughtUpResult("n1", 3*s),
		},
		{
			"the killed node has no samples",
			[]run.Sample{level("n3", 3*s), level("n3", 6*s)},
			metric.SeriesValue{Problem: "telemetry has no replication position of n1"},
		},
	} {
		rec := &record{fsys: telemetryOf(t, tt.samples...)}
		assertEqual(t, tt.name, rec.measureCatchUp(metric.Series{}, faults), tt.want)
	}
}
