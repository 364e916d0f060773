package diagnose

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

func TestMoreFrequentCallsToAResourceAreNotMistakenForSlowerCalls(t *testing.T) {
	before := measurement{value: 4, wait: 1}
	now := measurement{known: true, value: 4.5, wait: 4}
	assertEqual(t, "timed calls", (&stateMeter{unit: "ns"}).waitIncrease(now, before), 0)
	assertEqual(t, "slower calls", (&stateMeter{unit: "ns"}).waitIncrease(now, measurement{value: 3.9, wait: 1}), 3)
	assertEqual(t, "a share", (&stateMeter{unit: "share"}).waitIncrease(now, before), 3)
	now.sampled = true
	assertEqual(t, "sampled calls", (&stateMeter{unit: "ns"}).waitIncrease(now, before), 3)
}

// If a node is stalled for a fraction x of each 100 ms interval, a request waits x²·50 ms on average. If the node works
// for a fraction x of the second, each of the 100 requests takes x·10 ms of that work.
func TestDelayPerResourceIsEstimatedFromMostPreciseAvailableMetric(t *testing.T) {
	for _, tt := range []struct {
		name  string
		read  func(nodePeriod) measurement
		rates metricRates
		want  measurement
	}{
		{"stopped: nothing measured", readStopped, nil, measurement{}},
		{"stopped: polled state", readStopped, metricRates{"sched.stopped": 3}, timeShareMeasurement(1, 25e6)},
		{"stopped: never", readStopped, metricRates{"sched.stopped": 0}, timeShareMeasurement(0, 0)},
		{
			"stopped: the timer takes precedence over polling", readStopped,
			metricRates{"cgroup.frozen_ns": 2e8, "cgroup.frozen": 1},
			timeShareMeasurement(0.2, 2e6),
		},
		{"memory: only page faults", readMemoryStalls, metricRates{"kernel.fault_ns": 4e8}, timeShareMeasurement(0.4, 8e6)},
		{
			"memory: page faults with little reclaim", readMemoryStalls,
			metricRates{"kernel.fault_ns": 4e8, "kernel.reclaim_ns": 1e8},
			measurement{known: true, value: 0.4, threadTime: 0.4, utilization: 0.1, wait: 8e6},
		},
		{
			"throttled: never", readThrottled,
			metricRates{"cgroup.throttled_ns": 0, "cgroup.throttled": 0, "cgroup.periods": 0},
			timeShareMeasurement(0, 0),
		},
		{
			"throttled: 20 stalls of 25 ms in 25 periods", readThrottled,
			metricRates{"cgroup.throttled_ns": 5e8, "cgroup.throttled": 20, "cgroup.periods": 25},
			measurement{known: true, value: 0.5, threadTime: 0.5, utilization: 0.8, wait: 0.5 * 25e6 / 2},
		},
		{
			"throttled: on two CPUs all the time", readThrottled,
			metricRates{"cgroup.throttled_ns": 2e9},
			measurement{known: true, value: 1, threadTime: 2, utilization: 1, wait: 5e8},
		},
		{"files: sampled threads", readFileIO, metricRates{"threads.in_file": 0.9}, sampledMeasurement(0.9, 0.3, 3e6)},
		{
			"files: half of the blocked time belongs to fsync", readFileIO,
			metricRates{"kernel.disk_blocked_ns": 4e8, "kernel.file_read_ns": 3e8, "kernel.fsync_ns": 3e8},
			timeShareMeasurement(0.2, 2e6),
		},
		{"codec: stacks", readCodecStacks, metricRates{"on.serialization": 0}, sampledMeasurement(0, 0, 0)},
		{
			"codec: stacks are ignored if the target times its codec", readCodecStacks,
			metricRates{"on.serialization": 0.4, "runtime.codec_decode_ns": 0},
			measurement{},
		},
		{
			"CPU: time in GC is subtracted", readOtherCPU,
			metricRates{"cgroup.cpu_ns": 5e8, "runtime.gc_cpu_ns": 2e8},
			measurement{known: true, value: 3e6, threadTime: 0.3, utilization: 0.5, wait: 3e6},
		},
		{
			"GC: the runtime's estimate exceeds the node's CPU time", readGCCPU,
			metricRates{"cgroup.cpu_ns": 1e8, "runtime.gc_cpu_ns": 4e8},
			measurement{known: true, value: 0.1, threadTime: 0.1, utilization: 0.4, wait: 8e6},
		},
		{
			"CPU: a queue behind the node's own threads implies high utilization", readOtherCPU,
			metricRates{"cgroup.cpu_ns": 5e8, "kernel.runnable_ns": 3e9, "kernel.behind_own_ns": 3e9},
			measurement{known: true, value: 5e6, threadTime: 0.5, utilization: 0.75, wait: 5e6},
		},
		{
			"run queue: a quarter of the wait is behind other processes", readRunQueueWait,
			metricRates{
				"kernel.runnable_ns": 8e8, "kernel.behind_others_ns": 2e8, "kernel.behind_own_ns": 6e8,
				"cgroup.cpu_ns": 2e8,
			},
			measurement{known: true, value: 0.2, threadTime: 0.2, utilization: 0.1, wait: 2e6},
		},
		{
			"run queue: the scheduler's counter with negligible throttling", readRunQueueWait,
			metricRates{"sched.wait_ns": 2e8, "cgroup.throttled_ns": minStallShare * 1e9},
			timeShareMeasurement(0.2, 2e6),
		},
		{
			"run queue: the scheduler's counter is unusable during throttling", readRunQueueWait,
			metricRates{"sched.wait_ns": 2e8, "cgroup.throttled_ns": 4e6},
			measurement{},
		},
	} {
		assertEqual(t, tt.name, tt.read(nodeWithConstantMetrics(tt.rates)).withLength(0), tt.want)
	}
}

func TestFrozenNodeCountsAsStoppedForDurationOfTheFreeze(t *testing.T) {
	w := nodeWithConstantMetrics(metricRates{"sched.stopped": 1})
	w.observed.stalls = map[string][]run.StallData{"n1": {stallOf(run.NodeFrozen, secs(0, 0.5))}}
	assertEqual(t, "reading", readStopped(w), timeShareMeasurement(0.5, 125e6).withLength(5e8))
}

// In each run, n1 has no connection to a peer from 8 s to 12 s.
func TestServerThatExitsUnderSupervisorIsBlamedInsteadOfNetwork(t *testing.T) {
	outage := secs(8, 12)
	gauge := func(usual, inOutage float64) *series {
		s := &series{}
		for at := int64(0); at <= 20e9; at += scriptedStep {
			s.add(at, map[bool]float64{false: usual, true: inOutage}[outage.Contains(at)])
		}
		return s
	}
	slow := scriptedRun{delays: []scriptedDelay{{outage, 200e6}}}
	refused := scriptedRun{failureSpan: outage, failure: "connection refused"}
	for _, tt := range []struct {
		name   string
		script scriptedRun
		exited string
		want   string
	}{
		{"no server exited", slow, "", "named network@n1 leader"},
		{"a follower that commits wait for", slow, "n2", "named down@n2 follower"},
		{"a follower that commits do not wait for", scriptedRun{}, "n2", "hidden down@n2 follower"},
		{"a leader whose clients are refused", refused, "n1", "named down@n1 leader"},
	} {
		o := tt.script.observations()
		o.stalls = map[string][]run.StallData{}
		o.nodes["n1"]["tcp.peer_conns"] = gauge(1, 0)
		for _, node := range scriptedNodes {
			o.nodes[node][exitedServersMetric] = gauge(0, float64(btoi(node == tt.exited)))
		}
		d := o.diagnoseAndCheck(t, Options{})
		assertEqual(t, tt.name, formatDiagnosis(d), tt.want)
		for _, s := range d.Slow {
			isRuledOut := slices.ContainsFunc(s.RuledOut,
				func(r run.RuledOut) bool { return r.Culprit == run.CulpritDown })
			assertEqual(t, tt.name+": down is ruled out", isRuledOut, tt.exited == "")
		}
	}
}

func TestServerOutageDelaysRequestsByItsWholeLength(t *testing.T) {
	read := func(exited *series) measurement {
		o := &Observations{nodes: map[string]nodeMetrics{"n1": {exitedServersMetric: exited}}}
		return readExitedServers(nodePeriod{&period{observed: o, Span: secs(2, 4)}, "n1"})
	}
	assertEqual(t, "down from 1 s to 3 s", read(seriesEvery(1e9, 0, 0, 1, 1, 0)), timeShareMeasurement(0.5, 5e8).withLength(2e9))
	assertEqual(t, "never down", read(seriesEvery(1e9, 0, 0, 0, 0, 0)), measurement{known: true})
	assertEqual(t, "not recorded", read(nil), measurement{})
}

// The wait behind other processes is estimated from their share of the host's CPU use.
func TestRunQueueWaitIsEstimatedWithoutTracepoints(t *testing.T) {
	w := nodeWithConstantMetrics(metricRates{"sched.wait_ns": 8e8})
	w.host.busyCPUs = 4
	w.host.nodeCPUs = 3
	assertEqual(t, "reading", readRunQueueWait(w), timeShareMeasurement(0.2, 2e6))
}

func TestWaitAtABreakpointIsDividedAmongOneClassWithoutSamplingNoise(t *testing.T) {
	for threads, utilization := range map[float64]float64{0.01: 0.01, 2: 1} {
		w := nodeWithConstantMetrics(metricRates{kindHeld: threads})
		w.classRequestRate = 50e-9
		assertEqual(t, "reading", w.readHeld(kindHeld), sampledMeasurement(threads, utilization, threads*20e6))
	}
}

func TestFsyncsThatTheStoreDoesNotTimeAreReadFromTheKernel(t *testing.T) {
	for _, tt := range []struct {
		name                    string
		ownNS, kernelNS, wantNS float64 // in one call per second
	}{
		{"the store times no slow call", 1e6, 900e6, 900e6},
		{"the store times a part of the slow calls", 100e6, 900e6, 100e6},
		{"other calls take little time", 1e6, 200e6, 1e6},
	} {
		o := &Observations{nodes: map[string]nodeMetrics{"n1": {
			"device.fsync_ns":    constantRateCounter(tt.ownNS),
			"device.fsync_count": constantRateCounter(1),
			"kernel.fsync_ns":    constantRateCounter(tt.kernelNS),
			"kernel.fsync_count": constantRateCounter(1),
		}}}
		p := &period{observed: o, Span: run.Span{Start: 2e9, End: 4e9}, requestRate: 1e-7, classRequestRate: 1e-7}
		assertEqual(t, tt.name, readFsyncs(nodePeriod{p, "n1"}).value, tt.wantNS)
	}
}
