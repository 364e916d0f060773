package diagnose

import (
	"maps"
	"math"
	"testing"

	"brownout/internal/run"
)

type (
	metricsByNode = map[string]nodeMetrics
	statsByLink   = map[linkEnds]linkStats
)

// linkedPeriod returns the period from 1 s to 3 s of the nodes n1, n2 and n3, which n1 leads. metrics may add to the
// nodes.
func linkedPeriod(metrics metricsByNode, links statsByLink) *period {
	o := &Observations{nodes: metricsByNode{"n1": {}, "n2": {}, "n3": {}}}
	maps.Copy(o.nodes, metrics)
	return &period{observed: o, Span: run.Span{Start: 1e9, End: 3e9}, leader: "n1", links: links}
}

func TestProbeDestinationIsParsedFromMetricName(t *testing.T) {
	for name, want := range map[string]bool{"link.to_n2_ns": true, "link.to_n2_sent": false, "host.busy_ns": false} {
		if to, ok := probeDestination(name); ok != want || (ok && to != "n2") {
			t.Errorf("%s: got %q, %v, want %v", name, to, ok, want)
		}
	}
}

func TestPacketIsMissingIfItHasNotArrivedThreeSamplesLater(t *testing.T) {
	sent := gaugeFrom(0, 10, 10, 10, 10, 10)
	arrived := gaugeFrom(0, 6, 7, 8, 9, 10)
	assertEqual(t, "late packets", probePath{sent: sent, arrived: arrived}.missingPackets(0), 1)
	assertEqual(t, "unknown arrivals", probePath{sent: sent, arrived: &series{}}.missingPackets(0), math.Inf(1))
	assertEqual(t, "unknown departures", probePath{sent: &series{}, arrived: arrived}.missingPackets(0), math.Inf(1))
}

func TestLinkDelayIsSplitIntoMinimumRTTAndQueueingDelay(t *testing.T) {
	short, long := run.Span{Start: 1e9, End: 3e9}, run.Span{Start: 1e9, End: 5e9}
	for _, tt := range []struct {
		name        string
		span        run.Span
		there, back *series
		want        statsByLink
	}{
		{
			"both directions", short, gaugeFrom(1e9, 3, 1, 3, 3), gaugeFrom(1e9, 2, 4),
			statsByLink{{"n1", "n2"}: {baseRTT: 1 + 2, queueDelay: 1.5 + 1}},
		},
		{
			"a long period skips its edges", long, gaugeFrom(1.3e9, 1, 1, 5, 5), nil,
			statsByLink{{"n1", "n2"}: {baseRTT: 5}},
		},
		{"probes only at the edge", long, gaugeFrom(1.3e9, 1, 1), nil, statsByLink{{"n1", "n2"}: {baseRTT: 1}}},
		{"no probes in the period", short, gaugeFrom(0, 1, 1), nil, nil},
	} {
		p := linkedPeriod(metricsByNode{"n1": {"link.to_n2_ns": tt.there}, "n2": {"link.to_n1_ns": tt.back}}, nil)
		p.Span = tt.span
		assertEqual(t, tt.name, p.readLinks(), tt.want)
	}
}

func TestPacketLossIsMeasuredFromProbesAndTCPRetransmissions(t *testing.T) {
	lossy := linkStats{probesSent: 20, probesLost: 4, segments: 200, retransmits: 10, lostSegmentTimeShare: 0.5}
	noProbeLost := lossy
	noProbeLost.probesLost = 0
	for _, tt := range []struct {
		name   string
		change nodeMetrics
		down   string
		want   linkStats
	}{
		{name: "a lossy link", want: lossy},
		{name: "all probes arrive", change: nodeMetrics{"link.to_n2_arrived": constantRateCounter(10)}, want: noProbeLost},
		{
			name:   "probes from before the period arrive late",
			change: nodeMetrics{"link.to_n2_arrived": counterBySecond(0, 20, 10, 10)}, want: noProbeLost,
		},
		{
			name: "arrivals end early", change: nodeMetrics{"link.to_n2_arrived": counterBySecond(8, 8)},
			want: noProbeLost,
		},
		{name: "the sender was down", down: "n1", want: linkStats{probesSent: 20}},
		{name: "the receiver was down", down: "n2", want: linkStats{probesSent: 20}},
		{
			name:   "one probe, and arrivals are not counted",
			change: nodeMetrics{"link.to_n2_sent": constantRateCounter(0.5), "link.to_n2_arrived": nil},
			want:   linkStats{probesSent: 1},
		},
		{
			name:   "departures are not counted",
			change: nodeMetrics{"link.to_n2_sent": nil, "link.to_n2_ns": gaugeFrom(1e9, 5)},
			want:   linkStats{baseRTT: 5},
		},
	} {
		n1 := nodeMetrics{
			"link.to_n2_sent": constantRateCounter(10), "link.to_n2_arrived": constantRateCounter(8),
			"tcp.to_n2_segments": constantRateCounter(100), "tcp.to_n2_retrans": constantRateCounter(5),
			"tcp.peer_lost": gaugeFrom(1e9, 1, 1, 1, 0),
		}
		maps.Copy(n1, tt.change)
		p := linkedPeriod(metricsByNode{"n1": n1}, nil)
		p.observed.stalls = downDuring(tt.down, p.Span)
		assertEqual(t, tt.name, p.readLinks(), statsByLink{{"n1", "n2"}: tt.want})
	}
}

func TestPacketLossToClientsIsMeasuredOnClientConnections(t *testing.T) {
	p := linkedPeriod(metricsByNode{"n1": {
		"link.to_client_sent": constantRateCounter(10), "link.to_client_arrived": constantRateCounter(10),
		"tcp.client_segments": constantRateCounter(100), "tcp.client_retrans": constantRateCounter(5),
		"tcp.client_lost": gaugeFrom(1e9, 1, 1, 0, 0),
	}}, nil)
	assertEqual(t, "links", p.readLinks(), statsByLink{
		{clientEnd, "n1"}: {probesSent: 20, segments: 200, retransmits: 10, lostSegmentTimeShare: 0.25},
	})
}

func TestNodeStillCountsAsDownJustAfterItRestarts(t *testing.T) {
	for _, tt := range []struct {
		name string
		how  run.StallKind
		end  int64
		want bool
	}{
		{"down until shortly before", run.NodeDown, 0.6e9, true},
		{"down until a scan window before", run.NodeDown, 0.5e9, false},
		{"only stopped", run.NodeStopped, 2e9, false},
	} {
		p := linkedPeriod(nil, nil)
		p.observed.stalls = map[string][]run.StallData{"n1": {{Span: run.Span{End: tt.end}, Kind: tt.how}}}
		assertEqual(t, tt.name, p.wasDown("n1"), tt.want)
	}
}

func TestTCPLossIsAttributedToPeerThatNeededRetransmissions(t *testing.T) {
	lasting := gaugeFrom(1e9, 1, 1, 1, 0)
	for _, tt := range []struct {
		name                     string
		lost, resent, lostAtPeer *series
		want                     float64
	}{
		{"segments to the peer were retransmitted", lasting, constantRateCounter(5), nil, 0.5},
		{"each loss was repaired before the next sample", gaugeFrom(1e9, 1, 0, 1, 0), constantRateCounter(5), nil, 0},
		{"the loss lasts to the end", gaugeFrom(1e9, 0, 0, 1, 1), constantRateCounter(5), nil, 0.25},
		{"none to this peer was retransmitted", lasting, constantRateCounter(0), lasting, 0},
		{"no counter, and the peer lost segments too", lasting, nil, lasting, 0.5},
		{"no counter, and the peer lost none", lasting, nil, nil, 0},
	} {
		p := linkedPeriod(metricsByNode{
			"n1": {"tcp.peer_lost": tt.lost, "tcp.to_n2_retrans": tt.resent},
			"n2": {"tcp.peer_lost": tt.lostAtPeer},
		}, nil)
		assertEqual(t, tt.name, p.lostSegmentTimeShare("n1", "n2"), tt.want)
	}
}

func TestNetworkDelayOfLeaderIsThatOfSlowestLinkInQuorum(t *testing.T) {
	links := statsByLink{
		{"n1", "n2"}: {baseRTT: 40}, {"n1", "n3"}: {baseRTT: 10}, {"n1", "n4"}: {baseRTT: 30},
		{"n1", "n5"}: {baseRTT: 20}, {"n2", "n3"}: {baseRTT: 1},
		{clientEnd, "n1"}: {baseRTT: 2}, {cacheNode, "n1"}: {baseRTT: 3},
		{clientEnd, "n4"}: {baseRTT: 4}, {cacheNode, "n5"}: {baseRTT: 5},
	}
	for _, tt := range []struct {
		name, leader, node string
		want               float64 // 0 if there is no such link
	}{
		{"the leader needs two of four peers", "n1", "n1", 20},
		{"a follower needs the leader", "n1", "n2", 40},
		{"without a leader, a node needs one of two peers", "", "n2", 1},
		{"the clients are no peer", "", "n4", 30},
		{"the cache is no peer", "", "n5", 20},
		{"a follower without a link", "n1", "n6", 0},
		{"a leader without links", "n6", "n6", 0},
	} {
		w := nodePeriod{&period{leader: tt.leader, links: links}, tt.node}
		// The links are in a map. Repeat, so that a result that depends on its order is noticed.
		for range 20 {
			if got, ok := w.quorumLink(linkStats.rtt); got.baseRTT != tt.want || ok != (tt.want > 0) {
				t.Fatalf("%s: got %+v, %v, want an RTT of %v", tt.name, got, ok, tt.want)
			}
		}
	}
}

func TestFollowerRTTIsIgnoredIfItExceedsClientLatency(t *testing.T) {
	for _, tt := range []struct {
		name, node, leaderDuring string
		latency, wantWait        float64
	}{
		{"asynchronous replication", "n1", "n1", 1e6, 0},
		{"the round trip fits in the latency", "n1", "n1", 6e6, 9e6},
		{"the latency is unknown", "n1", "n1", 0, 9e6},
		{"the leadership moved", "n1", "n2", 1e6, 9e6},
		{"a follower", "n2", "n1", 1e6, 9e6},
	} {
		p := linkedPeriod(nil, statsByLink{{"n1", "n2"}: {baseRTT: 4e6, queueDelay: 5e6}})
		p.observed.leaders = run.Leadership{{Node: tt.leaderDuring}}
		p.latency = tt.latency
		want := measurement{known: true, value: 9e6, wait: tt.wantWait, utilization: 0.5}
		assertEqual(t, tt.name, readPeerRTT(nodePeriod{p, tt.node}), want)
	}
}

func TestBlackholedLinksAreBlamedOnLeaderIfItLosesItsMajority(t *testing.T) {
	stuck := linkStats{lostSegmentTimeShare: 0.5}
	oneFollower := statsByLink{{"n1", "n2"}: stuck, {"n1", "n3"}: {}}
	majority := statsByLink{{"n1", "n2"}: stuck, {"n1", "n3"}: stuck}
	blamed := measurement{known: true, value: 0.5, utilization: 1, wait: 100e6}
	healthy := measurement{known: true}
	for _, tt := range []struct {
		name, node string
		links      statsByLink
		want       measurement
	}{
		{"the only follower that loses segments", "n2", oneFollower, blamed},
		{"the leader of that follower", "n1", oneFollower, healthy},
		{"a leader that loses segments to a majority", "n1", majority, blamed},
		{"a follower of that leader", "n2", majority, healthy},
		{"the link to the clients", "n1", statsByLink{{clientEnd, "n1"}: stuck}, blamed},
		{"probes are lost too", "n2", statsByLink{{"n1", "n2"}: stuck, {"n1", "n3"}: {probesLost: 1}}, healthy},
		{"no links were measured", "n1", nil, measurement{}},
	} {
		assertEqual(t, tt.name, readBlackholed(nodePeriod{linkedPeriod(nil, tt.links), tt.node}), tt.want)
	}
}

func TestStalledCacheServerDelaysLeaderButNotFollowers(t *testing.T) {
	links := statsByLink{{cacheNode, "n1"}: {baseRTT: 2e6}, {cacheNode, "n2"}: {baseRTT: 2e6}}
	p := linkedPeriod(metricsByNode{cacheNode: {"sched.stopped": gaugeFrom(1e9, 1, 0)}}, links)
	// The cache is stopped half of the time. A request that arrives while it is stopped waits for a quarter of a sample
	// interval.
	want := measurement{known: true, value: 14.5e6, wait: 14.5e6, utilization: 0.5}
	assertEqual(t, "the leader", readCacheLink(nodePeriod{p, "n1"}), want)
	assertEqual(t, "a follower", readCacheLink(nodePeriod{p, "n2"}), measurement{})
	assertEqual(t, "no cache", readCacheLink(nodePeriod{linkedPeriod(nil, links), "n1"}), measurement{})
}

func TestPacketLossIsAttributedToTheNodeThatLosesMost(t *testing.T) {
	lost := func(n float64) linkStats { return linkStats{probesSent: 100, probesLost: n} }
	aroundN2 := statsByLink{{"n1", "n2"}: lost(10), {"n2", "n3"}: lost(30), {"n1", "n3"}: lost(0)}
	toLeader := statsByLink{{"n1", "n2"}: lost(20), {cacheNode, "n2"}: lost(50)}
	blamed := measurement{known: true, value: 0.2, wait: 80e6, utilization: 0.9, sampled: true, length: minRetransmitTimeout}
	healthy := measurement{known: true, sampled: true, length: minRetransmitTimeout, utilization: 0.5}
	for _, tt := range []struct {
		name, node string
		links      statsByLink
		want       measurement
	}{
		{"the common end of two lossy links", "n2", aroundN2, blamed},
		{"the leader at the other end", "n1", aroundN2, healthy},
		{"the leader in a tie", "n1", toLeader, blamed},
		{"the follower in a tie, whose link to the cache is ignored", "n2", toLeader, healthy},
		{"a tie between followers", "n2", statsByLink{{"n2", "n3"}: lost(20)}, blamed},
		{"no probes", "n3", toLeader, measurement{sampled: true, length: minRetransmitTimeout, utilization: 0.5}},
	} {
		assertEqual(t, tt.name, readPacketLoss(nodePeriod{linkedPeriod(nil, tt.links), tt.node}), tt.want)
	}
}

func TestRetransmissionDelayIsEstimatedFromLowerConfidenceBound(t *testing.T) {
	p := linkedPeriod(nil, statsByLink{{"n1", "n2"}: {segments: 100, retransmits: 25}})
	// The bound is 0.25 - 2*sqrt(0.25/100) = 0.15, and a retransmission takes 100 ms.
	want := measurement{known: true, sampled: true, value: 0.25, threadTime: 0.25, utilization: 0.5, wait: 15e6, length: 2e8}
	assertEqual(t, "a quarter of the segments", readRetransmissions(nodePeriod{p, "n1"}), want)
	assertEqual(t, "no segments", readRetransmissions(nodePeriod{p, "n3"}), measurement{})
}

// Time without any connection is ignored too.
func TestReconnectsAreNotBlamedOnNetworkWhileAPeerIsDown(t *testing.T) {
	n1 := nodeMetrics{"tcp.peer_opened": constantRateCounter(3), "tcp.peer_conns": gaugeFrom(1e9, 4, 4, 4, 0)}
	p := linkedPeriod(metricsByNode{"n1": n1}, nil)
	// Each of three connections is reopened once a second, and stalls for 100 ms.
	assertEqual(t, "reconnects", readReconnects(nodePeriod{p, "n1"}),
		measurement{known: true, value: 3, utilization: 1, wait: 2.5e6})
	assertEqual(t, "time without connections", readDisconnected(nodePeriod{p, "n1"}),
		measurement{known: true, value: 0.25, utilization: 0.25, wait: 6.25e6})
	assertEqual(t, "reconnects without metrics", readReconnects(nodePeriod{p, "n2"}), measurement{})
	assertEqual(t, "connections without metrics", readDisconnected(nodePeriod{p, "n2"}), measurement{})

	p.observed.stalls = downDuring("n3", p.Span)
	assertEqual(t, "reconnects while a peer is down", readReconnects(nodePeriod{p, "n1"}), measurement{})
	assertEqual(t, "connections while a peer is down", readDisconnected(nodePeriod{p, "n1"}), measurement{})

	p.observed = &Observations{nodes: metricsByNode{"n1": n1}}
	assertEqual(t, "connections of the only node", readDisconnected(nodePeriod{p, "n1"}), measurement{})
}

func TestNonStoreNetworkTrafficIsBlamedOnNodeCarryingTheMost(t *testing.T) {
	// Rates are in bytes per ns. n1's own traffic of 0.25 is multiplied by 4 to allow for headers, so it explains 1
	// byte per ns on the interface.
	blamed := measurement{known: true, value: 5e9, utilization: 5 / (5 + 2.5 + 1e-3), wait: 4e6}
	for _, tt := range []struct {
		name       string
		onN1, onN2 *series
		probed     bool
		want       measurement
	}{
		{"only n1 has other traffic", constantRateCounter(6e9), nil, true, blamed},
		{"n2 has a fifth more", constantRateCounter(6e9), constantRateCounter(6e9), true, blamed},
		{"n2 has clearly more", constantRateCounter(6e9), constantRateCounter(7e9), true, measurement{known: true}},
		{"only n2 has other traffic", constantRateCounter(1e9), constantRateCounter(7e9), true, measurement{known: true}},
		{"only the store's own traffic", constantRateCounter(1e9), nil, true, measurement{known: true}},
		{"the links were not probed", constantRateCounter(6e9), nil, false, measurement{}},
		{"the interface was not measured", nil, nil, true, measurement{}},
	} {
		p := linkedPeriod(metricsByNode{
			"n1": {"tcp.interface_sent_bytes": tt.onN1, "tcp.peer_sent_bytes": constantRateCounter(0.25e9)},
			"n2": {"tcp.interface_received_bytes": tt.onN2},
		}, nil)
		p.requestRate = 1e-6
		if tt.probed {
			p.observed.nodes["n1"]["link.to_n2_ns"] = gaugeFrom(1e9, 1)
		}
		assertEqual(t, tt.name, readOtherTraffic(nodePeriod{p, "n1"}), tt.want)
	}
}

func TestNewConnectionsCountAsResetsOnlyIfNodeHadConnectionsBefore(t *testing.T) {
	for connections, want := range map[float64]bool{0: false, 2: true} {
		metrics := nodeMetrics{
			"tcp.peer_opened": constantRateCounter(5),
			"tcp.peer_conns":  seriesEvery(1e9, connections, connections, connections, connections, 2, 2),
		}
		p := &period{observed: &Observations{nodes: map[string]nodeMetrics{"n1": metrics}}, Span: secs(4, 6)}
		assertEqual(t, "reconnects delay requests", readReconnects(nodePeriod{p, "n1"}).wait > 0, want)
	}
}

func TestServerExitCountsWithinASecondOfThePeriod(t *testing.T) {
	exited := metricsByNode{"n1": {}, "n2": {exitedServersMetric: seriesEvery(1e9, 0, 0, 0, 0, 1, 0)}} // 3 s to 4 s
	for s, want := range map[run.Span]bool{secs(4.75, 6): true, secs(5, 6): false, secs(1, 2.25): true} {
		p := &period{observed: &Observations{nodes: exited}, Span: s}
		assertEqual(t, "a process exited", p.anyProcessExited(), want)
	}
}

func TestNewConnectionsCountAsResetsIfNodeWasConnectedHalfOfTheTime(t *testing.T) {
	reconnects := func(earlier ...float64) measurement {
		metrics := nodeMetrics{"tcp.peer_opened": constantRateCounter(5), "tcp.peer_conns": gaugeFrom(0, earlier...)}
		p := &period{observed: &Observations{nodes: metricsByNode{"n1": metrics}}, Span: secs(4, 6)}
		return readReconnects(nodePeriod{p, "n1"})
	}
	assertEqual(t, "half of the time", reconnects(0, 1).value, 5)
	assertEqual(t, "no earlier samples", reconnects().value, 5)
	assertEqual(t, "a third of the time", reconnects(0, 0, 1), measurement{known: true})
}

// n2 is down from 1 s to 2 s, and the period lasts from 5 s to 7 s.
func TestLinkSymptomsThatAreLeftOverFromAnExitAreNotBlamedOnTheNetwork(t *testing.T) {
	for onset, wantBlamed := range map[int64]bool{1.5e9: false, 4e9: true} {
		conns := &series{}
		lost := &series{}
		for at := int64(0); at < 8e9; at += sampleInterval {
			conns.add(at, float64(btoi(at < onset)))
			lost.add(at, float64(btoi(at >= onset)))
		}
		o := &Observations{
			nodes:  metricsByNode{"n1": {"tcp.peer_conns": conns, "tcp.peer_lost": lost}, "n2": {}},
			stalls: map[string][]run.StallData{"n2": {{Kind: run.NodeDown, Span: secs(1, 2)}}},
		}
		links := statsByLink{{"n1", "n2"}: {lostSegmentTimeShare: 1}}
		p := nodePeriod{&period{observed: o, Span: secs(5, 7), links: links}, "n1"}
		name := "since " + formatNS(float64(onset))
		assertEqual(t, name+": no connection", readDisconnected(p).wait > 0, wantBlamed)
		assertEqual(t, name+": lost segments", readBlackholed(p).wait > 0, wantBlamed)
	}
}

func TestLeadersLinksAreBlamedIfRequestsTimeOutBeforeTheRoundTrip(t *testing.T) {
	const timeout, roundTrip = 2e9, 7e9
	p := linkedPeriod(nil, statsByLink{{"n1", "n2"}: {baseRTT: roundTrip}})
	p.observed.leaders = run.Leadership{{Node: "n1"}}
	p.latency = timeout
	p.classes[1] = classTimes{count: 10, latency: timeout, serviceTime: timeout, failedShare: 1}
	assertEqual(t, "wait", readPeerRTT(nodePeriod{p, "n1"}).wait, roundTrip)

	a := clusterBreakdown(timeout, nil)
	a.classes = p.classes
	rows := []*row{newRow(run.OnLink, "n1", roundTrip/1e6), newRow(run.InDisk, "n2", 20)}
	assertEqual(t, "rows", formatRows(a.fit(rows, timeout, 1e6)), "network 2e+03")
}
