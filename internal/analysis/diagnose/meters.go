package diagnose

import (
	"brownout/internal/run"
)

// A stateMeter estimates from telemetry the time that a node spends in one state, such as waiting for the disk.
type meter struct {
	state      run.State
	name       string // name of the measured value, as shown in the evidence
	unit       string // unit of the measured value: ns, share, count, per_s or bytes_per_s
	why        string // explanation of why the value is evidence for the state
	relative   bool   // whether only a rise over a baseline counts, because idle threads also contribute to the value
	loadsHost  bool   // whether the measured cause also loads the host's CPUs
	sideEffect bool   // whether the value also rises when another state delays the node, possibly by more than that state
	partial    bool   // whether the meter can miss time in its state, so that a low value rules nothing out
	read       func(window) reading
}

// waitIncrease returns how much a reading's wait exceeds that of an earlier reading, in ns. More calls with the same
// latency do not count as an increase.
func (m *meter) rise(now, before reading) float64 {
	if m.unit == "ns" && !now.sampled {
		return min(now.wait-before.wait, now.value-before.value)
	}
	return now.wait - before.wait
}

const clientRTTName = "round-trip time to the clients"

// stateMeters lists all meters. For each state, the meter that measures it most directly comes first. The waits from
// the meters of one state are summed.
var meters = []meter{
	{
		state: run.Exited, name: "process down", unit: "share", why: "its process exited or was killed",
		read: func(w window) reading { return w.recordedStalls(run.NodeDown) },
	},
	{
		state: run.NotRunning, name: "stopped or frozen", unit: "share", why: "its processes were stopped externally",
		read: readStopped,
	},
	{
		state: run.Throttled, name: "CPU throttled", unit: "share", why: "it exhausted its CPU quota",
		read: readThrottled,
	},
	{
		state: run.OnMemory, name: "memory pressure", unit: "share",
		why:  "its threads stalled on memory reclaim and page faults",
		read: readMemoryStalls,
	},
	{
		state: run.Runnable, name: "run-queue wait behind other processes", unit: "share",
		why: "its threads were runnable while other processes held the CPUs", read: readRunQueueWait,
	},
	{
		state: run.InGC, name: "GC pause time", unit: "share", why: "GC stopped the world",
		read: func(w window) reading { return coalesce(w.stall("runtime.gc_pause_ns"), w.stacks("off.gc", stallWait)) },
	},
	{
		state: run.InGC, name: "GC CPU time", unit: "share", why: "GC took CPU time from requests",
		read: readGCCPU,
	},
	{
		state: run.InDisk, name: "fsync latency", unit: "ns", why: "mean duration of one fsync call, without queueing",
		read: func(w window) reading {
			return coalesce(w.timedCalls("device.fsync"), w.timedCalls("kernel.fsync"),
				w.sampledThreads("threads.in_fsync").perRequest(w))
		},
	},
	{
		state: run.InDisk, name: "threads blocked in file I/O", unit: "count",
		why: "its threads waited for reads and writes", read: readFileIO,
	},
	{
		state: run.InDisk, name: "time in file writes", unit: "share", why: "long writes blocked it",
		relative: true, partial: true, read: func(w window) reading { return w.stall("kernel.file_write_ns") },
	},
	{
		state: run.InCodec, name: "codec time per log entry", unit: "ns", why: "entries were encoded and decoded",
		read: readCodecCalls,
	},
	{
		state: run.InCodec, name: "CPU time in codec functions", unit: "share",
		why: "encoding and decoding used the CPU", read: readCodecStacks,
	},
	{
		state: run.OnDependent, name: "cache write latency", unit: "ns", why: "it waited for its downstream dependency",
		sideEffect: true,
		read:       func(w window) reading { return coalesce(w.timedCalls("runtime.downstream_wait"), readCacheLink(w)) },
	},
	{
		state: run.OnLocks, name: "state lock wait and hold time per batch", unit: "ns",
		why: "requests waited for a lock in the process",
		read: func(w window) reading {
			return largestWait(addReadings(w.timedCalls("runtime.lock_apply_wait"),
				w.timedCalls("runtime.lock_apply_hold")),
				w.timedCalls("runtime.lock_read_wait"))
		},
	},
	{
		state: run.OnLocks, name: "threads blocked on locks", unit: "count", why: "its threads contended for a lock",
		partial: true, sideEffect: true,
		read: func(w window) reading { return w.share("kernel.lock_ns").perRequest(w) },
	},
	{
		state: run.OnLocks, name: "threads in lock functions", unit: "count", why: "its threads contended for a lock",
		relative: true, sideEffect: true,
		read: func(w window) reading {
			if w.series("runtime.lock_apply_wait_ns") != nil {
				return reading{}
			}
			return addReadings(w.stacks("off.lock", w.workPerRequest), w.stacks("on.lock", w.workPerRequest))
		},
	},
	{
		state: run.OnLink, name: "round-trip time to its peers", unit: "ns",
		why: "the link delayed packets, whatever the processes did", read: readPeerRTT,
	},
	{
		state: run.OnLink, name: clientRTTName, unit: "ns",
		why: "the link delayed packets, whatever the processes did", read: readClientRTT,
	},
	{
		state: run.OnLink, name: "packet loss", unit: "share", why: "lost packets must be retransmitted",
		read: readPacketLoss,
	},
	{
		state: run.OnLink, name: "retransmitted segments", unit: "share", why: "its connections lost packets",
		// A slow peer also causes some retransmissions, so they can be a side effect.
		relative: true, sideEffect: true, partial: true, read: readRetransmissions,
	},
	{
		state: run.OnLink, name: "time that its connections waited for a retransmission", unit: "share",
		why: "its own segments were not acknowledged, although probe packets passed", partial: true,
		read: readBlackholed,
	},
	{
		state: run.OnLink, name: "new connections to its peers", unit: "per_s",
		why: "its connections were reset", relative: true, sideEffect: true, partial: true, read: readReconnects,
	},
	{
		state: run.OnLink, name: "time without a connection to any peer", unit: "share",
		why: "its connections ended while all processes ran", relative: true, sideEffect: true, partial: true,
		read: readDisconnected,
	},
	{
		state: run.OnLink, name: "traffic of other processes on its links", unit: "bytes_per_s",
		why: "the store's packets competed with it", partial: true, loadsHost: true, read: readForeignTraffic,
	},
	{
		state: run.OnLink, name: "unreachable", unit: "share", why: "its link was down or its address was removed",
		read: func(w window) reading { return w.recordedStalls(run.NodeUnreachable) },
	},
	{
		state: run.OnCPU, name: "CPU time per request", unit: "ns", why: "the process computed for that long",
		read: readOtherCPU,
	},
}

func readStopped(w window) reading {
	r := largestWait(w.recordedStalls(run.NodeStopped, run.NodeFrozen), w.stall("cgroup.frozen_ns"))
	for _, name := range []string{"sched.stopped", "cgroup.frozen"} {
		if v := w.series(name).valuesIn(w.from, w.to); len(v) > 0 && r.busy == 0 {
			share := fractionPositive(v)
			r = reading{known: true, value: share, busy: share, load: share, wait: stallWait(share)}
		}
	}
	return r
}

func readMemoryStalls(w window) reading {
	reclaim := largestWait(w.stall("cgroup.memory_some_ns"), w.stall("kernel.reclaim_ns"))
	r := coalesce(largestWait(reclaim, w.stall("kernel.fault_ns")), w.sampledThreads("threads.in_fault"))
	if reclaim.known {
		// page faults alone do not prove a memory shortage, because a slow disk also makes them long
		r.load = reclaim.load
	}
	return r
}

func readThrottled(w window) reading {
	r := w.stall("cgroup.throttled_ns")
	r.value = min(r.value, 1) // the kernel sums the time over the CPUs
	hit, _ := w.series("cgroup.throttled").growth(w.from, w.to)
	if hit >= 1 {
		r.wait = min(r.wait, r.load*r.busy*float64(w.length())/hit/2) // a stall ends no later than its quota period
	}
	if periods, ok := w.series("cgroup.periods").growth(w.from, w.to); ok && periods > 0 {
		r.load = max(r.load, min(hit/periods, 1))
	}
	return r
}

func readFileIO(w window) reading {
	blocked := w.share("kernel.disk_blocked_ns")
	if !blocked.known {
		r := w.sampledThreads("threads.in_file")
		r.wait = w.workPerRequest(r.load)
		return r
	}
	calls := addReadings(addReadings(w.share("kernel.file_read_ns"), w.share("kernel.file_write_ns")),
		w.share("kernel.file_other_ns"))
	asleep := calls.busy * blocked.busy / max(calls.busy+w.share("kernel.fsync_ns").busy, blocked.busy, 1e-9)
	return reading{known: true, value: asleep, busy: asleep, load: min(asleep, 1)}.perRequest(w)
}

func readGCCPU(w window) reading {
	return w.withCPULoad(coalesce(w.stall("runtime.gc_cpu_ns"), w.stall("sched.gc_run_ns"),
		w.stacks("on.gc", stallWait)))
}

func readCodecCalls(w window) reading {
	return w.withCPULoad(addReadings(w.timedCalls("runtime.codec_encode"), w.timedCalls("runtime.codec_decode")))
}

func readCodecStacks(w window) reading {
	if w.series("runtime.codec_decode_ns") != nil {
		return reading{}
	}
	return w.withCPULoad(w.stacks("on.serialization", w.workPerRequest))
}

// readOtherCPU measures the CPU time outside GC and codecs.
func readOtherCPU(w window) reading {
	r := w.cpu()
	r.busy = max(0, r.busy-readGCCPU(w).busy-readCodecCalls(w).busy-readCodecStacks(w).busy)
	r = w.withCPULoad(r.perRequest(w))
	r.value = r.wait
	return r
}

// cpuUsage returns the node's CPU usage. It prefers the cgroup's counter, which includes processes that exited between
// two samples.
func (w window) cpu() reading { return coalesce(w.share("cgroup.cpu_ns"), w.share("sched.run_ns")) }

// runQueueWait returns the node's run-queue wait without throttled time, and the fraction of that wait spent behind
// processes other than the nodes. Without tracepoints, the fraction is estimated as those processes' share of the
// host's CPU time.
func (w window) runnable() (r reading, foreign float64) {
	r = w.share("kernel.runnable_ns")
	if r.known {
		others := w.share("kernel.behind_others_ns").busy + w.share("kernel.behind_idle_ns").busy
		own := w.share("kernel.behind_own_ns").busy + w.share("kernel.behind_nodes_ns").busy
		return r, others / max(others+own, 1e-9)
	}
	r = w.share("sched.wait_ns")
	if w.share("cgroup.throttled_ns").busy > minStallShare {
		return reading{}, 0 // sched.wait_ns includes throttled time, so it is unusable while the node is throttled
	}
	if w.hostBusy <= 0 {
		return r, 1
	}
	return r, w.foreignCPU / w.hostBusy
}

func readRunQueueWait(w window) reading {
	r, foreign := w.runnable()
	r.busy *= foreign
	r.value = r.busy
	r.load = r.busy / max(r.busy+w.cpu().busy, 1e-9) * min(r.busy, 1)
	return r.perRequest(w)
}

// withCPUUtilization returns r with its utilization raised to that of the CPU. The CPU utilization is the highest of
// three values: that of the busiest thread, that of the node's CPUs, and the value implied by the run-queue wait behind
// the store's own threads.
func (w window) withCPULoad(r reading) reading {
	used := w.cpu().busy
	cpus, _ := w.series("sched.cpus").mean(w.from, w.to)
	queue, foreign := w.runnable()
	own := queue.busy * (1 - foreign)
	r.load = min(max(r.load, w.share("sched.busiest_run_ns").busy, used/max(cpus, 1), own/(1+own)), 1)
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
