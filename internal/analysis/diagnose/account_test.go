package diagnose

import (
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestShareOfRequestsNeedingANodeDependsOnRoleAndTraffic(t *testing.T) {
	type node struct {
		role    string
		share   float64
		standby bool
	}
	leader := node{roleLeader, 1, false}
	standby := node{roleFollower, 0, true}
	follower := func(share float64) node { return node{roleFollower, share, false} }
	for _, tt := range []struct {
		name                string
		leaderBefore, leads string
		traffic             []float64 // bytes from clients to n1, n2 and n3
		proxy               string
		want                []node
	}{
		{"the leader serves all clients", "n1", "n1", []float64{100, 0, 0}, "", []node{leader, standby, standby}},
		{
			"a tenth is too little to count", "n1", "n1",
			[]float64{60, 30, 10},
			"",
			[]node{leader, follower(0.3), follower(0)},
		},
		{"no replica serves most", "n1", "n1", []float64{50, 45, 5}, "", []node{leader, follower(0.45), follower(0)}},
		{"a follower serves most", "n1", "n1", []float64{20, 80, 0}, "", []node{leader, follower(0.8), standby}},
		{"the leadership moved", "n1", "n2", []float64{0, 0, 0}, "", []node{leader, leader, follower(0)}},
		{"roles are unknown", "n1", "", []float64{0, 0}, "", []node{{share: 1}, {}}},
		{"no leader and no traffic", "", "", []float64{0, 0}, "", []node{{share: 1}, {share: 1}}},
		{"no leader, and one node has the traffic", "", "", []float64{100, 0}, "", []node{{share: 1}, {}}},
		{"the only node", "n9", "", []float64{0}, "", []node{{share: 1}}},
		{
			"a proxy serves the clients", "n1", "n1",
			[]float64{0, 0, 100},
			"n3",
			[]node{leader, follower(0), {"proxy", 1, false}},
		},
		{"an idle proxy", "n1", "n1", []float64{100, 0, 0}, "n3", []node{leader, standby, {role: "proxy"}}},
	} {
		o := &Observations{
			nodes:            metricsByNode{cacheNode: {"tcp.client_received_bytes": constantRateCounter(1000)}},
			nonReplicaGroups: map[string]string{tt.proxy: "proxy"},
		}
		for i, bytes := range tt.traffic {
			o.nodes[[]string{"n1", "n2", "n3"}[i]] = nodeMetrics{"tcp.client_received_bytes": constantRateCounter(bytes)}
		}
		if tt.leads != "" {
			o.nodes[tt.leads]["runtime.raft_role"] = gaugeFrom(0, 2)
		}
		a := o.measureBreakdown(run.Span{Start: 0, End: 1e9}, 1, tt.leaderBefore)
		var got []node
		for _, name := range a.nodeNames {
			got = append(got, node{a.nodes[name].role, a.nodes[name].requestShare, a.nodes[name].isStandby})
		}
		assertEqual(t, tt.name, got, tt.want)
	}
}

func TestPeriodStatisticsCoverRequestLatencyHostLoadAndLinkDelay(t *testing.T) {
	o := &Observations{
		ops: []packedOp{
			timedOp(history.Put, 0, 0, 2e6), timedOp(history.Get, 1e6, 1e6, 90e6), timedOp(history.Put, 2e6, 2e6, 6e6),
		},
		nodes: metricsByNode{
			hostNode:  {"host.busy_ns": constantRateCounter(2e9), "host.fsync_ns": gaugeFrom(0, 7e6)},
			cacheNode: {"cgroup.cpu_ns": constantRateCounter(0.25e9)},
			"n1": {
				"cgroup.cpu_ns": constantRateCounter(0.5e9), "sched.cpus": gaugeFrom(0,
					4), "sched.wait_ns": constantRateCounter(0.1e9),
				"link.to_client_ns": gaugeFrom(0, 5e4), "tcp.client_segments": constantRateCounter(1000),
			},
		},
	}
	a := o.measureBreakdown(run.Span{Start: 0, End: 50e6}, 1, "n1")
	assertEqual(t, "period", a.period, period{
		Span: run.Span{Start: 0, End: 50e6}, leader: "n1", requestClass: 1, latency: 3e6, serviceTime: 3e6,
		requestRate: 60e-9, classRequestRate: 40e-9, hostBusyCPUs: 2, otherProcessCPUs: 1.25,
		links: statsByLink{{clientEnd, "n1"}: {baseRTT: 5e4}},
		host:  hostUsage{nodeCPUs: 0.5, runQueueWait: 0.0625},
	})
	assertEqual(t, "mean latency", a.meanLatency, 3e6)
	assertEqual(t, "mean service time", a.meanServiceTime, 3e6)
	assertEqual(t, "fsync probe", a.hostFsyncLatency, 7e6)
	assertEqual(t, "CPUs", a.nodes["n1"].allowedCPUs, 4)
	assertEqual(t, "run-queue wait", a.nodes["n1"].runQueueWait, 0.1)
	assertEqual(t, "RTT", a.measurementAt("n1", meterIndexByName(clientRTTName)), waitMeasurement(5e4))
	assertEqual(t, "an unknown node", a.measurementAt("n9", 0), measurement{})
}

// Without a history, the rate is estimated from the TCP segments that the nodes send to clients.
func TestRequestRateIsEstimatedFromBusiestNodeWithoutAHistory(t *testing.T) {
	for _, tt := range []struct {
		name         string
		n1, n2, want float64 // per second
	}{
		{"two busy nodes", 100, 300, 300},
		{"nearly idle nodes get the minimum rate", 1, 3, 20},
	} {
		p := linkedPeriod(metricsByNode{
			"n1": {"tcp.client_segments": constantRateCounter(tt.n1)},
			"n2": {"tcp.client_segments": constantRateCounter(tt.n2)},
		}, nil)
		p.readRequests()
		assertEqual(t, tt.name, []float64{1e9 * p.requestRate, 1e9 * p.classRequestRate}, []float64{tt.want, tt.want})
	}
}

// Seconds without requests are left out.
func TestAverageLatencyWeighsBusyAndQuietSecondsEqually(t *testing.T) {
	o := &Observations{ops: []packedOp{
		timedOp(history.Put, 0, 0, 1e6), timedOp(history.Put, 1e6, 1e6, 2e6), timedOp(history.Put, 2e9, 2e9, 2007e6),
	}}
	a := o.breakdownPerSecond(run.Span{Start: 0, End: 3e9}, 1, "", average)
	assertEqual(t, "per second", []float64{a.latency, a.serviceTime}, []float64{4e6, 4e6})
	assertEqual(t, "per request", []float64{a.meanLatency, a.meanServiceTime}, []float64{3e6, 3e6})
}

func TestOneSecondOfSlowFsyncsIsNotHiddenByFastOnes(t *testing.T) {
	for _, tt := range []struct {
		name      string
		seconds   int64
		ns, calls *series
		want      measurement
	}{
		{
			"calls of 1 ms, 2 ms and 90 ms", 3, counterBySecond(100e6, 200e6, 900e6), counterBySecond(100, 100, 10),
			measurement{known: true, value: 31e6, wait: 31e6, threadTime: 0.4, utilization: 0.4},
		},
		{
			"a second without calls has no latency", 3, counterBySecond(900e6, 600e6, 0), counterBySecond(30, 20, 0),
			measurement{known: true, value: 30e6, wait: 20e6, threadTime: 0.5, utilization: 0.6},
		},
		{
			"zeros do not dilute the latency", 3, counterBySecond(900e6, 0, 0), counterBySecond(30, 0, 0),
			measurement{known: true, value: 30e6, wait: 10e6, threadTime: 0.3, utilization: 0.3},
		},
		{
			"a second without samples is left out", 3, counterBySecond(100e6, 900e6), counterBySecond(100, 100),
			measurement{known: true, value: 9e6, wait: 5e6, threadTime: 0.5, utilization: 0.9},
		},
		{
			"two seconds are summed", 2, counterBySecond(100e6, 900e6), counterBySecond(90, 10),
			measurement{known: true, value: 10e6, wait: 10e6, threadTime: 0.5, utilization: 0.5},
		},
	} {
		o := &Observations{nodes: metricsByNode{"n1": {"device.fsync_ns": tt.ns, "device.fsync_count": tt.calls}}}
		a := o.breakdownPerSecond(run.Span{Start: 0, End: tt.seconds * 1e9}, 1, "n1", average)
		assertEqual(t, tt.name, a.measurementAt("n1", meterIndexByName(fsyncCallMeter)), tt.want)
	}
}

func TestRarelySampledMetricsAreAveragedOverWholePeriodNotPerSecond(t *testing.T) {
	firstSecond := run.Span{End: 1e9}
	o := &Observations{
		nodes: metricsByNode{"n1": {
			"threads.in_fsync":  gaugeFrom(0.9e9, 40, 0, 4, 8),
			"link.to_client_ns": {times: []int64{0.5e9, 1.5e9, 2.4e9}, values: []float64{1e6, 2e6, 9e6}},
		}},
		stalls: map[string][]run.StallData{
			"n1": {{Span: firstSecond, Kind: run.NodeUnreachable}, {Span: firstSecond, Kind: run.NodeStopped}},
		},
	}
	whole := o.measureBreakdown(run.Span{Start: 0, End: 3e9}, 1, "n1")
	split := o.breakdownPerSecond(run.Span{Start: 0, End: 3e9}, 1, "n1", median)
	for _, meter := range []string{fsyncCallMeter, linkDownMeter} {
		assertEqual(t, meter, split.measurementAt("n1", meterIndexByName(meter)),
			whole.measurementAt("n1", meterIndexByName(meter)))
	}
	assertEqual(t, "the median second's RTT", split.measurementAt("n1", meterIndexByName(clientRTTName)).wait, 2e6)
	assertEqual(t, "the median second has no stop", split.measurementAt("n1", meterIndexByName(stopMeter)),
		measurement{known: true, value: 1.0 / 3, threadTime: 1.0 / 3, utilization: 1.0 / 3})
}

// The node is down at the start of the period, so its reconnect rate over the whole period is unknown.
func TestMetricUnknownForWholePeriodIsTakenFromItsMiddleSecond(t *testing.T) {
	o := &Observations{
		nodes:  metricsByNode{"n1": {"tcp.peer_opened": counterBySecond(9, 2, 9)}},
		stalls: downDuring("n1", run.Span{Start: 0, End: 0.1e9}),
	}
	a := o.breakdownPerSecond(run.Span{Start: 0, End: 3e9}, 1, "n1", median)
	assertEqual(t, "reconnects", a.measurementAt("n1", meterIndexByName(reconnectMeter)),
		measurement{known: true, sampled: true, value: 2, utilization: 0.5, wait: 5e6})
}

// Each node keeps its own number of CPUs.
func TestMetricsOfOldLeaderAreMovedToNewLeaderForComparison(t *testing.T) {
	original := func() *timeBreakdown { return allowCPUs(clusterBreakdown(10, leaderWait(fsyncCallMeter, 4)), 1, 2, 3) }
	want := allowCPUs(clusterBreakdown(10, measurementsByMeter{{"n2", fsyncCallMeter}: waitMeasurement(4)}), 1, 2, 3)
	want.leader = "n2"
	want.nodes["n1"].role, want.nodes["n1"].requestShare = roleFollower, 0
	want.nodes["n2"].role, want.nodes["n2"].requestShare = roleLeader, 1
	want.beforeLeaderSwap = original()
	a := original()
	assertEqual(t, "another leader", a.withLeader("n2"), want)

	if a.withLeader("n1") != a || a.withLeader("n9") != a {
		t.Error("the same leader or an unknown node changed the account")
	}
	a.leader = ""
	if a.withLeader("n2") != a {
		t.Error("an account without a leader was changed")
	}
}
