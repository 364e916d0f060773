package diagnose

import (
	"cmp"
	"fmt"
	"maps"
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

func newResourceRow(state run.State, delayNS float64, exceedsLimit bool) *row {
	return &row{delaySite: delaySite{state: state}, ownNS: delayNS, standsOut: exceedsLimit}
}

func (r *row) addEvidence(format string, a ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, a...))
}

// resourceRows returns a row for each resource, with an estimate of how long it delays a request.
func (u *processUsage) resourceRows() (rows []*row) {
	if u.observedNS >= float64(minInspectionTime) {
		rows = []*row{u.throttlingDelay(), u.cpuDelay(), u.diskDelay(), u.memoryDelay(), u.networkDelay(), u.pauseDelay()}
		// Threads also queue for a lock whose holder waits for another resource.
		if !slices.ContainsFunc(rows, func(r *row) bool { return r.standsOut }) {
			rows = append(rows, u.lockDelay())
		}
	}

	down := newResourceRow(run.Exited, 0, true)
	if share := min(u.values[exitedServersMetric], 1); u.Exited > 0 {
		down.addEvidence("the last process exited after %s", quantity.Time(u.Exited))
		rows = append(rows, down)
	} else if share > 0 {
		down.ownNS = share * min(share*u.observedNS, maxSampleGap) / 2
		down.addEvidence("server process down for %s of the time; %s", formatPercent(share), serverExitExplanation)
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

// hasTracepoints reports whether the kernel's tracepoints were available.
func (u *processUsage) hasTracepoints() bool {
	_, ok := u.values["kernel.runs"]
	return ok
}

// throttledShare returns the fraction of the time in which a CPU quota throttled the process.
func (u *processUsage) throttledShare() float64 {
	v := u.values
	threads := v["sched.wait_ns"]
	if u.hasTracepoints() {
		threads = v["kernel.throttled_ns"]
	}
	if _, ok := v["cgroup.throttled_ns"]; !ok && u.hasTracepoints() {
		return min(threads, 1)
	}
	return min(threads, v["cgroup.throttled_ns"], 1) // the cgroup may hold other processes too
}

func (u *processUsage) throttlingDelay() *row {
	v, share := u.values, u.throttledShare()
	w := newResourceRow(run.Throttled, share*assumedStallLength, share >= stallShareLimit)
	if share > 0 {
		w.addEvidence("throttled %s of the time", formatPrecisePercent(share))
	}
	if u.Quota > 0 {
		w.addEvidence("uses %s of a CPU with a quota of %s; throttled in %s of the periods",
			formatPrecisePercent(v["sched.run_ns"]),
			formatPrecisePercent(u.Quota/100),
			formatPrecisePercent(safeDiv(v["cgroup.throttled"], v["cgroup.periods"])))
	}
	return w
}

func (u *processUsage) cpuDelay() *row {
	v := u.values
	running := v["sched.run_ns"] - v["kernel.reclaim_ns"]
	runnable := v["kernel.runnable_ns"]
	busiest := v["sched.busiest_run_ns"] + v["sched.busiest_wait_ns"]
	if u.throttledShare() >= stallShareLimit { // the scheduler counts throttled time as run-queue wait
		busiest = v["sched.busiest_run_ns"]
	} else if !u.hasTracepoints() {
		runnable = v["sched.wait_ns"]
	}
	busiest -= v["kernel.reclaim_ns"]
	cpus := max(v["sched.cpus"], 1)
	waitPerWakeup := safeDiv(runnable, v["sched.slices"])
	// Exclude the wait behind the process's own threads: they wake each other, and all wake at once after a throttled
	// period.
	queued := runnable - v["kernel.behind_own_ns"]
	saturated := busiest >= utilizationLimit || running >= utilizationLimit*cpus
	isCrowdedOut := (queued >= waitShareLimit && waitPerWakeup >= runQueueWaitLimit) || queued >= max(0.5, 2*running)
	delay := wakeupsPerRequest * safeDiv(max(running, 0)+runnable, v["sched.slices"])
	w := newResourceRow(run.Runnable, delay, saturated || isCrowdedOut)
	if saturated && queued < running/2 {
		w.state = run.OnCPU
	}
	if saturated { // requests also queue inside the process, where the kernel cannot time them
		w.ownNS = min(max(w.ownNS, fsyncLatencyLimit/2), assumedStallLength)
	}
	w.addEvidence("on a CPU %s and runnable %s of the time, with %s of run-queue wait for each wake-up",
		formatPrecisePercent(v["sched.run_ns"]), formatPrecisePercent(runnable), formatNS(waitPerWakeup))
	if saturated {
		w.addEvidence("the busiest thread is on a CPU or runnable %s of the time; the process may use %.0f CPUs",
			formatPrecisePercent(min(busiest, 1)), cpus)
	}
	if u.shortLivedThreadName != "" {
		w.addEvidence("short-lived processes are included; %s used the most CPU time", u.shortLivedThreadName)
	}
	if names := u.formatCPUCompetitors(runnable); names != "" {
		w.addEvidence("the CPU was taken by %s", names)
	}
	if total := v["host.total_ns"]; total > 0 {
		w.addEvidence("the host's CPUs are %s busy, with %s steal", formatPrecisePercent(v["host.busy_ns"]/total),
			formatPrecisePercent(v["host.steal_ns"]/total))
	}
	if u.gcCPUs >= waitShareLimit && u.gcCPUs >= running/2 {
		w.state = run.InGC
		w.standsOut = true
		w.notes = slices.Insert(w.notes, 0,
			"the garbage collector uses "+formatPrecisePercent(u.gcCPUs)+" of a CPU")
	}
	return w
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

func (u *processUsage) diskDelay() *row {
	v := u.values
	w := newResourceRow(run.InDisk, 0, false)
	sampled := max(v["threads.in_fsync"]+v["threads.in_file"], v["threads.uninterruptible"]-u.memoryStallShare())
	blocked := v["kernel.disk_blocked_ns"]
	syncs := v["kernel.fsync_count"]
	// Fall back to sampled thread states if needed: tracepoints miss a call that began before they were attached.
	if sampled-u.memoryStallShare() >= blocked+0.5 || !u.hasTracepoints() {
		w.ownNS = fsyncLatencyLimit * 2 * sampled
		w.standsOut = sampled >= 0.5
		w.addEvidence("%s threads are blocked on files on average, by sampling", quantity.ThreeDigits(sampled))
		return w
	}
	// Count only the time asleep: a call that waits for a CPU is not delayed by the disk.
	inSyncs := min(blocked, v["kernel.fsync_ns"])
	calls := syncs
	others := v["kernel.file_read_ns"] + v["kernel.file_write_ns"] + v["kernel.file_other_ns"]
	if others > v["kernel.fsync_ns"] {
		inSyncs = 0
		calls = v["kernel.disk_count"]
	}
	w.ownNS = min(safeDiv(blocked, max(calls, 1/u.observedNS)), 1e9)
	w.standsOut = (blocked >= diskBlockedShareLimit && w.ownNS >= fsyncLatencyLimit) || blocked >= utilizationLimit
	if blocked >= utilizationLimit {
		w.ownNS = max(w.ownNS, fsyncLatencyLimit)
	}
	w.ownNS *= min(1, blocked/diskBlockedShareLimit)
	switch {
	case inSyncs > 0 && syncs == 0:
		w.addEvidence("an fsync has not returned for %s", formatNS(inSyncs*u.observedNS))
	case inSyncs > 0:
		w.addEvidence("fsync takes %s on average, %s times a second", formatNS(v["kernel.fsync_ns"]/syncs),
			quantity.ThreeDigits(syncs*1e9))
	}
	w.addEvidence("blocked on files %s of the time (in calls: fsync %s, read %s, write %s, other %s)",
		formatPrecisePercent(blocked),
		formatPrecisePercent(v["kernel.fsync_ns"]), formatPrecisePercent(v["kernel.file_read_ns"]),
		formatPrecisePercent(v["kernel.file_write_ns"]),
		formatPrecisePercent(v["kernel.file_other_ns"]))
	return w
}

// memoryStallShare returns the thread time spent in memory stalls, in thread-seconds per second.
func (u *processUsage) memoryStallShare() float64 {
	v := u.values
	if u.hasTracepoints() {
		return max(v["kernel.fault_ns"]+v["kernel.reclaim_ns"], v["threads.in_fault"]-0.5)
	}
	if v["io.major_faults"] == 0 && v["threads.uninterruptible"] == 0 {
		return 0 // any memory pressure comes from other processes in the cgroup
	}
	faults := min(v["threads.uninterruptible"], v["io.major_faults"]*1e6) // assume at most 1 ms per major fault
	return max(v["cgroup.memory_some_ns"], v["threads.in_fault"], faults)
}

func (u *processUsage) memoryDelay() *row {
	v, share := u.values, u.memoryStallShare()
	w := newResourceRow(run.OnMemory, min(share, 1)*assumedStallLength, share >= stallShareLimit)
	w.addEvidence("stalled on memory %s of the time, with %s major page faults a second", formatPrecisePercent(share),
		quantity.ThreeDigits(v["io.major_faults"]*1e9))
	if pressure := v["cgroup.memory_some_ns"]; !w.standsOut && share > 0 && pressure >= memoryPressureLimit {
		// Reclaim writes pages out and reads them again, so add the disk wait to the delay from memory.
		w.ownNS = pressure*assumedStallLength + u.diskDelay().ownNS
		w.standsOut = true
		w.notes = slices.Insert(w.notes, 0,
			"its cgroup is under memory pressure "+formatPrecisePercent(pressure)+" of the time")
	}
	if used, ok := v["cgroup.memory_bytes"]; ok && u.MemoryLimit > 0 {
		w.addEvidence("the cgroup uses %s of its limit of %s", formatPrecisePercent(used/float64(u.MemoryLimit)),
			quantity.Size(u.MemoryLimit))
	}
	return w
}

func (u *processUsage) pauseDelay() *row {
	v := u.values
	share := max(safeDiv(v["sched.stopped"], v["io.processes"]), v["cgroup.frozen"])
	w := newResourceRow(run.NotRunning, share*u.observedNS/2, share >= stallShareLimit)
	if share > 0 {
		w.addEvidence("stopped or frozen %s of the time", formatPrecisePercent(share))
	}
	return w
}

func (u *processUsage) lockDelay() *row {
	waiting := u.values["kernel.lock_ns"]
	count := u.values["kernel.lock_count"]
	w := newResourceRow(run.OnLocks, 0, waiting >= 0.5 && count*1e9 >= 2)
	if w.standsOut {
		w.ownNS = waiting / count
		w.addEvidence("%s threads wait for locks on average, for %s each time", quantity.ThreeDigits(waiting),
			formatNS(w.ownNS))
	}
	return w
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

func (u *processUsage) networkDelay() *row {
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
