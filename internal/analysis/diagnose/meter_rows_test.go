package diagnose

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

func TestAddedLatencyGoesToTheRowsThatRequestsWaitedFor(t *testing.T) {
	halfBusy := func(r *row) { r.utilization = 0.5 }
	for _, tt := range []struct {
		name string
		rows []*row
		want string
	}{
		{"the rest is unattributed", []*row{newRow(run.InDisk, "n1", 4)}, "disk 4"},
		{"a busy resource has a queue", []*row{newRow(run.InDisk, "n1", 4, halfBusy)}, "disk 8"},
		{"too much in all", []*row{newRow(run.InDisk, "n1", 20), newRow(run.OnLink, "n1", 5)}, "disk 8, network 2"},
		{"a wait that cannot have occurred", []*row{newRow(run.InDisk, "n1", 21), newRow(run.OnLink, "n1", 5)}, "network 5"},
		{"a stall hits only some", []*row{newRow(run.InGC, "n1", 45), newRow(run.OnLink, "n1", 5)}, "gc 9, network 1"},
		{"the clients' link is certain", []*row{newRow(run.InDisk, "n1", 20), newRow(run.OnLink, "n1", 9, towards(clientEnd))}, "network 9, disk 1"},
		{"a follower gets the rest", []*row{newRow(run.InDisk, "n2", 20), newRow(run.OnLink, "n1", 7)}, "network 7, disk 3"},
		{"a bypassed follower", []*row{newRow(run.InDisk, "n2", 21)}, "disk 1"},
		{"drift beside a cause", []*row{newRow(run.InDisk, "n1", 4), newRow(run.OnCPU, "n1", 2, asOrdinary)}, "disk 4"},
		{"drift alone", []*row{newRow(run.OnCPU, "n1", 2, asOrdinary)}, "cpu 2"},
		{"a busy job", []*row{newRow(run.InDisk, "n1", 4), newRow(run.OnCPU, "n2", 5)}, "disk 4"},
	} {
		assertEqual(t, tt.name, formatRows(clusterBreakdown(11e6, nil).fit(tt.rows, 10e6, 1e6)), tt.want)
	}
}

func TestWaitIsReportedAtTheNodeWhereItOriginates(t *testing.T) {
	for leader, want := range map[float64]string{40e6: "disk 40", 39e6: "disk 100, disk 39", 1e6: "disk 100"} {
		measured := leaderWait(fsyncCallMeter, leader)
		measured[[2]string{"n2", fsyncCallMeter}] = waitMeasurement(100e6)
		assertEqual(t, "rows", formatRows(clusterBreakdown(50e6, measured).addedWaits(clusterBreakdown(1e6, nil))), want)
	}
}

func TestNodeThatJoinedLaterAddsNoWait(t *testing.T) {
	now := allowCPUs(clusterBreakdown(9e6, leaderWait(fsyncCallMeter, 5e6)), 2, 2, 2)
	assertEqual(t, "rows", formatRows(now.addedWaits(allowCPUs(clusterBreakdown(1e6, nil), 0, 2, 2))), "")
}

func TestRowStandsOutWithoutBaselineFromItsLimit(t *testing.T) {
	for state, limit := range map[run.State]float64{run.InDisk: 4, run.OnCPU: 10, run.OnLink: 2} {
		assertEqual(t, "at the limit", newRow(state, "n1", limit).exceedsLimit(), true)
		below := newRow(state, "n1", limit-0.01)
		assertEqual(t, "below it", below.exceedsLimit(), false)
		below.utilization = saturatedUtilization
		assertEqual(t, "saturated", below.exceedsLimit(), state != run.OnLink)
	}
}

func TestSecondCauseMustLastAndKeepsItsOwnOnset(t *testing.T) {
	for end, want := range map[float64]string{12: "8.0-14.0 10.0-12.0", 10.5: "8.0-14.0"} {
		r := slowLeaderDisk(20, secs(8, 14.01))
		r.delays = append(r.delays, scriptedDelay{secs(10, end), 4e6})
		r.calls = append(r.calls, scriptedCalls{secs(10, end), "n1", lockCalls, 4e6})

		var spans []run.Span
		for _, s := range r.observations().diagnoseAndCheck(t, Options{}).Suspects {
			spans = append(spans, run.Span{Start: s.Onset, End: s.End})
		}
		assertEqual(t, "suspects", inTenths(spans), want)
	}
}

func TestQueueOfAResourceThatWasAlreadySaturatedIsItsRow(t *testing.T) {
	for utilization, want := range map[float64]string{0.8: "disk 40", 0.79: ""} {
		disk := measurementsByMeter{{"n1", fsyncCallMeter}: busyMeasurement(5e6, utilization)}
		f := findingBetween(clusterBreakdown(10e6, disk), clusterBreakdown(50e6, disk))
		f.fillTable()
		assertEqual(t, "causes", formatRows(slices.Concat(f.table.causes()...)), want)
	}
}

func TestSlowLinkOfAFollowerLeadsToTheLeader(t *testing.T) {
	now := clusterBreakdown(9e6, measurementsByMeter{{"n2", peerRTTMeter}: waitMeasurement(8e6)})
	assertEqual(t, "site", now.addedWaits(clusterBreakdown(1e6, nil))[0].delaySite, delaySite{run.OnLink, "n2", "n1"})
}

func TestClassThatTheBaselineLacksIsComparedWithTheOther(t *testing.T) {
	assertEqual(t, "usual latency of reads", clusterBreakdown(3e6, nil).class(0).latency, 3e6)
}

func TestAccountDescribesReadsOnlyIfTheyLostMuchMoreTime(t *testing.T) {
	for readDelay, want := range map[int64]string{15e6: "writes", 25e6: "reads"} {
		d := syntheticRun{writeDelay: 10e6, readDelay: readDelay}.observations().diagnoseAndCheck(t, Options{})
		assertEqual(t, "kind of request", d.Accounts[0].Of, want)
	}
}

// Pauses at independent times delay requests only while they overlap, which is far less than each node's own wait.
func TestRequestsCannotBypassPausesOfAllFollowers(t *testing.T) {
	const gcPauses = "GC pause time"
	for _, tt := range []struct {
		name, meter string
		waits       map[string]float64
		want        string
	}{
		{"both followers pause", gcPauses, map[string]float64{"n2": 40e6, "n3": 30e6}, "gc 10"},
		{"one has only its usual pauses", gcPauses, map[string]float64{"n2": 40e6, "n3": 1e3}, "gc 1"},
		{"a steady wait would delay every request", fsyncCallMeter, map[string]float64{"n2": 40e6, "n3": 30e6}, "disk 1"},
	} {
		measured := measurementsByMeter{}
		for node, wait := range tt.waits {
			measured[[2]string{node, tt.meter}] = waitMeasurement(wait)
		}
		now := clusterBreakdown(11e6, measured)

		rows := now.fit(now.addedWaits(clusterBreakdown(1e6, nil)), 10e6, 1e6)
		assertEqual(t, tt.name, formatRows(rows), tt.want)
	}
}

func TestRowsCoverTheFollowersOnlyIfEachOfSeveralHasOne(t *testing.T) {
	cluster := clusterBreakdown(11e6, nil)
	rows := []*row{newRow(run.InGC, "n1", 40), newRow(run.InGC, "n2", 40)}
	assertEqual(t, "the leader and one follower", cluster.coverAllFollowers(rows), false)

	delete(cluster.nodes, "n3")
	assertEqual(t, "the only follower", cluster.coverAllFollowers(rows), false)
}

func TestSuspectNamesAllFollowersThatAreSlowTogether(t *testing.T) {
	type waits [3]float64 // of n1, n2 and n3 in one time slice, in ms
	for _, tt := range []struct {
		name, meter string
		slices      []waits
		want        string
	}{
		{"both followers", fsyncCallMeter, []waits{{0, 30, 31}}, "disk on n2, n3 (followers)"},
		{"one follower", fsyncCallMeter, []waits{{0, 30, 0}}, "disk on n2 (follower)"},
		{"a far shorter wait", fsyncCallMeter, []waits{{0, 30, 11}}, "disk on n2 (follower)"},
		{"a brief wait", fsyncCallMeter, []waits{{0, 30, 0}, {0, 30, 0}, {0, 30, 29}}, "disk on n2 (follower)"},
		{"all nodes", fsyncCallMeter, []waits{{30, 30, 30}}, "disk on n1 (leader)"},
		{"each is the slowest once", quotaMeter, []waits{{0, 30, 25}, {0, 25, 30}}, "throttling on n2, n3 (followers)"},
	} {
		base := clusterBreakdown(1e6, nil)
		var parts []*timeBreakdown
		for _, ms := range tt.slices {
			measured := measurementsByMeter{}
			for i, node := range base.nodeNames {
				measured[[2]string{node, tt.meter}] = waitMeasurement(ms[i] * 1e6)
			}
			parts = append(parts, clusterBreakdown(31e6, measured))
		}

		f := findingBetween(base, parts[0])
		f.estimated = estimateRows(f.now, fitSlices(parts, base, nil), base)
		f.fillTable()
		suspects := new(Observations).suspects(f)

		assertEqual(t, tt.name+": causes", len(suspects), 1)
		assertEqual(t, tt.name, suspects[0].Describe(), tt.want)
		assertEqual(t, tt.name+": bottleneck", f.bottleneck(suspects, run.WholeRun).Nodes, suspects[0].Nodes)
	}
}
