package diagnose

import "brownout/internal/stats"

// delayedAck is the longest time for which Linux usually delays an acknowledgement, in ns.
const delayedAck = 40e6

// socketLinks estimates each node's links to its clients and to its peers from the statistics of its own sockets.
func (p *period) socketLinks() map[pair]link {
	links := map[pair]link{}
	for _, node := range p.o.names() {
		for _, side := range []string{client, "peer"} {
			metric := func(name string) *series { return p.o.nodes[node]["tcp."+side+"_"+name] }
			lower, upper := metric("rtt_min_ns").within(p.from, p.to), metric("rtt_low_ns").within(p.from, p.to)
			if len(lower) == 0 || len(upper) == 0 {
				continue
			}
			var l link
			l.delay = stats.UpperQuantile(lower, 0.5)
			l.queue = max(0, stats.UpperQuantile(upper, 0.1)-delayedAck-l.delay)
			l.sent, _ = metric("segments").grown(p.from, p.to)
			l.lost, _ = metric("retrans").grown(p.from, p.to)
			links[pairOf(node, side)] = l
		}
	}
	return links
}
