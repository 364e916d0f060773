package diagnose

import (
	"cmp"

	"brownout/internal/run"
)

// Names of the meters that a [findingSpec] uses.
const (
	fsyncMeter = "fsync latency"
	lockMeter  = "state lock wait and hold time per batch"
	cpuMeter   = "CPU time per request"
	linkMeter  = "round-trip time to its peers"
)

// A waitSpec is a wait that one [stateMeter] measures at one node, or at every node if node is empty.
type waitSpec struct {
	node, meter     string
	ns, utilization float64
}

func waitAt(node, meter string, ns float64) []waitSpec {
	return []waitSpec{{node, meter, ns, 0}}
}

// buildBreakdown returns a time breakdown of the leader n1, which serves all requests, and the followers n2 and n3.
// Only the given waits are known.
func buildBreakdown(latency float64, waits ...waitSpec) *timeBreakdown {
	a := &timeBreakdown{
		period: period{leader: "n1", latency: latency}, meanLatency: latency,
		nodeNames: scriptedNodes, nodes: map[string]*nodeBreakdown{},
	}
	for _, name := range scriptedNodes {
		n := &nodeBreakdown{role: roleFollower, allowedCPUs: 4, measurements: make([]measurement, len(stateMeters))}
		for _, w := range waits {
			if w.node == name || w.node == "" {
				n.measurements[meterIndexByName(w.meter)] = measurement{
					known: true, value: w.ns, wait: w.ns, utilization: w.utilization,
				}
			}
		}
		a.nodes[name] = n
	}
	a.nodes["n1"].role = roleLeader
	a.nodes["n1"].requestShare = 1
	return a
}

// A findingSpec holds the values from which a test builds a [finding]. Its period starts at 10 s.
type findingSpec struct {
	seconds              float64 // length of the period; 4 if 0
	before, now          float64 // mean latency in ns; there is no baseline if before is 0
	baselineWaits, waits []waitSpec
	episodes             []waitEpisode
	cpuLimitedNode       string    // a node that may use only one CPU in the period
	tracedState          run.State // if set, traced requests show all added latency in this state at n1
	severe               bool
	failing              bool
	noImpact             bool
}

func (s findingSpec) build() *finding {
	period := secs(10, 10+cmp.Or(s.seconds, 4))
	f := &finding{
		slowdownCandidate: &slowdownCandidate{Span: period, episodes: s.episodes, severe: s.severe},
		now:               buildBreakdown(s.now, s.waits...), failing: s.failing, impactFactor: 1,
		impact: []run.Felt{{What: "p50(put)", Before: s.before, Now: s.now, Unit: "ns"}},
	}
	f.now.otherProcessCPUs = 1 // without competing processes, a run-queue wait would be ignored
	if s.cpuLimitedNode != "" {
		f.now.nodes[s.cpuLimitedNode].allowedCPUs = 1
	}
	if s.before > 0 {
		f.before = buildBreakdown(s.before, s.baselineWaits...)
		f.baselines = []run.Span{secs(0, 9)}
		f.followerWait = f.slowFollowerWait()
	}
	if !s.noImpact {
		f.impactFactor = 2
	}
	if s.tracedState != "" {
		walk := (&clusterTraffic{}).walkCallGraph(nil, isFromClient)
		cost := siteDelay{
			delaySite: delaySite{state: s.tracedState, node: "n1"}, ns: s.now - s.before,
			waits: []measuredWait{{}}, callPath: []string{clientEnd, "n1"},
		}
		f.requests = &requestAnalysis{
			now: walk, before: walk, latency: [2]float64{s.now, s.before}, delays: []siteDelay{cost},
		}
	}
	return f
}

// raisedDuring returns a single episode in which a node's wait in the given state was longer than usual during s.
func raisedDuring(state run.State, node string, s run.Span) []waitEpisode {
	return []waitEpisode{{cause: cause{state, node}, Span: s}}
}

// raisedForEntireRun returns a list of one episode, which covers the period of any [findingSpec].
func raisedForEntireRun(state run.State, node string) []waitEpisode {
	return raisedDuring(state, node, entireRun)
}
