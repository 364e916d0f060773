package diagnose

import (
	"maps"
	"math"
	"slices"
	"strings"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// A pair of boxes, the lesser name first: a link hurts both, whichever way it is slow.
type pair [2]string

func pairOf(a, b string) pair { return pair{min(a, b), max(a, b)} }

// linkDelays are the baseline packet delays between two sandboxes in ns, by "from>to".
type linkDelays map[string]float64

// baselineDelays returns the usual packet delays, taken from the faster part of the run.
func (o *Observed) baselineDelays() linkDelays {
	out := linkDelays{}
	for from, n := range o.nodes {
		for name, s := range n {
			if to, ok := wayTo(name); ok && len(s.v) > 0 {
				out[from+">"+to] = stats.UpperQuantile(s.v, 0.35)
			}
		}
	}
	return out
}

// wayTo returns the box that a metric of packets' times is about.
func wayTo(name string) (string, bool) {
	to, ok := strings.CutPrefix(name, "link.to_")
	if !ok {
		return "", false
	}
	return strings.CutSuffix(to, "_ns")
}

// A link holds the probes from one sandbox to another. Any series may be nil.
type link struct {
	from, to             string
	delay, sent, arrived *series
}

// linkSeries returns all probed links.
func (o *Observed) linkSeries() []link {
	if o.links != nil {
		return o.links
	}
	o.links = []link{}
	for _, from := range slices.Sorted(maps.Keys(o.nodes)) {
		n, boxes := o.nodes[from], map[string]bool{}
		for name := range n {
			if rest, ok := strings.CutPrefix(name, "link.to_"); ok {
				boxes[rest[:max(strings.LastIndexByte(rest, '_'), 0)]] = true
			}
		}
		for _, to := range slices.Sorted(maps.Keys(boxes)) {
			name := "link.to_" + to
			o.links = append(o.links, link{from, to, n[name+"_ns"], n[name+"_sent"], n[name+"_arrived"]})
		}
	}
	return o.links
}

// addedDelays are a result of [Observed.addedDelays].
type addedDelays struct {
	span
	q  float64
	of map[pair]float64
}

// addedDelays returns how much longer than usual packets between two sandboxes took in a span, in the
// slower direction. q is the quantile of the packets that counts. The caller must not change the map.
func (o *Observed) addedDelays(s span, q float64) map[pair]float64 {
	for _, d := range o.delays {
		if d.span == s && d.q == q {
			return d.of
		}
	}
	out := map[pair]float64{}
	for _, l := range o.linkSeries() {
		if l.delay == nil {
			continue
		}
		grown := 0.0
		if v := l.delay.within(s.from, s.to); len(v) > 0 {
			grown = max(0, stats.UpperQuantile(v, q)-o.calm[l.from+">"+l.to])
		} else if sent, known := l.sent.grown(s.from, s.to); known && sent < 2 {
			continue // a large cluster probes its links in turn
		}
		p := pairOf(l.from, l.to)
		out[p] = max(out[p], grown)
	}
	o.delays = [2]addedDelays{{s, q, out}, o.delays[0]}
	return out
}

// worstLink is by how much all links of a node got slower: the least of them, so that a slow
// node is not taken for its neighbours. The link to the clients counts on its own.
func worstLink(l window) (float64, bool) { return worstOf(l, 0.5) }

// worstOf is worstLink by a quantile of the packets.
func worstOf(l window, q float64) (float64, bool) {
	linkDelays := l.o.addedDelays(span{l.from, l.to}, q)
	least, clients, known := math.Inf(1), 0.0, false
	for p, grown := range linkDelays {
		if p[0] != l.node && p[1] != l.node {
			continue
		}
		known = true
		if other := p[0] + p[1]; strings.Contains(other, "client") {
			clients = grown
		} else if !strings.Contains(other, cache) {
			least = min(least, grown)
		}
	}
	if math.IsInf(least, 0) {
		least = 0
	}
	if least == 0 && l.o.role(l.node, span{l.from, l.to}) == follower {
		least = l.o.only(linkDelays, l.node)
	}
	return max(least, clients), known
}

// toCache is by how much the link of a leader with the cache behind the store got slower.
func toCache(l window) (float64, bool) {
	if l.o.nodes[cache] == nil || l.o.role(l.node, span{l.from, l.to}) != leader {
		return 0, l.o.nodes[cache] != nil
	}
	return l.o.addedDelays(span{l.from, l.to}, 0.5)[pairOf(l.node, cache)], true
}

// cacheStood is the share of the time in which the cache was stopped or frozen, for the leader
// that writes through to it.
func cacheStood(l window) (float64, bool) {
	if l.o.nodes[cache] == nil || l.o.role(l.node, span{l.from, l.to}) != leader {
		return 0, l.o.nodes[cache] != nil
	}
	l.node, l.n = cache, l.o.nodes[cache]
	return l.stoodFor(run.NodeStopped, run.NodeFrozen), true
}

// only is by how much a node's link with one other got slower, if no other link of the store did.
func (o *Observed) only(linkDelays map[pair]float64, node string) float64 {
	slow, mine := 0, 0.0
	for p, grown := range linkDelays {
		if grown < leastCost/2 || p[0] == "client" || p[0] == cache || p[1] == "client" {
			continue
		}
		slow++
		if p[0] == node || p[1] == node {
			mine = grown
		}
	}
	if slow != 1 {
		return 0
	}
	return mine
}

// rareLook is how much longer than a look, on either side, is looked at what is counted rarely.
const rareLook = int64(15e8)

// lostPackets is the share of probing packets from a node, or of those to it, that did not arrive.
func lostPackets(l window) (float64, bool) {
	from, to := l.from-rareLook, l.to+rareLook
	var sent, lost [2]float64 // from it, and to it
	for _, k := range l.o.linkSeries() {
		if k.from != l.node && k.to != l.node {
			continue
		}
		s, ok := k.sent.grown(from, to)
		a, ok2 := k.arrived.grown(from, to)
		sender := window{o: l.o, node: k.from, from: from - lookFor, to: to + lookEvery}
		if ok2 && s-a >= 1 && sender.stoodFor(run.NodeDown) > 0 {
			a = s // a node without power sends nothing: it is down, and its links are not at fault
		}
		if way := btoi(k.from != l.node); ok && ok2 {
			sent[way] += s
			lost[way] += max(0, s-a-0.5) // one may be on its way
		}
	}
	return max(lost[0]/max(sent[0], 1), lost[1]/max(sent[1], 1)), sent[0]+sent[1] > 0
}
