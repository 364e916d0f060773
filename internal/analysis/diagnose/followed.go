package diagnose

import (
	"cmp"
	"slices"

	"brownout/internal/run"
)

// A requestAnalysis holds the kernel's measurements of the clients' requests in a finding and in its baseline.
type followed struct {
	now, before *descent // before is nil without a baseline
	// mean request latency seen by the clients, in ns: index 0 is the period, index 1 its baseline
	latency [2]float64
	costs   []cost // sorted by increase over the baseline, largest first
	polling bool   // whether an [Inspection] excluded long polls
}

// Reasons why a diagnosis used the meters instead of the traced requests.
const (
	notTraced     = "requests were not traced in the kernel"
	multiplexed   = "the clients' connections are multiplexed or pipelined"
	fewRequests   = "too few requests were seen"
	otherRequests = "the requests at the nodes do not match the clients' operations"
	metersBetter  = "the nodes' counters explain more than the requests do"
)

// minTracedRequests is the smallest number of requests whose mean is meaningful.
const fewestFollowed = 3

// withoutEdges returns s without one scan window at each end, because its edges are known only that precisely. A short
// span is returned unchanged.
func (s span) core() span {
	if s.length() < 6*lookFor {
		return s
	}
	return span{s.from + lookFor, s.to - lookFor}
}

// analyzeRequests walks the call graph for a finding. It returns nil if the requests cannot be used. The string is the
// reason to report if the diagnosis uses the meters.
func (o *Observed) follow(f *finding) (*followed, string) {
	read := func(s span, a *account) *traffic {
		t := trafficIn(o.requests, s.core())
		t.coding = codingShares(a.export())
		t.links = (&period{o: o, span: s}).readLinks()
		return t
	}
	now := read(f.span, f.now)
	if len(now.nodes) == 0 {
		return nil, notTraced
	}
	var before *traffic
	if f.before == nil {
		now.dropPolls(now)
	} else {
		before = read(f.base, f.before)
		now.dropPolls(before)
		before.dropPolls(before)
	}
	r := &followed{now: now.descend(serversOf(now, before), fromClients)}
	if before != nil && 2*r.now.latency*r.now.rate < o.inFlight(now.span) {
		now.addHanging(isResource)
		r.now = now.descend(serversOf(now, before), fromClients)
	}
	if before != nil {
		r.before = before.descend(r.now.servers, fromClients)
	}
	for i, d := range []*descent{r.now, r.before} {
		if d == nil {
			break
		}
		streams := 0.0
		for _, n := range d.nodes {
			streams += n.streams[client]
		}
		switch {
		case streams > d.count:
			return nil, multiplexed
		case d.count < fewestFollowed:
			return nil, fewRequests
		}
		// One operation can consist of several requests, so compare clients and nodes by their total time in flight.
		seen := o.inFlight(d.span) / d.rate
		if len(o.ops) > 0 && d.latency > 3*seen+leastWait {
			return nil, otherRequests
		}
		r.latency[i] = max(seen, d.latency)
	}
	r.costs = r.now.over(r.before)
	return r, metersBetter
}

// isResourceWait reports whether w is a wait for a resource. Long polls and one-way messages have no such waits.
func isResource(w run.RequestWait) bool {
	return w.State == run.StateUnread || w.State == run.StateDisk || w.State == run.StatePeer || w.In == "lock"
}

// inFlight returns the mean number of operations in flight: the total service time of the operations sent in s, divided
// by the length of s.
func (o *Observed) inFlight(s span) (n float64) {
	for _, op := range o.due(span{s.from - o.slowest, s.to}) {
		if sent := op.due + op.took() - int64(op.service()); s.from <= sent && sent < s.to {
			n += op.service()
		}
	}
	return n / float64(s.length())
}

// addedLatency returns the latency to explain, in ns: the rise over the baseline, or all of the latency if there is no
// baseline.
func (r *followed) added() float64 {
	risen := 0.0
	for _, c := range r.costs {
		risen += max(c.added(), 0)
	}
	return max(r.latency[0]-r.latency[1], risen)
}

func (r *followed) share(c cost) float64 { return per(c.added(), r.added()) }

// mainCosts returns the costs that explain the latency, one for each culprit, node and peer. r may be nil.
func (r *followed) named() (out []cost) {
	if r == nil || r.latency[0] < (1+leastImpact/2)*r.latency[1] {
		return nil
	}
	for _, c := range r.costs {
		if c.state == run.Unexplained || c.added() <= 0 {
			continue
		}
		i := slices.IndexFunc(out, func(x cost) bool {
			return culpritOf(x.state) == culpritOf(c.state) && x.node == c.node && x.peer == c.peer
		})
		if i < 0 {
			out = append(out, c)
			continue
		}
		out[i].ns += c.ns
		out[i].before += c.before
		out[i].inferred += c.inferred
		out[i].waits = slices.Concat(out[i].waits, c.waits)
	}
	slices.SortStableFunc(out, func(a, b cost) int { return cmp.Compare(b.added(), a.added()) })
	// If many nodes have the same cause, report it at the worst of them even if that node's share alone is small.
	alike := 0.0
	for _, c := range out {
		alike += r.share(c) * float64(btoi(c.state == out[0].state && c.state != run.Runnable))
	}
	return slices.DeleteFunc(slices.Clone(out), func(c cost) bool {
		return r.share(c) < mainShare && (c.site != out[0].site || alike < 2*mainShare)
	})
}

// culpritOf extends [culpritByState] with the states that only traced requests show.
func culpritOf(state run.State) string {
	switch state {
	case run.Asleep:
		return run.CulpritBlocked
	case run.Queued:
		return run.CulpritOverload
	}
	return culprits[state]
}

// statesHiddenFromRequests are the states that traced requests cannot identify. GC and codecs appear as CPU time,
// reclaim appears as disk time, and a stalled node has no requests.
var unseen = []run.State{run.Exited, run.NotRunning, run.OnMemory, run.InGC, run.InCodec}

// byRequests reports whether the finding is explained from the traced requests. The meters are used instead if they
// show a cause that the requests cannot.
func (f *finding) byRequests() bool {
	named := f.requests.named()
	if len(named) == 0 || f.now.stages != nil || f.instrumented {
		return false
	}
	lead := named[0]
	waits, total := f.causes()
	if len(waits) == 0 {
		return true
	}
	w := waits[0]
	here := w.node == lead.node || w.node == lead.peer
	switch {
	case w.floods, w.state == run.Exited && (here || f.failing):
		return false
	case slices.Contains(hostStates, lead.state) && slices.ContainsFunc(waits, wait.reclaims):
		return false // memory reclaim on any node loads the host's disk
	case w.state == run.InGC || w.state == run.InCodec:
		return !here || w.ns < mainShare*total || lead.state == run.InDisk || lead.state == run.OnLink
	case here && slices.Contains(unseen, w.state):
		return w.state == run.OnMemory && !w.reclaims()
	case lead.state == run.OnDependent: // the peer's requests were not traced
		return w.node != lead.peer && (w.state != run.OnLink || w.ns < total/2)
	case culprits[w.state] == culpritOf(lead.state) && here:
		return true
	case w.imposed && w.state != run.OnLink && here && slices.Contains(hostStates, lead.state):
		return false
	}
	// A slow link can look like lock contention: a lock is held longer if its holder's client is further away.
	weak := 2*lead.inferred > lead.ns || f.requests.share(lead) < 0.5 ||
		w.state == run.OnLink && lead.waits[0].BehindWhy == run.WhyClient
	return !weak || w.natural() || w.follows() && w.state != run.OnDependent
}

// requestsProveSlowdown reports whether the traced requests show a slowdown that host noise cannot explain.
func (f *finding) measuredSlowdown() bool {
	if f.before == nil || !f.byRequests() || f.slower() < 1+leastImpact {
		return false
	}
	lead := f.requests.named()[0]
	if lead.added() < 2*leastWait || f.requests.share(lead) < 0.5 || lead.state == run.Runnable {
		return false
	}
	if slices.Contains(hostStates, lead.state) || 2*lead.inferred > lead.ns || lead.added() < 2*muchWait {
		return f.length() > hiccup && lead.ns > 4*lead.before && f.slower() > 2
	}
	return f.length() > weakTime
}

// ruledOut narrows the list of culprits that the meters ruled out. Probes bypass the store's sockets, so only traced
// requests can rule out the network, and only if nearly all their time is attributed. r may be nil.
func (r *followed) ruledOut(byMeters []run.RuledOut, suspects []run.Suspect) (out []run.RuledOut) {
	if r == nil {
		return slices.DeleteFunc(byMeters, func(x run.RuledOut) bool { return x.Culprit == run.CulpritNetwork })
	}
	const small = 0.05
	shares := map[string]float64{}
	attributed := 0.0
	for _, c := range r.costs {
		shares[culpritOf(c.state)] += max(r.share(c), 0)
		if c.state != run.Unexplained && 2*c.inferred < c.ns {
			attributed += max(r.share(c), 0)
		}
	}
	for _, s := range suspects {
		shares[s.Culprit] = 1
	}
	for _, x := range byMeters {
		if shares[x.Culprit] < small && (x.Culprit != run.CulpritNetwork || attributed > 1-2*small) {
			out = append(out, x)
		}
	}
	return out
}

// fillAccounts replaces the estimated parts of the accounts with the parts measured from the requests.
func (r *followed) describe(accounts []run.Account, selects entry) {
	for i, d := range []*descent{r.now, r.before}[:len(accounts)] {
		a := &accounts[i]
		a.Source = run.FromSockets
		a.Of = "round trips"
		a.Latency = r.latency[i]
		a.Parts = d.parts(a.Latency, per(d.latency, a.Latency))
		d.addSlowest(a, selects)
	}
}
