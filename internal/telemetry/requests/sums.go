package requests

import (
	"cmp"
	"slices"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/tracepoint"
)

// These constants limit the size of a sample.
const (
	lowestLatencyBucket = int64(250 * time.Microsecond)
	maxGroups           = 64 // beyond this many groups, callers and peers are recorded without their address
	maxParts            = 12 // beyond this many parts, the waking thread's name and the peer's address are dropped
	maxSlowRequestSteps = 12
	maxCallees          = 3
	maxCalleeDepth      = 5
)

// A node is a traced node, with its statistics for the current interval.
type node struct {
	name string
	intervalSums
}

// intervalSums accumulates a node's statistics for the current interval.
type intervalSums struct {
	finished, unfinished requestGroups
	calls                []run.CallTotals
	cpuByThreadName      map[string]int64
	lostRequests         int64
	gcPauses             run.Pauses
	slowest, mostCPU     topRequest
}

// A topRequest tracks the request with the highest value, such as latency or CPU time, among those seen so far.
type topRequest struct {
	request *request
	value   int64
}

func (best *topRequest) replaceIfHigher(r *request, value int64) {
	if value > best.value {
		*best = topRequest{r, value}
	}
}

func newIntervalSums() intervalSums { return intervalSums{cpuByThreadName: map[string]int64{}} }

// requestGroups holds the totals of requests, grouped by port, caller and latency bucket.
type requestGroups []run.RequestTotals

// findOrAddGroup returns the group for a request of the given age on a socket, and creates the group if necessary.
func (all *requestGroups) findOrAddGroup(s *socket, age int64) *run.RequestTotals {
	below := lowestLatencyBucket
	for below <= age {
		below *= 4
	}
	caller := s.peer
	if len(*all) >= maxGroups {
		caller.Addr = ""
	}
	for i := range *all {
		g := &(*all)[i]
		if g.BucketLimitNS == below && g.Stream == s.isStream() && g.Port == s.port &&
			(g.Caller == s.peer || g.Caller == caller) {
			return g
		}
	}
	*all = append(*all, run.RequestTotals{Port: s.port, Caller: caller, BucketLimitNS: below, Stream: s.isStream()})
	return &(*all)[len(*all)-1]
}

func (all *requestGroups) add(r *request, age int64, steps []step) {
	g := all.findOrAddGroup(r.socket, age)
	g.Count++
	g.Max = max(g.Max, age)
	g.Overlapped += boolToInt(r.overlapped)
	g.HandedOff += boolToInt(r.handedOff)
	g.Abandoned += boolToInt(r.failed)
	for i := range steps {
		g.NS += steps[i].NS
		g.Parts = addPart(g.Parts, &steps[i].RequestPart)
	}
}

func boolToInt(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// addPart adds the time of p to the part with the same state and details, or appends p if there is no such part.
func addPart(parts []run.RequestPart, p *run.RequestPart) []run.RequestPart {
	for i := range parts {
		if sum := &parts[i]; sum.RequestWait == p.RequestWait {
			if p.NS > sum.NS {
				sum.PID = p.PID
			}
			sum.NS += p.NS
			return parts
		}
	}
	return append(parts, *p)
}

// condense sorts each group's parts by time, drops the details of small parts, and returns the groups.
func (all requestGroups) condense() []run.RequestTotals {
	longest := func(a, b run.RequestPart) int { return cmp.Compare(b.NS, a.NS) }
	for i, g := range all {
		slices.SortStableFunc(g.Parts, longest)
		var parts []run.RequestPart
		for rank, p := range g.Parts {
			switch {
			case p.NS < g.NS/100 && p.State != run.StatePeer:
				p = withoutDetails(p)
			case rank >= maxParts:
				p.WakerName = ""
				p.PID = 0
				p.Peer.Addr = ""
			}
			parts = addPart(parts, &p)
		}
		slices.SortStableFunc(parts, longest)
		all[i].Parts = parts
	}
	return all
}

// withoutDetails returns p with only its state and its queue. The queue stays because the time in one queue can be
// spread over many small parts.
func withoutDetails(p run.RequestPart) run.RequestPart {
	return run.RequestPart{RequestWait: run.RequestWait{State: p.State, Queue: p.Queue}, NS: p.NS}
}

// sumRequests adds the requests up to the time end to their nodes' totals. It returns the start time of the oldest
// request that is still unfinished.
func (tracker *Tracker) sumRequests(end int64) (oldest int64) {
	oldest = end
	tracker.requests = slices.DeleteFunc(tracker.requests, func(r *request) bool {
		switch {
		case r.lost:
			r.socket.node.lostRequests += boolToInt(r.countsInSamples)
		case r.finishTime() > end || r.replyMayContinue(end):
			if !r.socket.isStream() {
				oldest = min(oldest, r.start)
			}
			tracker.sumUnfinishedRequest(r, end)
			return false
		case r.countsInSamples:
			tracker.sumFinishedRequest(r)
		}
		r.addedToSample = true
		return true
	})
	for _, s := range tracker.sockets {
		if s.accepted && s.protocol == tracepoint.ProtocolTCP && !s.closed && s.unreadSince != 0 && s.reader != nil {
			unread := exchange{socket: s, start: s.unreadSince, countsInSamples: s.arrivedWhileTracing}
			tracker.sumUnfinishedRequest(&request{exchange: unread, reader: s.reader, firstRead: never}, end)
		}
	}
	return oldest
}

// replyMayContinue reports whether the thread that has written a part of the reply is still busy with the request.
func (r *request) replyMayContinue(now int64) bool {
	t := r.workIntervals[len(r.workIntervals)-1].thread
	return t.currentRequest == r && r.socket.request == r && !r.socket.closed && !t.isEventLoop &&
		t.lastSpan().waitKind != tracepoint.InFutex && now-r.end < timelineRetention
}

// sumUnfinishedRequest adds the time that an unfinished request spent in the current interval to its node's totals.
func (tracker *Tracker) sumUnfinishedRequest(r *request, end int64) {
	// Closing a Unix socket causes no event, so a request on such a socket may be gone unless a thread is working on
	// it.
	gone := r.socket.protocol == tracepoint.ProtocolUnix && r.awaitsReply() && r.reader.currentRequest != r
	if r.countsInSamples && r.start < end && r.finishTime() > end && !gone {
		r.socket.node.unfinished.add(r, end-r.start, tracker.splitIntoSteps(r, max(r.start, tracker.lastFlush), end))
	}
}

// sumFinishedRequest adds a finished request to its node's totals.
func (tracker *Tracker) sumFinishedRequest(r *request) {
	n := r.socket.node
	steps := tracker.splitIntoSteps(r, r.start, r.finishTime())
	n.finished.add(r, r.finishTime()-r.start, steps)
	if r.socket.isStream() {
		return
	}
	var cpu int64
	for i := range steps {
		if steps[i].State == run.StateCPU {
			cpu += steps[i].NS
		}
	}
	n.slowest.replaceIfHigher(r, r.finishTime()-r.start)
	n.mostCPU.replaceIfHigher(r, cpu)
}

// sumCalls adds the outgoing calls that finished by the time end to their nodes' totals.
func (tracker *Tracker) sumCalls(end int64) {
	tracker.calls = slices.DeleteFunc(tracker.calls, func(c *call) bool {
		if c.lost || !c.countsInSamples || (c.end == 0 && c.socket.call != c) {
			return true
		}
		if c.end == 0 || c.end > end {
			return false
		}
		sum := c.socket.node.callTotalsFor(c.socket)
		ns := c.end - c.start
		if c.isConnect {
			sum.Connects++
			sum.ConnectNS += ns
			return true
		}
		unsent := max(min(c.unsent.End, c.end)-c.unsent.Start, 0)
		sum.Count++
		sum.NS += ns
		sum.Max = max(sum.Max, ns)
		sum.Failed += boolToInt(c.failed)
		sum.UnsentNS += unsent
		if r := c.callee; r != nil && r.end != 0 {
			sum.MatchedAtCallee++
			sum.NetworkNS += max(r.start-c.start-unsent, 0) + max(c.end-r.finishTime(), 0)
		}
		return true
	})
}

// callTotalsFor returns the totals of the node's calls to the peer of s, and creates them if necessary.
func (n *node) callTotalsFor(s *socket) *run.CallTotals {
	peer := s.peer
	if len(n.calls) >= maxGroups {
		peer.Addr = ""
	}
	for i := range n.calls {
		if c := &n.calls[i]; c.Stream == s.isStream() && (c.Peer == s.peer || c.Peer == peer) {
			return c
		}
	}
	n.calls = append(n.calls, run.CallTotals{Peer: peer, Stream: s.isStream()})
	return &n.calls[len(n.calls)-1]
}

// sumCPU adds the on-CPU time of t between the last flush and end, while tracing was on, to its node's totals.
func (tracker *Tracker) sumCPU(t *thread, end int64) {
	var ns int64
	for i := max(t.spanIndexAt(tracker.lastFlush), 0); i < len(t.spans); i++ {
		if t.spans[i].state == threadRunning {
			ns += tracker.tracedTime(max(t.spans[i].from, tracker.lastFlush), min(t.spanEnd(i), end))
		}
	}
	if ns > 0 {
		t.node.cpuByThreadName[t.name] += ns
	}
}

func (tracker *Tracker) buildSample(n *node, end int64) run.RequestSample {
	s := run.RequestSample{
		T: end - tracker.runZero, IntervalNS: end - tracker.lastFlush, Node: n.name,
		TracedNS: tracker.tracedTime(tracker.lastFlush,
			end), Lost: n.lostRequests,
		Served: n.finished.condense(), Unfinished: n.unfinished.condense(), Calls: n.calls, CPU: n.cpuByThreadName,
		GCPauses: n.gcPauses,
	}
	if r := n.slowest.request; r != nil {
		s.Slow = append(s.Slow, tracker.buildSlowRequest(r, maxCalleeDepth))
	}
	if r := n.mostCPU.request; r != n.slowest.request && n.mostCPU.value >= minMessageGap {
		s.Slow = append(s.Slow, tracker.buildSlowRequest(r, maxCalleeDepth))
	}
	return s
}

// buildSlowRequest returns the timeline of a finished request and, recursively, of the requests that its longest calls
// caused.
func (tracker *Tracker) buildSlowRequest(r *request, depth int) run.SlowRequest {
	s := r.socket
	slow := run.SlowRequest{
		Node: s.node.name, Port: s.port, Caller: s.peer, PID: int(r.reader.pid), Command: r.reader.name,
		Start: r.start - tracker.runZero, NS: r.finishTime() - r.start,
	}
	steps := tracker.splitIntoSteps(r, r.start, r.finishTime())
	slow.Steps = mergeSteps(steps, slow.NS)
	if len(slow.Steps) < len(steps) {
		r.setCallCounts(slow.Steps)
	}
	if s.protocol == tracepoint.ProtocolTCP {
		slow.Caller.Addr = s.key.remote.String()
	}
	calls := slices.DeleteFunc(slices.Clone(r.calls), func(c *call) bool {
		return c.parent != r || c.callee == nil || c.callee.finishTime() == never || c.end > r.finishTime()
	})
	slices.SortStableFunc(calls, func(a, b *call) int { return cmp.Compare(b.end-b.start, a.end-a.start) })
	for _, c := range calls[:min(len(calls), maxCallees, depth)] {
		slow.Callees = append(slow.Callees, tracker.buildSlowRequest(c.callee, depth-1))
	}
	slices.SortFunc(slow.Callees, func(a, b run.SlowRequest) int { return cmp.Compare(a.Start, b.Start) })
	return slow
}

// mergeSteps returns a copy of steps in which short steps have lost their details. If there are more than
// maxSlowRequestSteps steps, it also merges the steps that have the same state.
func mergeSteps(steps []step, total int64) (result []step) {
	for i, s := range steps {
		if s.NS < total/100 && s.State != run.StatePeer {
			steps[i].RequestPart = withoutDetails(s.RequestPart)
		}
	}
	if len(steps) <= maxSlowRequestSteps {
		return slices.Clone(steps)
	}
	var parts []run.RequestPart
	for i := range steps {
		parts = addPart(parts, &steps[i].RequestPart)
	}
	at := steps[0].Start
	for _, p := range parts {
		result = append(result, step{Start: at, RequestPart: p})
		at += p.NS
	}
	return result
}
