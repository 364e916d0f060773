package diagnose

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

func TestTinyMemoryStallDoesNotCountAsKernelMemoryReclaim(t *testing.T) {
	for _, tt := range []struct {
		name string
		wait stateWait
		want bool
	}{
		{"stalled 1 % of the time", stateWait{state: run.OnMemory, utilization: 0.01}, true},
		{"stalled at the limit", stateWait{state: run.OnMemory, utilization: minStallShare}, false},
		{"a busy disk", stateWait{state: run.InDisk, utilization: 1}, false},
	} {
		assertEqual(t, tt.name, tt.wait.isReclaim(), tt.want)
	}
}

func TestDirectlyMeasuredDelayIsNotDismissedAsASideEffect(t *testing.T) {
	assertEqual(t, "seen indirectly", stateWait{seenIndirectly: true}.mayBeSideEffect(), true)
	assertEqual(t, "seen both ways", stateWait{seenIndirectly: true, seenDirectly: true}.mayBeSideEffect(), false)
	assertEqual(t, "too small to be seen", stateWait{}.mayBeSideEffect(), false)
}

// Throttling also lengthens the measured fsyncs. That overlap is subtracted only if there is a baseline.
func TestThrottlingDuringFsyncIsNotAlsoCountedAsDiskDelay(t *testing.T) {
	a := clusterBreakdown(100e6, measurementsByMeter{
		{"n1", quotaMeter}:     waitMeasurement(8e6),
		{"n1", fsyncCallMeter}: waitMeasurement(10e6),
		{"n1", cpuTimeMeter}:   waitMeasurement(3e6),
	})
	throttled := stateWait{
		state: run.Throttled, node: "n1", rawWait: 8e6, ns: 8e6, seenDirectly: true, cannotBeNoise: true,
	}
	assertEqual(t, "without a baseline", a.addedWaits(nil), []stateWait{
		{state: run.InDisk, node: "n1", rawWait: 10e6, ns: 10e6, seenDirectly: true},
		throttled,
		{state: run.OnCPU, node: "n1", rawWait: 3e6, ns: 3e6, seenDirectly: true},
	})
	// Half of the throttled time is subtracted from the disk wait. Half of the disk wait is subtracted from the CPU
	// time, which leaves none.
	assertEqual(t, "with a baseline", a.addedWaits(clusterBreakdown(1e6, nil)), []stateWait{
		throttled,
		{state: run.InDisk, node: "n1", rawWait: 6e6, ns: 6e6, seenDirectly: true},
	})
}

func TestResourceThatNoRequestWaitedForIsNotBlamed(t *testing.T) {
	// If the run queue, which has no wait, were kept, the node with fewer CPUs would be blamed for the shared disk.
	a := clusterBreakdown(10e6, measurementsByMeter{
		{"n1", fsyncCallMeter}: waitMeasurement(4e6),
		{"n2", fsyncCallMeter}: waitMeasurement(4e6),
		{"n3", fsyncCallMeter}: waitMeasurement(4e6),
	})
	allowCPUs(a, 4, 4, 1)
	assertEqual(t, "a shared disk", a.addedWaits(clusterBreakdown(1e6, nil)), []stateWait{
		{
			state: run.InDisk, node: "n1", rawWait: 4e6, ns: 4e6, seenDirectly: true, onAllNodes: true,
			causedByHost: true,
		},
	})
}

// allowCPUs sets the numbers of CPUs that the nodes of a may use, and returns a.
func allowCPUs(a *timeBreakdown, cpus ...float64) *timeBreakdown {
	for i, n := range cpus {
		a.nodes[a.nodeNames[i]].allowedCPUs = n
	}
	return a
}

func TestDelayIncreasesOverBaselineAreSummedPerResource(t *testing.T) {
	type waits = map[run.State]stateWait
	baseline := func(meter string, ns float64) *timeBreakdown { return clusterBreakdown(1e6, leaderWait(meter, ns)) }
	// blocked returns a baseline of 1 ms requests in which a meter counted the given number of waiting threads.
	blocked := func(meter string, threads, ns float64) *timeBreakdown {
		return clusterBreakdown(1e6, measurementsByMeter{{"n1", meter}: {known: true, threadTime: threads, value: ns, wait: ns}})
	}
	for _, tt := range []struct {
		name            string
		now             measurementsByMeter
		base, reference *timeBreakdown
		want            waits
	}{
		{
			name: "a long and a short wait for the disk",
			now: measurementsByMeter{
				{"n1", fsyncCallMeter}: busyMeasurement(4e6, 0.9), {"n1", fileIOMeter}: busyMeasurement(1e3, 0.25),
			},
			want: waits{run.InDisk: {rawWait: 4001e3, utilization: 0.9, seenDirectly: true}},
		},
		{
			name: "a wait just too short to be seen directly", now: leaderWait(fsyncCallMeter, minAddedWait/2),
			want: waits{run.InDisk: {rawWait: minAddedWait / 2}},
		},
		{
			name: "an unchanged wait", now: measurementsByMeter{{"n1", quotaMeter}: busyMeasurement(1e6, 0.5)},
			base: baseline(quotaMeter, 1e6), want: waits{run.Throttled: {baseline: 1e6}},
		},
		{name: "a meter that is known only in the baseline", base: baseline(quotaMeter, 1e6)},
		{name: "a meter that lacks the baseline it needs", now: leaderWait(fileWriteMeter, 4e6)},
		{
			name: "the reference stands in for a needed baseline", now: leaderWait(fileWriteMeter, 4e6),
			reference: baseline(fileWriteMeter, 1e6),
			want:      waits{run.InDisk: {rawWait: 3e6, baseline: 1e6, seenDirectly: true}},
		},
		{
			name: "the baseline takes precedence over the reference", now: leaderWait(fileWriteMeter, 4e6),
			base: baseline(fileWriteMeter, 2e6), reference: baseline(fileWriteMeter, 1e6),
			want: waits{run.InDisk: {rawWait: 2e6, baseline: 2e6, seenDirectly: true}},
		},
		{
			name: "other meters ignore the reference", now: leaderWait(fsyncCallMeter, 4e6),
			reference: baseline(fsyncCallMeter, 1e6), want: waits{run.InDisk: {rawWait: 4e6, seenDirectly: true}},
		},
		{name: "idle threads on a lock", now: leaderWait(lockThreadMeter, 9e6), base: blocked(lockThreadMeter, 2, 3e6)},
		{
			name: "only one thread on a lock", now: leaderWait(lockThreadMeter, 9e6),
			base: blocked(lockThreadMeter, 1, 3e6),
			want: waits{run.OnLocks: {rawWait: 6e6, baseline: 3e6, seenIndirectly: true}},
		},
		{
			name: "a lock wait that fits in the baseline's requests", now: leaderWait(lockThreadMeter, 9e6),
			base: blocked(lockThreadMeter, 2, 1.5e6),
			want: waits{run.OnLocks: {rawWait: 7.5e6, baseline: 1.5e6, seenIndirectly: true}},
		},
		{
			name: "a lock that the store times itself", now: leaderWait(lockTimeMeter, 9e6),
			base: blocked(lockTimeMeter, 2, 3e6),
			want: waits{run.OnLocks: {rawWait: 6e6, baseline: 3e6, seenDirectly: true}},
		},
		{
			name: "threads in file writes are not idle", now: leaderWait(fileWriteMeter, 9e6),
			base: blocked(fileWriteMeter, 2, 3e6),
			want: waits{run.InDisk: {rawWait: 6e6, baseline: 3e6, seenDirectly: true}},
		},
		{
			name: "a saturating flood among other link meters",
			now: measurementsByMeter{
				{"n1", resendMeter}:   waitMeasurement(1e6),
				{"n1", floodMeter}:    busyMeasurement(2e6, 0.8),
				{"n1", linkDownMeter}: waitMeasurement(4e6),
			},
			base: baseline(resendMeter, 0),
			want: waits{
				run.OnLink: {rawWait: 7e6, utilization: 0.8, seenDirectly: true, seenIndirectly: true, loadsHost: true},
			},
		},
		{
			name: "a flood below saturation", now: measurementsByMeter{{"n1", floodMeter}: busyMeasurement(2e6, 0.75)},
			want: waits{run.OnLink: {rawWait: 2e6, utilization: 0.75, seenDirectly: true}},
		},
		{name: "a disk that drifts", now: leaderWait(fsyncCallMeter, 5e6), base: baseline(fsyncCallMeter, 4e6)},
		{
			name: "a disk that is slower by half", now: leaderWait(fsyncCallMeter, 6e6),
			base: baseline(fsyncCallMeter, 4e6),
			want: waits{run.InDisk: {rawWait: 2e6, baseline: 4e6, seenDirectly: true}},
		},
		{
			name: "a link does not drift", now: leaderWait(peerRTTMeter, 5e6), base: baseline(peerRTTMeter, 4e6),
			want: waits{run.OnLink: {rawWait: 1e6, baseline: 4e6, seenDirectly: true}},
		},
	} {
		a := clusterBreakdown(10e6, tt.now)
		a.reference = tt.reference
		assertEqual(t, tt.name, a.nodeWaits("n1", tt.base), tt.want)
	}
}

// The external cause is a competing process, or a node that may use fewer CPUs.
func TestRunQueueWaitIsBlamedOnlyGivenCompetingProcessOrFewerCPUs(t *testing.T) {
	for _, tt := range []struct {
		name       string
		meter      string
		ns         float64 // the measured wait; it is 4 ms in the baseline
		competitor float64 // number of CPUs that other processes use
		cpus       []float64
		wantRise   float64
	}{
		{"the store's own work", runQueueMeter, 12e6, 0.1, nil, 0},
		{"a competing process", runQueueMeter, 12e6, 0.2, nil, 8e6},
		{"drift with a competing process", runQueueMeter, 5e6, 1, nil, 0},
		{"a small rise on a confined node", runQueueMeter, 5e6, 0, []float64{1, 4, 4}, 1e6},
		{"a small rise while another node is confined", runQueueMeter, 5e6, 0, []float64{4, 1, 4}, 0},
		{"the disk of a confined node drifts", fsyncCallMeter, 5e6, 0, []float64{1, 4, 4}, 0},
	} {
		a := allowCPUs(clusterBreakdown(20e6, leaderWait(tt.meter, tt.ns)), tt.cpus...)
		a.otherProcessCPUs = tt.competitor
		base := allowCPUs(clusterBreakdown(5e6, leaderWait(tt.meter, 4e6)), 4, 4, 4)
		got := a.nodeWaits("n1", base)[stateMeters[meterIndexByName(tt.meter)].state]
		assertEqual(t, tt.name, got.rawWait, tt.wantRise)
	}
}

func TestSlowNodeAddsLatencyOnlyIfRequestsWaitForIt(t *testing.T) {
	for _, tt := range []struct {
		name                 string
		share, wait, latency float64
		base                 *timeBreakdown
		want                 float64
	}{
		{"the leader", 1, 4, 10, nil, 4},
		{"the leader waits longer than requests take", 1, 20, 10, nil, 20},
		{"a follower", 0, 5, 10, nil, 3},
		{"a follower waits as long as can fit", 0, 15, 10, nil, 6},
		{"a follower waits too long", 0, 16, 10, nil, 0},
		{"another follower completes the quorum", 0, 16, 10, clusterBreakdown(2, nil), 2},
		{"half of the requests explain all of the latency", 0.5, 20, 10, nil, 10},
		{"half of the requests would exceed the latency", 0.5, 22, 10, nil, 0},
		{"the latency is unknown", 0.5, 22, 0, nil, 11},
	} {
		a := clusterBreakdown(tt.latency, nil)
		a.nodes["n2"].requestShare = tt.share
		got := a.criticalPathWait(stateWait{state: run.InDisk, node: "n2", rawWait: tt.wait}, tt.base)
		assertEqual(t, tt.name, got, tt.want)
	}
}

func TestReportOmitsSlowResourcesThatDidNotDelayRequests(t *testing.T) {
	const reads, writes = 0, 1
	for _, tt := range []struct {
		name             string
		display, standby bool
		class            int
		state            run.State
		wait, latency    float64
		want             float64
	}{
		{"reads and a standby's disk", true, true, reads, run.InDisk, 5, 10, 0},
		{"the same, but only for ranking", false, true, reads, run.InDisk, 5, 10, 5},
		{"writes and a standby's disk", true, true, writes, run.InDisk, 5, 10, 5},
		{"reads and the disk of a serving node", true, false, reads, run.InDisk, 5, 10, 5},
		{"reads and a standby's link", true, true, reads, run.OnLink, 5, 10, 5},
		{"a link far slower than the requests", true, false, writes, run.OnLink, 160, 10, 0},
		{"the same link, but only for ranking", false, false, writes, run.OnLink, 160, 10, 160},
		{"the same link with an unknown latency", true, false, writes, run.OnLink, 160, 0, 160},
		{"a link at the limit", true, false, writes, run.OnLink, 150, 10, 150},
		{"a disk far slower than the requests", true, false, writes, run.InDisk, 160, 10, 160},
	} {
		a := clusterBreakdown(tt.latency, nil)
		a.isForDisplay = tt.display
		a.requestClass = tt.class
		a.nodes["n1"].isStandby = tt.standby
		got := a.criticalPathWait(stateWait{state: tt.state, node: "n1", rawWait: tt.wait}, nil)
		assertEqual(t, tt.name, got, tt.want)
	}
}

// waitsOnNodes returns one copy of the template for each raw wait, on the nodes n1, n2 and so on.
func waitsOnNodes(template stateWait, rawWaits ...float64) (out []stateWait) {
	for i, ns := range rawWaits {
		template.node = []string{"n1", "n2", "n3"}[i]
		template.rawWait = ns
		out = append(out, template)
	}
	return out
}

// Among the nodes with similarly long waits, the node that most requests need is blamed.
func TestAmongSimilarlySlowNodesTheOneServingMostRequestsIsBlamed(t *testing.T) {
	type perNode = [3]float64
	for _, tt := range []struct {
		name                  string
		leader                string
		shares, waits, delays perNode
		base                  *timeBreakdown
		want                  string
	}{
		{name: "a follower waits far longer", leader: "n1", shares: perNode{1}, waits: perNode{3, 10, 1}, want: "n2"},
		{name: "the leader's wait is similar", leader: "n1", shares: perNode{1}, waits: perNode{4, 10, 1}, want: "n1"},
		{name: "two slow followers", leader: "n1", shares: perNode{1}, waits: perNode{1, 10, 8}, want: "n2"},
		{
			name: "a follower has clients", leader: "n1", shares: perNode{1, 0, 0.5}, waits: perNode{1, 10, 8},
			want: "n3",
		},
		{name: "all nodes are needed", leader: "n2", shares: perNode{1, 1, 1}, waits: perNode{10, 8, 7}, want: "n2"},
		{name: "the leader is needed less", leader: "n1", shares: perNode{0, 1}, waits: perNode{8, 10, 1}, want: "n2"},
		{name: "the same, but it comes last", leader: "n3", shares: perNode{1}, waits: perNode{10, 1, 8}, want: "n1"},
		{
			name: "no request waits for the slow node", leader: "n1", shares: perNode{1}, waits: perNode{1, 10, 1},
			delays: perNode{1}, want: "n1",
		},
		{
			name: "the same with a baseline", leader: "n1", shares: perNode{1}, waits: perNode{1, 10, 1},
			delays: perNode{1}, base: clusterBreakdown(1, nil), want: "n2",
		},
	} {
		a := clusterBreakdown(10, nil)
		a.leader = tt.leader
		all := waitsOnNodes(stateWait{state: run.OnLocks}, tt.waits[:]...)
		for i, name := range a.nodeNames {
			a.nodes[name].requestShare = tt.shares[i]
			all[i].ns = tt.delays[i]
		}
		assertEqual(t, tt.name, a.mergeAtOrigin(all, tt.base).node, tt.want)
	}
}

func TestSlowDiskOrCPUOnAllNodesCanBeBlamedOnHost(t *testing.T) {
	everywhere := func(state run.State) []stateWait { return waitsOnNodes(stateWait{state: state}, 8, 8, 8) }
	type verdict struct {
		node                              string
		onAllNodes, byHost, cannotBeNoise bool
	}
	local := verdict{node: "n1"}
	shared := verdict{node: "n1", onAllNodes: true}
	host := verdict{node: "n1", onAllNodes: true, byHost: true}
	certain := verdict{node: "n1", cannotBeNoise: true}
	for _, tt := range []struct {
		name               string
		waits              []stateWait
		probe, probeBefore float64 // latency of the host's fsync probe
		cpus               []float64
		want               verdict
	}{
		{name: "all disks", waits: everywhere(run.InDisk), want: host},
		{name: "two of three disks", waits: waitsOnNodes(stateWait{state: run.InDisk}, 8, 8, 1), probe: 8, want: local},
		{name: "the only disk", waits: everywhere(run.InDisk)[:1], want: local},
		{name: "locks are not shared", waits: everywhere(run.OnLocks), want: local},
		{name: "all disks and a slow probe", waits: everywhere(run.InDisk), probe: 3, want: host},
		{name: "the probe takes only a quarter as long", waits: everywhere(run.InDisk), probe: 2, want: shared},
		{name: "the probe was slow before", waits: everywhere(run.InDisk), probe: 3, probeBefore: 2, want: shared},
		{name: "the probe says nothing about CPUs", waits: everywhere(run.Runnable), probe: 1, want: host},
		{
			name: "all run queues and a confined node", waits: everywhere(run.Runnable), cpus: []float64{4, 4, 1},
			want: verdict{node: "n3", cannotBeNoise: true},
		},
		{name: "all disks and a confined node", waits: everywhere(run.InDisk), cpus: []float64{4, 4, 1}, want: host},
		{name: "a quota", waits: everywhere(run.Throttled), want: certain},
		{
			name: "a side effect on a link", waits: waitsOnNodes(stateWait{state: run.OnLink, seenIndirectly: true}, 8),
			want: local,
		},
		{name: "reclaim", waits: waitsOnNodes(stateWait{state: run.OnMemory, utilization: 0.5}, 8), want: certain},
	} {
		a := allowCPUs(clusterBreakdown(10, nil), tt.cpus...)
		a.hostFsyncLatency = tt.probe
		base := allowCPUs(clusterBreakdown(1, nil), 4, 4, 4)
		base.hostFsyncLatency = tt.probeBefore
		w := a.mergeAtOrigin(tt.waits, base)
		assertEqual(t, tt.name, verdict{w.node, w.onAllNodes, w.causedByHost, w.cannotBeNoise}, tt.want)
	}
}

// This applies only to a follower that serves no clients.
func TestNetworkDelayOfFollowerIsAttributedToItsLinkToLeader(t *testing.T) {
	for _, tt := range []struct {
		name  string
		state run.State
		node  string
		share float64
		want  string
	}{
		{"a follower's link", run.OnLink, "n2", 0, "n1"},
		{"a follower's disk", run.InDisk, "n2", 0, ""},
		{"a follower with clients", run.OnLink, "n2", 0.5, ""},
		{"the leader", run.OnLink, "n1", 0, ""},
	} {
		a := clusterBreakdown(10, nil)
		a.nodes[tt.node].requestShare = tt.share
		got := a.mergeAtOrigin([]stateWait{{state: tt.state, node: tt.node, rawWait: 8}}, nil)
		assertEqual(t, tt.name, got.peer, tt.want)
	}
}

// A node is compared with the other nodes, and with its own baseline.
func TestNodeWithFewerCPUsThanPeersOrBaselineIsDetected(t *testing.T) {
	before := func(cpus ...float64) *timeBreakdown { return allowCPUs(clusterBreakdown(1, nil), cpus...) }
	for _, tt := range []struct {
		name string
		cpus []float64
		base *timeBreakdown
		want string
	}{
		{"equal nodes", []float64{4, 4, 4}, nil, ""},
		{"one node has fewer", []float64{4, 1, 2}, nil, "n2"},
		{"the first of two equally limited nodes", []float64{4, 1, 1}, nil, "n2"},
		{"an unknown number is no limit", []float64{0, 4, 4}, nil, ""},
		{"a difference at the limit", []float64{1, 0.7, 1}, nil, "n2"},
		{"a smaller difference", []float64{1, 0.75, 1}, nil, ""},
		{"all nodes have fewer than before", []float64{2, 2, 2}, before(4, 4, 4), "n1"},
		{"a node always had fewer", []float64{4, 2, 4}, before(4, 2, 4), ""},
		{"the first node always had fewer", []float64{2, 4, 4}, before(2, 4, 4), ""},
		{"the baseline lacks the nodes", []float64{4, 1, 4}, &timeBreakdown{}, "n2"},
	} {
		a := allowCPUs(clusterBreakdown(1, nil), tt.cpus...)
		assertEqual(t, tt.name, a.cpuLimitedNode(tt.base), tt.want)
	}
}

func TestHostWideDelayIsBlamedOnMemoryReclaimOrPacketFlood(t *testing.T) {
	reclaim := stateWait{state: run.OnMemory, node: "n1", utilization: 0.25}
	flood := stateWait{state: run.OnLink, node: "n1", loadsHost: true}
	confined := stateWait{state: run.Runnable, node: "n1", cannotBeNoise: true}
	runQueue := stateWait{state: run.Runnable, node: "n1"}
	allDisks := stateWait{state: run.InDisk, node: "n2", onAllNodes: true}
	ownDisk := stateWait{state: run.InDisk, node: "n1"}
	otherDisk := stateWait{state: run.InDisk, node: "n2"}
	probed := func(ns float64) *timeBreakdown { return &timeBreakdown{hostFsyncLatency: ns} }
	// The second wait is 8 ns, and the host's fsync probe now takes 5 ns.
	for _, tt := range []struct {
		name          string
		cause, second stateWait
		base          *timeBreakdown
		merged        bool
	}{
		{"reclaim and all disks", reclaim, allDisks, nil, true},
		{"reclaim and the node's own disk", reclaim, ownDisk, nil, true},
		{"reclaim and another node's disk", reclaim, otherDisk, nil, false},
		{"the same, and the probe slowed down", reclaim, otherDisk, probed(2), true},
		{"the probe rose by only a quarter of the wait", reclaim, otherDisk, probed(3), false},
		{"the probe has no baseline", reclaim, otherDisk, probed(0), false},
		{"reclaim and the run queue", reclaim, runQueue, nil, false},
		{"a flood and all disks", flood, allDisks, nil, true},
		{"a flood and the node's own disk", flood, ownDisk, nil, false},
		{"a flood and the run queue", flood, runQueue, nil, true},
		{"a flood and a confined node", flood, confined, nil, false},
		{"a confined node and all disks", confined, allDisks, probed(0), true},
		{"the same without a baseline", confined, allDisks, nil, false},
		{"a long run queue and all disks", runQueue, allDisks, probed(0), false},
		{"a quota and all disks", stateWait{state: run.Throttled, cannotBeNoise: true}, allDisks, probed(0), false},
	} {
		tt.cause.rawWait, tt.cause.ns = 2, 2
		tt.second.rawWait, tt.second.ns, tt.second.utilization = 8, 6, 0.5
		want := []stateWait{tt.cause, tt.second}
		if tt.merged {
			want = want[:1]
			want[0].ns, want[0].utilization = 8, 0.5
		}
		assertEqual(t, tt.name, probed(5).mergeHostEffects([]stateWait{tt.cause, tt.second}, tt.base), want)
	}
}

// The likely cause is the largest other wait.
func TestIndirectlyObservedLockWaitIsBlamedOnSlowestOtherResource(t *testing.T) {
	wait := func(state run.State, ns float64) stateWait { return stateWait{state: state, rawWait: 1, ns: ns} }
	lock := stateWait{state: run.OnLocks, rawWait: 1, ns: 8, seenIndirectly: true}
	type waits = []stateWait
	for _, tt := range []struct {
		name      string
		all, want waits
	}{
		{"no other wait", waits{lock}, waits{lock}},
		{"a quarter as long", waits{wait(run.InDisk, 2), lock}, waits{wait(run.InDisk, 10)}},
		{"less than a quarter", waits{wait(run.InDisk, 1), lock}, waits{wait(run.InDisk, 1), lock}},
		{"CPU time is no cause", waits{wait(run.OnCPU, 9), lock}, waits{wait(run.OnCPU, 9), lock}},
		{
			"the first of the largest waits",
			waits{wait(run.InDisk, 3), wait(run.InGC, 4), wait(run.OnLink, 4), lock},
			waits{wait(run.InDisk, 3), wait(run.InGC, 12), wait(run.OnLink, 4)},
		},
		{
			"the largest wait comes first",
			waits{wait(run.InDisk, 4), wait(run.InGC, 3), lock},
			waits{wait(run.InDisk, 12), wait(run.InGC, 3)},
		},
	} {
		assertEqual(t, tt.name, mergeSideEffects(tt.all), tt.want)
	}
}

func TestQueueingInClientIsBlamedOnSlowLinkOrBusyDisk(t *testing.T) {
	disk := func(utilization float64) stateWait {
		return stateWait{state: run.InDisk, rawWait: 4, ns: 4, utilization: utilization}
	}
	link := stateWait{state: run.OnLink, rawWait: 4, ns: 4}
	served := func(ns float64) *timeBreakdown { return &timeBreakdown{period: period{serviceTime: ns}} }
	// Requests take 26 ns. With a service time of 13 ns, queueing for a free client therefore doubles each wait. The
	// latency to divide among the waits is 20 ns.
	for _, tt := range []struct {
		name                 string
		wait                 stateWait
		serviceTime          float64
		base, reference      *timeBreakdown
		wantReported, wantNS float64
	}{
		{"an idle disk", disk(0), 13, nil, nil, 4, 4},
		{"a link", link, 13, nil, nil, 8, 8},
		{"a link, with an unknown service time", link, 0, nil, nil, 4, 4},
		{"a disk at the limit queues only inside the node", disk(0.6), 13, nil, nil, 4, 10},
		{"the queue of a busy disk is capped at the total", disk(0.75), 13, nil, nil, 8, 20},
		{"the service time rose", disk(0), 13, served(9), nil, 8, 8},
		{"the service time rose over the reference", disk(0), 13, nil, served(9), 8, 8},
		{"the service time rose by only 30 %", disk(0), 13, served(10), nil, 4, 4},
		{"a follower is reported without its discount", stateWait{rawWait: 5, ns: 3}, 13, nil, nil, 5, 3},
		{"a traced time is exact", stateWait{rawWait: 5, ns: 3, fromTraceRecords: true}, 13, nil, nil, 3, 3},
		{"a wait that does not fit in the latency", stateWait{rawWait: 50, ns: 3}, 13, nil, nil, 3, 3},
	} {
		a := &timeBreakdown{period: period{latency: 26, serviceTime: tt.serviceTime}, reference: tt.reference}
		want := tt.wait
		want.reportedNS, want.ns = tt.wantReported, tt.wantNS
		got, unexplained := a.divideLatency([]stateWait{tt.wait}, 20, tt.base)
		assertEqual(t, tt.name, got, []stateWait{want})
		assertEqual(t, tt.name+": unexplained", unexplained, 20-tt.wantReported)
	}
}

func TestEstimatedDelaysAreScaledDownIfTheirSumExceedsLatency(t *testing.T) {
	got, unexplained := clusterBreakdown(20, nil).divideLatency([]stateWait{
		{state: run.InGC, rawWait: 10, ns: 10},
		{state: run.OnLink, rawWait: 5}, // no request waits for it
		{state: run.InDisk, rawWait: 30, ns: 30},
	}, 20, nil)
	assertEqual(t, "waits", got, []stateWait{
		{state: run.InDisk, rawWait: 30, ns: 15, reportedNS: 15},
		{state: run.InGC, rawWait: 10, ns: 5, reportedNS: 5},
	})
	assertEqual(t, "unexplained", unexplained, 0)
}

func TestWaitThatMayBeASideEffectDoesNotShortenTheWaitsNestedInIt(t *testing.T) {
	for outer, want := range map[string]float64{fsyncCallMeter: 1e6, cacheCallMeter: 2e6} {
		now := clusterBreakdown(9e6, measurementsByMeter{
			{"n1", outer}: waitMeasurement(2e6), {"n1", lockTimeMeter}: waitMeasurement(2e6),
		})
		waits := now.addedWaits(clusterBreakdown(1e6, nil))
		lock := slices.IndexFunc(waits, func(w stateWait) bool { return w.state == run.OnLocks })
		assertEqual(t, outer, waits[lock].rawWait, want)
	}
}

func TestCallsToTheCacheCountAsNetworkTimeIfTheirLinkLosesPackets(t *testing.T) {
	calls := stateWait{state: run.OnDownstream, node: "n1", ns: 60e6}
	link := func(node string, rawWait, ns float64) stateWait {
		return stateWait{state: run.OnLink, node: node, rawWait: rawWait, ns: ns}
	}
	for _, tt := range []struct {
		name       string
		probesLost float64
		link       stateWait
		wantMerged bool
	}{
		{"all links of the node lose packets", 1, link("n1", minAddedWait, 1e6), true},
		{"the link to the cache loses none", 0, link("n1", minAddedWait, 1e6), false},
		{"the other links are healthy", 1, link("n1", minAddedWait-1, 1e6), false},
		{"another node's links lose packets", 1, link("n2", minAddedWait, 1e6), false},
	} {
		a := clusterBreakdown(61e6, nil)
		a.links = statsByLink{newLinkEnds("n1", cacheNode): {probesLost: tt.probesLost}}
		want := []stateWait{calls, tt.link}
		if tt.wantMerged {
			want = []stateWait{link("n1", minAddedWait, 61e6)}
		}
		assertEqual(t, tt.name, a.mergeLossyCacheCalls([]stateWait{calls, tt.link}), want)
		merged := a.mergeLossyCacheCalls([]stateWait{tt.link, calls})
		assertEqual(t, tt.name+", with the link first", len(merged), len(want))
	}
}
