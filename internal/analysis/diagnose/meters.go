package diagnose

import (
	"brownout/internal/run"
)

// A meter measures the time that a node spends in one state.
type meter struct {
	state    run.State
	name     string // name of the measured value, as shown in the evidence
	unit     string // unit of the measured value: ns, share, count, per_s or bytes_per_s
	why      string // explanation of why the value points to the state's culprit
	relative bool   // whether only a rise over a baseline counts, because idle threads also contribute to the value
	floods   bool   // whether the measured cause also loads the host's CPUs
	follows  bool   // whether the value also rises when another state delays the node, possibly by more than that state
	partial  bool   // whether the meter can miss its state, so that a low value rules nothing out
	read     func(window) reading
}

// rise returns how much a reading's wait exceeds that of an earlier reading. More calls with the same latency do not
// count as a rise.
func (m *meter) rise(now, before reading) float64 {
	if m.unit == "ns" && !now.sampled {
		return min(now.wait-before.wait, now.value-before.value)
	}
	return now.wait - before.wait
}

const clientLink = "round-trip time to the clients"

// meters lists all meters, with the most direct meter of each state first. The waits of one state's meters are summed.
var meters = []meter{
	{
		state: run.Exited, name: "process down", unit: "share", why: "its process exited or was killed",
		read: func(w window) reading { return w.stood(run.NodeDown) },
	},
	{
		state: run.NotRunning, name: "stopped or frozen", unit: "share", why: "its processes were stopped externally",
		read: stopped,
	},
	{
		state: run.Throttled, name: "CPU throttled", unit: "share", why: "it exhausted its CPU quota",
		read: throttled,
	},
	{
		state: run.OnMemory, name: "memory pressure", unit: "share",
		why:  "its threads stalled on memory reclaim and page faults",
		read: onMemory,
	},
	{
		state: run.Runnable, name: "run-queue wait behind other processes", unit: "share",
		why: "its threads were runnable while other processes held the CPUs", read: behindOthers,
	},
	{
		state: run.InGC, name: "GC pause time", unit: "share", why: "GC stopped the world",
		read: func(w window) reading { return first(w.stall("runtime.gc_pause_ns"), w.stacks("off.gc", stallOf)) },
	},
	{
		state: run.InGC, name: "GC CPU time", unit: "share", why: "GC took CPU time from requests",
		read: gcCPU,
	},
	{
		state: run.InDisk, name: "fsync latency", unit: "ns", why: "mean duration of one fsync call, without queueing",
		read: func(w window) reading {
			return first(w.visit("device.fsync"), w.visit("kernel.fsync"), w.sampled("threads.in_fsync").perRequest(w))
		},
	},
	{
		state: run.InDisk, name: "threads blocked in file I/O", unit: "count",
		why: "its threads waited for reads and writes", read: inFileCalls,
	},
	{
		state: run.InDisk, name: "time in file writes", unit: "share", why: "long writes blocked it",
		relative: true, partial: true, read: func(w window) reading { return w.stall("kernel.file_write_ns") },
	},
	{
		state: run.InCodec, name: "codec time per log entry", unit: "ns", why: "entries were encoded and decoded",
		read: codecCalls,
	},
	{
		state: run.InCodec, name: "CPU time in codec functions", unit: "share",
		why: "encoding and decoding used the CPU", read: codecStacks,
	},
	{
		state: run.OnDependent, name: "cache write latency", unit: "ns", why: "it waited for its downstream dependency",
		follows: true,
		read:    func(w window) reading { return first(w.visit("runtime.downstream_wait"), toCache(w)) },
	},
	{
		state: run.OnLocks, name: "state lock wait and hold time per batch", unit: "ns",
		why: "requests waited for a lock in the process",
		read: func(w window) reading {
			return largest(sum(w.visit("runtime.lock_apply_wait"), w.visit("runtime.lock_apply_hold")),
				w.visit("runtime.lock_read_wait"))
		},
	},
	{
		state: run.OnLocks, name: "threads blocked on locks", unit: "count", why: "its threads contended for a lock",
		partial: true, follows: true,
		read: func(w window) reading { return w.share("kernel.lock_ns").perRequest(w) },
	},
	{
		state: run.OnLocks, name: "threads in lock functions", unit: "count", why: "its threads contended for a lock",
		relative: true, follows: true,
		read: func(w window) reading {
			if w.series("runtime.lock_apply_wait_ns") != nil {
				return reading{}
			}
			return sum(w.stacks("off.lock", w.work), w.stacks("on.lock", w.work))
		},
	},
	{
		state: run.OnLink, name: "round-trip time to its peers", unit: "ns",
		why: "the link delayed packets, whatever the processes did", read: toPeers,
	},
	{
		state: run.OnLink, name: clientLink, unit: "ns",
		why: "the link delayed packets, whatever the processes did", read: toClients,
	},
	{state: run.OnLink, name: "packet loss", unit: "share", why: "lost packets must be retransmitted", read: loss},
	{
		state: run.OnLink, name: "retransmitted segments", unit: "share", why: "its connections lost packets",
		// a slow peer also causes some retransmissions
		relative: true, follows: true, partial: true, read: retransmissions,
	},
	{
		state: run.OnLink, name: "time that its connections waited for a retransmission", unit: "share",
		why: "its own segments were not acknowledged, although probe packets passed", partial: true, read: blackholed,
	},
	{
		state: run.OnLink, name: "new connections to its peers", unit: "per_s",
		why: "its connections were reset", relative: true, follows: true, partial: true, read: reconnects,
	},
	{
		state: run.OnLink, name: "time without a connection to any peer", unit: "share",
		why: "its connections ended while all processes ran", relative: true, follows: true, partial: true,
		read: disconnected,
	},
	{
		state: run.OnLink, name: "traffic of other processes on its links", unit: "bytes_per_s",
		why: "the store's packets competed with it", partial: true, floods: true, read: foreignTraffic,
	},
	{
		state: run.OnLink, name: "unreachable", unit: "share", why: "its link was down or its address was removed",
		read: func(w window) reading { return w.stood(run.NodeUnreachable) },
	},
	{
		state: run.OnCPU, name: "CPU time per request", unit: "ns", why: "the process computed for that long",
		read: otherCPU,
	},
}

func stopped(w window) reading {
	r := largest(w.stood(run.NodeStopped, run.NodeFrozen), w.stall("cgroup.frozen_ns"))
	for _, name := range []string{"sched.stopped", "cgroup.frozen"} {
		if v := w.series(name).within(w.from, w.to); len(v) > 0 && r.busy == 0 {
			share := positive(v)
			r = reading{known: true, value: share, busy: share, load: share, wait: stallOf(share)}
		}
	}
	return r
}

func onMemory(w window) reading {
	reclaim := largest(w.stall("cgroup.memory_some_ns"), w.stall("kernel.reclaim_ns"))
	r := first(largest(reclaim, w.stall("kernel.fault_ns")), w.sampled("threads.in_fault"))
	if reclaim.known {
		// page faults alone do not prove a memory shortage, because a slow disk also makes them long
		r.load = reclaim.load
	}
	return r
}

func throttled(w window) reading {
	r := w.stall("cgroup.throttled_ns")
	r.value = min(r.value, 1) // the kernel sums the time over the CPUs
	hit, _ := w.series("cgroup.throttled").grown(w.from, w.to)
	if hit >= 1 {
		r.wait = min(r.wait, r.load*r.busy*float64(w.length())/hit/2) // a stall ends no later than its quota period
	}
	if periods, ok := w.series("cgroup.periods").grown(w.from, w.to); ok && periods > 0 {
		r.load = max(r.load, min(hit/periods, 1))
	}
	return r
}

func inFileCalls(w window) reading {
	blocked := w.share("kernel.disk_blocked_ns")
	if !blocked.known {
		r := w.sampled("threads.in_file")
		r.wait = w.work(r.load)
		return r
	}
	calls := sum(sum(w.share("kernel.file_read_ns"), w.share("kernel.file_write_ns")), w.share("kernel.file_other_ns"))
	asleep := calls.busy * blocked.busy / max(calls.busy+w.share("kernel.fsync_ns").busy, blocked.busy, 1e-9)
	return reading{known: true, value: asleep, busy: asleep, load: min(asleep, 1)}.perRequest(w)
}

func gcCPU(w window) reading {
	return w.onCPU(first(w.stall("runtime.gc_cpu_ns"), w.stall("sched.gc_run_ns"), w.stacks("on.gc", stallOf)))
}

func codecCalls(w window) reading {
	return w.onCPU(sum(w.visit("runtime.codec_encode"), w.visit("runtime.codec_decode")))
}

func codecStacks(w window) reading {
	if w.series("runtime.codec_decode_ns") != nil {
		return reading{}
	}
	return w.onCPU(w.stacks("on.serialization", w.work))
}

// readOtherCPU measures the CPU time outside GC and codecs.
func otherCPU(w window) reading {
	r := w.cpu()
	r.busy = max(0, r.busy-gcCPU(w).busy-codecCalls(w).busy-codecStacks(w).busy)
	r = w.onCPU(r.perRequest(w))
	r.value = r.wait
	return r
}

// cpu returns the node's CPU usage. It prefers the cgroup's counter, which includes processes that exited between two
// samples.
func (w window) cpu() reading { return first(w.share("cgroup.cpu_ns"), w.share("sched.run_ns")) }

// runnable returns the node's run-queue wait without throttled time, and the fraction of it spent behind processes
// other than the nodes. Without tracepoints, that fraction is estimated as those processes' share of the host's CPU
// time.
func (w window) runnable() (r reading, foreign float64) {
	r = w.share("kernel.runnable_ns")
	if r.known {
		others := w.share("kernel.behind_others_ns").busy + w.share("kernel.behind_idle_ns").busy
		own := w.share("kernel.behind_own_ns").busy + w.share("kernel.behind_nodes_ns").busy
		return r, others / max(others+own, 1e-9)
	}
	r = w.share("sched.wait_ns")
	if w.share("cgroup.throttled_ns").busy > leastStall {
		return reading{}, 0 // this counter includes throttled time
	}
	if w.hostBusy <= 0 {
		return r, 1
	}
	return r, w.foreignCPU / w.hostBusy
}

func behindOthers(w window) reading {
	r, foreign := w.runnable()
	r.busy *= foreign
	r.value = r.busy
	r.load = r.busy / max(r.busy+w.cpu().busy, 1e-9) * min(r.busy, 1)
	return r.perRequest(w)
}

// withCPULoad returns r with its load set to the CPU utilization. That is the highest of the busiest thread's
// utilization, that of the node's CPUs, and the one implied by the run queue behind the store's own threads.
func (w window) onCPU(r reading) reading {
	used := w.cpu().busy
	cpus, _ := w.series("sched.cpus").mean(w.from, w.to)
	queue, foreign := w.runnable()
	own := queue.busy * (1 - foreign)
	r.load = min(max(r.load, w.share("sched.busiest_run_ns").busy, used/max(cpus, 1), own/(1+own)), 1)
	return r
}

// fractionPositive returns the fraction of the values that are above 0.
func positive(v []float64) float64 {
	n := 0
	for _, x := range v {
		n += btoi(x > 0)
	}
	return float64(n) / float64(max(len(v), 1))
}
