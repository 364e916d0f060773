package diagnose

// This file holds builders for small inputs whose results can be worked out by hand.

import (
	"reflect"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"brownout/internal/history"
	"brownout/internal/run"
)

// assertEqual compares all fields of two values. It ignores rounding errors, and treats nil and empty as equal.
func assertEqual[T any](t *testing.T, name string, got, want T) {
	t.Helper()
	options := cmp.Options{
		cmp.Exporter(exportAnyType), cmpopts.EquateEmpty(), cmpopts.EquateApprox(1e-12, 1e-15), cmpopts.EquateNaNs(),
	}
	if diff := cmp.Diff(want, got, options); diff != "" {
		t.Errorf("%s (-want +got):\n%s", name, diff)
	}
}

func exportAnyType(reflect.Type) bool { return true }

// Names of entries in stateMeters.
const (
	exitMeter       = "process down"
	stopMeter       = "stopped or frozen"
	quotaMeter      = "CPU throttled"
	reclaimMeter    = "memory pressure"
	runQueueMeter   = "run-queue wait behind other processes"
	gcPauseMeter    = "GC pause time"
	fsyncCallMeter  = "fsync latency"
	fileIOMeter     = "threads blocked in file I/O"
	fileWriteMeter  = "time in file writes" // needs a baseline
	codecStackMeter = "time in codec functions"
	cacheCallMeter  = "cache write latency" // may be a side effect
	lockTimeMeter   = "state lock wait and hold time per batch"
	lockThreadMeter = "threads blocked on locks" // may be a side effect
	peerRTTMeter    = "round-trip time to its peers"
	resendMeter     = "retransmitted segments" // needs a baseline, and may be a side effect
	reconnectMeter  = "new connections to its peers"
	floodMeter      = "traffic of other processes on its links" // loads the host
	linkDownMeter   = "unreachable"
	cpuTimeMeter    = "CPU time per request"
)

func meterIndexByName(name string) int {
	return slices.IndexFunc(stateMeters, func(m stateMeter) bool { return m.name == name })
}

// measurementsByMeter holds measurements, keyed by node name and [stateMeter] name.
type measurementsByMeter map[[2]string]measurement

// waitMeasurement returns a measurement that shows a wait of ns.
func waitMeasurement(ns float64) measurement { return busyMeasurement(ns, 0) }

func busyMeasurement(ns, utilization float64) measurement {
	return measurement{known: true, value: ns, wait: ns, utilization: utilization}
}

// leaderWait returns the measurements of a cluster whose only wait is on n1, and is measured by the named [stateMeter].
func leaderWait(meter string, ns float64) measurementsByMeter {
	return measurementsByMeter{{"n1", meter}: waitMeasurement(ns)}
}

// clusterBreakdown returns the time breakdown of writes from 2 s to 4 s that did not queue in the client. n1 is the
// leader and gets all requests. n2 and n3 are followers.
func clusterBreakdown(latency float64, measured measurementsByMeter) *timeBreakdown {
	a := &timeBreakdown{
		period: period{
			Span: run.Span{Start: 2e9, End: 4e9}, leader: "n1", latency: latency, serviceTime: latency,
			classes: [2]classTimes{1: {count: 100, latency: latency, serviceTime: latency}}, requestRate: 50e-9,
		},
		nodeNames: []string{"n1", "n2", "n3"}, nodes: map[string]*nodeBreakdown{},
	}
	for _, name := range a.nodeNames {
		a.nodes[name] = &nodeBreakdown{role: roleFollower, measurements: make([]measurement, len(stateMeters))}
	}
	a.nodes["n1"].role = roleLeader
	a.nodes["n1"].requestShare = 1
	for at, r := range measured {
		a.nodes[at[0]].measurements[meterIndexByName(at[1])] = r
	}
	return a
}

// findingBetween returns the finding for the period of now. before may be nil.
func findingBetween(before, now *timeBreakdown) *finding {
	return &finding{Span: now.Span, before: before, now: now}
}

// gaugeFrom returns a series with one value every 100 ms.
func gaugeFrom(start int64, values ...float64) *series {
	s := &series{}
	for i, v := range values {
		s.add(start+int64(i)*100e6, v)
	}
	return s
}

// counterBySecond returns a counter that starts at time 0 and grows by the given amounts, one in each second.
func counterBySecond(growth ...float64) *series {
	s := &series{isCounter: true}
	for i := range len(growth) + 1 {
		s.add(int64(i)*1e9, sumOf(growth[:i]))
	}
	return s
}

// constantRateCounter returns a counter that grows at a fixed rate from 0 s to 10 s.
func constantRateCounter(perSecond float64) *series {
	return counterBySecond(slices.Repeat([]float64{perSecond}, 10)...)
}

// downDuring returns the stalls of a cluster in which one node had no process during s.
func downDuring(node string, s run.Span) map[string][]run.StallData {
	return map[string][]run.StallData{node: {{Span: s, Kind: run.NodeDown}}}
}

// timedOp returns a successful operation.
func timedOp(kind history.Kind, due, call, end int64) packedOp {
	var packer opPacker
	return packer.pack(&history.Op{Kind: kind, Outcome: history.OK, Due: due, Call: call, Return: end})
}

// parseWait returns the wait that text describes, in the syntax of [parsePart].
func parseWait(text string) run.RequestWait { return parsePart(0, text).RequestWait }

// requestsFromCaller returns count equal requests to port 80. parts is the breakdown of one request.
func requestsFromCaller(caller string, count int64, parts ...run.RequestPart) run.RequestTotals {
	g := run.RequestTotals{Port: "80", Caller: run.Endpoint{Node: caller}, Count: count, BucketLimitNS: 250e3}
	for _, p := range parts {
		g.Max += p.NS
		p.NS *= count
		g.Parts = append(g.Parts, p)
	}
	g.NS = count * g.Max
	for g.BucketLimitNS <= g.Max {
		g.BucketLimitNS *= 4
	}
	return g
}

// requestsFromClients returns count requests from the clients, each of which spends ms milliseconds in one wait.
func requestsFromClients(count int64, ms float64, wait string) run.RequestTotals {
	return requestsFromCaller(clientEnd, count, parsePart(ms, wait))
}

// requestsByNode holds requests by the node that served them.
type requestsByNode map[string][]run.RequestTotals

// oneSecondOfTraffic returns the traffic of one second in which the given requests were served.
func oneSecondOfTraffic(served requestsByNode) *clusterTraffic {
	t := &clusterTraffic{Span: run.Span{Start: 0, End: 1e9}, nodes: map[string]*nodeTraffic{}}
	for name, groups := range served {
		t.nodes[name] = &nodeTraffic{tracedNS: 1e9, served: slices.Clone(groups)}
	}
	return t
}

// analysisOf follows the clients' requests down the call graph. before may be nil.
func analysisOf(before, now *clusterTraffic) *requestAnalysis {
	now.resolveGuessedWaits()
	if before != nil {
		before.resolveGuessedWaits()
	}
	r := &requestAnalysis{selects: isFromClient, now: now.walkCallGraph(nodeLoads(now, before), isFromClient)}
	r.latency[0] = r.now.latency
	if before != nil {
		r.before = before.walkCallGraph(r.now.loads, isFromClient)
		r.latency[1] = r.before.latency
	}
	r.delays = r.now.delaysComparedWith(r.before)
	return r
}

// timeBySite holds the mean time of a client's request at each site, in ns.
type timeBySite map[delaySite]float64

func timeBySiteOf(d *callGraphWalk) timeBySite {
	out := timeBySite{}
	for at, c := range d.delays {
		out[at] = c.ns
	}
	return out
}
