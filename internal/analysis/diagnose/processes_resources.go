package diagnose

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Fixed limits above which a resource is a suspected cause, if there is no baseline.
// docs/evidence/methods.md lists them.
const (
	stallShareLimit = 0.05 // fraction of the time throttled, stopped or stalled on memory
	// fraction of the time in which the cgroup stalls on memory; applies only if the process stalls too
	memoryPressureLimit   = 0.01
	waitShareLimit        = 0.1  // fraction of the time spent in a slow wait
	diskBlockedShareLimit = 0.04 // fraction of the time blocked on a slow disk
	utilizationLimit      = 0.85 // fraction of the time in which the resource is in use
	runQueueWaitLimit     = 1e6  // run-queue wait per wake-up, in ns
	fsyncLatencyLimit     = 4e6  // latency of one fsync, in ns
	slowWaitLimit         = 2e6  // round-trip time, or any other wait of a request, in ns
	lossLimit             = 0.005
	minLostSegments       = 5    // minimum number of lost segments for loss to count
	minPathSegments       = 10   // a path with fewer segments than this is ignored
	minPathShare          = 0.05 // a path with a smaller fraction of the process's segments is ignored
)

// Assumptions for estimating how long each cause delays one request. The estimates only order the suspects, and are not
// reported as shares of the latency.
const (
	wakeupsPerRequest  = 3    // thread wake-ups while a server handles one request
	assumedStallLength = 50e6 // mean remainder of a quota period in ns; also assumed for other stalls
)

// A processUsage reads the metrics of one inspected process. The meters of a run assume root and a cgroup for each
// node, so their results are checked against the process's own threads.
type processUsage struct {
	Process
	nodePeriod
	observedNS float64
	usedCPUs   float64

	shortLivedThreadName string // name of the busiest threads if polling missed much of the CPU time, else ""
}

func newProcessUsage(p Process, o *Observations, a *timeBreakdown) *processUsage {
	u := &processUsage{Process: p, nodePeriod: nodePeriod{new(a.period), p.Name}}
	u.observed = o
	u.usedCPUs = u.rate("sched.run_ns")
	if s := u.series("sched.run_ns"); s != nil {
		u.observedNS = float64(s.times[len(s.times)-1] - s.times[0])
	}

	// The tracer also sees children that exit between two samples.
	n := collectTraffic(o.requests, run.Span{Start: math.MinInt64, End: math.MaxInt64}).node(p.Name)
	if cpus := safeDiv(sumOf(slices.Collect(maps.Values(n.cpuByThread))), n.tracedNS); cpus > u.usedCPUs+waitShareLimit {
		u.usedCPUs = cpus
		u.shortLivedThreadName, _ = maxEntry(n.cpuByThread)
	}
	return u
}

func (u *processUsage) rate(counter string) float64 { return u.readRate(counter).value }

func (u *processUsage) mean(gauge string) float64 { return u.readSampledThreads(gauge).value }

func (u *processUsage) hasTracepoints() bool { return u.series("kernel.runs") != nil }

func newResourceRow(state run.State, delayNS float64, exceedsLimit bool) *row {
	return &row{delaySite: delaySite{state: state}, ownNS: delayNS, standsOut: exceedsLimit}
}

func (r *row) addEvidence(format string, a ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, a...))
}

// resourceRows returns a row for each resource, with an estimate of how long it delays a request.
func (u *processUsage) resourceRows() (rows []*row) {
	if u.observedNS >= float64(minInspectionTime) {
		rows = []*row{u.throttlingRow(), u.cpuRow(), u.diskRow(), u.memoryRow(), u.networkRow(), u.pauseRow()}

		// Threads also queue for a lock whose holder waits for another resource.
		locks := u.readTimedCalls("kernel.lock")
		isContended := locks.threadTime >= lockWaitersLimit && u.rate("kernel.lock_count")*1e9 >= 2
		if isContended && !slices.ContainsFunc(rows, func(r *row) bool { return r.standsOut }) {
			r := newResourceRow(run.OnLocks, locks.value, true)
			r.addEvidence("%s threads wait for locks on average, for %s each time",
				quantity.ThreeDigits(locks.threadTime), formatNS(locks.value))
			rows = append(rows, r)
		}
	}

	if u.Exited > 0 {
		down := newResourceRow(run.Exited, 0, true)
		down.addEvidence("the last process exited after %s", quantity.Time(u.Exited))
		rows = append(rows, down)
	} else if exited := readExitedServers(u.nodePeriod); exited.value > 0 {
		down := newResourceRow(run.Exited, exited.wait, true)
		down.addEvidence("server process down for %s of the time; %s", formatPercent(exited.value), serverExitExplanation)
		rows = append(rows, down)
	}

	for _, r := range rows {
		r.node = u.Name
		r.isCause = r.standsOut
		r.isIndirect = r.state == run.OnLocks
		r.loadsHost = r.state == run.OnMemory
		r.isExact = slices.Contains(exactStates, r.state) || r.loadsHost
	}
	return rows
}

// stallRow returns the row of a state that stops the process for a share of the time.
func stallRow(state run.State, name string, share float64) *row {
	r := newResourceRow(state, min(share, 1)*assumedStallLength, share >= stallShareLimit)
	if share > 0 {
		r.addEvidence("%s %s of the time", name, formatPrecisePercent(share))
	}
	return r
}

func (u *processUsage) pauseRow() *row {
	share := max(safeDiv(u.mean("sched.stopped"), u.mean("io.processes")), u.mean("cgroup.frozen"))
	r := stallRow(run.NotRunning, "stopped or frozen", share)
	r.ownNS = share * u.observedNS / 2
	return r
}

func (u *processUsage) throttlingRow() *row {
	traced := u.readRate("kernel.throttled_ns")
	threads := firstKnown(traced, u.readRate("sched.wait_ns"))
	cgroup := firstKnown(readThrottled(u.nodePeriod), traced) // it may hold other processes too
	r := stallRow(run.Throttled, "throttled", min(threads.utilization, cgroup.value))
	if u.Quota > 0 {
		r.addEvidence("uses %s of a CPU with a quota of %s", formatPrecisePercent(u.usedCPUs),
			formatPrecisePercent(u.Quota/100))
	}
	return r
}

func (u *processUsage) cpuRow() *row {
	running := max(u.usedCPUs-u.rate("kernel.reclaim_ns"), 0)
	busiest := u.rate("sched.busiest_run_ns") - u.rate("kernel.reclaim_ns")
	queue, _ := u.runQueueWait()
	if !u.throttlingRow().standsOut { // the scheduler counts throttled time as run-queue wait
		busiest += u.rate("sched.busiest_wait_ns")
		queue = firstKnown(queue, u.readRate("sched.wait_ns"))
	}
	cpus := max(u.mean("sched.cpus"), 1)
	saturated := max(busiest, running/cpus) >= utilizationLimit

	// Exclude the wait behind the process's own threads, which wake each other.
	queued := queue.value - u.rate("kernel.behind_own_ns")
	waitPerWakeup := safeDiv(queue.value, u.rate("sched.slices"))
	isCrowdedOut := (queued >= waitShareLimit && waitPerWakeup >= runQueueWaitLimit) || queued >= max(0.5, 2*running)

	delay := wakeupsPerRequest * safeDiv(running+queue.value, u.rate("sched.slices"))
	r := newResourceRow(run.Runnable, delay, saturated || isCrowdedOut)
	if gc := readGCCPU(u.nodePeriod).value; gc >= max(waitShareLimit, running/2) {
		r.state, r.standsOut = run.InGC, true
		r.addEvidence("the garbage collector uses %s of a CPU", formatPrecisePercent(gc))
	} else if saturated && queued < running/2 {
		r.state = run.OnCPU
	}

	r.addEvidence("on a CPU %s and runnable %s of the time, with %s of run-queue wait for each wake-up",
		formatPrecisePercent(u.usedCPUs), formatPrecisePercent(queue.value), formatNS(waitPerWakeup))
	if saturated { // requests also queue inside the process, where the kernel cannot time them
		r.ownNS = min(max(r.ownNS, slowWaitLimit), assumedStallLength)
		r.addEvidence("the busiest thread is on a CPU or runnable %s of the time; the process may use %.0f CPUs",
			formatPrecisePercent(min(busiest, 1)), cpus)
	}
	if u.shortLivedThreadName != "" {
		r.addEvidence("short-lived processes are included; %s used the most CPU time", u.shortLivedThreadName)
	}
	if names := u.formatCPUCompetitors(queue.value); names != "" {
		r.addEvidence("the CPU was taken by %s", names)
	}
	if h := u.host; h.cpus > 0 {
		r.addEvidence("the host's CPUs are %s busy, with %s steal", formatPrecisePercent(min(h.busyCPUs/h.cpus, 1)),
			formatPrecisePercent(h.stolenShare()))
	}
	return r
}

// formatCPUCompetitors lists up to three tasks behind which the process waited longest for a CPU.
func (u *processUsage) formatCPUCompetitors(runnable float64) string {
	var names []string
	for _, name := range slices.SortedFunc(maps.Keys(u.Neighbours), func(a, b string) int {
		return cmp.Or(cmp.Compare(u.Neighbours[b], u.Neighbours[a]), cmp.Compare(a, b))
	}) {
		if share := safeDiv(float64(u.Neighbours[name]), runnable*u.observedNS); share >= waitShareLimit &&
			len(names) < 3 {
			names = append(names, fmt.Sprintf("%s (%s of the wait)", name, formatPrecisePercent(min(share, 1))))
		}
	}
	return strings.Join(names, ", ")
}

func (u *processUsage) diskRow() *row {
	// Count only the time asleep: a call that waits for a CPU is not delayed by the disk.
	blocked := u.rate("kernel.disk_blocked_ns")

	// Fall back to sampled thread states if needed: tracepoints miss a call that began before they were attached.
	sampled := max(u.mean("threads.in_fsync")+u.mean("threads.in_file"),
		u.mean("threads.uninterruptible")-u.memoryStallShare())
	if sampled-u.memoryStallShare() >= blocked+0.5 || !u.hasTracepoints() {
		r := newResourceRow(run.InDisk, fsyncLatencyLimit*2*sampled, sampled >= 0.5)
		r.addEvidence("%s threads are blocked on files on average, by sampling", quantity.ThreeDigits(sampled))
		return r
	}

	name, calls := "fsync", u.rate("kernel.fsync_count")
	if 2*readFileIO(u.nodePeriod).value > blocked {
		name, calls = "a blocking file operation", u.rate("kernel.disk_count")
	}
	each := blocked / max(calls, 1/u.observedNS) // a call that hangs is never counted
	isSlow := blocked >= diskBlockedShareLimit && each >= fsyncLatencyLimit
	r := newResourceRow(run.InDisk, each*min(1, blocked/diskBlockedShareLimit), isSlow || blocked >= utilizationLimit)
	if blocked > 0 && calls == 0 {
		r.addEvidence("%s has not returned for %s", name, formatNS(each))
	} else if blocked > 0 {
		r.addEvidence("%s takes %s on average, %s times a second", name, formatNS(each), quantity.ThreeDigits(calls*1e9))
	}
	r.addEvidence("blocked on files %s of the time", formatPrecisePercent(blocked))
	return r
}

// memoryStallShare returns the thread time spent in memory stalls, in thread-seconds per second.
func (u *processUsage) memoryStallShare() float64 {
	if u.hasTracepoints() {
		return max(u.rate("kernel.fault_ns")+u.rate("kernel.reclaim_ns"), u.mean("threads.in_fault")-0.5)
	}
	asleep, faults := u.mean("threads.uninterruptible"), u.rate("io.major_faults")
	if asleep+faults == 0 {
		return 0 // any memory pressure comes from other processes in the cgroup
	}
	// Assume at most 1 ms for each major fault.
	return max(u.rate("cgroup.memory_some_ns"), u.mean("threads.in_fault"), min(asleep, faults*1e6))
}

func (u *processUsage) memoryRow() *row {
	r := stallRow(run.OnMemory, "stalled on memory", u.memoryStallShare())
	if pressure := u.rate("cgroup.memory_some_ns"); !r.standsOut && r.ownNS > 0 && pressure >= memoryPressureLimit {
		r = stallRow(run.OnMemory, "its cgroup is under memory pressure", pressure)
		r.ownNS += u.diskRow().ownNS // reclaim writes pages out and reads them again
		r.standsOut = true
	}

	r.addEvidence("%s major page faults a second", quantity.ThreeDigits(u.rate("io.major_faults")*1e9))
	if used := safeDiv(u.mean("cgroup.memory_bytes"), float64(u.MemoryLimit)); used > 0 {
		r.addEvidence("the cgroup uses %s of its limit of %s", formatPrecisePercent(used), quantity.Size(u.MemoryLimit))
	}
	return r
}

// exportLink returns the delay, loss and queueing time of the connections to one peer.
func (u *processUsage) exportLink(p TCPPath) run.LinkAccount {
	return run.LinkAccount{
		Node: u.Name, Peer: p.Peer, Delay: median(p.Least), Loss: min(safeDiv(max(p.Lost, 0), p.Segments), 1),
		// by Little's law, the queueing time is the queue length divided by the throughput
		Queue: min(median(p.Unsent)/max(p.Bytes, 1), 1) * u.observedNS,
	}
}

// busyPaths returns the paths that carry enough of the traffic to delay the process, and the paths whose peer is cut
// off.
func (u *processUsage) busyPaths() []TCPPath {
	sum := 0.0
	for _, p := range u.Paths {
		sum += p.Segments
	}
	return slices.DeleteFunc(slices.Clone(u.Paths), func(p TCPPath) bool {
		return p.Segments < max(minPathSegments, minPathShare*sum) && !u.isCutOff(p)
	})
}

// isCutOff reports whether the connections to a peer deliver nothing. A single client that disappeared does not count.
func (u *processUsage) isCutOff(p TCPPath) bool {
	sum := 0.0
	for _, other := range u.Paths {
		sum += other.Conns
	}
	return p.Stuck >= max(minLostSegments, waitShareLimit*sum)
}

func (u *processUsage) networkRow() *row {
	var slow []*row
	worst := newResourceRow(run.OnLink, 0, false)
	for _, p := range u.busyPaths() {
		l := u.exportLink(p)
		w := newResourceRow(run.OnLink, l.Delay+l.Queue, l.Delay+l.Queue >= slowWaitLimit)
		w.peer = p.Peer
		text := fmt.Sprintf("RTT to %s is %s", p.Peer, formatNS(l.Delay))
		if upper := median(p.Most); upper > 2*l.Delay {
			text += " to " + formatNS(upper)
		}
		if l.Queue > 0 {
			text += ", and data wait " + formatNS(l.Queue) + " in the send queue"
		}
		if l.Loss >= lossLimit && p.Lost >= minLostSegments {
			w.ownNS += l.Loss * minRetransmitTimeout
			w.standsOut = true
			text += ", and " + formatPrecisePercent(l.Loss) + " of the segments are lost"
		}
		if u.isCutOff(p) {
			w.ownNS += minRetransmitTimeout
			w.standsOut = true
			text = p.Peer + " does not acknowledge data: retransmissions time out"
		}
		w.addEvidence("%s", text)
		if w.standsOut {
			slow = append(slow, w)
		} else if w.ownNS >= worst.ownNS {
			worst = w
		}
	}
	if len(slow) == 0 {
		return worst
	}
	slices.SortStableFunc(slow, func(a, b *row) int { return cmp.Compare(b.ownNS, a.ownNS) })
	worst = slow[0]
	for _, w := range slow[1:] {
		worst.peer = ""
		worst.notes = append(worst.notes, w.notes...)
	}
	// Both ends of a slow link report it. Prefer the process that has more slow links and fewer fast links.
	bias := 0.0
	for _, p := range u.Paths {
		if len(p.Least) > 0 && median(p.Least) < slowWaitLimit {
			bias -= 0.05
		} else if len(p.Least) > 0 {
			bias += 0.1
		}
	}
	worst.ownNS *= 1 + min(max(bias+0.2*float64(len(slow)-1), -0.2), 0.6)
	return worst
}

// ambiguousRTTNotes returns a note for each path whose delay cannot be distinguished from the peer's delayed ACKs.
func (u *processUsage) ambiguousRTTNotes() (notes []string) {
	for _, p := range u.busyPaths() {
		if lower, upper := median(p.Least), median(p.Most); !p.Local && lower < slowWaitLimit && upper >= 2*slowWaitLimit {
			notes = append(notes, fmt.Sprintf("RTT from %s to %s: the peer acknowledges after %s, which may be the "+
				"network or its own delay. Compare with ping", u.Name, p.Peer, formatNS(upper)))
		}
	}
	return notes
}
