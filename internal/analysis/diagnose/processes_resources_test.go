package diagnose

import (
	"maps"
	"testing"
	"time"

	"brownout/internal/run"
)

// usageValues holds the values of a [processUsage]: shares of the time, events per ns and means of gauges.
type usageValues = map[string]float64

// usageOverSecond returns the usage of the process p, which was observed for a second without tracepoints.
func usageOverSecond(values usageValues) *processUsage {
	rates := metricRates{"sched.run_ns": 0}
	for key, v := range values {
		rates[key] = v
		if isCounterMetric(key) {
			rates[key] *= 1e9
		}
	}
	o := (&Inspection{Samples: rates.samples("p", 1)}).observations()
	return newProcessUsage(Process{Name: "p"}, o, o.measureBreakdown(secs(0, 1)))
}

// withTracepoints returns values with the metric that shows that tracepoints were available.
func withTracepoints(values usageValues) usageValues {
	out := usageValues{"kernel.runs": 0}
	maps.Copy(out, values)
	return out
}

// A resourceDelayCase is a usage with the expected delay of a request, and whether the resource exceeds its limit.
type resourceDelayCase struct {
	name    string
	values  usageValues
	delayNS float64
	exceeds bool
}

func checkResourceDelays(t *testing.T, cost func(*processUsage) *row, cases []resourceDelayCase) {
	t.Helper()
	for _, tt := range cases {
		got := cost(usageOverSecond(tt.values))
		assertEqual(t, tt.name+": delay", got.ownNS, tt.delayNS)
		assertEqual(t, tt.name+": exceeds its limit", got.standsOut, tt.exceeds)
	}
}

func TestLocksAreSuspectedOnlyIfNoOtherResourceIs(t *testing.T) {
	const resources = "throttling@p cpu@p disk@p memory@p network@p pause@p "
	for _, tt := range []struct {
		name       string
		observedNS float64
		exited     int64
		values     usageValues
		want       string
	}{
		{"idle for just long enough", 300e6, 0, nil, resources},
		{"locks at both limits", 1e9, 0, usageValues{"kernel.lock_ns": 0.5, "kernel.lock_count": 2e-9}, resources + "locks@p "},
		{"short waits", 1e9, 0, usageValues{"kernel.lock_ns": 0.49, "kernel.lock_count": 2e-9}, resources},
		{"one parked thread", 1e9, 0, usageValues{"kernel.lock_ns": 1, "kernel.lock_count": 1e-9}, resources},
		{"frozen", 1e9, 0, usageValues{"cgroup.frozen": 1, "kernel.lock_ns": 1, "kernel.lock_count": 2e-9}, resources},
		{"exited too soon to measure", 299e6, 299e6, nil, "down@p "},
	} {
		u := usageOverSecond(tt.values)
		u.observedNS = tt.observedNS
		u.Exited = tt.exited
		got := ""
		for _, w := range u.resourceRows() {
			got += w.culprit() + "@" + w.node + " "
		}
		assertEqual(t, tt.name, got, tt.want)
	}
}

func TestCPUThrottlingIsBlamedOnlyIfThreadsWaitForCPU(t *testing.T) {
	checkResourceDelays(t, (*processUsage).throttlingRow, []resourceDelayCase{
		{"threads wait without a quota", usageValues{"sched.wait_ns": 0.5}, 0, false},
		{"at the limit", usageValues{"sched.wait_ns": 0.5, "cgroup.throttled_ns": 0.05}, 2.5e6, true},
		{"mostly other processes", usageValues{"sched.wait_ns": 0.04, "cgroup.throttled_ns": 0.5}, 2e6, false},
		{"only tracepoints", withTracepoints(usageValues{"kernel.throttled_ns": 0.2}), 10e6, true},
		{
			"tracepoints and the cgroup",
			withTracepoints(usageValues{"kernel.throttled_ns": 0.2, "cgroup.throttled_ns": 0.1}), 5e6, true,
		},
	})
}

func TestCPUIsSuspectedIfSaturatedOrContended(t *testing.T) {
	const wakeups = 1.0 / (1 << 22) // wake-ups per ns; a power of two avoids rounding errors in the wait per wake-up
	checkResourceDelays(t, (*processUsage).cpuRow, []resourceDelayCase{
		{"one thread at the limit", usageValues{"sched.busiest_run_ns": 0.85}, 2e6, true},
		{"one thread below the limit", usageValues{"sched.busiest_run_ns": 0.84}, 0, false},
		{"one thread runs or waits", usageValues{"sched.busiest_run_ns": 0.5, "sched.busiest_wait_ns": 0.4}, 2e6, true},
		{"one thread reclaims memory", usageValues{"sched.busiest_run_ns": 0.9, "kernel.reclaim_ns": 0.2}, 0, false},
		{
			"the wait is throttling",
			usageValues{"sched.busiest_wait_ns": 0.9, "sched.wait_ns": 0.9, "cgroup.throttled_ns": 0.05},
			0, false,
		},
		{"two CPUs at the limit", usageValues{"sched.run_ns": 1.7, "sched.cpus": 2, "sched.slices": 1e-9}, 50e6, true},
		{"10 ms for each wake-up", usageValues{"sched.wait_ns": 0.1, "sched.slices": 1e-8}, 30e6, true},
		{"long but rare waits", usageValues{"sched.wait_ns": 0.09, "sched.slices": 1e-8}, 27e6, false},
		{"1 ms for each wake-up", usageValues{"sched.wait_ns": 1e6 * wakeups, "sched.slices": wakeups}, 3e6, true},
		{"0.9 ms for each wake-up", usageValues{"sched.wait_ns": 9e5 * wakeups, "sched.slices": wakeups}, 27e5, false},
		{"waits twice as long as it runs", usageValues{"sched.wait_ns": 0.5, "sched.run_ns": 0.25}, 0, true},
		{"runs a little more", usageValues{"sched.wait_ns": 0.5, "sched.run_ns": 0.26}, 0, false},
		{"waits a little less", usageValues{"sched.wait_ns": 0.49, "sched.run_ns": 0.1}, 0, false},
		{
			"waits behind its own threads",
			withTracepoints(usageValues{"kernel.runnable_ns": 1, "kernel.behind_own_ns": 1, "sched.wait_ns": 2}),
			0, false,
		},
	})
}

func TestGarbageCollectorIsBlamedIfItUsesHalfOfCPUTime(t *testing.T) {
	for _, tt := range []struct {
		name        string
		gc, running float64
		culprit     string
	}{
		{"at both limits", 0.1, 0.2, run.CulpritGC},
		{"a third of the CPU time", 0.1, 0.3, run.CulpritCPU},
		{"most of very little", 0.09, 0.1, run.CulpritCPU},
	} {
		u := usageOverSecond(usageValues{"sched.run_ns": tt.running, "sched.gc_run_ns": tt.gc})
		got := u.cpuRow()
		isGC := tt.culprit == run.CulpritGC
		assertEqual(t, tt.name, got.culprit(), tt.culprit)
		assertEqual(t, tt.name+": exceeds its limit", got.standsOut, isGC)
		assertEqual(t, tt.name+": evidence", got.notes[0] == "the garbage collector uses 10 % of a CPU", isGC)
	}
}

// A task is listed only if it caused at least a tenth of the run-queue wait.
func TestTopThreeProcessesCompetingForTheCPUAreListed(t *testing.T) {
	const ms = time.Millisecond
	u := usageOverSecond(nil)
	u.Neighbours = map[string]time.Duration{"a": 100 * ms, "b": 99 * ms}
	assertEqual(t, "two tasks", u.formatCPUCompetitors(1), "a (10 % of the wait)")
	u.Neighbours = map[string]time.Duration{"a": 200 * ms, "b": 200 * ms, "c": 200 * ms, "d": 400 * ms}
	assertEqual(t, "four tasks", u.formatCPUCompetitors(1),
		"d (40 % of the wait), a (20 % of the wait), b (20 % of the wait)")
}

// blockedInFsync returns the metrics of a process that is blocked in fsync for the given share of its time. count is
// the number of fsyncs per ns.
func blockedInFsync(share, count float64) usageValues {
	return withTracepoints(usageValues{
		"kernel.disk_blocked_ns": share, "kernel.fsync_ns": share, "kernel.fsync_count": count,
	})
}

func TestDiskIsSuspectedIfSlowOrBusy(t *testing.T) {
	const calls = 1.0 / (1 << 24) // calls per ns; a power of two avoids rounding errors in their latency
	reading := func(share float64) usageValues {
		v := blockedInFsync(0.2, 1e-7)
		v["kernel.file_read_ns"] = share
		v["kernel.disk_count"] = 1e-8
		return v
	}
	checkResourceDelays(t, (*processUsage).diskRow, []resourceDelayCase{
		{"sampled at the limit", usageValues{"threads.in_fsync": 0.25, "threads.in_file": 0.25}, 4e6, true},
		{"sampled below the limit", usageValues{"threads.in_file": 0.25}, 2e6, false},
		{
			"tracepoints miss half a thread",
			withTracepoints(usageValues{"threads.in_fsync": 0.75, "kernel.disk_blocked_ns": 0.25}), 6e6, true,
		},
		{"slow calls for 4 % of the time", blockedInFsync(0.04, 5e-9), 8e6, true},
		{"slow calls for 2 % of the time count half", blockedInFsync(0.02, 2e-9), 5e6, false},
		{"calls of 4 ms", blockedInFsync(4e6*calls, calls), 4e6, true},
		{"calls of 3 ms", blockedInFsync(3e6*calls, calls), 3e6, false},
		{"fast calls for 85 % of the time", blockedInFsync(0.85, 1e-6), 85e4, true},
		{"reads take longer than fsyncs, so blocking calls are counted", reading(0.21), 20e6, true},
		{"reads take less time than fsyncs", reading(0.19), 2e6, false},
	})
}

func TestMemoryIsBlamedIfProcessStallsOnPageFaults(t *testing.T) {
	checkResourceDelays(t, (*processUsage).memoryRow, []resourceDelayCase{
		{"stalls at the limit", withTracepoints(usageValues{"kernel.fault_ns": 0.05}), 2.5e6, true},
		{"stalls below the limit", withTracepoints(usageValues{"kernel.fault_ns": 0.04}), 2e6, false},
		{
			"few stalls under pressure",
			withTracepoints(usageValues{"kernel.fault_ns": 0.04, "cgroup.memory_some_ns": 0.01}), 5e5, true,
		},
		{
			"many stalls under pressure",
			withTracepoints(usageValues{"kernel.fault_ns": 0.1, "cgroup.memory_some_ns": 0.01}), 5e6, true,
		},
		{"pressure from other processes", usageValues{"cgroup.memory_some_ns": 0.2}, 0, false},
		{"pressure and major faults", usageValues{"cgroup.memory_some_ns": 0.2, "io.major_faults": 1e-9}, 10e6, true},
		{
			"pressure and sleeping threads",
			usageValues{"cgroup.memory_some_ns": 0.2, "threads.uninterruptible": 0.1},
			10e6, true,
		},
	})
}

func TestPausesAreBlamedOnlyAboveTheLimit(t *testing.T) {
	checkResourceDelays(t, (*processUsage).pauseRow, []resourceDelayCase{
		{"frozen at the limit", usageValues{"cgroup.frozen": 0.05}, 25e6, true},
		{"one of 25 processes is stopped", usageValues{"sched.stopped": 1, "io.processes": 25}, 20e6, false},
	})
}

func TestResourceEvidenceStatesOnlyWhatWasMeasured(t *testing.T) {
	const (
		idleCPU  = "on a CPU 0 % and runnable 0 % of the time, with 0s of run-queue wait for each wake-up"
		noStalls = "0 major page faults a second"
		inFsync  = "blocked on files 50 % of the time"
	)
	idle := usageOverSecond(withTracepoints(usageValues{"cgroup.memory_bytes": 256}))
	limited := usageOverSecond(nil)
	limited.MemoryLimit = 1024
	busy := usageOverSecond(withTracepoints(usageValues{
		"sched.run_ns": 0.9, "sched.busiest_run_ns": 0.9, "sched.cpus": 2, "sched.slices": 1e-7,
		"kernel.runnable_ns": 0.2, "host.cpus": 4, "host.busy_ns": 3, "host.steal_ns": 0.1,
		"kernel.throttled_ns": 0.025, "cgroup.frozen": 0.5,
		"kernel.fault_ns": 0.01, "io.major_faults": 7e-9, "cgroup.memory_some_ns": 0.02, "cgroup.memory_bytes": 256,
	}))
	busy.Process = Process{Quota: 150, MemoryLimit: 1024, Neighbours: map[string]time.Duration{"gcc": 1e8}}
	busy.shortLivedThreadName = "sh"
	reading := blockedInFsync(0.5, 1e-7)
	reading["kernel.file_read_ns"] = 0.6
	reading["kernel.disk_count"] = 1e-8
	for _, tt := range []struct {
		name string
		cost *row
		want []string
	}{
		{"not throttled", idle.throttlingRow(), nil},
		{"throttled", busy.throttlingRow(), []string{
			"throttled 2.5 % of the time", "uses 90 % of a CPU with a quota of 150 %",
		}},
		{"idle CPU", idle.cpuRow(), []string{idleCPU}},
		{"busy CPU", busy.cpuRow(), []string{
			"on a CPU 90 % and runnable 20 % of the time, with 2ms of run-queue wait for each wake-up",
			"the busiest thread is on a CPU or runnable 90 % of the time; the process may use 2 CPUs",
			"short-lived processes are included; sh used the most CPU time",
			"the CPU was taken by gcc (50 % of the wait)",
			"the host's CPUs are 75 % busy, with 2.5 % steal",
		}},
		{"no memory limit", idle.memoryRow(), []string{noStalls}},
		{"unknown memory use", limited.memoryRow(), []string{noStalls}},
		{"memory pressure", busy.memoryRow(), []string{
			"its cgroup is under memory pressure 2 % of the time",
			"7 major page faults a second",
			"the cgroup uses 25 % of its limit of 1KiB",
		}},
		{"never paused", idle.pauseRow(), nil},
		{"paused", busy.pauseRow(), []string{"stopped or frozen 50 % of the time"}},
		{"idle disk", idle.diskRow(), []string{
			"blocked on files 0 % of the time",
		}},
		{"fsyncs", usageOverSecond(blockedInFsync(0.5, 1e-7)).diskRow(), []string{
			"fsync takes 5ms on average, 100 times a second", inFsync,
		}},
		{"a hanging fsync", usageOverSecond(blockedInFsync(0.5, 0)).diskRow(), []string{
			"fsync has not returned for 500ms", inFsync,
		}},
		{"mostly reads", usageOverSecond(reading).diskRow(), []string{
			"a blocking file operation takes 50ms on average, 10 times a second", inFsync,
		}},
	} {
		assertEqual(t, tt.name, tt.cost.notes, tt.want)
	}
}

// pathWithRTT returns a path of 1000 segments whose RTT lies between least and most.
func pathWithRTT(peer string, least, most float64) TCPPath {
	return TCPPath{Peer: peer, Least: []float64{least}, Most: []float64{most}, Segments: 1000, Bytes: 1e6}
}

// The evidence describes the slow links or, if there are none, the slowest link. The delay of a slow link is raised by
// 10 % for each path with a long RTT and by 20 % for each further slow link. It is lowered by 5 % for each path with a
// short RTT.
func TestNetworkDelayIsEstimatedFromTCPConnectionStatistics(t *testing.T) {
	fast := pathWithRTT("a", 1e5, 2e5)
	queued := fast
	queued.Unsent = []float64{1000}
	lossy := func(lost, segments float64) []TCPPath {
		p := fast
		p.Lost = lost
		p.Segments = segments
		return []TCPPath{p}
	}
	cost := func(peer string, delayNS float64, exceeds bool, evidence ...string) *row {
		return &row{delaySite: delaySite{state: run.OnLink, peer: peer}, ownNS: delayNS, standsOut: exceeds, notes: evidence}
	}
	const fastRTT = "RTT to a is 100µs"
	for _, tt := range []struct {
		name  string
		paths []TCPPath
		want  *row
	}{
		{"no paths", nil, cost("", 0, false)},
		{"two fast paths", []TCPPath{fast, pathWithRTT("b", 5e4, 5e4)}, cost("a", 1e5, false, fastRTT)},
		{"no RTT was measured", []TCPPath{{Peer: "a", Segments: 10}}, cost("a", 0, false, "RTT to a is 0s")},
		{"too few segments", lossy(0, 9), cost("", 0, false)},
		{"an uncertain RTT", []TCPPath{pathWithRTT("a", 1e5, 3e5)}, cost("a", 1e5, false, fastRTT+" to 300µs")},
		{"a send queue", []TCPPath{queued}, cost("a", 11e5, false, fastRTT+", and data wait 1ms in the send queue")},
		{"RTT at the limit", []TCPPath{pathWithRTT("a", 2e6, 2e6)}, cost("a", 2e6*1.1, true, "RTT to a is 2ms")},
		{
			"loss at the limit", lossy(5, 1000),
			cost("a", 11e5*0.95, true, fastRTT+", and 0.5 % of the segments are lost"),
		},
		{"a small share is lost", lossy(5, 2000), cost("a", 1e5, false, fastRTT)},
		{"few segments are lost", lossy(4, 100), cost("a", 1e5, false, fastRTT)},
		{
			"cut off",
			[]TCPPath{{Peer: "a", Conns: 10, Stuck: 5}},
			cost("a", 200e6, true, "a does not acknowledge data: retransmissions time out"),
		},
		{
			"two slow links",
			[]TCPPath{pathWithRTT("a", 4e6, 4e6), pathWithRTT("b", 8e6, 8e6)},
			cost("", 8e6*1.4, true, "RTT to b is 8ms", "RTT to a is 4ms"),
		},
	} {
		u := usageOverSecond(nil)
		u.Paths = tt.paths
		assertEqual(t, tt.name, u.networkRow(), tt.want)
	}
}

// The RTT to a remote peer is ambiguous if its upper bound is long and its lower bound is short.
func TestReportWarnsThatLongRTTMayBeDelayedAcknowledgement(t *testing.T) {
	local := pathWithRTT("local", 1e5, 4e6)
	local.Local = true
	u := usageOverSecond(nil)
	u.Paths = []TCPPath{local, pathWithRTT("slow", 2e6, 4e6), pathWithRTT("fast", 1e5, 39e5), pathWithRTT("x", 1e5, 4e6)}
	assertEqual(t, "notes", u.ambiguousRTTNotes(), []string{
		"RTT from p to x: the peer acknowledges after 4ms, which may be the network or its own delay. " +
			"Compare with ping",
	})
}
