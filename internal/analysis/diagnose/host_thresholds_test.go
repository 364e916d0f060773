package diagnose

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"brownout/internal/run"
)

// exactHostFinding returns a finding in which the nodes serve one request per millisecond. The host's share of the
// slowdown is then the added run-queue wait divided by the added latency in ms. A millisecond is taken as 2^20 ns, so
// that a value can be exactly at a threshold.
func exactHostFinding(before, now hostState) *finding {
	breakdown := func(h hostState) *timeBreakdown {
		a := h.breakdown()
		a.requestRate = 1.0 / (1 << 20)
		a.serviceTime = h.latencyMS * (1 << 20)
		return a
	}
	return findingBetween(breakdown(before), breakdown(now))
}

// risenSuspect returns a likely suspect on n1 whose measurement rose by the given factor.
func risenSuspect(culprit string, growth float64) run.Suspect {
	return run.Suspect{
		Culprit: culprit, Node: "n1", Confidence: confidenceLikely, Share: new(0.25), Evidence: []string{"it rose"},
		Signals: []run.Signal{{Before: 1, Now: growth}},
	}
}

// States of a host whose nodes use half a CPU. On the crowded host, their work takes four times as long.
var (
	idleHostState    = hostState{latencyMS: 2, nodeCPUs: 0.5, probeMS: 1}
	busyHostState    = hostState{latencyMS: 2, others: 1, nodeCPUs: 0.5, probeMS: 1}
	crowdedHostState = hostState{latencyMS: 5, others: 1, nodeCPUs: 0.5, runQueueWait: 1.5}
)

func (h hostState) withLatency(ms float64) hostState {
	h.latencyMS = ms
	return h
}

func TestHostUsageSumsCPUUseWaitsAndWritesOfAllNodes(t *testing.T) {
	node := func(scale float64) nodeMetrics {
		return nodeMetrics{
			"cgroup.cpu_ns": constantRateCounter(scale * 1e8), "sched.wait_ns": constantRateCounter(scale * 2e8),
			"io.wchar_bytes": constantRateCounter(scale * 1e6),
		}
	}
	o := &Observations{nodes: map[string]nodeMetrics{
		"n1": node(1), "n2": node(2),
		hostNode: {
			// The number of CPUs is sampled just before and just after the period.
			"host.cpus":     {times: []int64{1.75e9, 4.25e9}, values: []float64{2, 6}},
			"host.steal_ns": constantRateCounter(5e8),
		},
	}}
	assertEqual(t, "usage", o.measureBreakdown(secs(2, 4), 1, "n1").host,
		hostUsage{cpus: 4, stolenCPUs: 0.5, nodeCPUs: 0.3, runQueueWait: 0.6, writeRate: 3e-3})
}

func TestCPUStretchCombinesRunQueueWaitAndSteal(t *testing.T) {
	for want, h := range map[float64]hostUsage{
		1:  {},
		3:  {cpus: 2, nodeCPUs: 0.5, runQueueWait: 1},
		6:  {cpus: 2, stolenCPUs: 1, nodeCPUs: 0.5, runQueueWait: 1},
		10: {cpus: 2, stolenCPUs: 2},
	} {
		assertEqual(t, fmt.Sprintf("%+v", h), h.cpuStretch(), want)
	}
}

func TestHostIsBusyFromHalfOfItsCPUsOrFivePercentSteal(t *testing.T) {
	for h, want := range map[hostState]bool{
		{others: 1}: true, {others: 0.99}: false, {stolen: 0.1}: true, {stolen: 0.09}: false,
	} {
		assertEqual(t, fmt.Sprintf("%+v", h), exactHostFinding(idleHostState, h).hostWasBusy(), want)
	}
	f := exactHostFinding(idleHostState, busyHostState)
	f.now.host.cpus = 0
	assertEqual(t, "the number of CPUs is unknown", f.hostWasBusy(), false)
}

func TestNodesUseMoreCPUOnlyAboveHalfAsMuchAgainAndAMargin(t *testing.T) {
	for cpus, want := range map[[2]float64]bool{{0, 0.02}: false, {0, 0.03}: true, {1, 1.51}: false, {1, 1.53}: true} {
		f := exactHostFinding(hostState{nodeCPUs: cpus[0]}, hostState{nodeCPUs: cpus[1]})
		assertEqual(t, fmt.Sprint(cpus), f.nodesUsedMoreCPU(), want)
	}
}

func TestHostShareIsAddedCPUWaitOverAddedServiceTime(t *testing.T) {
	before := hostState{latencyMS: 2, nodeCPUs: 0.5, runQueueWait: 0.5}
	f := exactHostFinding(before, crowdedHostState.withLatency(6))
	assertEqual(t, "share", f.hostShare(), 0.25)
	assertEqual(t, "growth of the stretch", f.stretchGrowth(), 2)
	assertEqual(t, "share without added service time",
		exactHostFinding(before, crowdedHostState.withLatency(2)).hostShare(), (1<<20)/minAddedWait)
}

func TestCPUIsLostToHostOnlyIfOthersCompeteAndWaitExplainsEnough(t *testing.T) {
	state := func(others, stolen, wait float64) hostState {
		return hostState{latencyMS: 2.25, others: others, stolen: stolen, nodeCPUs: 0.5, runQueueWait: wait}
	}
	for _, tt := range []struct {
		name        string
		before, now hostState
		want        bool
	}{
		{"the host was busy before too", busyHostState, state(1, 0, 0.25), true},
		{"the work takes a little longer", busyHostState, state(1, 0, 0.24), false},
		{"others begin to compete", idleHostState, state(0.2, 0, 0.25), true},
		{"others use little", idleHostState, state(0.19, 0, 0.25), false},
		{"others use as much as before", state(0.5, 0, 0), state(0.5, 0, 0.25), false},
		{"steal rises by 5 %", idleHostState, state(0, 0.1, 0.125), true},
		{"steal rises by less", state(0, 0.02, 0), state(0, 0.1, 0.125), false},
		{"the nodes use more CPU", hostState{latencyMS: 2, nodeCPUs: 0.25}, crowdedHostState, false},
		{"the wait explains 15 %", idleHostState, crowdedHostState.withLatency(12), true},
		{"the wait explains less", idleHostState, crowdedHostState.withLatency(12.5), false},
	} {
		assertEqual(t, tt.name, exactHostFinding(tt.before, tt.now).lostCPUToHost(), tt.want)
	}
}

func TestSignalGrowthIsLargestRatioOfMeasurementsAboveZero(t *testing.T) {
	s := run.Suspect{Signals: []run.Signal{{Before: 2, Now: 4}, {Before: 2, Now: 10}, {}, {Before: 2, Now: 6}}}
	assertEqual(t, "several measurements", signalGrowth(s), 5)
	assertEqual(t, "a new measurement", math.IsInf(signalGrowth(run.Suspect{Signals: []run.Signal{{Now: 1}}}), 1), true)
}

func TestSignalIsWeakIfHostCanExplainItsRiseOrTheWholeSlowdown(t *testing.T) {
	stretched := func(factor, latencyMS float64) hostState {
		return hostState{latencyMS: latencyMS, nodeCPUs: 0.5, runQueueWait: (factor - 1) / 2}
	}
	for _, tt := range []struct {
		name   string
		now    hostState
		growth float64
		want   bool
	}{
		{"less than tripled", stretched(1, 10), 2.9, true},
		{"tripled", stretched(1, 10), 3, false},
		{"less than twice the stretch", stretched(4, 10), 7.9, true},
		{"twice the stretch", stretched(4, 10), 8, false},
		{"a threefold stretch explains everything", stretched(3, 3), 50, true},
		{"a threefold stretch explains most", stretched(3, 3.25), 50, false},
		{"a smaller stretch explains everything", stretched(2.5, 2.5), 50, false},
	} {
		f := exactHostFinding(idleHostState, tt.now)
		assertEqual(t, tt.name, f.hasWeakSignal(risenSuspect(run.CulpritGC, tt.growth)), tt.want)
	}
}

func TestSuspectIsOnlyNoiseIfHostIsBusyAndLittleChanged(t *testing.T) {
	for _, tt := range []struct {
		name   string
		now    hostState
		growth float64
		want   bool
	}{
		{"little changed", busyHostState.withLatency(2.9), 2.9, true},
		{"an idle host", idleHostState, 2, false},
		{"the nodes use more CPU", hostState{latencyMS: 2, others: 1, nodeCPUs: 1}, 2, false},
		{"the measurement tripled", busyHostState, 3, false},
		{"the latency rose by half", busyHostState.withLatency(3), 2, false},
	} {
		f := exactHostFinding(idleHostState, tt.now)
		assertEqual(t, tt.name, f.isOnlyNoise(risenSuspect(run.CulpritGC, tt.growth)), tt.want)
	}
}

func TestHostDiskIsSlowLikeSuspectIfProbeRoseHalfAsMuchWithoutMoreWrites(t *testing.T) {
	for _, tt := range []struct {
		name                                  string
		probeMS, growth, writesBefore, writes float64
		want                                  bool
	}{
		{"the probe rose by half", 3, 2, 0, 0, true},
		{"the probe rose by less", 2.9, 2, 0, 0, false},
		{"half as much as the suspect", 10, 10, 0, 0, true},
		{"less than half as much", 9.9, 10, 0, 0, false},
		{"1 MB/s of new writes", 10, 10, 0, 1e-3, true},
		{"2 MB/s of new writes", 10, 10, 0, 2e-3, false},
		{"half as many writes again", 10, 10, 0.1, 0.15, true},
		{"more writes", 10, 10, 0.1, 0.16, false},
	} {
		f := exactHostFinding(hostState{probeMS: 2, writeRate: tt.writesBefore},
			hostState{probeMS: tt.probeMS, writeRate: tt.writes})
		assertEqual(t, tt.name, f.hostDiskSlowedLike(risenSuspect(run.CulpritDisk, tt.growth)), tt.want)
	}
}

func TestNetworkSuspectIsNotNoiseProneIfLinkDelayRose(t *testing.T) {
	network := risenSuspect(run.CulpritNetwork, 2)
	for _, tt := range []struct {
		name    string
		suspect run.Suspect
		waits   measurementsByMeter
		want    bool
	}{
		{"a slower link", network, leaderWait(peerRTTMeter, minAddedWait), false},
		{"a slightly slower link", network, leaderWait(peerRTTMeter, minAddedWait-1), true},
		{"a slower disk", network, leaderWait(fsyncCallMeter, 5e6), true},
		{"GC while a link is slower", risenSuspect(run.CulpritGC, 2), leaderWait(peerRTTMeter, 5e6), true},
		{"GC without measurements", run.Suspect{Culprit: run.CulpritGC}, nil, false},
		{"a crash", risenSuspect(run.CulpritDown, 2), nil, false},
	} {
		f := findingBetween(clusterBreakdown(1e6, leaderWait(peerRTTMeter, 0)), clusterBreakdown(6e6, tt.waits))
		assertEqual(t, tt.name, f.isNoiseProne(tt.suspect), tt.want)
	}
}

func TestHostReplacesOrWeakensOnlySuspectsThatItCanExplain(t *testing.T) {
	type suspects = []run.Suspect
	shared := func(culprit string) run.Suspect {
		s := risenSuspect(culprit, 50)
		s.Shared = true
		return s
	}
	cpu := risenSuspect(run.CulpritCPU, 50)
	weakGC := risenSuspect(run.CulpritGC, 2)
	clearGC := risenSuspect(run.CulpritGC, 50)
	crash := risenSuspect(run.CulpritDown, 1)
	moreCalls := weakGC
	moreCalls.Grew = run.FactorCount
	const hostCPU = "cpu on the host 0.6 0.25"
	const gc = "gc on n1 0.9 0.25"
	for _, tt := range []struct {
		name     string
		now      hostState
		suspects suspects
		want     string
	}{
		{"the nodes' CPU use is unknown", hostState{latencyMS: 2, others: 1}, suspects{weakGC}, gc},
		{"a crash comes first", crowdedHostState, suspects{crash, weakGC}, "down on n1 0.9 0.25, " + gc},
		{"a crash comes second", crowdedHostState, suspects{weakGC, crash}, hostCPU + ", down on n1 0.9 0.25"},
		{"a node makes more calls", crowdedHostState, suspects{moreCalls}, gc},
		{"all disks are slow", idleHostState, suspects{shared(run.CulpritDisk)}, "disk on the host 0.6 0.25"},
		{"all nodes wait for a CPU", idleHostState, suspects{shared(run.CulpritCPU)}, hostCPU},
		{"one node computes more", idleHostState, suspects{cpu}, "cpu on n1 0.9 0.25"},
		{"GC while the host's disk is slow", hostState{latencyMS: 5, nodeCPUs: 0.5, probeMS: 8}, suspects{weakGC}, gc},
		{"two effects come first", crowdedHostState, suspects{weakGC, cpu}, "cpu on the host 0.6 0.5"},
		{"two effects come later", crowdedHostState, suspects{clearGC, weakGC, cpu}, gc + ", cpu on the host 0.6 0.5"},
		{"a clear rise with little impact", busyHostState.withLatency(2.9), suspects{clearGC}, "gc on n1 0.4 0.25"},
		{"a clear rise with more impact", busyHostState.withLatency(3), suspects{clearGC}, gc},
	} {
		var got []string
		for _, s := range exactHostFinding(idleHostState, tt.now).attributeToHost(tt.suspects) {
			got = append(got, fmt.Sprint(describeSuspect(s), " ", s.Confidence, " ", *s.Share))
		}
		assertEqual(t, tt.name, strings.Join(got, ", "), tt.want)
	}
}

func TestWeakSuspectOnBusyHostMentionsTheHostInItsEvidence(t *testing.T) {
	f := exactHostFinding(idleHostState, busyHostState.withLatency(10))
	assertEqual(t, "evidence", f.attributeToHost([]run.Suspect{risenSuspect(run.CulpritGC, 2)})[0].Evidence,
		[]string{"it rose", "the host may be the cause instead: other programs used 1.00 CPUs (baseline 0.00)"})
}

func TestCrowdedHostIsNotBlamedForFailingRequests(t *testing.T) {
	f := exactHostFinding(idleHostState, crowdedHostState)
	f.failing = true
	assertEqual(t, "suspects", f.attributeToHost(nil), nil)
}

func TestNewHostSuspectIsOnTheLeaderOrElseOnTheFirstNode(t *testing.T) {
	f := exactHostFinding(idleHostState, crowdedHostState)
	f.now.leader = "n2"
	f.now.nodes["n1"].role = roleFollower
	f.now.nodes["n2"].role = roleLeader
	assertEqual(t, "with a leader", f.newHostSuspect(),
		run.Suspect{Node: "n2", Role: roleLeader, Onset: 2e9, End: 4e9, Share: new(0.5)})
	f = exactHostFinding(idleHostState, crowdedHostState.withLatency(3))
	f.now.leader = ""
	f.now.nodes["n1"].role = "cache"
	assertEqual(t, "without a leader, and with more wait than added latency", f.newHostSuspect(),
		run.Suspect{Node: "n1", Role: "cache", Onset: 2e9, End: 4e9, Share: new(1.0)})
}

func TestHostDiskSuspectGetsProbeEvidenceUnlessAlreadyShared(t *testing.T) {
	f := exactHostFinding(idleHostState, hostState{probeMS: 8})
	want := run.Suspect{
		Shared: true, Confidence: confidencePossible, Command: "pidstat -d 1; iostat -x 1",
		Remedy:   "find what else uses the host's disk, and move it away or give the nodes a disk of their own",
		Evidence: []string{"it rose", "the fsync latency of a probe on the host's disk rose too: 1ms → 8ms"},
	}
	s := run.Suspect{Confidence: confidenceLikely, Evidence: []string{"it rose"}}
	assertEqual(t, "a suspect on one node", f.withHostDiskEvidence(s), want)
	s.Shared = true
	want.Evidence = s.Evidence
	assertEqual(t, "a shared suspect", f.withHostDiskEvidence(s), want)
}

func TestHostCPUSuspectKeepsOnlyCPUEvidenceAndHasItsOwnRemedyForSteal(t *testing.T) {
	before := hostState{latencyMS: 2, others: 0.5, nodeCPUs: 0.5}
	now := hostState{latencyMS: 50, others: 1, nodeCPUs: 0.5, runQueueWait: 0.25}
	s := risenSuspect(run.CulpritGC, 2)
	want := run.Suspect{
		Culprit: run.CulpritCPU, Node: "n1", Shared: true, Confidence: confidenceDoubtful, Share: s.Share,
		Evidence: []string{
			"other programs used 1.00 CPUs (baseline 0.50), and the nodes' CPU work took 1.5 times as long",
		},
		Signals: []run.Signal{{
			Name: "CPUs used by other programs", Node: hostNode, Unit: "count", Why: "they compete with the nodes",
			Before: 0.5, Now: 1,
		}},
		Remedy: hostCPURemedy, Command: hostCPUCommand,
	}
	assertEqual(t, "GC", exactHostFinding(before, now).withHostCPUEvidence(s), want)

	s.Culprit = run.CulpritCPU
	now = hostState{latencyMS: 50, others: 1, stolen: 0.1, nodeCPUs: 0.5}
	want.Evidence = []string{
		"other programs used 1.00 CPUs (baseline 0.50), CPU steal took 5 % (baseline 0 %)", "it rose",
	}
	want.Signals = append(want.Signals, run.Signal{
		Name: "CPU steal", Node: hostNode, Unit: "share", Why: "the hypervisor ran other virtual machines", Now: 0.05,
	}, s.Signals[0])
	want.Remedy = "move to a virtual machine with dedicated CPUs, and keep other programs off it"
	want.Command = "mpstat 1"
	assertEqual(t, "CPU with steal", exactHostFinding(before, now).withHostCPUEvidence(s), want)
}

func TestCPUSuspectWithoutBaselineIsTheHostsIfSharedOrCrowdedOut(t *testing.T) {
	crowded := hostState{others: 1, nodeCPUs: 0.125, runQueueWait: 0.125}
	confined := crowded
	confined.allowedCPUs = 1
	cpu := run.Suspect{Culprit: run.CulpritCPU, Evidence: []string{"it waited"}}
	shared := cpu
	shared.Shared = true
	for _, tt := range []struct {
		name    string
		host    hostState
		suspect run.Suspect
		isHosts bool
	}{
		{"the nodes wait as long as they run", crowded, cpu, true},
		{"the nodes wait less", hostState{others: 1, nodeCPUs: 0.125, runQueueWait: 0.12}, cpu, false},
		{"the host is not busy", hostState{others: 0.9, nodeCPUs: 0.125, runQueueWait: 1}, cpu, false},
		{"the nodes use a quarter as much", hostState{others: 1, nodeCPUs: 0.25, runQueueWait: 1}, cpu, false},
		{"one node is confined", confined, cpu, false},
		{"all nodes wait alike", hostState{others: 1, nodeCPUs: 1}, shared, true},
		{"a disk suspect", crowded, run.Suspect{Culprit: run.CulpritDisk}, false},
	} {
		want := tt.suspect
		if tt.isHosts {
			want = run.Suspect{
				Culprit: run.CulpritCPU, Shared: true, Remedy: hostCPURemedy, Command: hostCPUCommand,
				Evidence: []string{"other programs used 1.00 CPUs", "it waited"},
			}
		}
		got := findingBetween(nil, tt.host.breakdown()).attributeToHost([]run.Suspect{tt.suspect})
		assertEqual(t, tt.name, got, []run.Suspect{want})
	}
}

func TestSumOfSharesIsAtMostOneAndIgnoresUnknownShares(t *testing.T) {
	assertEqual(t, "above 1", addShares(new(0.75), new(0.5)), new(1.0))
	assertEqual(t, "the first is unknown", addShares(nil, new(0.5)), nil)
	assertEqual(t, "the second is unknown", addShares(new(0.75), nil), new(0.75))
}

func TestWaitForHostCPUsNeedsRunnableStateAndBaseline(t *testing.T) {
	f := exactHostFinding(idleHostState, busyHostState)
	runnable := siteDelay{delaySite: delaySite{state: run.Runnable}}
	assertEqual(t, "runnable", f.isWaitForHostCPUs(runnable), true)
	assertEqual(t, "disk", f.isWaitForHostCPUs(siteDelay{delaySite: delaySite{state: run.InDisk}}), false)
	f.before = nil
	assertEqual(t, "no baseline", f.isWaitForHostCPUs(runnable), false)
}

func TestHostSlowdownRanksBySeverityUnlessItIsMild(t *testing.T) {
	host := []run.Suspect{{Shared: true}}
	for name, f := range map[string]*finding{
		"the latency rose by half": findingSpec{before: 2e6, now: 3e6}.build(),
		"requests fail":            findingSpec{before: 2e6, now: 2e6, failing: true}.build(),
		"no baseline":              findingSpec{now: 2e6}.build(),
	} {
		assertEqual(t, name, f.rank(host), f.severity())
	}
}
