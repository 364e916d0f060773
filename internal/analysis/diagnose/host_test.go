package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/run"
)

// A hostState describes a host of two CPUs whose nodes serve 100 requests a second.
type hostState struct {
	latencyMS, others, stolen, nodeCPUs, runQueueWait float64
	probeMS, writeRate, allowedCPUs                   float64
}

func (h hostState) breakdown() *timeBreakdown {
	a := clusterBreakdown(h.latencyMS*1e6, nil)
	a.requestRate = 100e-9
	a.otherProcessCPUs = h.others
	a.hostFsyncLatency = h.probeMS * 1e6
	a.host = hostUsage{
		cpus: 2, stolenCPUs: h.stolen, nodeCPUs: h.nodeCPUs, runQueueWait: h.runQueueWait, writeRate: h.writeRate,
	}
	for _, n := range a.nodes {
		n.allowedCPUs = 2
	}
	if h.allowedCPUs > 0 {
		a.nodes["n1"].allowedCPUs = h.allowedCPUs
	}
	return a
}

func TestSlowdownIsAttributedToHostUnlessNodeHasClearEvidence(t *testing.T) {
	// suspect returns a suspect on n1 whose measurement rose by the given factor.
	suspect := func(culprit string, growth float64) []run.Suspect {
		return []run.Suspect{{
			Culprit: culprit, Node: "n1", Confidence: confidenceLikely, Share: new(0.4), Evidence: []string{"it rose"},
			Signals: []run.Signal{{Before: 1, Now: growth}},
		}}
	}
	idle := hostState{latencyMS: 2, nodeCPUs: 0.1, probeMS: 1}
	busy := hostState{latencyMS: 2, others: 1.8, nodeCPUs: 0.1, probeMS: 1}
	slower := func(h hostState, latencyMS float64) hostState {
		h.latencyMS = latencyMS
		return h
	}
	burners := hostState{latencyMS: 10, others: 1.8, nodeCPUs: 0.1, runQueueWait: 0.3}
	pinned := burners
	pinned.allowedCPUs = 1
	steal := hostState{latencyMS: 4, stolen: 0.8, nodeCPUs: 0.1}
	ownWork := hostState{latencyMS: 40, others: 1.3, nodeCPUs: 0.6, runQueueWait: 0.8}
	slowDisk := hostState{latencyMS: 10, nodeCPUs: 0.1, probeMS: 8}
	ownWrites := slowDisk
	ownWrites.writeRate = 0.05
	const hostCPU = "cpu on the host 0.6"
	for _, tt := range []struct {
		name        string
		before, now hostState
		suspects    []run.Suspect
		want        string
	}{
		{"other programs take the CPUs", idle, burners, suspect(run.CulpritCPU, 50), hostCPU},
		{"a lock is held by a preempted thread", idle, burners, suspect(run.CulpritLocks, 5), hostCPU},
		{
			"two effects of other programs", idle, burners,
			append(suspect(run.CulpritGC, 4), suspect(run.CulpritCPU, 50)...), hostCPU,
		},
		{"no metric of a node rose", idle, burners, nil, hostCPU},
		{"CPU steal", idle, steal, suspect(run.CulpritGC, 2), hostCPU},
		{"a far slower disk while others compete", idle, burners, suspect(run.CulpritDisk, 30), "disk on n1 0.9"},
		{"a crash while others compete", idle, burners, suspect(run.CulpritDown, 1), "down on n1 0.9"},
		{"others compete for the CPU of one node", idle, pinned, suspect(run.CulpritCPU, 50), "cpu on n1 0.9"},
		{"the node computes more on a busy host", busy, ownWork, suspect(run.CulpritCPU, 50), "cpu on n1 0.9"},
		{"a small change on a busy host", busy, slower(busy, 2.6), suspect(run.CulpritGC, 2), "cpu on the host 0.4"},
		{"a small change on an idle host", idle, slower(idle, 2.6), suspect(run.CulpritGC, 2), "gc on n1 0.9"},
		{"weak evidence on a busy host", busy, slower(busy, 10), suspect(run.CulpritGC, 2), "gc on n1 0.4"},
		{"clear evidence on a busy host", busy, slower(busy, 10), suspect(run.CulpritGC, 9), "gc on n1 0.9"},
		{"no evidence on a busy host", busy, slower(busy, 10), nil, ""},
		{"the host's disk is slow", idle, slowDisk, suspect(run.CulpritDisk, 10), "disk on the host 0.6"},
		{"the node's writes slow the host's disk", idle, ownWrites, suspect(run.CulpritDisk, 10), "disk on n1 0.9"},
	} {
		var got []string
		for _, s := range findingBetween(tt.before.breakdown(), tt.now.breakdown()).attributeToHost(tt.suspects) {
			got = append(got, fmt.Sprint(describeSuspect(s), " ", s.Confidence))
			assertEqual(t, tt.name+": node", s.Node, "n1")
		}
		assertEqual(t, tt.name, strings.Join(got, ", "), tt.want)
	}
}

func TestHostCPUEvidenceNamesOtherProgramsAndSteal(t *testing.T) {
	before := hostState{others: 0.1, nodeCPUs: 0.1}
	now := hostState{others: 1.2, stolen: 0.4, nodeCPUs: 0.1, runQueueWait: 0.3}
	assertEqual(t, "evidence", findingBetween(before.breakdown(), now.breakdown()).hostCPUText(),
		"other programs used 1.20 CPUs (baseline 0.10), CPU steal took 20 % (baseline 0 %), "+
			"and the nodes' CPU work took 5 times as long")
}

func TestCPUBottleneckWithoutBaselineIsTheHostsIfLightlyLoadedNodesWait(t *testing.T) {
	for _, tt := range []struct {
		host hostState
		want string
	}{
		{hostState{others: 1.8, nodeCPUs: 0.1, runQueueWait: 0.3}, "cpu on the host: other programs used 1.80 CPUs"},
		{hostState{others: 1.8, nodeCPUs: 0.1}, "cpu on n1: it computed"},
		{hostState{others: 1.2, nodeCPUs: 0.8, runQueueWait: 1}, "cpu on n1: it computed"},
	} {
		suspects := []run.Suspect{{Culprit: run.CulpritCPU, Node: "n1", Evidence: []string{"it computed"}}}
		s := findingBetween(nil, tt.host.breakdown()).attributeToHost(suspects)[0]
		assertEqual(t, "headline", describeSuspect(s)+": "+firstEvidence(s), tt.want)
	}
}

func TestTracedWaitForACPUIsTheHostsOnlyIfOtherProgramsKeptItBusy(t *testing.T) {
	idle := hostState{latencyMS: 2, nodeCPUs: 0.1}
	for _, tt := range []struct {
		name string
		now  hostState
		want bool
	}{
		{"other programs", hostState{latencyMS: 3, others: 1, nodeCPUs: 0.1}, true},
		{"an idle host", hostState{latencyMS: 3, nodeCPUs: 0.1}, false},
		{"the nodes compute more", hostState{latencyMS: 3, others: 1, nodeCPUs: 0.9}, false},
		{"one node is confined", hostState{latencyMS: 3, others: 1, nodeCPUs: 0.1, allowedCPUs: 1}, false},
	} {
		f := findingBetween(idle.breakdown(), tt.now.breakdown())
		f.requests = analysisOf(nil, eightRequests(parsePart(3, "runnable")))
		assertEqual(t, tt.name, f.suspectsFromRequests()[0].Shared, tt.want)
	}
}

func TestMildSlowdownByTheHostRanksBelowASlowNodeWithoutClientImpact(t *testing.T) {
	slowdown := func(latencyMS, impactFactor float64) *finding {
		f := findingBetween(hostState{latencyMS: 2}.breakdown(), hostState{latencyMS: latencyMS}.breakdown())
		f.impactFactor = impactFactor
		return f
	}
	host := []run.Suspect{{Shared: true}}
	hidden := slowdown(2, 1).rank([]run.Suspect{{}})
	assertEqual(t, "mild", slowdown(2.5, 2).rank(host) < hidden, true)
	assertEqual(t, "strong", slowdown(8, 4).rank(host) < hidden, false)
	assertEqual(t, "mild, by a node", slowdown(2.5, 2).rank([]run.Suspect{{}}) < hidden, false)
}

func TestHostReplacesATracedCauseOnlyIfRequestsWaitedForACPU(t *testing.T) {
	stolen := crowdedHostState
	stolen.stolen = 0.2
	for _, tt := range []struct {
		name       string
		now        hostState
		runnableMS float64 // of 10 ms
		want       string
	}{
		{"requests waited for a CPU", crowdedHostState, 1.5, "cpu on the host 0.6"},
		{"requests hardly waited for a CPU", crowdedHostState, 1.4, "gc on n1 0.4"},
		{"requests cannot show CPU steal", stolen, 0, "cpu on the host 0.6"},
	} {
		f := exactHostFinding(idleHostState, tt.now)
		f.requests = tenMillisecondsAdded(
			delayAt(run.InGC, "n1", "", 8e6), delayAt(run.Runnable, "n1", "", tt.runnableMS*1e6))
		s := f.attributeToHost([]run.Suspect{risenSuspect(run.CulpritGC, 2)})[0]
		assertEqual(t, tt.name, fmt.Sprint(describeSuspect(s), " ", s.Confidence), tt.want)
	}
}
