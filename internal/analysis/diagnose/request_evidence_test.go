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
			"fsyncs per request rose from 1 to 4, while each is about as fast as before (2ms → 1ms)",
		},
		{
			node(1, 2), node(4, 6), run.FactorBoth,
			"fsyncs per request rose from 1 to 4, and the time of each from 2ms to 6ms",
		},
		{
			node(2, 1), node(1, 3), run.FactorCost,
			"fsyncs became slower (1ms → 3ms each), and not more numerous (2 → 1 per request)",
		},
		{node(2, 3), node(1, 2), "", "fsyncs took 3ms → 2ms each, with 2 → 1 per request"},
		{node(0, 0), node(1, 3), run.FactorCount, "fsyncs per request rose from 0 to 1, and each took 3ms"},
		{node(0, 0), node(1, 4), "", "fsyncs per request rose from 0 to 1, and each took 4ms"},
		{node(0, 0), node(0.5, 3), "", "fsyncs per request rose from 0 to 0.5, and each took 3ms"},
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
		{"extra calls", inExtraCalls, nodeCallingDatabase(40, 1, 0), run.FactorCount, "as before (1ms → 1ms)"},
		{"extra calls to one port", inExtraCalls, nodeCallingDatabase(12, 1, 0), run.FactorCount, "(1ms → 1ms)"},
		{"extra calls that are slower", inExtraCalls, nodeCallingDatabase(40, 2, 0), run.FactorBoth, "1ms to 2ms"},
		{"the peer of extra calls", run.OnDownstream, nodeCallingDatabase(40, 1, 0), "", "with 1 → 4 per request"},
		{"a slower peer", run.OnDownstream, nodeCallingDatabase(10, 2, 0), run.FactorCost, "(1 → 1 per request)"},
		{"a rarely called peer", run.OnDownstream, nodeCallingDatabase(1, 2, 0), run.FactorCost, "0.1 per request)"},
		{"no calls", run.OnDownstream, nodeCallingDatabase(0, 0, 0), "", ""},
		{"a link with frequent calls", run.OnLink, nodeCallingDatabase(10, 2, 0), run.FactorCost, "1 per request)"},
		{"a link with rare calls", run.OnLink, nodeCallingDatabase(1, 2, 0), "", ""},
		{"a link with a failed call", run.OnLink, nodeCallingDatabase(1, 2, 1), run.FactorCost, "; 1 of 1 got no reply"},
	} {
		c := delayOfParts(tt.state, parsePart(1, "peer peer=db"))
		c.peer = "db"
		text, grew := analysisOfOneNode(nodeCallingDatabase(10, 1, 0), tt.now).factorEvidence(c)
		assertEqual(t, tt.name, grew, tt.wantGrew)
		if !strings.HasSuffix(text, tt.wantEnd) || strings.HasPrefix(text, "calls from n1 to db") != (tt.wantEnd != "") {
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
		{run.InDisk, "unread disk", run.QueueEventLoop, "waiting for the disk, which blocks the event loop,"},
		{run.Runnable, "unread runnable", run.QueueEventLoop, "waiting for a CPU"},
		{run.Throttled, "unread runnable/throttled", run.QueueEventLoop, "under CPU throttling"},
		{run.Throttled, "blocked runnable/throttled", run.QueueGIL, "under CPU throttling"},
		{run.OnCPU, "blocked cpu", run.QueueGIL, "in or behind CPU work, which holds the GIL,"},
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
