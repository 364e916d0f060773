package diagnose

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"brownout/internal/run"
)

// clientEnd is the name of the clients' end of a link.
const clientEnd = "client"

// A linkEnds holds the names of the two ends of a link, in sorted order.
type linkEnds [2]string

func newLinkEnds(a, b string) linkEnds { return linkEnds{min(a, b), max(a, b)} }

// A linkStats holds the measurements of a network link, for both directions together, in one period.
type linkStats struct {
	baseRTT, queueDelay    float64 // round-trip time without queueing, and the mean queueing delay on top of it, in ns
	probesSent, probesLost float64 // numbers of probe packets that were sent and lost
	segments, retransmits  float64 // TCP segments sent and retransmitted on the store's own connections
	lostSegmentTimeShare   float64 // fraction of the time in which the store's connections had lost segments
	socketRTT              float64 // of the store's own connections, in ns; a fault on one port does not delay the probes
	// cutFor holds for how long no packet passed, in ns: index 0 from the first of the [linkEnds] to the second, and
	// index 1 in the other direction. It is 0 for a direction that was not cut.
	cutFor [2]int64
}

func (l linkStats) rtt() float64 { return l.baseRTT + l.queueDelay }

// longestCall returns how much of a call's time the link's own measurements can explain, in ns. There is no bound if
// the link was not measured, or lost packets.
func (l linkStats) longestCall() float64 {
	const maxRoundTrips = 4
	if l.rtt() == 0 || l.probesLost > 0 || l.retransmits > 0 {
		return math.Inf(1)
	}
	return maxRoundTrips * max(l.rtt(), l.socketRTT)
}

// isPartitioned reports whether the link passed nothing for some time, in one direction or in both. Its loss rate and
// its round-trip time then describe only the rest of the period.
func (l linkStats) isPartitioned() bool { return l.cutFor != [2]int64{} }

// probeDestination returns the destination in the name of a probe latency metric, or false for any other metric.
func probeDestination(name string) (string, bool) {
	to, ok := strings.CutPrefix(name, "link.to_")
	if !ok {
		return "", false
	}
	return strings.CutSuffix(to, "_ns")
}

// A probePath holds the series of the probe packets from one sandbox to another. Any series may be nil.
type probePath struct {
	from, to             string
	delay, sent, arrived *series
}

// probeSeries returns the series of every direction that was probed.
func (o *Observations) probeSeries() []probePath {
	if o.probePaths != nil {
		return o.probePaths
	}
	o.probePaths = []probePath{}
	for _, from := range slices.Sorted(maps.Keys(o.nodes)) {
		n := o.nodes[from]
		ends := map[string]bool{}
		for name := range n {
			if rest, ok := strings.CutPrefix(name, "link.to_"); ok {
				ends[rest[:max(strings.LastIndexByte(rest, '_'), 0)]] = true
			}
		}
		for _, to := range slices.Sorted(maps.Keys(ends)) {
			name := "link.to_" + to
			o.probePaths = append(o.probePaths, probePath{from, to, n[name+"_ns"], n[name+"_sent"], n[name+"_arrived"]})
		}
	}
	return o.probePaths
}

// missingPackets returns the number of packets that were sent by t and had not arrived three samples later.
func (p probePath) missingPackets(t int64) float64 {
	lowest := math.Inf(1)
	for at := t; at <= t+3*sampleInterval; at += sampleInterval {
		sent, ok := p.sent.valueAt(at)
		if arrived, ok2 := p.arrived.valueAt(at); ok && ok2 {
			lowest = min(lowest, sent-arrived)
		}
	}
	return lowest
}

// readLinks measures the links in a period. It uses probe packets, which bypass the processes, and the store's own
// sockets.
func (p *period) readLinks() map[linkEnds]linkStats {
	links := map[linkEnds]linkStats{}
	for _, k := range p.observed.probeSeries() {
		l := links[newLinkEnds(k.from, k.to)]
		// Skip the edges of the period: probe packets from before a delay began would make the delay look like
		// queueing.
		v := k.delay.valuesIn(withoutEdges(p.Span).Start, withoutEdges(p.Span).End)
		if len(v) == 0 {
			v = k.delay.valuesIn(p.Start, p.End)
		}
		sent, _ := k.sent.growth(p.Start, p.End)
		if len(v) == 0 && sent < 1 {
			continue // a large cluster probes its links in rotation, so this one may have no probes
		}
		if len(v) > 0 {
			sorted := slices.Sorted(slices.Values(v))
			delay := sorted[len(sorted)/10]
			l.baseRTT += delay
			l.queueDelay = l.queueDelay + max(0, average(v)-delay)
		}
		l.probesSent += sent
		if k.sent != nil && k.arrived != nil && !p.wasDown(k.from) && !p.wasDown(k.to) {
			if lost := k.missingPackets(p.End) - k.missingPackets(p.Start); lost > 0 && !math.IsInf(lost, 0) {
				l.probesLost += min(math.Round(lost), sent)
				l.cutFor[btoi(k.from > k.to)] = k.cutDuration(p.Span, lost)
			}
			l.lostSegmentTimeShare = max(l.lostSegmentTimeShare, p.lostSegmentTimeShare(k.from, k.to))
			own := "tcp.to_" + k.to
			if k.to == clientEnd {
				own = "tcp.client"
			}
			segments, _ := p.observed.nodes[k.from][own+"_segments"].growth(p.Start, p.End)
			resent, _ := p.observed.nodes[k.from][own+"_retrans"].growth(p.Start, p.End)
			socketRTT, _ := p.observed.nodes[k.from][own+"_rtt_low_ns"].mean(p.Start, p.End)
			l.socketRTT = max(l.socketRTT, socketRTT)
			l.segments += segments
			l.retransmits = l.retransmits + min(resent, segments)
		}
		links[newLinkEnds(k.from, k.to)] = l
	}
	return links
}

// wasDown reports whether a node had no process, or one that was not ready yet, during or close to the period. A node
// without power also loses packets.
func (p *period) wasDown(node string) bool {
	isClose := func(s run.Span) bool { return p.Overlap(s.Widen(scanWindow)) > 0 }
	return slices.ContainsFunc(nodePeriod{p, node}.recordedStalls(run.NodeDown), isClose) ||
		slices.ContainsFunc(p.observed.restarts[node], func(r restart) bool { return isClose(r.Span) })
}

// anyProcessExited reports whether a node, or a server process on a node, was down during or close to the period. That
// ends connections as a network fault does.
func (p *period) anyProcessExited() bool {
	return slices.ContainsFunc(p.observed.storeNodes(), func(node string) bool {
		exited := p.observed.nodes[node][exitedServersMetric]
		return p.wasDown(node) || exited.positiveSpans(p.Widen(2*scanWindow)) != nil
	})
}

// beganWithExit reports whether a symptom on the connections of some node is left over from a process's exit. That is
// so if the node's gauge has shown the symptom without a break since the exit, and still does when the period begins.
// Stores wait for seconds before they reconnect, and TCP waits as long before it retransmits to a restarted node.
func (p *period) beganWithExit(gauge string, isSymptom func(float64) bool) bool {
	return slices.ContainsFunc(p.observed.storeNodes(), func(node string) bool {
		since, ok := p.observed.nodes[node][gauge].matchesSince(p.Start, isSymptom)
		onset := period{observed: p.observed, Span: run.Span{Start: since, End: since + sampleInterval}}
		return ok && onset.anyProcessExited()
	})
}

// isPeer reports whether the end of a link is on the store's side, and not the client or the downstream cache.
func isPeer(end string) bool { return end != clientEnd && end != cacheNode }

// otherEnd returns the end of the link that is not node, and whether node is one of the link's ends.
func (e linkEnds) otherEnd(node string) (string, bool) {
	if e[0] == node {
		return e[1], true
	}
	return e[0], e[1] == node
}

func linkDelayMeasurement(l linkStats, known bool) measurement {
	return measurement{
		known: known, value: l.rtt(), wait: l.rtt(),
		utilization: l.queueDelay / (l.rtt() + significantWait),
	}
}

// quorumLink returns a follower's link to the leader. For any other node, it sorts the node's links to its peers by
// cost and returns the link that completes a majority.
func (p nodePeriod) quorumLink(cost func(linkStats) float64) (linkStats, bool) {
	if p.leader != "" && p.node != p.leader {
		l, ok := p.links[newLinkEnds(p.node, p.leader)]
		return l, ok
	}
	var all []linkStats
	for k, l := range p.links {
		if peer, ok := k.otherEnd(p.node); ok && isPeer(peer) {
			all = append(all, l)
		}
	}
	if len(all) == 0 {
		return linkStats{}, false
	}
	slices.SortFunc(all, func(a, b linkStats) int { return cmp.Compare(cost(a), cost(b)) })
	return all[(len(all)-1)/2], true
}

func readPeerRTT(w nodePeriod) measurement {
	r := linkDelayMeasurement(w.quorumLink(linkStats.rtt))
	if w.node == w.leader && w.latency > 0 && !w.fitsInLatency(r.wait) && w.observed.leaderIn(w.Span) == w.leader {
		r.wait = 0 // the leader responds without waiting for its peers, as with asynchronous replication
	}
	return r
}

// lostSegmentTimeShare returns the fraction of the time in which the connections between two ends had lost segments. A
// node has one gauge of lost segments for all its peers, so the loss is attributed to a peer only if segments to that
// peer were retransmitted. If the run has no retransmission counter for each peer, the peer must have lost segments
// too.
func (p *period) lostSegmentTimeShare(from, to string) float64 {
	share := func(node, name string) float64 {
		v := p.observed.nodes[node][name].valuesIn(p.Start-scanWindow, p.End+scanWindow)
		n := 0
		for i := 1; i < len(v); i++ {
			// require two samples in a row, because an ordinary loss is repaired before the next sample
			n += btoi(v[i-1] > 0 && v[i] > 0)
		}
		return float64(n) / float64(max(len(v), 1))
	}
	if to == clientEnd {
		return share(from, "tcp.client_lost")
	}
	resent, known := p.observed.nodes[from]["tcp.to_"+to+"_retrans"].growth(p.Start-int64(maxSampleGap), p.End)
	if (known && resent == 0) || (!known && share(to, "tcp.peer_lost") == 0) {
		return 0
	}
	return share(from, "tcp.peer_lost")
}

// readBlackholed measures connections that lose segments although no probe packets are lost. If the leader loses
// segments to a majority, its followers are not blamed.
func readBlackholed(w nodePeriod) measurement {
	stuck := func(node string) float64 {
		l, _ := nodePeriod{w.period, node}.quorumLink(func(l linkStats) float64 { return l.lostSegmentTimeShare })
		return max(l.lostSegmentTimeShare, w.links[newLinkEnds(node, clientEnd)].lostSegmentTimeShare)
	}
	for _, l := range w.links {
		if l.probesLost > 0 {
			return measurement{known: true} // the meter for packet loss explains the lost segments
		}
	}
	share := stuck(w.node)
	leaderIsStuck := w.node != w.leader && w.leader != "" && stuck(w.leader) > 0
	if share == 0 || leaderIsStuck || w.beganWithExit("tcp.peer_lost", func(lost float64) bool { return lost > 0 }) {
		return measurement{known: len(w.links) > 0}
	}
	return measurement{known: true, value: share, utilization: 1, wait: share * minRetransmitTimeout}
}

func readClientRTT(w nodePeriod) measurement {
	l, ok := w.links[newLinkEnds(w.node, clientEnd)]
	return linkDelayMeasurement(l, ok)
}

// readCacheLink measures the link to the downstream cache and the cache's stalls. It applies only to the leader, which
// writes through to the cache.
func readCacheLink(w nodePeriod) measurement {
	if w.observed.nodes[cacheNode] == nil || w.node != w.leader {
		return measurement{}
	}
	r := linkDelayMeasurement(w.links[newLinkEnds(w.node, cacheNode)], true)
	stalls := readStopped(nodePeriod{w.period, cacheNode})
	r.wait += stalls.wait
	r.utilization = max(r.utilization, stalls.utilization)
	r.value = r.wait
	return r
}

// minRetransmitTimeout is Linux's lowest retransmission timeout, in ns.
const minRetransmitTimeout = 200e6

// attributedLoss returns the fraction of packets lost on the node's links, and the number sent. A link has two ends, so
// losses are attributed only to the node whose links lose the most. A tie goes to the leader.
func (p nodePeriod) attributedLoss(counts func(linkStats) (sent, lost float64)) (share, packets float64) {
	sent := map[string]float64{}
	lost := map[string]float64{}
	for k, l := range p.links {
		all, missing := counts(l)
		for _, end := range k {
			if k[0] != cacheNode {
				sent[end] += all
				lost[end] += missing
			}
		}
	}
	for _, n := range p.observed.storeNodes() {
		if lost[n] > lost[p.node] || (lost[n] == lost[p.node] && n != p.node && n == p.leader) {
			return 0, sent[p.node]
		}
	}
	return lost[p.node] / max(sent[p.node], 1), sent[p.node]
}

// readPacketLoss measures the loss of probe packets. The wait is doubled because either packet of a request's round
// trip may be lost.
func readPacketLoss(w nodePeriod) measurement {
	share, n := w.attributedLoss(func(l linkStats) (float64, float64) { return l.probesSent, l.probesLost })
	return measurement{
		known: n > 0, sampled: true, value: share, wait: 2 * share * minRetransmitTimeout, length: minRetransmitTimeout,
		utilization: min(0.5+2*share, 1),
	}
}

// readRetransmissions measures retransmissions on the store's own connections, which reveal loss that is too rare for
// the probes. Most segments are retransmitted long before the timeout.
func readRetransmissions(w nodePeriod) measurement {
	share, n := w.attributedLoss(func(l linkStats) (float64, float64) { return l.segments, l.retransmits })
	if n == 0 {
		return measurement{}
	}
	r := measurementFromSamples(share, n, func(share float64) float64 { return share * minRetransmitTimeout / 2 })
	r.utilization = 0.5
	r.length = minRetransmitTimeout
	return r
}

// reconnectLookback is how far before a period a node's usual connections are looked for, in ns.
const reconnectLookback = int64(10e9)

// readReconnects measures how often a node reopened its connections to peers. Each reconnect counts as a short stall.
func readReconnects(w nodePeriod) measurement {
	opened := w.readRate("tcp.peer_opened")
	conns, _ := w.series("tcp.peer_conns").mean(w.Start, w.End)
	if !opened.known || w.anyProcessExited() {
		return measurement{}
	}
	if earlier := w.series("tcp.peer_conns").valuesIn(w.Start-reconnectLookback, w.Start); len(earlier) > 0 &&
		fractionPositive(earlier) < 0.5 {
		return measurement{known: true} // the node had no connection to lose, so these are new calls
	}
	stalled := opened.threadTime / max(conns, 1) * float64(sampleInterval)
	return measurement{known: true, value: 1e9 * opened.threadTime, utilization: 1, wait: stallWait(stalled)}
}

// readDisconnected measures the time in which a node had no connection to any peer. Some stores wait seconds before
// they reconnect, so the count of new connections would miss such a period.
func readDisconnected(w nodePeriod) measurement {
	conns := w.series("tcp.peer_conns").valuesIn(w.Start, w.End)
	if len(conns) == 0 || len(w.observed.storeNodes()) == 1 || w.anyProcessExited() ||
		w.beganWithExit("tcp.peer_conns", func(conns float64) bool { return conns == 0 }) {
		return measurement{}
	}
	share := 1 - fractionPositive(conns)
	return measurement{known: true, value: share, utilization: share, wait: stallWait(share)}
}

// nsPerByte is the time to transmit one byte on a link of 10 Gbit/s, in ns.
const nsPerByte = 0.8

// readOtherTraffic measures the bytes on the node's interfaces that are not the store's own. Like lost packets, they
// are attributed only to the node with the most. The result is unknown if the links were not probed, because the node
// may then share its interfaces with the whole host.
func readOtherTraffic(w nodePeriod) measurement {
	bytes := func(node string) (foreign, own float64, ok bool) {
		v := nodePeriod{w.period, node}
		all := addMeasurements(v.readRate("tcp.interface_sent_bytes"), v.readRate("tcp.interface_received_bytes"))
		own = addMeasurements(addMeasurements(v.readRate("tcp.peer_sent_bytes"), v.readRate("tcp.peer_received_bytes")),
			addMeasurements(v.readRate("tcp.client_sent_bytes"), v.readRate("tcp.client_received_bytes"))).threadTime
		// the factor 4 allows for the headers and acknowledgements of small messages
		return max(0, all.threadTime-4*own), own, all.known
	}
	foreign, own, ok := bytes(w.node)
	if !ok || len(w.observed.probeSeries()) == 0 {
		return measurement{}
	}
	for _, n := range w.observed.storeNodes() {
		if more, _, _ := bytes(n); foreign > 0 && more > 1.2*foreign {
			return measurement{known: true}
		}
	}
	load := foreign / (foreign + 10*own + 1e-3)
	return measurement{
		known: true, value: 1e9 * foreign, utilization: load,
		wait: w.workPerRequest(foreign * nsPerByte),
	}
}
