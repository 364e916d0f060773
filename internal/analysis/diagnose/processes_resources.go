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

// Fixed limits above which a resource is a suspected cause, for inspections, which have no baseline.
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
	rttLimit              = 2e6  // round-trip time, in ns
	lossLimit             = 0.005
	minLostSegments       = 5    // minimum number of lost segments for loss to count
	minPathSegments       = 10   // a path with fewer segments than this is ignored
	minPathShare          = 0.05 // a path with a smaller fraction of the process's segments is ignored
)

// Assumptions for estimating how long each cause delays one request. The estimates only order the suspects, and are not
// reported as shares of the latency.
const (
	wakeupsPerRequest   = 3     // thread wake-ups while a server handles one request
	assumedStallLength  = 50e6  // mean remainder of a quota period in ns; also assumed for other stalls
	retransmissionDelay = 200e6 // Linux's lowest retransmission timeout, in ns
)

// A resourceDelay is one resource as a possible cause, with an estimate of how long it delays a process's requests.
type resourceDelay struct {
	rootCause, node, peer string
	delayNS               float64 // estimated delay of one request, in ns
	exceedsLimit          bool    // whether the resource exceeds its limit
	isOwnWork             bool    // whether the resource is the CPU, and the process's own work saturates it
	evidence              []string
}

// confirms reports whether c is a saturated CPU that explains why requests spend time in the given cause on a node.
func (c resourceDelay) confirms(rootCause, node string) bool {
	cpuWork := []string{run.CulpritCPU, run.CulpritGC, run.CulpritSerialization}
	return c.isOwnWork && c.node == node && slices.Contains(cpuWork, rootCause)
}

func (c *resourceDelay) addEvidence(format string, a ...any) {
	c.evidence = append(c.evidence, fmt.Sprintf(format, a...))
}

// resourceDelays estimates how long each resource delays the process.
func (u *processUsage) resourceDelays() []resourceDelay {
	var all []resourceDelay
	if u.observedNS >= float64(minInspectionTime) {
		all = []resourceDelay{
			u.throttlingDelay(), u.cpuDelay(), u.diskDelay(), u.memoryDelay(), u.networkDelay(),
			u.pauseDelay(),
		}
		locks := u.lockDelay()
		// Blame locks only if nothing else exceeds its limit, because threads also queue for a lock whose holder waits
		// for another resource.
		if !slices.ContainsFunc(all, func(w resourceDelay) bool { return w.exceedsLimit }) {
			all = append(all, locks)
		}
	}
	for i := range all {
		all[i].node = u.Name
	}
	if share := min(u.values[exitedServersMetric], 1); share > 0 && u.Exited == 0 {
		w := resourceDelay{rootCause: run.CulpritDown, node: u.Name, exceedsLimit: true}
		w.delayNS = share * min(share*u.observedNS, maxSampleGap) / 2
		w.addEvidence("server process down for %s of the time; %s", formatPercent(share), serverExitExplanation)
		all = append(all, w)
	}
	if u.Exited > 0 { // an exit adds no delay, so it ranks after the resources that delayed the process while it ran
		w := resourceDelay{rootCause: run.CulpritDown, node: u.Name, exceedsLimit: true}
		w.addEvidence("the last process exited after %s", quantity.Time(u.Exited))
		all = append(all, w)
	}
	return all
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

func (u *processUsage) throttlingDelay() resourceDelay {
	v, share := u.values, u.throttledShare()
	w := resourceDelay{
		rootCause: run.CulpritThrottling, delayNS: share * assumedStallLength,
		exceedsLimit: share >= stallShareLimit,
	}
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

func (u *processUsage) cpuDelay() resourceDelay {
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
	w := resourceDelay{
		rootCause: run.CulpritCPU, delayNS: wakeupsPerRequest * safeDiv(max(running, 0)+runnable, v["sched.slices"]),
		exceedsLimit: saturated || (queued >= waitShareLimit && waitPerWakeup >= runQueueWaitLimit) ||
			(queued >= 0.5 && queued >= 2*running),
		isOwnWork: saturated && queued < running/2,
	}
	if saturated { // requests also queue inside the process, where the kernel cannot time them
		w.delayNS = min(max(w.delayNS, fsyncLatencyLimit/2), assumedStallLength)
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
		w.rootCause = run.CulpritGC
		w.exceedsLimit = true
		w.evidence = slices.Insert(w.evidence, 0,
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

func (u *processUsage) diskDelay() resourceDelay {
	v := u.values
	w := resourceDelay{rootCause: run.CulpritDisk}
	sampled := max(v["threads.in_fsync"]+v["threads.in_file"], v["threads.uninterruptible"]-u.memoryStallShare())
	blocked := v["kernel.disk_blocked_ns"]
	syncs := v["kernel.fsync_count"]
	// Fall back to sampled thread states if needed: tracepoints miss a call that began before they were attached.
	if sampled-u.memoryStallShare() >= blocked+0.5 || !u.hasTracepoints() {
		w.delayNS = fsyncLatencyLimit * 2 * sampled
		w.exceedsLimit = sampled >= 0.5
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
	w.delayNS = min(safeDiv(blocked, max(calls, 1/u.observedNS)), 1e9)
	w.exceedsLimit = (blocked >= diskBlockedShareLimit && w.delayNS >= fsyncLatencyLimit) || blocked >= utilizationLimit
	if blocked >= utilizationLimit {
		w.delayNS = max(w.delayNS, fsyncLatencyLimit)
	}
	w.delayNS *= min(1, blocked/diskBlockedShareLimit)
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

func (u *processUsage) memoryDelay() resourceDelay {
	v, share := u.values, u.memoryStallShare()
	w := resourceDelay{
		rootCause: run.CulpritMemory, delayNS: min(share, 1) * assumedStallLength,
		exceedsLimit: share >= stallShareLimit,
	}
	w.addEvidence("stalled on memory %s of the time, with %s major page faults a second", formatPrecisePercent(share),
		quantity.ThreeDigits(v["io.major_faults"]*1e9))
	if pressure := v["cgroup.memory_some_ns"]; !w.exceedsLimit && share > 0 && pressure >= memoryPressureLimit {
		// Reclaim writes pages out and reads them again, so add the disk wait to the delay from memory.
		w.delayNS = pressure*assumedStallLength + u.diskDelay().delayNS
		w.exceedsLimit = true
		w.evidence = slices.Insert(w.evidence, 0,
			"its cgroup is under memory pressure "+formatPrecisePercent(pressure)+" of the time")
	}
	if used, ok := v["cgroup.memory_bytes"]; ok && u.MemoryLimit > 0 {
		w.addEvidence("the cgroup uses %s of its limit of %s", formatPrecisePercent(used/float64(u.MemoryLimit)),
			quantity.Size(u.MemoryLimit))
	}
	return w
}

func (u *processUsage) pauseDelay() resourceDelay {
	v := u.values
	share := max(safeDiv(v["sched.stopped"], v["io.processes"]), v["cgroup.frozen"])
	w := resourceDelay{
		rootCause: run.CulpritPause, delayNS: share * u.observedNS / 2,
		exceedsLimit: share >= stallShareLimit,
	}
	if share > 0 {
		w.addEvidence("stopped or frozen %s of the time", formatPrecisePercent(share))
	}
	return w
}

func (u *processUsage) lockDelay() resourceDelay {
	waiting := u.values["kernel.lock_ns"]
	count := u.values["kernel.lock_count"]
	w := resourceDelay{rootCause: run.CulpritLocks, exceedsLimit: waiting >= 0.5 && count*1e9 >= 2}
	if w.exceedsLimit {
		w.delayNS = waiting / count
		w.addEvidence("%s threads wait for locks on average, for %s each time", quantity.ThreeDigits(waiting),
			formatNS(w.delayNS))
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

func (u *processUsage) networkDelay() resourceDelay {
	var slow []resourceDelay
	worst := resourceDelay{rootCause: run.CulpritNetwork}
	for _, p := range u.busyPaths() {
		l := u.exportLink(p)
		w := resourceDelay{rootCause: run.CulpritNetwork, peer: p.Peer, delayNS: l.Delay + l.Queue}
		w.exceedsLimit = w.delayNS >= rttLimit
		text := fmt.Sprintf("RTT to %s is %s", p.Peer, formatNS(l.Delay))
		if upper := median(p.Most); upper > 2*l.Delay {
			text += " to " + formatNS(upper)
		}
		if l.Queue > 0 {
			text += ", and data wait " + formatNS(l.Queue) + " in the send queue"
		}
		if l.Loss >= lossLimit && p.Lost >= minLostSegments {
			w.delayNS += l.Loss * retransmissionDelay
			w.exceedsLimit = true
			text += ", and " + formatPrecisePercent(l.Loss) + " of the segments are lost"
		}
		if u.isCutOff(p) {
			w.delayNS += retransmissionDelay
			w.exceedsLimit = true
			text = p.Peer + " does not acknowledge data: retransmissions time out"
		}
		w.addEvidence("%s", text)
		if w.exceedsLimit {
			slow = append(slow, w)
		} else if w.delayNS >= worst.delayNS {
			worst = w
		}
	}
	if len(slow) == 0 {
		return worst
	}
	slices.SortStableFunc(slow, func(a, b resourceDelay) int { return cmp.Compare(b.delayNS, a.delayNS) })
	worst = slow[0]
	for _, w := range slow[1:] {
		worst.peer = ""
		worst.evidence = append(worst.evidence, w.evidence...)
	}
	// Both ends of a slow link report it. Prefer the process that has more slow links and fewer fast links.
	bias := 0.0
	for _, p := range u.Paths {
		if len(p.Least) > 0 && median(p.Least) < rttLimit {
			bias -= 0.05
		} else if len(p.Least) > 0 {
			bias += 0.1
		}
	}
	worst.delayNS *= 1 + min(max(bias+0.2*float64(len(slow)-1), -0.2), 0.6)
	return worst
}

// ambiguousRTTNotes returns a note for each path whose delay cannot be distinguished from the peer's delayed ACKs.
func (u *processUsage) ambiguousRTTNotes() (notes []string) {
	for _, p := range u.busyPaths() {
		if lower, upper := median(p.Least), median(p.Most); !p.Local && lower < rttLimit && upper >= 2*rttLimit {
			notes = append(notes, fmt.Sprintf("RTT from %s to %s: the peer acknowledges after %s, which may be the "+
				"network or its own delay. Compare with ping", u.Name, p.Peer, formatNS(upper)))
		}
	}
	return notes
}

// safeDiv returns a / b, or 0 if b is not positive.
func safeDiv(a, b float64) float64 {
	if b <= 0 {
		return 0
	}
	return a / b
}

// formatPrecisePercent is like [formatPercent], but shows one decimal for shares below 10 %.
func formatPrecisePercent(share float64) string {
	if share < 0.1 {
		return strings.TrimSuffix(fmt.Sprintf("%.1f", 100*max(share, 0)), ".0") + " %"
	}
	return formatPercent(share)
}

func formatNS(ns float64) string { return quantity.Time(int64(ns)) }
