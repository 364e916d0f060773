package diagnose

import (
	"math"

	"brownout/internal/run"
)

// Signals to what goes on inside a program that does not tell, when all around it is ruled out.
var (
	unread = signal{
		culprit: run.CulpritGC, name: "time requests stay unread in its sockets", unit: "ns",
		why:  "the process stalled without an external cause",
		read: waitUnread,
	}
	working = signal{
		culprit: run.CulpritCPU, name: "CPU time per request", unit: "ns",
		why:  "there was no CPU contention; each request needed more computation",
		read: workEach,
	}
	unanswered = signal{
		culprit: run.CulpritLocks, name: "request latency", unit: "ns",
		why:  "the process had read the requests, and CPU, disk, network and GC do not explain the wait",
		read: func(l window) (float64, bool) { return l.o.mean(span{l.from, l.to}), true },
	}
)

// waitUnread is how long requests of clients lie in a node's sockets, by Little's law: the
// bytes there by those that come.
func waitUnread(l window) (float64, bool) {
	waiting, ok := l.mean("tcp.client_recv_queue_bytes")
	come, ok2 := l.rate("tcp.client_received_bytes")
	return waiting / come * 1e9, ok && ok2 && come > 0
}

// workEach is the CPU time that a node used for each request of the clients.
func workEach(l window) (float64, bool) {
	used, ok := l.n["cgroup.cpu_ns"].grown(l.from, l.to)
	requests := len(l.o.due(span{l.from, l.to}))
	return used / float64(requests), ok && requests >= fewest
}

// ownWork is the suspect if a node's program computed so much more for each request that it explains their longer wait,
// and its stacks say in which function; else nil.
func (o *Observed) ownWork(node string, s span, calm []span, longer float64) *suspect {
	before := nearestCalm(calm, s)
	now, ok := workEach(window{o, node, o.nodes[node], s.from, s.to})
	usual, ok2 := workEach(window{o, node, o.nodes[node], before.from, before.to})
	r, ok3 := o.risen(node, s, calm, place.onCPU)
	if !ok || !ok2 || !ok3 || r.locked || r.kind != "on.other" || now < (1+leastFelt)*usual {
		return nil
	}
	const nearlyFull = 0.7 // of a CPU: from then on requests queue for far longer than they are worked on
	if used := now * float64(len(o.due(s))) / float64(s.length()); now-usual < longer/3 && used < nearlyFull {
		return nil
	}
	return &suspect{culprit: run.CulpritCPU, node: node, span: s, tracks: []*track{{
		signal: &working, node: node,
		calm: []float64{usual},
	}}, cost: longer, weight: 1, inferred: true}
}

// fullHost is the share of the host's CPU time in use from which on everything takes longer at
// times, whatever the nodes do.
const fullHost = 0.9

func (o *Observed) hostFull(s span) bool {
	busy, ok := o.nodes["host"]["host.busy_ns"].rate(s.from, s.to)
	all, ok2 := o.nodes["host"]["host.total_ns"].rate(s.from, s.to)
	return ok && ok2 && busy > fullHost*all
}

// inside says what made clients wait if nothing that was observed around the nodes did: then it
// is inside the leader's program, which may have more to compute. A lock of Go's makes no thread wait, so the kernel does not know
// of it; but the program goes on reading requests, which one does not that its collector has
// stopped. nil: there is too little to tell, or the program itself tells of its locks.
func (o *Observed) inside(g *group, calm []span, tracks []*track) *suspect {
	longer := o.longer(g.span, calm)
	if !g.sure || g.length() <= hiccup || longer < max(2*leastCost, o.typical()) || o.hostFull(g.span) {
		return nil
	}
	node := ""
	for _, n := range o.names() {
		if o.nodes[n]["runtime.lock_apply_wait_ns"] != nil && !o.blackbox {
			return nil
		}
		if o.serves(n, g.span) {
			node = n
		}
	}
	for _, t := range tracks { // whatever it is that all nodes have in common, too
		enough := longer / 3
		if t.node != node { // clients feel little of it
			enough = longer
		}
		now, ok := t.read1(o, g.span)
		if ok && t.costs(window{o, t.node, o.nodes[t.node], g.from, g.to}, t.before(o, g.from), now) > enough {
			return nil
		}
		if t.within(o, span{g.from - mergeGap, g.from}) > enough { // its backlog
			return nil
		}
	}
	if s := o.ownWork(node, g.span, calm, longer); s != nil {
		return s
	}
	l := window{o, node, o.nodes[node], g.from, g.to}
	now, ok := waitUnread(l)
	if node == "" || !ok {
		return nil
	}
	before := nearestCalm(calm, g.span)
	l.from, l.to = before.from, before.to
	usual, ok := waitUnread(l)
	if !ok || math.IsNaN(usual) {
		return nil
	}
	t := &track{signal: &unanswered, node: node, calm: []float64{o.mean(calm...)}}
	if now-usual > longer/3 {
		t = &track{signal: &unread, node: node, calm: []float64{usual}}
	}
	return &suspect{culprit: t.culprit, node: node, span: g.span, tracks: []*track{t}, cost: longer, weight: 1, inferred: true}
}
