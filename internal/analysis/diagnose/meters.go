package diagnose

import (
	"brownout/internal/analysis/interference"
	"brownout/internal/run"
)

// A stateMeter estimates from telemetry the time that a node spends in one state, such as waiting for the disk.
type stateMeter struct {
	state           run.State
	name            string  // name of the measured value, as shown in the evidence
	unit            string  // unit of the measured value: ns, share, count, per_s or bytes_per_s
	explanation     string  // explanation of why the value is evidence for the state
	needsBaseline   bool    // whether only a rise over a baseline counts, because idle threads also contribute to the value
	loadsHostFrom   float64 // the utilization from which the measured cause also loads the host; 0 if it never does
	mayBeSideEffect bool    // whether the value also rises when another state delays the node, possibly by more than that state
	mayMissState    bool    // whether the meter can miss time in its state, so that a low value rules nothing out
	read            func(nodePeriod) measurement
}

// waitIncrease returns how much the measured wait rose between two measurements, in ns. More calls with the same
// latency do not count as an increase.
func (m *stateMeter) waitIncrease(now, before measurement) float64 {
	hasSameCost := m.unit == "ns" && !now.sampled && now.value <= (1+minShare)*before.value
	if !now.known || (m.needsBaseline && !before.known) || hasSameCost {
		return 0
	}
	return now.wait - before.wait
}

const clientRTTName = "round-trip time to the clients"

// gcPauseName is the name of the meter for the time in which a collector stopped the world.
const gcPauseName = "GC pause time"

// stateMeters lists all meters. For each state, the meter that measures it most directly comes first. The waits from
// the meters of one state are summed.
var stateMeters = []stateMeter{
	{
		state: run.Exited, name: "process down", unit: "share", explanation: "its process exited or was killed",
		read: readDown,
	},
	{
		state: run.Exited, name: "server process down", unit: "share", explanation: serverExitExplanation,
		mayMissState: true, read: readExitedServers,
	},
	{
		state: run.NotRunning, name: "stopped or frozen", unit: "share",
		explanation: "its processes were stopped externally",
		read:        readStopped,
	},
	{
		state: run.Throttled, name: "CPU throttled", unit: "share", explanation: "it exhausted its CPU quota",
		read: readThrottled,
	},
	{
		state: run.OnMemory, name: "memory pressure", unit: "share",
		explanation:   "its threads stalled on memory reclaim and page faults",
		loadsHostFrom: minStallShare, read: readMemoryStalls,
	},
	{
		state: run.Runnable, name: "run-queue wait behind other processes", unit: "share",
		explanation: "its threads were runnable while other processes held the CPUs", read: readRunQueueWait,
	},
	{
		state: run.InGC, name: gcPauseName, unit: "share", explanation: "GC stopped the world",
		read: func(w nodePeriod) measurement {
			sampled := largestWait(w.readStacks("off.gc", stallWait), w.readStacks(kindHeldInGC, stallWait))
			paused := firstKnown(w.readStall("runtime.gc_pause_ns"), sampled)
			paused.value = min(paused.value, 1) // A pause counts when it ends, so it can be longer than the period.
			return paused
		},
	},
	{
		state: run.InGC, name: "GC CPU time", unit: "share", explanation: "GC took CPU time from requests",
		read: readGCCPU,
	},
	{
		state: run.InDisk, name: "fsync latency", unit: "ns",
		explanation: "mean duration of one fsync call, without queueing",
		read:        readFsyncs,
	},
	{
		state: run.InDisk, name: "threads blocked in file I/O", unit: "count",
		explanation: "its threads waited for reads and writes", read: readFileIO,
	},
	{
		state: run.InDisk, name: "time in file writes", unit: "share", explanation: "long writes blocked it",
		needsBaseline: true, mayMissState: true,
		read: func(w nodePeriod) measurement { return w.readStall("kernel.file_write_ns") },
	},
	{
		state: run.InCodec, name: "codec time per log entry", unit: "ns",
		explanation: "entries were encoded and decoded",
		read:        readCodecCalls,
	},
	{
		state: run.InCodec, name: "time in codec functions", unit: "share",
		explanation: "its threads were encoding and decoding", read: readCodecStacks,
	},
	{
		state: run.OnDownstream, name: "cache write latency", unit: "ns",
		explanation:     "it waited for its downstream dependency",
		mayBeSideEffect: true,
		read: func(w nodePeriod) measurement {
			return firstKnown(w.readTimedCalls("runtime.downstream_wait"), readCacheLink(w))
		},
	},
	{
		state: run.OnLocks, name: "state lock wait and hold time per batch", unit: "ns",
		explanation: "requests waited for a lock in the process",
		read: func(w nodePeriod) measurement {
			return largestWait(addMeasurements(w.readTimedCalls("runtime.lock_apply_wait"),
				w.readTimedCalls("runtime.lock_apply_hold")),
				w.readTimedCalls("runtime.lock_read_wait"))
		},
	},
	{
		state: run.OnLocks, name: "threads blocked on locks", unit: "count",
		explanation:  "its threads contended for a lock",
		mayMissState: true, mayBeSideEffect: true,
		read: func(w nodePeriod) measurement { return w.readRate("kernel.lock_ns").withWaitPerRequest(w) },
	},
	{
		state: run.OnLocks, name: "threads in lock functions", unit: "count",
		explanation:   "its threads contended for a lock",
		needsBaseline: true, mayBeSideEffect: true,
		read: func(w nodePeriod) measurement {
			if w.series("runtime.lock_apply_wait_ns") != nil {
				return measurement{}
			}
			return addMeasurements(w.readStacks("off.lock", w.workPerRequest),
				w.readStacks("on.lock", w.workPerRequest))
		},
	},
	{
		state: run.AsleepInProgram, name: "threads waiting at the entry of a function", unit: "count",
		explanation: "they did no work there", mayMissState: true,
		read: func(w nodePeriod) measurement { return w.readHeld(kindHeld) },
	},
	{
		state: run.OnLink, name: "round-trip time to its peers", unit: "ns",
		explanation: "the link delayed packets, whatever the processes did", read: readPeerRTT,
	},
	{
		state: run.OnLink, name: clientRTTName, unit: "ns",
		explanation: "the link delayed packets, whatever the processes did", read: readClientRTT,
	},
	{
		state: run.OnLink, name: "packet loss", unit: "share", explanation: "lost packets must be retransmitted",
		read: readPacketLoss,
	},
	{
		state: run.OnLink, name: "retransmitted segments", unit: "share", explanation: "its connections lost packets",
		// A slow peer also causes some retransmissions, so they can be a side effect.
		needsBaseline: true, mayBeSideEffect: true, mayMissState: true, read: readRetransmissions,
	},
	{
		state: run.OnLink, name: "time that its connections waited for a retransmission", unit: "share",
		explanation: "its own segments were not acknowledged, although probe packets passed", mayMissState: true,
		read: readBlackholed,
	},
	{
		state: run.OnLink, name: "new connections to its peers", unit: "per_s",
		explanation: "its connections were reset", needsBaseline: true, mayBeSideEffect: true, mayMissState: true,
		read: readReconnects,
	},
	{
		state: run.OnLink, name: "time without a connection to any peer", unit: "share",
		explanation: "its connections to all peers ended", needsBaseline: true, mayBeSideEffect: true,
		mayMissState: true, read: readDisconnected,
	},
	{
		state: run.OnLink, name: "traffic of other processes on its links", unit: "bytes_per_s",
		explanation: "the store's packets competed with it", mayMissState: true, loadsHostFrom: saturatedUtilization,
		read: readOtherTraffic,
	},
	{
		state: run.OnLink, name: "unreachable", unit: "share",
		explanation: "its link was down or its address was removed",
		read:        func(w nodePeriod) measurement { return w.readRecordedStalls(run.NodeUnreachable) },
	},
	{
		state: run.OnCPU, name: "CPU time per request", unit: "ns", explanation: "the process computed for that long",
		read: readOtherCPU,
	},
}

// exitedServersMetric counts the server processes that have exited on a node that still has other processes.
const exitedServersMetric = run.IOSource + "." + run.IOExitedServers

const serverExitExplanation = "a server process exited, while its supervisor or another process kept running"

// readExitedServers measures the time in which a server process was missing on a node that was not down as a whole.
func readExitedServers(w nodePeriod) measurement {
	exited := w.series(exitedServersMetric)
	around := w.Widen(maxSampleGap) // an outage that reaches beyond the period delays requests for longer
	return w.measureStalls(exited.positiveSpans(around), exited != nil)
}

func readStopped(w nodePeriod) measurement {
	r := largestWait(w.readRecordedStalls(run.NodeStopped, run.NodeFrozen), w.readStall("cgroup.frozen_ns"))
	for _, name := range []string{"sched.stopped", "cgroup.frozen"} {
		if v := w.series(name).valuesIn(w.Start, w.End); len(v) > 0 && r.threadTime == 0 {
			share := fractionPositive(v)
			r = measurement{known: true, value: share, threadTime: share, utilization: share, wait: stallWait(share)}
		}
	}
	return r
}

func readMemoryStalls(w nodePeriod) measurement {
	reclaim := largestWait(w.readStall("cgroup.memory_some_ns"), w.readStall("kernel.reclaim_ns"))
	r := firstKnown(largestWait(reclaim, w.readStall("kernel.fault_ns")),
		w.readSampledThreads("threads.in_fault"))
	if reclaim.known {
		// page faults alone do not prove a memory shortage, because a slow disk also makes them long
		r.utilization = reclaim.utilization
	}
	return r
}

func readThrottled(w nodePeriod) measurement {
	r := w.readStall("cgroup.throttled_ns")
	r.value = min(r.value, 1) // the kernel sums the time over the CPUs
	hit, _ := w.series("cgroup.throttled").growth(w.Start, w.End)
	if hit >= 1 {
		r.wait = min(r.wait, r.utilization*r.threadTime*float64(w.Length())/hit/2) // a stall ends no later than its quota period
	}
	if periods, ok := w.series("cgroup.periods").growth(w.Start, w.End); ok && periods > 0 {
		r.utilization = max(r.utilization, min(hit/periods, 1))
	}
	return r
}

// readFsyncs prefers the store's own timer, which times the fsyncs that requests wait for. That timer misses a call
// that has not returned, and calls on other files, such as the one that records a vote. The kernel sees those too.
func readFsyncs(w nodePeriod) measurement {
	own := w.readTimedCalls("device.fsync")
	all := firstKnown(w.readTimedCalls("kernel.fsync"), w.readSampledThreads("threads.in_fsync").withWaitPerRequest(w))

	const minTimedShare = 0.1
	missesLongCalls := all.utilization >= minMainShare && own.threadTime < minTimedShare*all.threadTime
	if !missesLongCalls {
		return firstKnown(own, all)
	}
	all.value = max(all.value, w.fsyncInProgress())
	return all
}

// fsyncInProgress returns a lower bound, in ns, on the fsync that was in progress in the middle of the period. That
// call may outlast a time slice.
func (p nodePeriod) fsyncInProgress() float64 {
	returned := p.series("kernel.fsync_count")
	if returned == nil {
		return 0
	}
	for _, s := range returned.spansWithoutGrowth(p.Widen(maxSampleGap)) {
		if s.Contains(p.Start + p.Length()/2) {
			ns, _ := p.series("kernel.fsync_ns").growth(s.Start, s.End)
			return min(ns, float64(s.Length()))
		}
	}
	return 0
}

func readFileIO(w nodePeriod) measurement {
	blocked := w.readRate("kernel.disk_blocked_ns")
	if !blocked.known {
		r := w.readSampledThreads("threads.in_file")
		r.wait = w.workPerRequest(r.utilization)
		return r
	}
	calls := addMeasurements(addMeasurements(w.readRate("kernel.file_read_ns"), w.readRate("kernel.file_write_ns")),
		w.readRate("kernel.file_other_ns"))
	asleep := calls.threadTime * blocked.threadTime / max(calls.threadTime+w.readRate("kernel.fsync_ns").threadTime,
		blocked.threadTime, 1e-9)
	return measurement{
		known: true, value: asleep, threadTime: asleep,
		utilization: min(asleep, 1),
	}.withWaitPerRequest(w)
}

// readGCCPU measures the collector's CPU time. Go's runtime counts wall-clock time, also while the kernel does not run
// the collector, so the node's CPU usage is an upper bound.
func readGCCPU(w nodePeriod) measurement {
	r := firstKnown(w.readStall("runtime.gc_cpu_ns"), w.readStall("sched.gc_run_ns"), w.readStacks("on.gc", stallWait))
	if used := w.cpuUsage(); used.known {
		r.value = min(r.value, used.threadTime)
		r.threadTime = r.value
	}
	return w.withCPUUtilization(r)
}

func readCodecCalls(w nodePeriod) measurement {
	return w.withCPUUtilization(addMeasurements(w.readTimedCalls("runtime.codec_encode"),
		w.readTimedCalls("runtime.codec_decode")))
}

func readCodecStacks(w nodePeriod) measurement {
	if w.series("runtime.codec_decode_ns") != nil {
		return measurement{}
	}
	return largestWait(w.withCPUUtilization(w.readStacks("on.serialization", w.workPerRequest)), w.readHeld(kindHeldInCodec))
}

// readHeld measures waits at breakpoints. They are timed, so they have no sampling noise.
func (p nodePeriod) readHeld(kind string) measurement {
	r := p.readStacks(kind, p.workPerRequest)
	r.wait = r.threadTime / p.classRequestRate
	r.utilization = min(r.threadTime, 1)
	return r
}

// readOtherCPU measures the CPU time outside GC and codecs.
func readOtherCPU(w nodePeriod) measurement {
	r := w.cpuUsage()
	r.threadTime = max(0, r.threadTime-readGCCPU(w).threadTime-readCodecCalls(w).threadTime-readCodecStacks(w).threadTime)
	r = w.withCPUUtilization(r.withWaitPerRequest(w))
	r.value = r.wait
	return r
}

// cpuUsage returns the node's CPU usage. It prefers the cgroup's counter, which includes processes that exited between
// two samples.
func (p nodePeriod) cpuUsage() measurement {
	return firstKnown(p.readRate("cgroup.cpu_ns"), p.readRate("sched.run_ns"))
}

// runQueueWait returns the node's run-queue wait without throttled time, and the fraction of that wait spent behind
// processes other than the nodes. Without tracepoints, the fraction is estimated as those processes' share of the
// host's CPU time.
func (p nodePeriod) runQueueWait() (r measurement, otherProcessShare float64) {
	r = p.readRate("kernel.runnable_ns")
	if r.known {
		others := p.readRate("kernel.behind_others_ns").threadTime + p.readRate("kernel.behind_idle_ns").threadTime
		own := p.readRate("kernel.behind_own_ns").threadTime + p.readRate("kernel.behind_nodes_ns").threadTime
		return r, others / max(others+own, 1e-9)
	}
	r = p.readRate("sched.wait_ns")
	if p.readRate("cgroup.throttled_ns").threadTime > minStallShare {
		return measurement{}, 0 // sched.wait_ns includes throttled time, so it is unusable while the node is throttled
	}
	if p.host.busyCPUs <= 0 {
		return r, 1
	}
	return r, p.host.otherCPUs() / p.host.busyCPUs
}

func readRunQueueWait(w nodePeriod) measurement {
	r, foreign := w.runQueueWait()
	stolen := w.cpuUsage().threadTime * (interference.CPUStretch(0, w.host.stolenShare()) - 1)
	r.threadTime = r.threadTime*foreign + stolen
	r.value = r.threadTime
	r.utilization = r.threadTime / max(r.threadTime+w.cpuUsage().threadTime, 1e-9) * min(r.threadTime, 1)
	return r.withWaitPerRequest(w)
}

// withCPUUtilization returns r with its utilization raised to that of the CPU. The CPU utilization is the highest of
// three values: that of the busiest thread, that of the node's CPUs, and the value implied by the run-queue wait behind
// the store's own threads.
func (p nodePeriod) withCPUUtilization(r measurement) measurement {
	used := p.cpuUsage().threadTime
	cpus, _ := p.series("sched.cpus").mean(p.Start, p.End)
	queue, foreign := p.runQueueWait()
	own := queue.threadTime * (1 - foreign)
	r.utilization = min(max(r.utilization, p.readRate("sched.busiest_run_ns").threadTime, used/max(cpus, 1),
		own/(1+own)), 1)
	return r
}

// fractionPositive returns the fraction of the values that are above 0.
func fractionPositive(v []float64) float64 {
	n := 0
	for _, x := range v {
		n += btoi(x > 0)
	}
	return float64(n) / float64(max(len(v), 1))
}
