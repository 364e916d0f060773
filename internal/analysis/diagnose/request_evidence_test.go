package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/run"
)

// eightRequests returns one second in which n1 served eight requests that consist of parts.
func eightRequests(parts ...run.RequestPart) *clusterTraffic {
	return oneSecondOfTraffic(requestsByNode{"n1": {requestsFromCaller(clientEnd, 8, parts...)}})
}

func topSuspect(r *requestAnalysis) run.Suspect { return r.buildSuspect(r.mainDelays()[0]) }

func TestCauseFoundByRequestTracingHasEvidenceAndRemedy(t *testing.T) {
	const timed = "the kernel timed each request"
	slowDisk := analysisOf(webAndDatabase(1, 1), webAndDatabase(10, 2))
	assertEqual(t, "a slow disk behind a web server", topSuspect(slowDisk),
		run.Suspect{
			Culprit: run.CulpritDisk, Node: "db", Share: new(0.9), Confidence: confidenceLikely,
			Signals: []run.Signal{
				{
					Name: "time of a request waiting for the disk", Node: "db", Before: 1e6, Now: 10e6, Unit: "ns",
					Why: timed,
				},
			},
			Evidence: []string{
				"time of a request waiting for the disk 1ms → 10ms; " + timed,
				"100 % of it in file I/O",
				"call path: client → web → db",
				"calls from web to db became slower (2ms → 12ms each), and not more numerous (1 → 1 per request)",
			},
			Grew:   run.FactorCost,
			Remedy: run.RemedyFor(run.CulpritDisk).Action, Command: run.RemedyFor(run.CulpritDisk).Command,
		})

	s := topSuspect(analysisOf(nil, eightRequests(parsePart(9, "unsent/nagle"))))
	assertEqual(t, "a specific remedy keeps the general command", []string{s.Remedy, s.Command}, []string{
		"set TCP_NODELAY on the socket, or send each message with one write", run.RemedyFor(run.CulpritNetwork).Command,
	})
}

// A cause is uncertain if most of its time is a guess, or if it is run-queue wait.
func TestGuessedCauseOrRunQueueWaitIsBlamedWithReducedConfidence(t *testing.T) {
	for _, tt := range []struct {
		name    string
		traffic *clusterTraffic
		want    float64
	}{
		{"half is a guess", eightRequests(parsePart(4, "disk"), parsePart(4, "queued disk")), confidenceLikely},
		{"most is a guess", eightRequests(parsePart(4, "disk"), parsePart(5, "queued disk")), confidencePossible},
		{"the run queue", eightRequests(parsePart(4, "runnable")), confidencePossible},
	} {
		assertEqual(t, tt.name, topSuspect(analysisOf(nil, tt.traffic)).Confidence, tt.want)
	}
}

func TestEvidenceFromRequestTracingOmitsSmallDelaysAndLoadChanges(t *testing.T) {
	withThreads := func(wait string) *clusterTraffic {
		traffic := eightRequests(parsePart(4, wait))
		traffic.nodes["n1"].cpuByThread = map[string]float64{"worker": 0.5e9, "main": 0.1e9}
		return traffic
	}
	distantClients := eightRequests()
	distantClients.links = statsByLink{{clientEnd, "n1"}: {baseRTT: 4e6}}
	var manyWaits []run.RequestPart
	for i := range 20 {
		manyWaits = append(manyWaits, parsePart(1, fmt.Sprint("cpu/child by=job", i)))
	}
	const threads = "threads named worker used 50 % of a CPU together"
	for _, tt := range []struct {
		name    string
		traffic *clusterTraffic
		demand  float64  // factor by which the request rate rose
		want    []string // expected lines of evidence, without the first line, which gives the total time
	}{
		{
			"waits of at least a tenth",
			eightRequests(parsePart(17, "disk/sync"), parsePart(2, "disk"), parsePart(1, "unread disk")), 0,
			[]string{"85 % of it in fsync", "10 % of it in file I/O"},
		},
		{
			"the largest of many small waits", eightRequests(manyWaits...), 0,
			[]string{"5 % of it on a CPU in a child process (child job0)"},
		},
		{"a link's delay is no wait in the kernel", distantClients, 0, nil},
		{
			"half a request waits at a time", eightRequests(parsePart(62.5, "disk")), 0,
			[]string{"100 % of it in file I/O", "0.5 requests were in this state on average"},
		},
		{"the busiest threads for CPU time", withThreads("cpu"), 0, []string{"100 % of it on a CPU", threads}},
		{
			"the busiest threads for GC", withThreads("blocked by=ZDriver"), 0,
			[]string{"100 % of it blocked (released by ZDriver[0])", threads},
		},
		{"no threads for a disk, and no more load", withThreads("disk"), 1.5, []string{"100 % of it in file I/O"}},
		{
			"twice the load", withThreads("disk"), 2,
			[]string{"100 % of it in file I/O", "n1 got 2 times as many requests as in the baseline"},
		},
	} {
		r := analysisOf(nil, tt.traffic)
		r.now.loads["n1"] = server{requestRateRatio: tt.demand}
		assertEqual(t, tt.name, topSuspect(r).Evidence[1:], tt.want)
	}
}

func TestReportPointsOutUnusuallyCPUHeavyRequests(t *testing.T) {
	slow := func(caller string, ms float64) run.SlowRequest {
		return run.SlowRequest{Caller: endpoint(caller), Steps: []run.RequestStep{
			{RequestPart: parsePart(ms, "cpu")}, {RequestPart: parsePart(500, "disk")},
		}}
	}
	type requests = []run.SlowRequest
	const prefix = "a few expensive requests computed for up to "
	for _, tt := range []struct {
		name  string
		usual run.RequestTotals
		slow  requests
		want  string
	}{
		{
			"the first of the longest", requestsFromClients(100, 1, "cpu"),
			requests{slow("a:1", 12), slow("b:1", 20), slow("c:1", 20)},
			prefix + "20ms each, the longest from b:1",
		},
		{
			"15 % of the CPU time", requestsFromClients(100, 1, "cpu"),
			requests{slow("a:1", 15)},
			prefix + "15ms each, the longest from a:1",
		},
		{"less of the CPU time", requestsFromClients(100, 1, "cpu"), requests{slow("a:1", 14)}, ""},
		{"10 ms", requestsFromClients(20, 1, "cpu"), requests{slow("a:1", 10)}, prefix + "10ms each, the longest from a:1"},
		{"less than 10 ms", requestsFromClients(20, 1, "cpu"), requests{slow("a:1", 9)}, ""},
		{"less than five times the mean", requestsFromClients(20, 4, "cpu"), requests{slow("a:1", 19)}, ""},
		{"no slow requests, and no CPU time of their own", requestsFromClients(20, 4, "unread cpu"), nil, ""},
	} {
		traffic := oneSecondOfTraffic(requestsByNode{"n1": {tt.usual}})
		traffic.nodes["n1"].slowRequests = tt.slow
		r := analysisOf(nil, traffic)
		assertEqual(t, tt.name, r.expensiveRequestEvidence(r.delays[0]), tt.want)
		assertEqual(t, tt.name+": for a disk", r.expensiveRequestEvidence(delayAt(run.InDisk, "n1", "", 1)), "")
		if s := topSuspect(r); tt.want != "" && (s.Evidence[0] != tt.want || !strings.Contains(s.Remedy, "slow log")) {
			t.Errorf("%s: got %+v, want this evidence first, and a remedy with the slow log", tt.name, s)
		}
	}
}

func TestDescriptionOfNetworkOrDownstreamDelayNamesThePeer(t *testing.T) {
	for site, want := range map[delaySite]string{
		{run.OnLink, "n1", "n2"}:                    "between n1 and n2",
		{run.OnDownstream, "n1", "db"}:              "waiting for db",
		{run.OnDownstream, "n1", ""}:                "waiting for a peer",
		{run.OnDownstream, "n1", "udp:10.0.0.2:53"}: "waiting for the DNS server udp:10.0.0.2:53",
	} {
		assertEqual(t, want, siteText(siteDelay{delaySite: site}), want)
	}
}

func TestDescriptionOfBlockedRequestNamesBlockingThreadOrPeer(t *testing.T) {
	for wait, want := range map[string]string{
		"peer/connect peer=db": "in a TCP handshake (peer db)",
		"blocked/request disk/sync in=futex by=writer": "blocked by another request, " +
			"behind a thread that was in fsync (in futex, released by writer[7])",
		"unread cpu/child by=awk": "unread in the socket, " +
			"behind a thread that was on a CPU in a child process (child awk)",
		"unattributed": "unattributed",
	} {
		assertEqual(t, wait, measuredWait{RequestWait: parseWait(wait), pid: 7}.String(), want)
	}
}

func TestSuggestedRemedyDependsOnWhatRequestsWaitedForLongest(t *testing.T) {
	for _, tt := range []struct {
		state     run.State
		wait      string
		wantStart string // "" if the general remedy applies
	}{
		{run.OnLink, "unsent/nagle", "set TCP_NODELAY"},
		{run.OnLink, "unsent/cork", "clear TCP_CORK"},
		{run.OnLink, "unsent/window", "make the receiver read faster"},
		{run.Queued, "unread/accept", "add workers"},
		{run.OnDownstream, "peer/connect", "check the peer's listen backlog"},
		{run.OnLink, "peer/connect", ""},
		{run.OnDownstream, "blocked/thread peer", ""},
		{run.OnLocks, "blocked/request blocked/client", "commit sooner"},
		{run.Unexplained, "blocked/client", ""},
		{run.OnLocks, "blocked/request peer peer=db", "do not hold the lock during a call"},
		{run.OnLocks, "blocked/request cpu in=futex", ""},
		{run.OnCPU, "cpu/child", "make the child process cheaper"},
		{run.OnCPU, "blocked/thread cpu in=child", "make the child process cheaper"},
		{run.AsleepInProgram, "blocked/child", ""},
		{run.OnCPU, "blocked/request cpu in=futex", "run more processes"},
		{run.OnCPU, "blocked/thread cpu in=pipe", "profile the program"},
		{run.OnCPU, "unread cpu in=futex", "profile the program"},
	} {
		c := delayAt(tt.state, "n1", "", 1)
		c.waits[0].RequestWait = parseWait(tt.wait)
		got := (&requestAnalysis{}).remedyFor(c, "")
		if !strings.HasPrefix(got, tt.wantStart) || (tt.wantStart == "" && got != "") {
			t.Errorf("%s, %s: got %q, want %q", tt.state, tt.wait, got, tt.wantStart)
		}
	}
}

func TestCauseFoundByRequestTracingCitesNodeMetricsThatConfirmIt(t *testing.T) {
	on := func(node, meter string) measurementsByMeter {
		return measurementsByMeter{{node, meter}: waitMeasurement(8e6)}
	}
	onAll := func(meter string) measurementsByMeter {
		r := waitMeasurement(8e6)
		return measurementsByMeter{{"n1", meter}: r, {"n2", meter}: r, {"n3", meter}: r}
	}
	type blame struct {
		node, peer string
		shared     bool
		support    string // name of the node metric that is cited as evidence
	}
	for _, tt := range []struct {
		name, node, wait string
		readings         measurementsByMeter
		want             blame
	}{
		{"the same disk", "n1", "disk", on("n1", fsyncCallMeter), blame{node: "n1", support: fsyncCallMeter}},
		{
			"the smallest wait", "n1", "disk", leaderWait(fsyncCallMeter, minAddedWait),
			blame{node: "n1", support: fsyncCallMeter},
		},
		{"a smaller wait", "n1", "disk", leaderWait(fsyncCallMeter, minAddedWait-1), blame{node: "n1"}},
		{"another node's disk", "n1", "disk", on("n2", fsyncCallMeter), blame{node: "n1"}},
		{"another state", "n1", "disk", on("n1", quotaMeter), blame{node: "n1"}},
		{"all disks", "n1", "disk", onAll(fsyncCallMeter), blame{"n1", "", true, fsyncCallMeter}},
		{"CPU time is never shared", "n1", "cpu", onAll(cpuTimeMeter), blame{"n1", "", false, cpuTimeMeter}},
		{
			"the leader's link to a slow follower", "n1", "unsent peer=n2", on("n2", peerRTTMeter),
			blame{"n2", "n1", false, peerRTTMeter},
		},
		{
			"the leader's own link", "n1", "unsent peer=n2", on("n1", peerRTTMeter),
			blame{"n1", "n2", false, peerRTTMeter},
		},
		{
			"a link between followers", "n3", "unsent peer=n2", on("n2", peerRTTMeter),
			blame{"n3", "n2", false, peerRTTMeter},
		},
	} {
		f := findingBetween(nil, clusterBreakdown(10e6, tt.readings))
		f.requests = analysisOf(nil, oneSecondOfTraffic(requestsByNode{tt.node: {requestsFromClients(8, 10, tt.wait)}}))
		s := f.suspectsFromRequests()[0]
		got := blame{node: s.Node, peer: s.Peer, shared: s.Shared}
		if len(s.Signals) > 1 {
			got.support = s.Signals[0].Name
		}
		assertEqual(t, tt.name, got, tt.want)
	}
}

func TestSlowLinkToProxyIsBlamedOnLeader(t *testing.T) {
	f := findingBetween(nil, clusterBreakdown(10e6, measurementsByMeter{{"n2", peerRTTMeter}: waitMeasurement(8e6)}))
	f.now.nodes["n2"].role = "proxy"
	f.requests = analysisOf(nil, eightRequests(parsePart(10, "unsent peer=n2")))
	assertEqual(t, "suspect", formatSuspect(f.suspectsFromRequests()[0]), "network n1 n2")
}

func TestCauseFoundByRequestTracingNamesTimeRangeAndSlowFunction(t *testing.T) {
	f := findingBetween(nil, clusterBreakdown(10e6, nil))
	f.requests = analysisOf(nil, eightRequests(parsePart(10, "disk")))
	sig := run.Signal{Name: "threads blocked in flush", Node: "n1", Now: 2, Unit: "count", Why: "most samples"}
	f.functionEvidence = map[cause]run.Signal{{run.InDisk, "n1"}: sig}
	want := topSuspect(f.requests)
	want.Onset, want.End = 2e9, 4e9
	want.Signals = []run.Signal{sig, want.Signals[0]}
	want.Evidence = append(want.Evidence, "n1: threads blocked in flush 2; most samples")
	assertEqual(t, "suspects", f.suspectsFromRequests(), []run.Suspect{want})
}
