package diagnose

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sort"

	"brownout/internal/analysis/trace"
	"brownout/internal/run"
)

// A period is a time span of a run, together with the measurements of that span that are not specific to one node.
type period struct {
	observed *Observations
	run.Span
	leader string

	classes [2]classTimes // of reads and of writes
	// The remaining times and rates describe the writes, or the reads if there are no writes.
	latency, serviceTime          float64
	requestRate, classRequestRate float64 // requests per ns: of both classes, and of that class only

	links map[linkEnds]linkStats
	host  hostUsage
}

// classTimes holds the mean times of the reads or of the writes in a period, in ns.
type classTimes struct {
	count       float64
	latency     float64 // from the scheduled start to the response
	serviceTime float64 // from the actual call to the response
	failedShare float64
}

// failureLatency is the time, in ns, with which a request that fails at once is weighed against slow requests.
const failureLatency = 100e6

// addedTo returns how much worse the requests fared than usual, in ns.
func (c classTimes) addedTo(usual classTimes) float64 {
	return max(c.latency-usual.latency, failureLatency*(c.failedShare-2*usual.failedShare), 0)
}

// A timeBreakdown holds the result of every [stateMeter] on every node in one period. It keeps no reference to the raw
// observations.
type timeBreakdown struct {
	period
	nodeNames []string
	nodes     map[string]*nodeBreakdown
	stages    trace.Breakdown // from the store's trace records; empty if there are none
}

// A nodeBreakdown is the part of a [timeBreakdown] that describes one node.
type nodeBreakdown struct {
	role         string
	requestShare float64       // fraction of the requests that cannot complete without this node
	allowedCPUs  float64       // number of CPUs that the node may use
	gcCPUShare   float64       // fraction of the node's CPU time that garbage collection used
	runQueueWait float64       // total run-queue wait, in thread-seconds per second
	measurements []measurement // one measurement for each entry of stateMeters, in the same order
}

// maxHealthyGCShare is the largest fraction of a node's CPU time that a collector uses if the heap has headroom.
const maxHealthyGCShare = 1.0 / 3

// isGCHeavy reports whether the collector used too much of the node's CPU time. n may be nil.
func (n *nodeBreakdown) isGCHeavy() bool { return n != nil && n.gcCPUShare > maxHealthyGCShare }

// minRequestRate is a floor on the request rate, in requests per ns. At lower rates, a node's idle work would be
// attributed to the few requests.
const minRequestRate = 20e-9

// measureBreakdown reads all meters during s. A node that loses its leadership keeps the role in which it failed.
func (o *Observations) measureBreakdown(s run.Span) *timeBreakdown {
	earlier := run.Span{Start: s.Start - 2*scanWindow, End: s.Start}
	a := &timeBreakdown{
		period:    period{observed: o, Span: s, leader: cmp.Or(o.leaderIn(earlier), o.leaderIn(s))},
		nodeNames: o.storeNodes(), nodes: map[string]*nodeBreakdown{},
	}
	a.readRequests()
	a.links = a.readLinks()
	a.host = a.readHostUsage()

	traffic := o.clientTrafficShares(run.Span{Start: earlier.Start, End: s.End})
	for _, name := range a.nodeNames {
		w := nodePeriod{&a.period, name}
		n := &nodeBreakdown{role: o.role(name, s), requestShare: traffic[name]}
		if n.role == roleFollower && o.role(name, earlier) == roleLeader {
			n.role = roleLeader
		}
		if name == a.leader || n.role == roleLeader || (a.leader == "" && len(traffic) == 0) {
			n.requestShare = 1
		}

		n.allowedCPUs, _ = w.series("sched.cpus").mean(s.Start, s.End)
		n.gcCPUShare = safeDiv(readGCCPU(w).threadTime, w.cpuUsage().threadTime)
		queue, _ := w.runQueueWait()
		n.runQueueWait = queue.threadTime
		for i := range stateMeters {
			n.measurements = append(n.measurements, stateMeters[i].read(w))
		}
		a.nodes[name] = n
	}
	a.observed = nil
	return a
}

// measureSlices measures s as a whole, and in time slices that each have a few requests. A meter that has too few
// samples in a slice has the result for the whole period there.
func (o *Observations) measureSlices(s run.Span) (whole *timeBreakdown, parts []*timeBreakdown) {
	const maxSlices = 60
	whole = o.measureBreakdown(s)
	n := max(min(s.Length()/scanWindow, int64(whole.requestCount())/minMedianOps, maxSlices), 1)
	for k := range n {
		a := o.measureBreakdown(run.Span{Start: s.Start + s.Length()*k/n, End: s.Start + s.Length()*(k+1)/n})
		for name, node := range a.nodes {
			for i, m := range whole.nodes[name].measurements {
				// A partition loses every probe, so a slice has enough of them to show when it began.
				isCut := stateMeters[i].state == run.OnLink && whole.isAtPartition(run.Suspect{Node: name})
				if m.sampled && !isCut {
					node.measurements[i] = m
				}
			}
		}
		parts = append(parts, a)
	}
	return whole, parts
}

// typicalBreakdown returns a baseline in which each measurement is the q-quantile of those in parts, with the given
// node as the leader.
func typicalBreakdown(parts []*timeBreakdown, leader string, q float64) *timeBreakdown {
	var all []*timeBreakdown
	for _, a := range parts {
		all = append(all, a.withLeader(leader))
	}
	// pick returns the breakdown at the quantile of a value. It avoids those in which the value is not known.
	pick := func(q float64, value func(*timeBreakdown) (_ float64, known bool)) *timeBreakdown {
		key := func(a *timeBreakdown) float64 {
			if v, known := value(a); known {
				return v
			}
			return math.Inf(1)
		}
		slices.SortStableFunc(all, func(a, b *timeBreakdown) int { return cmp.Compare(key(a), key(b)) })
		known := sort.Search(len(all), func(i int) bool { return math.IsInf(key(all[i]), 1) })
		return all[int(q*float64(known))]
	}

	base := *pick(0.5, func(a *timeBreakdown) (float64, bool) { return a.host.otherCPUs(), true })
	probe := func(a *timeBreakdown) (float64, bool) { return a.host.fsyncLatency, a.host.fsyncLatency > 0 }
	base.host.fsyncLatency = pick(0.5, probe).host.fsyncLatency
	for c := range base.classes {
		latency := func(a *timeBreakdown) (float64, bool) { return a.classes[c].latency, a.classes[c].count > 0 }
		base.classes[c] = pick(q, latency).classes[c]
	}

	base.nodes = map[string]*nodeBreakdown{}
	for _, name := range base.nodeNames {
		n := *pick(1-q, func(a *timeBreakdown) (float64, bool) { return a.nodes[name].allowedCPUs, true }).nodes[name]
		n.measurements = nil
		for i := range stateMeters {
			wait := func(a *timeBreakdown) (float64, bool) {
				return a.measurementAt(name, i).wait, a.measurementAt(name, i).known
			}
			n.measurements = append(n.measurements, pick(q, wait).measurementAt(name, i))
		}
		base.nodes[name] = &n
	}
	return &base
}

// withLeader returns the breakdown as if the given node had been the leader, by swapping that node's measurements with
// the actual leader's. A leader does work that a follower does not, so a leader must be compared with a leader.
func (a *timeBreakdown) withLeader(leader string) *timeBreakdown {
	if a == nil || leader == a.leader || a.nodes[leader] == nil || a.nodes[a.leader] == nil {
		return a
	}
	out := *a
	out.leader = leader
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
func (p *period) fitsInLatency(ns float64) bool { return ns <= 1.5*p.latency || p.mostlyTimedOut() }

// mostlyTimedOut reports whether most requests failed after a long wait. Their latency is then only a lower bound.
func (p *period) mostlyTimedOut() bool {
	main := p.classes[btoi(p.classes[1].count > 0)]
	return main.failedShare > 0.5 && main.serviceTime > failureLatency
}

// readRequests sets the period's latencies and request rates.
func (p *period) readRequests() {
	for _, op := range p.observed.opsDue(p.Span) {
		c := &p.classes[op.class()]
		c.count++
		c.latency += (float64(op.latency()) - c.latency) / c.count
		c.serviceTime += (op.serviceTime() - c.serviceTime) / c.count
		c.failedShare += (float64(btoi(!op.hasFlag(flagOK))) - c.failedShare) / c.count
	}

	main := p.classes[btoi(p.classes[1].count > 0)]
	p.latency, p.serviceTime = main.latency, main.serviceTime
	p.requestRate = max(p.requestCount()/float64(p.Length()), minRequestRate)
	p.classRequestRate = max(main.count/float64(p.Length()), minRequestRate)
}

func (p *period) requestCount() float64 { return p.classes[0].count + p.classes[1].count }

// meanOverClasses returns the mean over all requests of a time that is given for a read and for a write.
func (p *period) meanOverClasses(ns [2]float64) float64 {
	return safeDiv(ns[0]*p.classes[0].count+ns[1]*p.classes[1].count, p.requestCount())
}

// class returns a baseline's times of the reads (0) or the writes (1), or else of the class that it has. The receiver
// may be nil.
func (a *timeBreakdown) class(class int) classTimes {
	if a == nil {
		return classTimes{}
	}
	if a.classes[class].count == 0 {
		return a.classes[1-class]
	}
	return a.classes[class]
}

// measurementAt returns what stateMeters[i] measured at a node. The receiver may be nil.
func (a *timeBreakdown) measurementAt(node string, i int) measurement {
	if a == nil || a.nodes[node] == nil {
		return measurement{}
	}
	return a.nodes[node].measurements[i]
}
