package diagnose

import (
	"fmt"
	"testing"

	"brownout/internal/run"
)

func TestWaitForAPeerIsDividedBetweenLinkAndPeer(t *testing.T) {
	const wait = 100e6
	peer := run.Endpoint{Node: "db", Addr: "10.0.0.2:5432"}
	healthy := linkStats{baseRTT: wait / 4, probesSent: 100}
	lossy := linkStats{baseRTT: wait / 4, probesSent: 100, probesLost: 10}
	for _, tt := range []struct {
		name       string
		why        string
		link       linkStats
		wantOnLink float64
	}{
		{"a reply on a healthy link", "", healthy, wait / 4},
		{"a reply on a lossy link", "", lossy, wait / 4},
		{"no reply on a healthy link", run.WhyNoReply, healthy, wait / 4},
		{"no reply on a lossy link", run.WhyNoReply, lossy, wait},
		{"a connect on a healthy link", run.WhyConnect, healthy, wait / 2},
		{"a connect on a lossy link", run.WhyConnect, lossy, wait},
	} {
		calls := run.CallTotals{Count: 1, NS: wait, Connects: 1, ConnectNS: wait / 2}
		walk := &callGraphWalk{delays: map[delaySite]*siteDelay{}, clusterTraffic: &clusterTraffic{
			nodes: map[string]*nodeTraffic{"app": {calls: map[run.Endpoint]run.CallTotals{peer: calls}}},
			links: map[linkEnds]linkStats{newLinkEnds("app", "db"): tt.link},
		}}
		walk.attributeCall([]string{clientEnd, "app"}, measuredWait{
			RequestWait: run.RequestWait{State: run.StatePeer, Why: tt.why, Peer: peer},
			ns:          wait,
		})
		onLink := walk.delays[delaySite{run.OnLink, "app", "db"}]
		if onLink == nil || onLink.ns != tt.wantOnLink || walk.latency != wait {
			t.Errorf("%s: %+v on the link and %g ns in all, want %g and %g", tt.name, onLink, walk.latency,
				tt.wantOnLink, wait)
		}
	}
}

func TestRequestRateIncreaseAndHeavyGCAreDetectedPerNode(t *testing.T) {
	now := oneSecondOfTraffic(requestsByNode{"n1": {requestsFromClients(30, 1, "cpu")}, "n2": {requestsFromClients(30, 1, "cpu")}})
	now.nodes["n1"].cpuByThread = map[string]float64{"GC Thread#0": 2, "main": 3}
	now.nodes["n2"].cpuByThread = map[string]float64{"GC Thread#0": 1, "main": 2}
	before := oneSecondOfTraffic(requestsByNode{"n1": {requestsFromClients(5, 1, "cpu")}})
	before.nodes["n1"].tracedNS = 0.5e9
	totals := func(n float64) requestTotals {
		return requestTotals{count: n, ns: n * 1e6, parts: []run.RequestPart{parsePart(n, "cpu")}}
	}
	assertEqual(t, "servers", nodeLoads(now, before), map[string]server{
		"n1": {now: totals(30), before: totals(5), requestRateRatio: 3, gcHeavy: true},
		"n2": {now: totals(30)},
	})
}

func TestDelayAtEachNodeIsAveragedOverAllClientRequests(t *testing.T) {
	traffic := oneSecondOfTraffic(requestsByNode{
		"n1": {requestsFromCaller(clientEnd, 3, parsePart(4, "cpu"), parsePart(8, "unsent"), parsePart(12, "unsent peer=n3"))},
		"n2": {requestsFromClients(1, 8, "disk")},
		"n3": {requestsFromCaller("n2", 9, parsePart(100, "cpu"))}, // no client waits for these requests
	})
	traffic.nodes["n1"].profile = nodeProfile{cpus: 1, codecCPUs: 0.25}
	traffic.links = statsByLink{{clientEnd, "n2"}: {baseRTT: 4e6}, {clientEnd, "n3"}: {baseRTT: 4e6}}
	d := traffic.walkCallGraph(nil, isFromClient)
	assertEqual(t, "costs", timeBySiteOf(d), timeBySite{
		{run.OnCPU, "n1", ""}: 2.25e6, {run.InCodec, "n1", ""}: 0.75e6,
		{run.OnLink, "n1", clientEnd}: 6e6, {run.OnLink, "n1", "n3"}: 9e6,
		{run.InDisk, "n2", ""}: 2e6, {run.OnLink, "n2", clientEnd}: 1e6,
	})
	assertEqual(t, "count, rate and latency", []float64{d.requestCount, d.requestRate, d.latency},
		[]float64{4, 4e-9, 21e6})

	nothing := traffic.walkCallGraph(nil, func(string, run.RequestTotals) bool { return false })
	assertEqual(t, "costs without requests", timeBySiteOf(nothing), nil)
}

func TestWaitForTracedPeerIsAttributedToCauseInsideThatPeer(t *testing.T) {
	link, peer := delaySite{run.OnLink, "n1", "db"}, delaySite{run.OnDownstream, "n1", "db"}
	disk, unknown := delaySite{run.InDisk, "db", ""}, delaySite{run.Unexplained, "n1", ""}
	traced := []run.RequestTotals{requestsFromCaller("n1", 1, parsePart(9, "disk"))}
	otherPort := requestsFromCaller("n1", 1, parsePart(3, "disk"))
	otherPort.Port = "81"
	timed := run.CallTotals{Count: 1, NS: 20e6}
	joined := run.CallTotals{Count: 1, NS: 20e6, MatchedAtCallee: 1, NetworkNS: 3e6, Connects: 1, ConnectNS: 8e6}
	// The client's request waits 10 ms for the peer.
	for _, tt := range []struct {
		name, wait string
		rtt        float64
		calls      run.CallTotals
		atPeer     []run.RequestTotals
		want       timeBySite
	}{
		{
			"joined calls have a measured network time", "peer", 2e6, joined, traced,
			timeBySite{link: 2.5e6, disk: 7.5e6},
		},
		{"other calls take one round trip", "peer", 2e6, timed, traced, timeBySite{link: 1e6, disk: 9e6}},
		{
			"the peer's request was shorter than the wait", "peer", 2e6, timed,
			[]run.RequestTotals{requestsFromCaller("n1", 1, parsePart(3, "disk"))},
			timeBySite{link: 1e6, disk: 3e6, peer: 6e6},
		},
		{"the peer was not traced", "peer", 2e6, joined, nil, timeBySite{link: 1e6, peer: 9e6}},
		{"it served another port", "peer", 2e6, timed, []run.RequestTotals{otherPort}, timeBySite{link: 1e6, peer: 9e6}},
		{
			"it served another caller", "peer", 2e6, timed,
			[]run.RequestTotals{requestsFromCaller("n2", 1, parsePart(3, "disk"))},
			timeBySite{link: 1e6, peer: 9e6},
		},
		{"a handshake is not a request", "peer/connect", 2e6, joined, traced, timeBySite{link: 2.5e6, peer: 7.5e6}},
		{"an acknowledgement is not a call", "peer/relayed", 2e6, timed, nil, timeBySite{link: 2e6, peer: 8e6}},
		{"no call was timed", "peer", 2e6, run.CallTotals{}, nil, timeBySite{link: 2e6, peer: 8e6}},
		{"the link takes 40 %", "peer", 8e6, timed, nil, timeBySite{link: 4e6, peer: 6e6}},
		{"a slower link may explain the rest too", "peer", 10e6, timed, nil, timeBySite{link: 5e6, unknown: 5e6}},
		{"the same link to a traced peer", "peer", 10e6, timed, traced, timeBySite{link: 5e6, disk: 5e6}},
	} {
		traffic := oneSecondOfTraffic(requestsByNode{"n1": {requestsFromClients(1, 10, tt.wait+" peer=db")}, "db": tt.atPeer})
		traffic.nodes["n1"].calls = map[run.Endpoint]run.CallTotals{endpoint("db"): tt.calls}
		traffic.links = statsByLink{{"db", "n1"}: {baseRTT: tt.rtt}}
		assertEqual(t, tt.name, timeBySiteOf(traffic.walkCallGraph(nil, isFromClient)), tt.want)
	}
}

// The walk stops at a cycle, at the maximum depth, and at a call that adds almost no time.
func TestCallGraphTraversalStopsAtCyclesMaxDepthAndTinyCalls(t *testing.T) {
	// chain returns one request that passes through the nodes in turn, and spends ms milliseconds on the last CPU.
	chain := func(ms float64, nodes ...string) requestsByNode {
		served := requestsByNode{}
		caller := clientEnd
		for i, node := range nodes {
			wait := "cpu"
			if i+1 < len(nodes) {
				wait = "peer peer=" + nodes[i+1]
			}
			served[node] = append(served[node], requestsFromCaller(caller, 1, parsePart(ms, wait)))
			caller = node
		}
		return served
	}
	var deep []string
	for i := range maxCallDepth + 1 {
		deep = append(deep, fmt.Sprint("n", i+1))
	}
	for _, tt := range []struct {
		name   string
		served requestsByNode
		want   timeBySite
	}{
		{"a node calls itself once", chain(1, "n1", "n1"), timeBySite{{run.OnCPU, "n1", ""}: 1e6}},
		{"a cycle", chain(1, "n1", "n2", "n1"), timeBySite{{run.OnDownstream, "n2", "n1"}: 1e6}},
		{"the deepest path", chain(1, deep[:maxCallDepth]...), timeBySite{{run.OnCPU, "n8", ""}: 1e6}},
		{"one node more", chain(1, deep...), timeBySite{{run.OnDownstream, "n8", "n9"}: 1e6}},
		{"a call of 1 µs", chain(0.001, "n1", "n2"), timeBySite{{run.OnCPU, "n2", ""}: 1e3}},
		{"a shorter call", chain(0.0005, "n1", "n2"), timeBySite{{run.OnDownstream, "n1", "n2"}: 500}},
	} {
		assertEqual(t, tt.name, timeBySiteOf(oneSecondOfTraffic(tt.served).walkCallGraph(nil, isFromClient)), tt.want)
	}
}

func TestEachWaitForPeerIncludesOneRoundTrip(t *testing.T) {
	const wait = "blocked/thread peer/relayed peer=db"
	d := &callGraphWalk{clusterTraffic: oneSecondOfTraffic(requestsByNode{"n1": {requestsFromCaller(clientEnd, 2,
		parsePart(9, wait),
		parsePart(1, "peer peer=db"), // shorter than a round trip
		parsePart(100, "unread peer peer=db"),
		parsePart(100, "peer peer=cache"),
		parsePart(100, "peer disk peer=db"),
	)}})}
	assertEqual(t, "share", d.roundTripShare("n1", parseWait(wait), linkStats{baseRTT: 2e6}), (2.0+1)/(9+1))
}

func TestCauseOfDelayIsAGuessIfServingThreadIsUnknown(t *testing.T) {
	for _, tt := range []struct {
		wait      string
		handedOff int64 // of 10 requests
		want      float64
	}{
		{"queued cpu", 0, 1e6},
		{"blocked/timer in=futex", 2, 0},
		{"blocked/timer in=futex", 3, 1e6},
		{"unread blocked/timer in=futex", 0, 1e6},
		{"unread blocked/timer in=sleep", 0, 0},
		{"unread blocked/timer in=sleep", 3, 1e6},
		{"unread disk", 3, 0},
	} {
		g := requestsFromClients(10, 1, tt.wait)
		g.HandedOff = tt.handedOff
		costs := analysisOf(nil, oneSecondOfTraffic(requestsByNode{"n1": {g}})).delays
		assertEqual(t, fmt.Sprintf("%s, %d handed off", tt.wait, tt.handedOff), costs[0].inferredNS, tt.want)
	}
}

// The waits that make up each delay are sorted by their time.
func TestCausesOfDelayAreSortedByIncreaseOverBaseline(t *testing.T) {
	path := []string{clientEnd, "n1"}
	wait := func(text string, ns float64) measuredWait { return measuredWait{RequestWait: parseWait(text), ns: ns} }
	now := &callGraphWalk{delays: map[delaySite]*siteDelay{}}
	now.addDelay(path, run.OnCPU, "", wait("cpu", 20))
	now.addDelay(path, run.InDisk, "", wait("disk", 1))
	now.addDelay(path, run.InDisk, "", wait("disk/sync", 5))
	now.addDelay(path, run.InDisk, "", wait("disk", 2))
	before := &callGraphWalk{delays: map[delaySite]*siteDelay{}}
	before.addDelay(path, run.OnCPU, "", wait("cpu", 19))
	assertEqual(t, "costs", now.delaysComparedWith(before), []siteDelay{
		{
			delaySite: delaySite{run.InDisk, "n1", ""}, ns: 8, callPath: path,
			waits: []measuredWait{wait("disk/sync", 5), wait("disk", 3)},
		},
		{
			delaySite: delaySite{run.OnCPU, "n1", ""}, ns: 20, baselineNS: 19, callPath: path,
			waits: []measuredWait{wait("cpu", 20)},
		},
	})
}

// The breakdown covers at least 1 % of the requests, and is omitted if it would cover more than half.
func TestLatencyOfSlowestRequestsIsExplainedSeparatelyFromTheRest(t *testing.T) {
	onDisk := []run.Part{{State: run.InDisk, Node: "n1", NS: 100e6, Share: 1}}
	for _, tt := range []struct {
		name                string
		fast, slow, slowest int64
		want                run.Account
	}{
		{"1 % is slow", 99, 1, 0, run.Account{SlowParts: onDisk, SlowFrom: 64e6, SlowShare: 0.01}},
		{"half is slow", 50, 50, 0, run.Account{SlowParts: onDisk, SlowFrom: 64e6, SlowShare: 0.5}},
		{"more than half is slow", 49, 51, 0, run.Account{}},
		{"the highest bucket is too small alone", 196, 3, 1, run.Account{
			SlowFrom: 64e6, SlowShare: 0.02, SlowParts: []run.Part{
				{State: run.AsleepInProgram, Node: "n1", NS: 225e6, Share: 0.75},
				{State: run.InDisk, Node: "n1", NS: 75e6, Share: 0.25},
			},
		}},
	} {
		d := oneSecondOfTraffic(requestsByNode{"n1": {
			requestsFromClients(tt.fast, 1, "cpu"), requestsFromClients(tt.slow, 100, "disk"),
			requestsFromClients(tt.slowest, 900, "blocked/timer"),
			requestsFromCaller("n2", 50, parsePart(5000, "cpu")), // not from the clients
		}}).walkCallGraph(nil, isFromClient)
		var got run.Account
		d.addSlowRequestBreakdown(&got, isFromClient)
		assertEqual(t, tt.name, got, tt.want)
	}
}

func TestTakingFromAWaitMovesBetweenNoneAndAllOfIt(t *testing.T) {
	for fraction, want := range map[float64]float64{-1: 0, 0.25: 2, 2: 8} {
		w := measuredWait{ns: 8, pid: 7}
		part := w.take(fraction)
		assertEqual(t, "part and rest", []measuredWait{part, w}, []measuredWait{{ns: want, pid: 7}, {ns: 8 - want, pid: 7}})
	}
}

func TestSampledLocksAndEventLoopQueuesAreNoGuesses(t *testing.T) {
	for _, tt := range []struct {
		wait, queue string
		handedOff   float64
		want        bool
	}{
		{"blocked in=futex", "", 1, false},
		{"blocked in=futex", "", 0, true},
		{"blocked in=mutex", "", 1, true},
		{"blocked in=channel", "", 1, false},
		{"blocked in=channel", "", 0, false},
		{"cpu", "", 1, true},
		{"queued cpu", "", 0, false},
		{"queued cpu", run.QueueEventLoop, 0, true},
	} {
		gw := &callGraphWalk{
			loads:  map[string]server{"n1": {now: requestTotals{count: 1, handedOff: tt.handedOff}}},
			delays: map[delaySite]*siteDelay{},
		}
		w := measuredWait{RequestWait: parseWait(tt.wait), ns: 1}
		w.Queue = tt.queue
		gw.addDelay([]string{clientEnd, "n1"}, run.OnLocks, "", w)
		if got := gw.delays[delaySite{run.OnLocks, "n1", ""}].isMeasured(); got != tt.want {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}

func TestDelayHoldsBlamedAndSpentTimeOfBothPeriods(t *testing.T) {
	disk := delaySite{run.InDisk, "db", ""}
	walk := func(blamed, spent float64) *callGraphWalk {
		return &callGraphWalk{
			delays:  map[delaySite]*siteDelay{disk: {delaySite: disk, ns: blamed}},
			account: &callGraphWalk{delays: map[delaySite]*siteDelay{disk: {delaySite: disk, ns: spent}}},
		}
	}
	assertEqual(t, "delays", walk(9, 5).delaysComparedWith(walk(2, 1)),
		[]siteDelay{{delaySite: disk, ns: 9, spentNS: 5, baselineNS: 2, baselineSpentNS: 1}})
}

func TestAccountKeepsALockThatIsBlamedOnTheLinkToAClient(t *testing.T) {
	now := eightRequests(parsePart(40, "blocked/request blocked/client peer=web"))
	walk := now.walkCallGraph(map[string]server{"n1": {slowerLinks: map[string]bool{"web": true}}}, isFromClient)
	assertEqual(t, "blame", timeBySiteOf(walk), timeBySite{{run.OnLink, "n1", "web"}: 40e6})
	assertEqual(t, "account", timeBySiteOf(walk.account), timeBySite{{run.OnLocks, "n1", ""}: 40e6})
	assertEqual(t, "exported parts", walk.exportParts(40e6), []run.Part{{State: run.OnLocks, Node: "n1", Share: 1, NS: 40e6}})
}

func TestUntracedLatencyIsReportedAsUnexplained(t *testing.T) {
	walk := func(cpu, disk float64) *callGraphWalk {
		g := requestsFromCaller(clientEnd, 1, parsePart(cpu, "cpu"), parsePart(disk, "disk"))
		return oneSecondOfTraffic(requestsByNode{"n1": {g}}).walkCallGraph(nil, isFromClient)
	}
	assertEqual(t, "half is covered", walk(1, 3).exportParts(8e6), []run.Part{
		{State: run.Unexplained, NS: 4e6, Share: 0.5},
		{State: run.InDisk, Node: "n1", NS: 3e6, Share: 0.375},
		{State: run.OnCPU, Node: "n1", NS: 1e6, Share: 0.125},
	})
	assertEqual(t, "a part of 0.01 % is left out", walk(1, 9999).exportParts(1e10), []run.Part{
		{State: run.InDisk, Node: "n1", NS: 9999e6, Share: 0.9999},
	})
}
