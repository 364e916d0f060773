package diagnose

import (
	"math"
	"slices"

	"brownout/internal/run"
)

// A window is one node in one time window.
type window struct {
	o        *Observed
	node     string
	n        numbers
	from, to int64
}

func (l window) seconds() float64 { return float64(l.to-l.from) / 1e9 }

// rate is how fast a counter grew, per second; of one in ns the share of the time.
func (l window) rate(name string) (float64, bool) {
	g, ok := l.n[name].grown(l.from, l.to)
	return g / l.seconds(), ok
}

// each is by how much one counter grew for each step of another. Without a step it is not known.
func (l window) each(name, of string) (float64, bool) {
	a, ok := l.n[name].grown(l.from, l.to)
	b, ok2 := l.n[of].grown(l.from, l.to)
	return a / b, ok && ok2 && b >= 1
}

// inNS is a share of the time, of a counter in ns.
func (l window) inNS(name string) (float64, bool) {
	v, ok := l.rate(name)
	return v / 1e9, ok
}

func (l window) mean(name string) (float64, bool) { return l.n[name].mean(l.from, l.to) }

// A signal is a node metric that moves when a culprit is present.
type signal struct {
	culprit      string
	name         string // of the number, for people
	unit         string // ns, share, per_s, bytes, count
	why          string // it points to the culprit
	selfReported bool   // the target itself says it
	wide         bool   // it looks at more time than asked for, by rareLook on either side
	alone        bool   // what all nodes have in common is the host's doing, not the node's
	outside      bool   // it is of a link or of another system, and nothing that slows the node down moves it
	read         func(l window) (float64, bool)
	// usualFrom, if set, says which looks count for what is usual.
	usualFrom func(l window) bool
	// costs is by how much it slows down one request that needs the node, in ns, going by
	// the number in calm times and now. It is an estimate that makes signals comparable.
	costs func(l window, calm, now float64) float64
}

// looksPerSecond is how often threads are looked at.
const looksPerSecond = 10

// stalls is the mean wait of a request that comes at any time to a node that stands still
// for a share of it, in stretches of such a length.
func stalls(share, length float64) float64 { return max(0, min(share, 1)) * length / 2 }

// grownBy is for signals that are times a request waits for.
func grownBy(times float64) func(window, float64, float64) float64 {
	return func(_ window, calm, now float64) float64 { return times * (now - calm) }
}

// signals are what a diagnosis looks at.
var signals = []signal{
	{
		culprit: run.CulpritPause, name: "stopped or frozen", unit: "share",
		why: "its processes were stopped externally",
		read: func(l window) (float64, bool) {
			stopped := l.n["sched.stopped"].within(l.from, l.to)
			frozen := l.n["cgroup.frozen"].within(l.from, l.to)
			if len(stopped)+len(frozen) == 0 {
				return 0, false
			}
			return max(positive(stopped), positive(frozen), l.stoodFor(run.NodeStopped, run.NodeFrozen)), true
		},
		costs: func(_ window, calm, now float64) float64 { return stalls(now-calm, 100e6) },
	},
	{
		culprit: run.CulpritDown, name: "process down", unit: "share", why: "its process exited or was killed",
		read:  func(l window) (float64, bool) { return l.stoodFor(run.NodeDown), l.o.stood != nil },
		costs: func(_ window, calm, now float64) float64 { return stalls(now-calm, 1e9) },
	},
	{
		culprit: run.CulpritThrottling, name: "CPU throttled", unit: "share", why: "it exhausted its CPU quota",
		read: func(l window) (float64, bool) { return l.inNS("cgroup.throttled_ns") },
		costs: func(l window, calm, now float64) float64 {
			length, ok := l.each("cgroup.throttled_ns", "cgroup.throttled")
			if !ok {
				length = 50e6
			}
			return stalls(now-calm, min(length, 1e9))
		},
	},
	{
		culprit: run.CulpritMemory, name: "memory pressure", unit: "share",
		why:   "its processes stalled on memory reclaim",
		read:  func(l window) (float64, bool) { return l.inNS("cgroup.memory_some_ns") },
		costs: func(_ window, calm, now float64) float64 { return stalls(now-calm, 100e6) },
	},
	{
		culprit: run.CulpritMemory, name: "threads in page faults", unit: "count",
		why: "pages had to be reclaimed or read from disk", wide: true,
		read:  func(l window) (float64, bool) { return wider(l).mean("threads.in_fault") },
		costs: func(_ window, calm, now float64) float64 { return stalls(now-calm-0.02, 200e6) },
	},
	{
		culprit: run.CulpritGC, name: "GC pause time", unit: "share", why: "GC stopped the world", selfReported: true,
		read: func(l window) (float64, bool) { return l.inNS("runtime.gc_pause_ns") },
		costs: func(l window, calm, now float64) float64 {
			length, ok := l.each("runtime.gc_pause_ns", "runtime.gc_pause_count")
			if !ok {
				return 0
			}
			return stalls(now-calm, length)
		},
	},
	{
		culprit: run.CulpritGC, name: "GC CPU time", unit: "share", why: "GC took CPU time from requests",
		selfReported: true,
		read:         func(l window) (float64, bool) { return l.inNS("runtime.gc_cpu_ns") },
		costs:        func(_ window, calm, now float64) float64 { return stalls(now-calm, 50e6) },
	},
	{
		culprit: run.CulpritDisk, name: "fsync latency", unit: "ns", alone: true,
		why:  "mean duration of one fsync call, without queueing",
		read: fsyncLatency,
		// A store that syncs once a second has few looks with a fast fsync, and a slow one fills them all.
		usualFrom: func(l window) bool { _, ok := l.each("device.fsync_ns", "device.fsync_count"); return ok },
		costs:     grownBy(1),
	},
	{
		culprit: run.CulpritLocks, name: "state lock wait and hold time per batch", unit: "ns",
		why: "requests waited for a lock in the process", selfReported: true,
		read: func(l window) (float64, bool) {
			wait, ok := l.each("runtime.lock_apply_wait_ns", "runtime.lock_apply_wait_count")
			hold, ok2 := l.each("runtime.lock_apply_hold_ns", "runtime.lock_apply_hold_count")
			return wait + hold, ok && ok2
		},
		costs: grownBy(1),
	},
	{
		culprit: run.CulpritLocks, name: "state lock wait per read", unit: "ns",
		why: "requests waited for a lock in the process", selfReported: true,
		read: func(l window) (float64, bool) {
			return l.each("runtime.lock_read_wait_ns", "runtime.lock_read_wait_count")
		},
		costs: grownBy(1),
	},
	{
		culprit: run.CulpritSerialization, name: "codec time per log entry", unit: "ns",
		why: "entries took longer to encode and decode", selfReported: true,
		read: func(l window) (float64, bool) {
			decode, ok := l.each("runtime.codec_decode_ns", "runtime.codec_decode_count")
			encode, _ := l.each("runtime.codec_encode_ns", "runtime.codec_encode_count")
			return encode + decode, ok
		},
		costs: grownBy(2),
	},
	{
		culprit: run.CulpritNetwork, name: "added link latency", unit: "ns",
		why:  "probe packets, which bypass the process, were delayed too",
		read: worstLink, costs: grownBy(2),
	},
	{
		culprit: run.CulpritNetwork, name: "unreachable", unit: "share",
		why:   "its link was down or its address was removed",
		read:  func(l window) (float64, bool) { return l.stoodFor(run.NodeUnreachable), l.o.stood != nil },
		costs: func(_ window, calm, now float64) float64 { return stalls(now-calm, 1e9) },
	},
	{
		culprit: run.CulpritNetwork, name: "added link latency (p75)", unit: "ns", why: "packets queued at the link",
		wide:  true,
		read:  func(l window) (float64, bool) { return worstOf(wider(l), 0.75) },
		costs: grownBy(2),
	},
	{
		culprit: run.CulpritNetwork, name: "packet loss", unit: "share", wide: true, outside: true,
		why:  "lost packets must be retransmitted",
		read: lostPackets,
		// A loss is noticed after some round trips, or only after a time-out of 200 ms.
		costs: func(_ window, calm, now float64) float64 { return 100e6 * (now - calm) },
	},
	{
		culprit: run.CulpritDisk, name: "threads blocked in fsync", unit: "count",
		why: "its threads waited for the disk to flush", alone: true, wide: true,
		read: func(l window) (float64, bool) { return wider(l).mean("threads.in_fsync") },
		costs: func(l window, calm, now float64) float64 {
			if _, known := fsyncLatency(l); known {
				return 0 // then the time of an fsync is known, and tells more
			}
			return inCalls("threads.in_fsync", true)(l, calm, now)
		},
	},
	{
		culprit: run.CulpritDisk, name: "threads blocked in file I/O", unit: "count",
		why: "its threads waited for reads and writes", alone: true, wide: true,
		read:  func(l window) (float64, bool) { return wider(l).mean("threads.in_file") },
		costs: inCalls("threads.in_file", false),
	},
	{
		culprit: run.CulpritGC, name: "CPU time in GC functions", unit: "share", why: "GC took CPU time from requests",
		wide:  true,
		read:  ofStacks("on.gc"),
		costs: func(l window, calm, now float64) float64 { return stalls(now-calm-2*chance(now, l), 50e6) },
	},
	{
		culprit: run.CulpritGC, name: "threads blocked on GC", unit: "count", why: "GC paused them", wide: true,
		read:  ofStacks("off.gc"),
		costs: func(l window, calm, now float64) float64 { return stalls(now-calm-chance(now, l)/2, 200e6) },
	},
	{
		culprit: run.CulpritSerialization, name: "CPU time in codec functions", unit: "share",
		why: "encoding and decoding used the CPU", wide: true,
		read: ofStacks("on.serialization"),
		costs: func(l window, calm, now float64) float64 {
			return 2e9 * (now - calm - 1.5*chance(now, l)) / max(l.o.writes(span{l.from, l.to}), 20)
		},
	},
	{
		culprit: run.CulpritSerialization, name: "replication traffic per write and peer", unit: "bytes",
		why: "encoded entries grew", wide: true,
		read: sentEach, costs: grownBy(perByte),
	},
	{
		culprit: run.CulpritLocks, name: "threads blocked on locks", unit: "count",
		why: "its threads contended for a lock", wide: true,
		read:  ofStacks("off.lock"),
		costs: func(l window, calm, now float64) float64 { return stalls(now-calm-2*chanceOfWaits(now, l), 50e6) },
	},
	{
		culprit: run.CulpritCPU, name: "run-queue latency", unit: "ns",
		why: "its threads were runnable while other processes held the CPUs", alone: true,
		read:  func(l window) (float64, bool) { return l.each("sched.wait_ns", "sched.slices") },
		costs: func(l window, calm, now float64) float64 { return l.o.wakes() * (now - calm) },
	},
	{
		culprit: run.CulpritDownstream, name: "added link latency to the cache", unit: "ns",
		why:  "the link to its downstream dependency slowed down",
		read: toCache, costs: grownBy(2),
	},
	{
		culprit: run.CulpritDownstream, name: "cache stopped or frozen", unit: "share", outside: true,
		why:   "its downstream dependency stalled",
		read:  cacheStood,
		costs: func(_ window, calm, now float64) float64 { return stalls(now-calm, 200e6) },
	},
	{
		culprit: run.CulpritDownstream, name: "cache write latency", unit: "ns",
		why: "its downstream dependency responded slowly", selfReported: true,
		read: func(l window) (float64, bool) {
			return l.each("runtime.downstream_wait_ns", "runtime.downstream_wait_count")
		},
		costs: grownBy(1),
	},
}

// fsyncLatency is the mean time of an fsync. One that takes seconds spans looks in which no other begins: while the
// time in fsyncs grows and their count does not, the look reaches back to the start of that fsync.
func fsyncLatency(l window) (float64, bool) {
	if v, ok := l.each("device.fsync_ns", "device.fsync_count"); ok {
		return v, true
	}
	if busy, ok := l.inNS("device.fsync_ns"); !ok || busy < 0.5 {
		return 0, false
	}
	l.from = l.n["device.fsync_count"].lastStep(l.from)
	return l.each("device.fsync_ns", "device.fsync_count")
}

// inCalls is what more threads in calls on files cost: by Little's law, the time in such calls for
// each operation of the clients. One that comes while a call takes long waits for half of it.
func inCalls(name string, often bool) func(window, float64, float64) float64 {
	return func(l window, calm, now float64) float64 {
		l = wider(l)
		n := looksPerSecond * l.seconds()
		chance := 1.5 * math.Sqrt(now*n)
		if !often { // there is hardly any in calm times
			chance = 1 + 2*math.Sqrt(calm*n+1)
		}
		more := now - calm - chance/n
		return max(more*1e9/max(l.o.writes(span{l.from, l.to}), 20), stalls(more, lasting(l.n[name].within(l.from, l.to))))
	}
}

// wider is a look at more time: ten samples a second are few.
func wider(l window) window {
	l.from, l.to = l.from-rareLook, l.to+rareLook
	return l
}

// perByte is about how long it takes, in ns, to encode a byte, send it and write it to the log, and
// to do the like on the other nodes.
const perByte = 30

// sentEach is how many bytes a leader sends to each of the others for a write of the clients. The
// least counts: one that was away gets more to catch up.
func sentEach(l window) (float64, bool) {
	l = wider(l)
	s := span{l.from, l.to}
	writes := l.o.writes(s) * l.seconds()
	if writes < fewest || l.o.role(l.node, s) != leader {
		return 0, false
	}
	least := math.Inf(1)
	for _, n := range l.o.names() {
		if got, ok := l.o.nodes[n]["tcp.peer_received_bytes"].grown(l.from, l.to); ok && n != l.node {
			least = min(least, got/writes)
		}
	}
	return least, !math.IsInf(least, 0)
}

// positive is the share of numbers above 0.
func positive(v []float64) float64 {
	n := 0
	for _, x := range v {
		if x > 0 {
			n++
		}
	}
	return float64(n) / float64(max(len(v), 1))
}

// lasting is how long something was there without a break at least, in ns, on average over the
// looks that found it.
func lasting(looks []float64) float64 {
	sum, found, run := 0, 0, 0
	for _, x := range append(slices.Clone(looks), 0) {
		if x > 0 {
			run++
			continue
		}
		sum += run * max(run-1, 0)
		found += run
		run = 0
	}
	return float64(sum) / float64(max(found, 1)) * 1e9 / looksPerSecond
}
