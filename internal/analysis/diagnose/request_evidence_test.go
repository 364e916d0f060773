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

// delayOfParts returns a delay at n1 that has one wait for each part, and no time in a caller's queue.
func delayOfParts(state run.State, parts ...run.RequestPart) siteDelay {
	c := siteDelay{delaySite: delaySite{state: state, node: "n1"}, callPath: []string{clientEnd, "n1"}}
	for _, p := range parts {
		c.waits = append(c.waits, measuredWait{RequestWait: p.RequestWait, ns: float64(p.NS)})
		c.ns += float64(p.NS)
	}
	c.spentNS = c.ns
	return c
}

// partInQueue is like [parsePart], for a wait in a queue such as [run.QueueGIL].
func partInQueue(ms float64, wait, queue string) run.RequestPart {
	p := parsePart(ms, wait)
	p.Queue = queue
	return p
}

// analysisOfOneNode returns an analysis that has only the traffic of n1, and no delays. before may be nil.
func analysisOfOneNode(before, now *nodeTraffic) *requestAnalysis {
	walk := func(n *nodeTraffic) *callGraphWalk {
		if n == nil {
			return nil
		}
		return &callGraphWalk{clusterTraffic: &clusterTraffic{nodes: map[string]*nodeTraffic{"n1": n}}}
	}
	return &requestAnalysis{selects: isFromClient, now: walk(now), before: walk(before)}
}

// nodeCallingDatabase returns one second in which a node served 10 requests, and called db for ms milliseconds each
// time.
func nodeCallingDatabase(calls, ms, failed int64) *nodeTraffic {
	return &nodeTraffic{
		tracedNS: 1e9, served: []run.RequestTotals{{Count: 10}}, servedCount: 10,
		calls: map[run.Endpoint]run.CallTotals{endpoint("db"): {Count: calls, NS: calls * ms * 1e6, Failed: failed}},
	}
}

func TestEvidenceSaysWhetherFsyncsBecameMoreNumerousOrSlower(t *testing.T) {
	node := func(perRequest, ms float64) *nodeTraffic {
		const tracedNS = 1 << 30 // a power of two avoids rounding errors
		return &nodeTraffic{
			tracedNS: tracedNS, served: []run.RequestTotals{{Count: 1}},
			profile: nodeProfile{fsyncsPerNS: perRequest / tracedNS, fsyncLatency: ms * 1e6},
		}
	}
	for _, tt := range []struct {
		before, now *nodeTraffic
		wantGrew    run.Factor
		want        string
	}{
		{
			node(1, 2), node(4, 1), run.FactorCount,
			"more fsyncs: 1 → 4 per request, which took 2ms → 1ms each",
		},
		{
			node(1, 2), node(4, 6), run.FactorBoth,
			"more and slower fsyncs: 1 → 4 per request, which took 2ms → 6ms each",
		},
		{
			node(2, 1), node(1, 3), run.FactorCost,
			"slower fsyncs: 2 → 1 per request, which took 1ms → 3ms each",
		},
		{node(2, 3), node(1, 2), "", "fsyncs: 2 → 1 per request, which took 3ms → 2ms each"},
		{node(0, 0), node(1, 3), run.FactorCount, "more fsyncs: 0 → 1 per request, which took 3ms each"},
		{node(0, 0), node(1, 4), "", "fsyncs: 0 → 1 per request, which took 4ms each"},
		{node(0, 0), node(0.5, 3), "", "fsyncs: 0 → 0.5 per request, which took 3ms each"},
		{nil, node(1, 3), "", "fsyncs: 1 per request, which took 3ms each"},
		{node(1, 1), node(0, 0), "", ""},
	} {
		r := analysisOfOneNode(tt.before, tt.now)
		text, grew := r.factorEvidence(delayOfParts(run.InDisk, parsePart(1, "disk/sync")))
		assertEqual(t, "text", text, tt.want)
		assertEqual(t, tt.want, grew, tt.wantGrew)

		text, _ = r.factorEvidence(delayOfParts(run.InDisk, parsePart(1, "disk")))
		assertEqual(t, "other file I/O", text, "")
		text, _ = r.factorEvidence(delayOfParts(run.OnLocks, parsePart(1, "blocked/request disk/sync")))
		assertEqual(t, "a lock around an fsync", text, "")
	}
}

func TestEvidenceSaysWhetherCallsBecameMoreNumerousOrSlower(t *testing.T) {
	for _, tt := range []struct {
		name     string
		state    run.State
		now      *nodeTraffic // the baseline has 10 calls of 1 ms
		wantGrew run.Factor
		wantEnd  string // "" if the calls are not described
	}{
		{"extra calls", inExtraCalls, nodeCallingDatabase(40, 1, 0), run.FactorCount, "1ms → 1ms each"},
		{"extra calls to one port", inExtraCalls, nodeCallingDatabase(12, 1, 0), run.FactorCount, "1ms → 1ms each"},
		{"extra calls that are slower", inExtraCalls, nodeCallingDatabase(40, 2, 0), run.FactorBoth, "1ms → 2ms each"},
		{"the peer of extra calls", run.OnDownstream, nodeCallingDatabase(40, 1, 0), "", "1ms → 1ms each"},
		{"a slower peer", run.OnDownstream, nodeCallingDatabase(10, 2, 0), run.FactorCost, "1ms → 2ms each"},
		{"a rarely called peer", run.OnDownstream, nodeCallingDatabase(1, 2, 0), run.FactorCost, "1ms → 2ms each"},
		{"no calls", run.OnDownstream, nodeCallingDatabase(0, 0, 0), "", ""},
		{"a link with frequent calls", run.OnLink, nodeCallingDatabase(10, 2, 0), run.FactorCost, "1ms → 2ms each"},
		{"a link with rare calls", run.OnLink, nodeCallingDatabase(1, 2, 0), "", ""},
		{"a link with a failed call", run.OnLink, nodeCallingDatabase(1, 2, 1), run.FactorCost, "; 1 of 1 got no reply"},
	} {
		c := delayOfParts(tt.state, parsePart(1, "peer peer=db"))
		c.peer = "db"
		text, grew := analysisOfOneNode(nodeCallingDatabase(10, 1, 0), tt.now).factorEvidence(c)
		assertEqual(t, tt.name, grew, tt.wantGrew)
		if !strings.HasSuffix(text, tt.wantEnd) || strings.Contains(text, "calls from n1 to db") != (tt.wantEnd != "") {
			t.Errorf("%s: got %q, want the end %q", tt.name, text, tt.wantEnd)
		}
	}
}

func TestQueueIsBehindAPeerIfItsCallsFillMoreThanHalfOfTheWait(t *testing.T) {
	const behindCall = "unread peer peer=db"
	other := parsePart(4, "unread cpu peer=cache")
	for _, tt := range []struct {
		name  string
		delay siteDelay
		want  string
	}{
		{"workers", delayOfParts(run.Queued, other, parsePart(3, behindCall), parsePart(2, behindCall)), "db"},
		{"a lock", delayOfParts(run.OnLocks, parsePart(1, "blocked peer peer=db")), "db"},
		{"half of the wait", delayOfParts(run.Queued, other, parsePart(4, behindCall)), ""},
		{"no calls", delayOfParts(run.Queued, other), ""},
		{"no queue", delayOfParts(run.OnDownstream, parsePart(1, behindCall)), ""},
	} {
		assertEqual(t, tt.name, tt.delay.peerAhead(), tt.want)
	}
	r := analysisOfOneNode(nodeCallingDatabase(10, 5, 0), nodeCallingDatabase(40, 50, 0))
	assertEqual(t, "evidence", r.loadEvidence(delayOfParts(run.Queued, parsePart(1, behindCall))), []string{
		"the requests ahead were in calls to db, which took 5ms → 50ms; on average, 2 such calls were in progress",
	})
}

func TestDescriptionOfDelayNamesTheQueueOrTheKindOfLock(t *testing.T) {
	for _, tt := range []struct {
		state             run.State
		wait, queue, want string
	}{
		{run.Queued, "unread", run.QueueEventLoop, "waiting for the event loop"},
		{run.Queued, "unread", "", "waiting for a free worker or connection slot"},
		{run.InDisk, "unread disk", run.QueueEventLoop, "waiting for the disk (blocking the event loop)"},
		{run.Runnable, "unread runnable", run.QueueEventLoop, "waiting for a CPU"},
		{run.Throttled, "unread runnable/throttled", run.QueueEventLoop, "under CPU throttling"},
		{run.Throttled, "blocked runnable/throttled", run.QueueGIL, "under CPU throttling"},
		{run.OnCPU, "blocked cpu", run.QueueGIL, "in or behind CPU work (holding the GIL)"},
		{run.OnCPU, "blocked cpu in=channel", "", "in or behind CPU work"},
		{run.OnLocks, "blocked in=channel", "", "waiting on a channel"},
		{run.OnLocks, "blocked in=mutex", "", "waiting for a mutex"},
		{run.OnLocks, "blocked in=futex", "", "waiting for a lock"},
	} {
		assertEqual(t, tt.wait, siteText(delayOfParts(tt.state, partInQueue(1, tt.wait, tt.queue))), tt.want)
	}
	for queue, want := range map[string]string{
		run.QueueGIL: "waiting for the GIL", run.QueueEventLoop: "waiting for the event loop",
	} {
		assertEqual(t, queue, measuredWait{RequestWait: partInQueue(1, "blocked", queue).RequestWait}.String(), want)
	}
}

func TestMainQueueOfDelayHoldsANotablePartOfItsTime(t *testing.T) {
	for ms, want := range map[float64]string{15: run.QueueGIL, 14: ""} {
		c := delayOfParts(run.OnCPU, parsePart(100-ms, "cpu"),
			partInQueue(10, "blocked cpu", run.QueueGIL), partInQueue(ms-10, "blocked", run.QueueGIL))
		assertEqual(t, fmt.Sprint(ms, " of 100 ms"), c.mainQueue(), want)
	}
}

func TestEventLoopIsNamedOnlyIfMostUnreadRequestsWaitForIt(t *testing.T) {
	for ms, want := range map[float64]string{10: run.QueueEventLoop, 11: ""} {
		c := delayOfParts(run.OnCPU,
			parsePart(20, "cpu"), parsePart(ms, "unread cpu"), partInQueue(10, "unread cpu", run.QueueEventLoop))
		assertEqual(t, fmt.Sprint(ms, " ms outside the loop"), c.mainQueue(), want)
	}
}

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
				"slower calls from web to db: 1 → 1 per request, which took 2ms → 12ms each",
			},
			Grew:   run.FactorCost,
			Remedy: run.RemedyFor(run.CulpritDisk).Action, Command: run.RemedyFor(run.CulpritDisk).Command,
		})

	s := topSuspect(analysisOf(nil, eightRequests(parsePart(9, "unsent/nagle"))))
	assertEqual(t, "a specific remedy keeps the general command", []string{s.Remedy, s.Command}, []string{
		socketRemedies[run.WhyNagle], run.RemedyFor(run.CulpritNetwork).Command,
	})
}

func TestEvidenceFromRequestTracingOmitsSmallDelays(t *testing.T) {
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
		want    []string // expected lines of evidence, without the first line, which gives the total time
	}{
		{
			"waits of at least a tenth",
			eightRequests(parsePart(17, "disk/sync"), parsePart(2, "disk"), parsePart(1, "unread disk")),
			[]string{"85 % of it in fsync", "10 % of it in file I/O"},
		},
		{
			"the largest of many small waits", eightRequests(manyWaits...),
			[]string{"5 % of it on a CPU in a child process (child job0)"},
		},
		{"a link's delay is no wait in the kernel", distantClients, nil},
		{
			"half a request waits at a time", eightRequests(parsePart(62.5, "disk")),
			[]string{"100 % of it in file I/O", "0.5 requests were in this state on average"},
		},
		{"the busiest threads for CPU time", withThreads("cpu"), []string{"100 % of it on a CPU", threads}},
		{
			"the busiest threads for GC", withThreads("blocked by=ZDriver"),
			[]string{"100 % of it blocked (released by ZDriver[0])", threads},
		},
		{"no threads for a disk", withThreads("disk"), []string{"100 % of it in file I/O"}},
	} {
		r := analysisOf(nil, tt.traffic)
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

func TestEvidenceForExtraCallsBeginsWithTheirCount(t *testing.T) {
	const timed = "; the kernel timed each request"
	c := delayOfParts(inExtraCalls, parsePart(6, "peer peer=db"))
	c.peer = "db"
	c.baselineNS = 1e6
	c.spentNS = 0
	r := analysisOfOneNode(nodeCallingDatabase(10, 1, 0), nodeCallingDatabase(40, 2, 0))
	r.now.requestRate = 500e-9
	s := r.suspectFor(c)
	assertEqual(t, "factor", s.Grew, run.FactorBoth)
	assertEqual(t, "evidence", s.Evidence, []string{
		"more and slower calls from n1 to db: 1 → 4 per request, which took 1ms → 2ms each",
		"time of a request in or behind the extra calls 1ms → 6ms" + timed,
		"3 requests were in this state on average",
	})
	assertEqual(t, "key for the function", c.cause(), cause{run.OnDownstream, "n1"})
}

func TestEvidenceForNewFsyncsBeginsWithTheirCount(t *testing.T) {
	now := nodeCallingDatabase(0, 0, 0)
	now.profile = nodeProfile{fsyncsPerNS: 20e-9, fsyncLatency: 1e6}
	s := analysisOfOneNode(&nodeTraffic{}, now).suspectFor(delayOfParts(run.InDisk, parsePart(2, "disk/sync")))
	assertEqual(t, "evidence", s.Evidence, []string{
		"more fsyncs: 0 → 2 per request, which took 1ms each",
		"time of a request waiting for the disk 0s → 2ms; the kernel timed each request",
		"100 % of it in fsync",
	})
	assertEqual(t, "advises fewer fsyncs", strings.HasPrefix(s.Remedy, "sync less often"), true)
}

func TestEvidenceSeparatesTheCallersQueueFromTheTimeAtTheSite(t *testing.T) {
	c := delayOfParts(run.InDisk, parsePart(25, "disk"))
	c.spentNS = 10e6
	assertEqual(t, "evidence", analysisOfOneNode(nil, &nodeTraffic{}).suspectFor(c).Evidence, []string{
		"time of a request waiting for the disk 10ms; the kernel timed each request",
		"100 % of it in file I/O",
		"a request also queued for 15ms in the caller, behind other requests' calls",
	})
	c.ns = 1.1 * c.spentNS
	assertEqual(t, "a queue of a tenth is mentioned", c.includesQueue(), false)
}

func TestEvidenceForGarbageCollectionBeginsWithTheLongestPause(t *testing.T) {
	const total = "time of a request waiting for the garbage collector 5ms; the kernel timed each request"
	for _, tt := range []struct {
		measured int64
		sampled  float64
		want     string
	}{
		{1e6, 20e6, "GC pause of 1ms, the longest of 3 that took 2ms in all"},
		{0.9e6, 20e6, "GC pause of about 20ms, the longest in the stack samples"},
		{0.9e6, 0, total},
	} {
		r := analysisOfOneNode(nil, &nodeTraffic{
			gcPauses: run.Pauses{Count: 3, NS: 2e6, Max: tt.measured}, profile: nodeProfile{longestGCPause: tt.sampled},
		})
		assertEqual(t, "first line", r.suspectFor(delayOfParts(run.InGC, parsePart(5, "cpu"))).Evidence[0], tt.want)
		assertEqual(t, "for a disk", r.gcPauseEvidence(delayOfParts(run.InDisk)), "")
	}
}

// findingOfRequests returns a finding whose table has only the traced requests.
func findingOfRequests(r *requestAnalysis) *finding {
	f := &finding{now: clusterBreakdown(r.latency[0], nil), requests: r, table: table{total: r.addedLatency()}}
	if r.before != nil {
		f.before = clusterBreakdown(r.latency[1], nil)
	}
	f.table.addTraced(r)
	return f
}

// topSuspect returns the suspect for the largest delay, however small that is.
func topSuspect(r *requestAnalysis) run.Suspect {
	f := findingOfRequests(r)
	f.table.groups()[0][0].isCause = true
	return (&Observations{}).suspects(f)[0]
}

func (r *requestAnalysis) suspectFor(c siteDelay) (s run.Suspect) {
	r.describe(&s, c)
	return s
}

func TestNewCallerIsNamedIfItsRequestsUseMuchOfTheCPUTime(t *testing.T) {
	const named = "requests from n2, which the baseline did not have, had 15 % of all requests' CPU time"
	for ms, want := range map[float64][]string{15: {named}, 14: nil} {
		usual := requestsFromClients(1, 100-ms, "cpu")
		added := requestsFromCaller("n2", 1, parsePart(ms, "cpu"), parsePart(50, "unread cpu"), parsePart(50, "disk"))
		now := &nodeTraffic{served: []run.RequestTotals{usual, added}}
		before := &nodeTraffic{served: []run.RequestTotals{usual}}
		assertEqual(t, "evidence", analysisOfOneNode(before, now).loadEvidence(delayOfParts(run.OnCPU)), want)
		assertEqual(t, "without a baseline", analysisOfOneNode(nil, now).loadEvidence(delayOfParts(run.OnCPU)), nil)
	}
}
