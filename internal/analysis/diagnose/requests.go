package diagnose

import (
	"cmp"
	"errors"
	"io/fs"
	"iter"
	"maps"

	"brownout/internal/run"
)

// readRequestSamples yields the request samples of a run. If the file is damaged, it records that in o.missingData.
func (o *Observations) readRequestSamples(fsys fs.FS) iter.Seq[run.RequestSample] {
	return func(yield func(run.RequestSample) bool) {
		for s, err := range run.Requests(fsys) {
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				o.recordMissingData("requests", err)
			}
			if err != nil || !yield(s) {
				return
			}
		}
	}
}

// AddRequests adds request samples.
func (l *LiveBuffer) AddRequests(samples []run.RequestSample) {
	l.observed.requests = append(l.observed.requests, samples...)
}

// A clusterTraffic holds the traced requests and calls of all nodes in one span.
type clusterTraffic struct {
	run.Span
	nodes map[string]*nodeTraffic
	links map[linkEnds]linkStats
}

// A nodeTraffic holds the requests that one node served and the calls that it made.
type nodeTraffic struct {
	tracedNS  float64             // time during which new requests were traced, in ns
	served    []run.RequestTotals // requests that began in the span, excluding streams
	longPolls []run.RequestTotals // possible long polls, which are not in served
	// servedCount is the number of requests in served. It is set by [clusterTraffic.resolveGuessedWaits].
	servedCount float64
	// unfinished holds the requests that had no reply yet when a sample was taken.
	unfinished     []run.RequestTotals
	streamMessages map[string]float64 // number of messages on connections whose requests cannot be traced, by caller
	calls          map[run.Endpoint]run.CallTotals
	slowRequests   []run.SlowRequest
	cpuByThread    map[string]float64 // CPU time in ns, by thread name
	outsideNS      float64            // mean time for which a client waited beyond its request and the round trip
	gcPauses       run.Pauses
	profile        nodeProfile
}

// collectTraffic collects the requests and calls that began in s.
func collectTraffic(samples []run.RequestSample, s run.Span) *clusterTraffic {
	t := &clusterTraffic{Span: s, nodes: map[string]*nodeTraffic{}}
	for i := range samples {
		sample := &samples[i]
		if sample.T < s.Start {
			continue
		}
		n := t.nodes[sample.Node]
		if n == nil {
			n = &nodeTraffic{
				streamMessages: map[string]float64{}, calls: map[run.Endpoint]run.CallTotals{},
				cpuByThread: map[string]float64{},
			}
			t.nodes[sample.Node] = n
		}
		n.add(sample, s)
	}
	maps.DeleteFunc(t.nodes, func(_ string, n *nodeTraffic) bool { return n.tracedNS <= 0 })
	return t
}

// add adds the requests and calls of a sample that began in s. Requests are counted at their start, like the clients'
// operations, because requests that are delayed by a stall end after the stall.
func (n *nodeTraffic) add(sample *run.RequestSample, s run.Span) {
	began := func(ns, count int64) bool {
		at := sample.T - sample.IntervalNS/2 - ns/max(count, 1)
		return s.Start <= at && at < s.End
	}
	for _, g := range sample.Served {
		switch {
		case !began(g.NS, g.Count):
		case g.Stream:
			n.streamMessages[g.Caller.Node] += float64(g.Count)
		default:
			n.served = append(n.served, g)
		}
	}
	for _, c := range sample.Calls {
		if !c.Stream && began(c.NS, c.Count) {
			n.calls[c.Peer] = addCalls(n.calls[c.Peer], c)
		}
	}
	for _, r := range sample.Slow {
		if began(r.NS, 1) {
			n.slowRequests = append(n.slowRequests, r)
		}
	}
	if !began(0, 1) {
		return
	}
	n.tracedNS += float64(sample.TracedNS)
	n.gcPauses.Count += sample.GCPauses.Count
	n.gcPauses.NS += sample.GCPauses.NS
	n.gcPauses.Max = max(n.gcPauses.Max, sample.GCPauses.Max)
	for name, ns := range sample.CPU {
		n.cpuByThread[name] += float64(ns)
	}
	for _, g := range sample.Unfinished {
		if !g.Stream {
			n.unfinished = append(n.unfinished, g)
		}
	}
}

func addCalls(a, b run.CallTotals) run.CallTotals {
	a.Count += b.Count
	a.NS += b.NS
	a.Failed += b.Failed
	a.MatchedAtCallee += b.MatchedAtCallee
	a.NetworkNS += b.NetworkNS
	a.Connects += b.Connects
	a.ConnectNS += b.ConnectNS
	return a
}

// node returns the traffic of a node, which is empty if it has none. t may be nil.
func (t *clusterTraffic) node(name string) *nodeTraffic {
	if t == nil || t.nodes[name] == nil {
		return &nodeTraffic{}
	}
	return t.nodes[name]
}

// callsTo sums the calls to all ports of a peer.
func (n *nodeTraffic) callsTo(peer string) (sum run.CallTotals) {
	for to, c := range n.calls {
		if endpointName(to) == peer {
			sum = addCalls(sum, c)
		}
	}
	return sum
}

func endpointName(e run.Endpoint) string { return cmp.Or(e.Node, e.Addr) }

func mean(ns, count int64) float64 { return safeDiv(float64(ns), float64(count)) }

// Mean latencies, in ns, at or above which a wait inside a server may be a long poll that the client requested.
const (
	minTimeoutPollTime = 450e6 // threshold for a wait with a timeout, or for a request that an event loop has set aside
	// threshold for other idle waits too, such as a sleep or a wait for a thread that was itself idle
	longPollTime = 900e6
)

// looksLikeLongPoll reports whether requests look like long polls or blocking pops: they waited for an event and not
// for a resource. This cannot be proved without their payload.
func looksLikeLongPoll(g run.RequestTotals) bool {
	took := mean(g.NS, g.Count)
	idle := int64(0)
	for _, p := range g.Parts {
		why := rootWaitReason(p.RequestWait)
		switch root := p.Root(); {
		case p.State == run.StateUnread, p.Syscall == "lock", p.Syscall == "child":
		case root != run.StateBlocked && root != run.StateQueued && root != run.StateUnattributed:
		case p.State == run.StateBlocked && p.Why == run.WhyRequest && (p.Syscall != "futex" || why == run.WhyTimer):
		case why == run.WhyMemory, why == run.WhyStopped:
		case took >= longPollTime, p.Why == run.WhyMessage, p.Why == run.WhyClient,
			p.State == run.StateQueued && (why == run.WhyMessage || took >= minTimeoutPollTime),
			p.Why == run.WhyTimer && p.Syscall != "sleep" && took >= minTimeoutPollTime:
			idle += p.NS
		}
	}
	return 2*idle > g.NS
}

// isParked reports whether slow requests spent most of their time set aside by the server.
func isParked(g run.RequestTotals) bool {
	return len(g.Parts) > 0 && g.Parts[0].State == run.StateQueued && mean(g.NS, g.Count) >= slowRequestLatency
}

// rootWaitReason returns the reason why the thread that blocks w is waiting, or w's own reason if no other thread
// blocks it.
func rootWaitReason(w run.RequestWait) string {
	if w.WakerState != "" {
		return w.WakerWhy
	}
	return w.Why
}

// dropLongPolls removes the long polls of the callers that also have long polls in reference, and returns how many it
// removed. Long polls from other callers are new, so they are kept and count as a slowdown.
func (t *clusterTraffic) dropLongPolls(reference *clusterTraffic) (dropped int64) {
	for name, n := range t.nodes {
		polls, parked := map[string]float64{}, map[string]float64{}
		for _, g := range reference.node(name).served {
			if looksLikeLongPoll(g) && g.Max >= significantWait {
				polls[g.Caller.Node] += float64(g.NS)
			} else if isParked(g) {
				parked[g.Caller.Node] += float64(g.NS)
			}
		}

		// An event loop's other work is attributed to any request that it has set aside. So a few long polls look
		// like a queue, and a few queued requests look like long polls. The majority decides.
		dropped += n.markLongPolls(func(g run.RequestTotals) bool {
			return polls[g.Caller.Node] > parked[g.Caller.Node] && (looksLikeLongPoll(g) || (t == reference && isParked(g)))
		})
	}
	return dropped
}

// addHangingRequests counts unfinished requests as served if wanted returns true for their wait. It does so only at
// nodes where their time far exceeds that of the finished requests. At other nodes, the finished requests already
// include most of that time.
func (t *clusterTraffic) addHangingRequests(wanted func(run.RequestWait) bool) {
	for _, n := range t.nodes {
		var hanging []run.RequestTotals
		for _, g := range n.unfinished {
			if len(g.Parts) > 0 && wanted(g.Parts[0].RequestWait) && g.BucketLimitNS > longPollTime {
				hanging = append(hanging, g)
			}
		}
		if sumRequests(hanging, anyRequest).ns <= 2*sumRequests(n.served, anyRequest).ns {
			continue
		}
		seen := map[run.Endpoint]int64{} // every sample lists the same open requests again, so count them once
		for _, g := range hanging {
			g.Count = max(g.Count-seen[g.Caller], 0)
			seen[g.Caller] += g.Count
			n.served = append(n.served, g)
		}
	}
}

// A requestTotals sums a set of requests at one node.
type requestTotals struct {
	count, ns, handedOff float64
	parts                []run.RequestPart // one part for each distinct wait, in order of first appearance
}

func anyRequest(run.RequestTotals) bool { return true }

func sumRequests(all []run.RequestTotals, wanted func(run.RequestTotals) bool) (t requestTotals) {
	index := map[run.RequestWait]int{}
	for _, g := range all {
		if !wanted(g) {
			continue
		}
		t.count += float64(g.Count)
		t.ns += float64(g.NS)
		t.handedOff += float64(g.HandedOff)
		for _, p := range g.Parts {
			if i, ok := index[p.RequestWait]; ok {
				t.parts[i].NS += p.NS
				continue
			}
			index[p.RequestWait] = len(t.parts)
			t.parts = append(t.parts, p)
		}
	}
	return t
}

func (t requestTotals) meanLatency() float64 { return safeDiv(t.ns, t.count) }

// meanBlockingWorkTime returns the mean time in ns that a request spends doing the kind of work that w is queued
// behind.
func (t requestTotals) meanBlockingWorkTime(w run.RequestWait) float64 {
	ns := 0.0
	for _, p := range t.parts {
		if p.State == w.WakerState && p.WakerState == "" {
			ns += float64(p.NS)
		}
	}
	return safeDiv(ns, t.count)
}

// maxEntry returns the key with the largest positive value, and that value. A tie goes to the smallest key.
func maxEntry[K cmp.Ordered](values map[K]float64) (key K, largest float64) {
	for k, v := range values {
		if v > largest || (v == largest && k < key) {
			key = k
			largest = v
		}
	}
	return key, largest
}
