package diagnose

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"brownout/internal/run"
)

// client is the name of the clients' end of a link.
const client = "client"

// A linkEnds holds the names of the two ends of a link, in sorted order.
type pair [2]string

func pairOf(a, b string) pair { return pair{min(a, b), max(a, b)} }

// A link holds the measurements of both directions between two ends in one period.
type link struct {
	delay, queue     float64 // round-trip time without queueing, and the mean queueing delay on top of it, in ns
	sent, lost       float64 // numbers of probe packets
	segments, resent float64 // numbers of TCP segments on the store's own connections
	stuck            float64 // fraction of the time in which the store's connections had lost segments
}

func (l link) rtt() float64 { return l.delay + l.queue }

// probeDestination returns the destination in the name of a probe latency metric, or false for any other metric.
func wayTo(name string) (string, bool) {
	to, ok := strings.CutPrefix(name, "link.to_")
	if !ok {
		return "", false
	}
	return strings.CutSuffix(to, "_ns")
}

// A probePath holds the series of the probe packets from one sandbox to another. Any series may be nil.
type probe struct {
	from, to             string
	delay, sent, arrived *series
}

// probeSeries returns the series of every direction that was probed.
func (o *Observed) probeSeries() []probe {
	if o.probes != nil {
		return o.probes
	}
	o.probes = []probe{}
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
			o.probes = append(o.probes, probe{from, to, n[name+"_ns"], n[name+"_sent"], n[name+"_arrived"]})
		}
	}
	return o.probes
}

// missing returns the number of packets that were sent by t and had not arrived three samples later.
func (p probe) missing(t int64) float64 {
	least := math.Inf(1)
	for at := t; at <= t+3*sampleEvery; at += sampleEvery {
		sent, ok := p.sent.at(at)
		if arrived, ok2 := p.arrived.at(at); ok && ok2 {
			least = min(least, sent-arrived)
		}
	}
	return least
}

// readLinks measures the links in a period. It uses probe packets, which bypass the processes, and the store's own
// sockets.
func (p *period) readLinks() map[pair]link {
	links := map[pair]link{}
	for _, k := range p.o.probeSeries() {
		l := links[pairOf(k.from, k.to)]
		// skip the edges: probes from before a delay began would make it look like queueing
		v := k.delay.within(p.core().from, p.core().to)
		if len(v) == 0 {
			v = k.delay.within(p.from, p.to)
		}
		sent, _ := k.sent.grown(p.from, p.to)
		if len(v) == 0 && sent < 1 {
			continue // a large cluster probes its links in rotation, so this one may have no probes
		}
		if len(v) > 0 {
			sorted := slices.Sorted(slices.Values(v))
			delay := sorted[len(sorted)/10]
			l.delay += delay
			l.queue = l.queue + max(0, average(v)-delay)
		}
		l.sent += sent
		if k.sent != nil && k.arrived != nil && !p.down(k.from) && !p.down(k.to) {
			if lost := k.missing(p.to) - k.missing(p.from); lost > 0 && !math.IsInf(lost, 0) {
				l.lost += min(math.Round(lost), sent)
			}
			l.stuck = max(l.stuck, p.stuck(k.from, k.to))
			own := "tcp.to_" + k.to
			if k.to == client {
				own = "tcp.client"
			}
			segments, _ := p.o.nodes[k.from][own+"_segments"].grown(p.from, p.to)
			resent, _ := p.o.nodes[k.from][own+"_retrans"].grown(p.from, p.to)
			l.segments += segments
			l.resent = l.resent + min(resent, segments)
		}
		links[pairOf(k.from, k.to)] = l
	}
	return links
}

// wasDown reports whether a node had no process during or close to the period. A node without power also loses packets.
func (p *period) down(node string) bool {
	return slices.ContainsFunc(p.o.stood[node], func(d run.StoodData) bool {
		return d.How == run.NodeDown && p.common(span{d.Start - lookFor, d.End + lookFor}) > 0
	})
}

// isPeer reports whether the end of a link is on the store's side, and not the client or the downstream cache.
func isPeer(end string) bool { return end != client && end != cache }

// other returns the end of the link that is not node, and whether node is one of its ends.
func (k pair) other(node string) (string, bool) {
	if k[0] == node {
		return k[1], true
	}
	return k[0], k[1] == node
}

func delayOf(l link, known bool) reading {
	return reading{known: known, value: l.rtt(), wait: l.rtt(), load: l.queue / (l.rtt() + muchWait)}
}

// peerLink returns a follower's link to the leader. For any other node, it sorts the links to its peers by cost and
// returns the one that completes a majority.
func (w window) peerLink(cost func(link) float64) (link, bool) {
	if w.leader != "" && w.node != w.leader {
		l, ok := w.links[pairOf(w.node, w.leader)]
		return l, ok
	}
	var all []link
	for k, l := range w.links {
		if peer, ok := k.other(w.node); ok && isPeer(peer) {
			all = append(all, l)
		}
	}
	if len(all) == 0 {
		return link{}, false
	}
	slices.SortFunc(all, func(a, b link) int { return cmp.Compare(cost(a), cost(b)) })
	return all[(len(all)-1)/2], true
}

func toPeers(w window) reading {
	r := delayOf(w.peerLink(link.rtt))
	if w.node == w.leader && w.latency > 0 && !w.fits(r.wait) && w.o.leading(w.span) == w.leader {
		r.wait = 0 // the leader responds without waiting for its peers, as with asynchronous replication
	}
	return r
}

// stuckShare returns the fraction of the time in which the connections between two ends had lost segments. The gauge
// covers all peers together, so a peer counts only if segments to it were retransmitted or, in older runs, if it lost
// segments too.
func (p *period) stuck(from, to string) float64 {
	share := func(node, name string) float64 {
		v := p.o.nodes[node][name].within(p.from-lookFor, p.to+lookFor)
		n := 0
		for i := 1; i < len(v); i++ {
			// require two samples in a row, because an ordinary loss is repaired before the next sample
			n += btoi(v[i-1] > 0 && v[i] > 0)
		}
		return float64(n) / float64(max(len(v), 1))
	}
	if to == client {
		return share(from, "tcp.client_lost")
	}
	again, known := p.o.nodes[from]["tcp.to_"+to+"_retrans"].grown(p.from-int64(longestGap), p.to)
	if known && again == 0 || !known && share(to, "tcp.peer_lost") == 0 {
		return 0
	}
	return share(from, "tcp.peer_lost")
}

// readBlackholed measures connections that lose segments although no probes are lost. If the leader's links to a
// majority are stuck, its followers are not blamed.
func blackholed(w window) reading {
	stuck := func(node string) float64 {
		l, _ := window{w.period, node}.peerLink(func(l link) float64 { return l.stuck })
		return max(l.stuck, w.links[pairOf(node, client)].stuck)
	}
	for _, l := range w.links {
		if l.lost > 0 {
			return reading{}
		}
	}
	share := stuck(w.node)
	if share == 0 || w.node != w.leader && w.leader != "" && stuck(w.leader) > 0 {
		return reading{known: len(w.links) > 0}
	}
	return reading{known: true, value: share, load: 1, wait: share * retransmitAfter}
}

func toClients(w window) reading {
	l, ok := w.links[pairOf(w.node, client)]
	return delayOf(l, ok)
}

// readCacheLink measures the link to the downstream cache and the cache's stalls. It applies only to the leader, which
// writes through to the cache.
func toCache(w window) reading {
	if w.o.nodes[cache] == nil || w.node != w.leader {
		return reading{}
	}
	r := delayOf(w.links[pairOf(w.node, cache)], true)
	stalls := stopped(window{w.period, cache})
	r.wait += stalls.wait
	r.load = max(r.load, stalls.load)
	r.value = r.wait
	return r
}

// minRetransmitTimeout is Linux's lowest retransmission timeout, in ns.
const retransmitAfter = 200e6

// attributedLoss returns the fraction of packets lost on the node's links, and the number sent. A link has two ends, so
// losses are attributed only to the node whose links lose the most. A tie goes to the leader.
func (w window) lossWhereMost(of func(link) (sent, lost float64)) (share, packets float64) {
	sent := map[string]float64{}
	lost := map[string]float64{}
	for k, l := range w.links {
		all, missing := of(l)
		for _, end := range k {
			if k[0] != cache {
				sent[end] += all
				lost[end] += missing
			}
		}
	}
	for _, n := range w.o.names() {
		if lost[n] > lost[w.node] || lost[n] == lost[w.node] && n != w.node && n == w.leader {
			return 0, sent[w.node]
		}
	}
	return lost[w.node] / max(sent[w.node], 1), sent[w.node]
}

// readPacketLoss measures lost probes. The wait is doubled because either packet of a request's round trip may be lost.
func loss(w window) reading {
	share, n := w.lossWhereMost(func(l link) (float64, float64) { return l.sent, l.lost })
	return reading{known: n > 0, value: share, wait: 2 * share * retransmitAfter, load: min(0.5+2*share, 1)}
}

// readRetransmissions measures retransmissions on the store's own connections, which reveal loss that is too rare for
// the probes. Most segments are retransmitted long before the timeout.
func retransmissions(w window) reading {
	share, n := w.lossWhereMost(func(l link) (float64, float64) { return l.segments, l.resent })
	if n == 0 {
		return reading{}
	}
	r := estimate(share, n, func(share float64) float64 { return share * retransmitAfter / 2 })
	r.load = 0.5
	return r
}

// readReconnects measures how often a node reopened its connections to peers. Each reconnect counts as a short stall.
func reconnects(w window) reading {
	opened := w.share("tcp.peer_opened")
	conns, _ := w.series("tcp.peer_conns").mean(w.from, w.to)
	if !opened.known || slices.ContainsFunc(w.o.names(), w.down) {
		return reading{}
	}
	stalled := opened.busy / max(conns, 1) * float64(sampleEvery)
	return reading{known: true, sampled: true, value: 1e9 * opened.busy, load: 0.5, wait: stallOf(stalled)}
}

// readDisconnected measures the time in which a node had no connection to any peer. Some stores wait seconds before
// they reconnect, so the count of new connections would miss this.
func disconnected(w window) reading {
	conns := w.series("tcp.peer_conns").within(w.from, w.to)
	if len(conns) == 0 || len(w.o.names()) == 1 || slices.ContainsFunc(w.o.names(), w.down) {
		return reading{}
	}
	share := 1 - positive(conns)
	return reading{known: true, value: share, load: share, wait: stallOf(share)}
}

// nsPerByte is the time to transmit one byte on a link of 10 Gbit/s, in ns.
const perByte = 0.8

// readForeignTraffic measures the bytes on the node's interfaces that are not the store's own. Like losses, they are
// attributed only to the node with the most. The reading is unknown without probes, because the node may then share its
// interfaces with the whole host.
func foreignTraffic(w window) reading {
	bytes := func(node string) (foreign, own float64, ok bool) {
		v := window{w.period, node}
		all := sum(v.share("tcp.interface_sent_bytes"), v.share("tcp.interface_received_bytes"))
		own = sum(sum(v.share("tcp.peer_sent_bytes"), v.share("tcp.peer_received_bytes")),
			sum(v.share("tcp.client_sent_bytes"), v.share("tcp.client_received_bytes"))).busy
		// the factor 4 allows for the headers and acknowledgements of small messages
		return max(0, all.busy-4*own), own, all.known
	}
	foreign, own, ok := bytes(w.node)
	if !ok || len(w.o.probeSeries()) == 0 {
		return reading{}
	}
	for _, n := range w.o.names() {
		if more, _, _ := bytes(n); foreign > 0 && more > 1.2*foreign {
			return reading{known: true}
		}
	}
	load := foreign / (foreign + 10*own + 1e-3)
	return reading{known: true, value: 1e9 * foreign, load: load, wait: w.work(foreign * perByte)}
}
