package diagnose

import (
	"maps"
	"slices"

	"brownout/internal/run"
)

// A period is a time span of a run, together with the measurements of that span that are not specific to one node.
type period struct {
	observed *Observations
	run.Span
	leader string

	requestClass int // class of the requests whose time is broken down: 0 for reads, 1 for writes
	// latency and serviceTime are the mean times of the requests in requestClass, in ns. latency runs from the
	// scheduled start to the response, and serviceTime from the actual call to the response. Both are 0 if there were
	// no requests.
	latency, serviceTime          float64
	requestRate, classRequestRate float64 // requests per ns: of all classes, and of requestClass only

	links                          map[linkEnds]linkStats
	hostBusyCPUs, otherProcessCPUs float64 // CPUs in use on the whole host, and by processes other than the nodes
	host                           hostUsage
}

// A timeBreakdown shows where requests spent their time in one period. It holds the result of every [stateMeter] on
// every node, and keeps no reference to the raw observations.
type timeBreakdown struct {
	period
	nodeNames        []string
	nodes            map[string]*nodeBreakdown
	stages           *stageTimes // time per request stage, from the store's trace records; nil if there are none
	hostFsyncLatency float64     // median latency of the fsync probe on the host's disk, in ns; 0 if unknown

	// meanLatency and meanServiceTime are the means over all requests of the period, in ns. They are kept because
	// breakdownPerSecond overwrites period.latency and period.serviceTime.
	meanLatency, meanServiceTime float64

	beforeLeaderSwap *timeBreakdown // the original breakdown, if withLeader swapped two nodes in this copy
	isForDisplay     bool           // whether this breakdown is shown in the report; set by forDisplay
	// reference is the baseline against which the service time is compared, and also each measurement that is
	// meaningful only as a rise over a baseline. It may be nil.
	reference *timeBreakdown
}

// A nodeBreakdown is the part of a [timeBreakdown] that describes one node.
type nodeBreakdown struct {
	role         string
	requestShare float64       // fraction of the requests that cannot complete without this node
	isStandby    bool          // whether the node is a replica with almost no client traffic
	allowedCPUs  float64       // number of CPUs that the node may use
	runQueueWait float64       // total run-queue wait, in thread-seconds per second
	measurements []measurement // one measurement for each entry of stateMeters, in the same order
}

// minRequestRate is a floor on the request rate, in requests per ns. At lower rates, a node's idle work would be
// attributed to the few requests.
const minRequestRate = 20e-9

// measureBreakdown measures how long requests of one class (0 for reads, 1 for writes) waited in each state during s.
// leader is the node that was the leader when s began.
func (o *Observations) measureBreakdown(s run.Span, class int, leader string) *timeBreakdown {
	a := &timeBreakdown{
		period: period{observed: o, Span: s, requestClass: class, leader: leader},
		nodes:  map[string]*nodeBreakdown{},
	}
	a.nodeNames = o.storeNodes()
	a.readRequests()
	a.meanLatency = a.latency
	a.meanServiceTime = a.serviceTime
	a.links = a.readLinks()
	a.hostBusyCPUs, _ = o.nodes[hostNode]["host.busy_ns"].rate(s.Start, s.End)
	a.hostFsyncLatency = median(o.nodes[hostNode]["host.fsync_ns"].valuesIn(s.Start, s.End))
	a.otherProcessCPUs = a.hostBusyCPUs
	traffic := map[string]float64{}
	all := 0.0
	for _, name := range append(a.nodeNames, cacheNode) {
		w := nodePeriod{&a.period, name}
		a.otherProcessCPUs = max(0, a.otherProcessCPUs-w.cpuUsage().threadTime)
		if name != cacheNode {
			traffic[name], _ = w.series("tcp.client_received_bytes").growth(s.Start, s.End)
			all += traffic[name]
		}
	}
	a.host = a.readHostUsage()
	for _, name := range a.nodeNames {
		w := nodePeriod{&a.period, name}
		n := &nodeBreakdown{role: o.role(name, s), measurements: make([]measurement, len(stateMeters))}
		n.allowedCPUs, _ = w.series("sched.cpus").mean(s.Start, s.End)
		queue, _ := w.runQueueWait()
		n.runQueueWait = queue.threadTime
		switch {
		case name == leader && n.role == roleFollower: // the node lost its leadership during the span
			n.role = roleLeader
			n.requestShare = 1
		case name == leader || n.role == roleLeader || len(a.nodeNames) == 1 || (leader == "" && all == 0):
			n.requestShare = 1
		case traffic[name] > all/10:
			n.requestShare = traffic[name] / all
		}
		for i, m := range stateMeters {
			n.measurements[i] = m.read(w)
		}
		a.nodes[name] = n
	}
	a.markStandbys(traffic, all)
	a.observed = nil
	return a
}

// markStandbys marks the replicas that have no client traffic. It marks none if a proxy hides which replica serves the
// clients.
func (a *timeBreakdown) markStandbys(traffic map[string]float64, all float64) {
	replica := func(name string) bool { return a.nodes[name].role == roleFollower || a.nodes[name].role == roleLeader }
	direct := slices.ContainsFunc(a.nodeNames, func(name string) bool { return replica(name) && traffic[name] > all/2 })
	for _, name := range a.nodeNames {
		a.nodes[name].isStandby = direct && replica(name) && traffic[name] < all/10
	}
}

// breakdownPerSecond computes the waits separately for each second of s, and then combines the seconds with statistic.
// Requests arrive evenly but calls such as fsync do not: in a single sum, the many fast calls of a good second would
// hide the few slow calls of a bad second.
func (o *Observations) breakdownPerSecond(
	s run.Span, class int, leader string, statistic func([]float64) float64,
) *timeBreakdown {
	a := o.measureBreakdown(s, class, leader)
	n := min(s.Length()/minStatsWindow, 60)
	if n < 3 {
		return a
	}
	var parts []*timeBreakdown
	for i := range n {
		parts = append(parts, o.measureBreakdown(run.Span{
			Start: s.Start + s.Length()*i/n,
			End:   s.Start + s.Length()*(i+1)/n,
		}, class, leader))
	}
	all := func(of func(*timeBreakdown) (float64, bool)) []float64 { return collectValues(parts, of) }
	a.latency = statistic(all(func(p *timeBreakdown) (float64, bool) { return p.latency, p.latency > 0 }))
	a.serviceTime = statistic(all(func(p *timeBreakdown) (float64, bool) { return p.serviceTime, p.latency > 0 }))
	for name, node := range a.nodes {
		for i := range node.measurements {
			r := &node.measurements[i]
			// An event at either end of the period, such as a crash, can make the measurement for the whole period
			// unknown. Use the measurement of the middle second instead.
			if !r.known {
				*r = parts[n/2].measurementAt(name, i)
			}
			if r.sampled || (stateMeters[i].state == run.OnLink && stateMeters[i].unit != "ns") {
				continue // one second has too few samples for this meter
			}
			var waits, loads, latencies []float64
			for _, p := range parts {
				if x := p.measurementAt(name, i); x.known {
					waits = append(waits, x.wait)
					loads = append(loads, x.utilization)
					latencies = append(latencies, x.value)
				}
			}
			r.wait = statistic(waits)
			r.utilization = max(r.utilization, median(loads))
			if stateMeters[i].unit == "ns" {
				// Take the larger of the median and the statistic. The median ignores fast seconds at the ends of the
				// period, and the statistic keeps a short fault visible if a long backlog follows it.
				latencies = slices.DeleteFunc(latencies, func(ns float64) bool { return ns == 0 })
				r.value = max(median(latencies), statistic(latencies))
			}
		}
	}
	return a
}

// withLeader returns the breakdown as if the given node had been the leader, by swapping that node's measurements with
// the actual leader's. A leader does work that a follower does not, so a leader must be compared with a leader.
func (a *timeBreakdown) withLeader(leader string) *timeBreakdown {
	if leader == a.leader || a.nodes[leader] == nil || a.nodes[a.leader] == nil {
		return a
	}
	out := *a
	out.leader = leader
	out.beforeLeaderSwap = a
	out.nodes = maps.Clone(a.nodes)
	exchange := func(name, with string) {
		n := *a.nodes[with]
		n.allowedCPUs = a.nodes[name].allowedCPUs // the CPU allocation belongs to the node, not to the role
		out.nodes[name] = &n
	}
	exchange(leader, a.leader)
	exchange(a.leader, leader)
	return &out
}

// fitsInLatency reports whether requests took long enough to have included a wait of ns.
func (p *period) fitsInLatency(ns float64) bool { return ns <= 1.5*p.latency }

// collectValues calls get for each breakdown, and returns the values for which get returns true.
func collectValues(all []*timeBreakdown, get func(*timeBreakdown) (float64, bool)) (v []float64) {
	for _, a := range all {
		if x, ok := get(a); ok {
			v = append(v, x)
		}
	}
	return v
}

// readRequests sets the period's latencies and request rates. Without a history, the TCP segments sent to clients count
// as requests.
func (p *period) readRequests() {
	ops := p.observed.opsDue(p.Span)
	n := 0.0
	for _, op := range ops {
		if op.class() == p.requestClass {
			n, p.latency, p.serviceTime = n+1, p.latency+float64(op.latency()), p.serviceTime+op.serviceTime()
		}
	}
	p.latency = p.latency / max(n, 1)
	p.serviceTime = p.serviceTime / max(n, 1)
	p.requestRate, p.classRequestRate = float64(len(ops))/float64(p.Length()), n/float64(p.Length())
	if len(p.observed.ops) == 0 {
		for _, n := range p.observed.nodes {
			responses, _ := n["tcp.client_segments"].rate(p.Start, p.End)
			p.requestRate = max(p.requestRate, responses)
		}
		p.classRequestRate = p.requestRate
	}
	p.requestRate = max(p.requestRate, minRequestRate)
	p.classRequestRate = max(p.classRequestRate, minRequestRate)
}

// measurementAt returns what stateMeters[i] measured at a node. The receiver may be nil.
func (a *timeBreakdown) measurementAt(node string, i int) measurement {
	if a == nil || a.nodes[node] == nil {
		return measurement{}
	}
	return a.nodes[node].measurements[i]
}
