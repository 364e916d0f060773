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
// docs/diagnose/processes.md lists them.
const (
	stalledLimit = 0.05 // fraction of the time throttled, stopped or stalled on memory
	// fraction of the time in which the cgroup stalls on memory; applies only if the process stalls too
	pressureLimit   = 0.01
	waitingLimit    = 0.1  // fraction of the time spent in a slow wait
	blockedLimit    = 0.04 // fraction of the time blocked on a slow disk
	saturatedLimit  = 0.85 // fraction of the time in which the resource is in use
	runQueueLimit   = 1e6  // run-queue wait per wake-up, in ns
	diskLimit       = 4e6  // latency of one fsync, in ns
	rttLimit        = 2e6  // round-trip time, in ns
	lossLimit       = 0.005
	minLostSegments = 5    // minimum number of lost segments for loss to count
	minPathSegments = 10   // a path with fewer segments than this is ignored
	minPathShare    = 0.05 // a path with a smaller fraction of the process's segments is ignored
)

// Assumed costs of each cause to one request. They only order the suspects, and are not reported as shares.
const (
	wakeupsPerRequest  = 3     // thread wake-ups while a server handles one request
	assumedStallLength = 50e6  // mean remainder of a quota period in ns; also assumed for other stalls
	retransmissionCost = 200e6 // Linux's lowest retransmission timeout, in ns
)

// A resourceCost is one resource as a possible cause, with its estimated cost to a process.
type resourceCost struct {
	culprit, node, peer string
	cost                float64 // estimated delay of one request, in ns
	exceeds             bool    // whether the resource exceeds its limit
	evidence            []string
}

func (w *resourceCost) addEvidence(format string, a ...any) {
	w.evidence = append(w.evidence, fmt.Sprintf(format, a...))
}

// resources returns the cost of every resource to the process.
func (u *processUsage) resources() []resourceCost {
	var all []resourceCost
	if u.length >= float64(minInspectionTime) {
		all = []resourceCost{u.throttling(), u.cpu(), u.disk(), u.memory(), u.network(), u.pause()}
		locks := u.locks()
		// Blame locks only if nothing else exceeds its limit, because threads also queue for a lock whose holder waits
		// for another resource.
		if !slices.ContainsFunc(all, func(w resourceCost) bool { return w.exceeds }) {
			all = append(all, locks)
		}
	}
	for i := range all {
		all[i].node = u.Name
	}
	if u.Exited > 0 { // an exit has no cost, so it ranks after the resources that delayed the process while it ran
		w := resourceCost{culprit: run.CulpritDown, node: u.Name, exceeds: true}
		w.addEvidence("the last process exited after %s", quantity.Time(u.Exited))
		all = append(all, w)
	}
	return all
}

// hasTracepoints reports whether the kernel's tracepoints were available.
func (u *processUsage) traced() bool {
	_, ok := u.values["kernel.runs"]
	return ok
}

// throttledShare returns the fraction of the time in which a CPU quota throttled the process.
func (u *processUsage) throttledShare() float64 {
	v := u.values
	threads := v["sched.wait_ns"]
	if u.traced() {
		threads = v["kernel.throttled_ns"]
	}
	if _, ok := v["cgroup.throttled_ns"]; !ok && u.traced() {
		return min(threads, 1)
	}
	return min(threads, v["cgroup.throttled_ns"], 1) // the cgroup may hold other processes too
}

func (u *processUsage) throttling() resourceCost {
	v, share := u.values, u.throttledShare()
	w := resourceCost{culprit: run.CulpritThrottling, cost: share * assumedStallLength, exceeds: share >= stalledLimit}
	if share > 0 {
		w.addEvidence("throttled %s of the time", precisePercent(share))
	}
	if u.Quota > 0 {
		w.addEvidence("uses %s of a CPU with a quota of %s; throttled in %s of the periods",
			precisePercent(v["sched.run_ns"]),
			precisePercent(u.Quota/100), precisePercent(safeDiv(v["cgroup.throttled"], v["cgroup.periods"])))
	}
	return w
}

func (u *processUsage) cpu() resourceCost {
	v := u.values
	running := v["sched.run_ns"] - v["kernel.reclaim_ns"]
	runnable := v["kernel.runnable_ns"]
	busiest := v["sched.busiest_run_ns"] + v["sched.busiest_wait_ns"]
	if u.throttledShare() >= stalledLimit { // the scheduler counts throttled time as run-queue wait
		busiest = v["sched.busiest_run_ns"]
	} else if !u.traced() {
		runnable = v["sched.wait_ns"]
	}
	busiest -= v["kernel.reclaim_ns"]
	cpus := max(v["sched.cpus"], 1)
	waitPerWakeup := safeDiv(runnable, v["sched.slices"])
	// Exclude the wait behind the process's own threads: they wake each other, and all wake at once after a throttled
	// period.
	queued := runnable - v["kernel.behind_own_ns"]
	saturated := busiest >= saturatedLimit || running >= saturatedLimit*cpus
	w := resourceCost{
		culprit: run.CulpritCPU, cost: wakeupsPerRequest * safeDiv(max(running, 0)+runnable, v["sched.slices"]),
		exceeds: saturated || (queued >= waitingLimit && waitPerWakeup >= runQueueLimit) ||
			(queued >= 0.5 && queued >= 2*running),
	}
	if saturated { // requests also queue inside the process, where the kernel cannot time them
		w.cost = min(max(w.cost, diskLimit/2), assumedStallLength)
	}
	w.addEvidence("on a CPU %s and runnable %s of the time, with %s of run-queue wait for each wake-up",
		precisePercent(v["sched.run_ns"]), precisePercent(runnable), formatNS(waitPerWakeup))
	if saturated {
		w.addEvidence("the busiest thread is on a CPU or runnable %s of the time; the process may use %.0f CPUs",
			precisePercent(min(busiest, 1)), cpus)
	}
	if u.shortLived != "" {
		w.addEvidence("short-lived processes are included; %s used the most CPU time", u.shortLived)
	}
	if names := u.neighbours(runnable); names != "" {
		w.addEvidence("the CPU was taken by %s", names)
	}
	if total := v["host.total_ns"]; total > 0 {
		w.addEvidence("the host's CPUs are %s busy, with %s steal", precisePercent(v["host.busy_ns"]/total),
			precisePercent(v["host.steal_ns"]/total))
	}
	if u.gc >= waitingLimit && u.gc >= running/2 {
		w.culprit = run.CulpritGC
		w.exceeds = true
		w.evidence = slices.Insert(w.evidence, 0, "the garbage collector uses "+precisePercent(u.gc)+" of a CPU")
	}
	return w
}

// formatCPUCompetitors lists up to three tasks behind which the process waited longest for a CPU.
func (u *processUsage) neighbours(runnable float64) string {
	var names []string
	for _, name := range slices.SortedFunc(maps.Keys(u.Neighbours), func(a, b string) int {
		return cmp.Or(cmp.Compare(u.Neighbours[b], u.Neighbours[a]), cmp.Compare(a, b))
	}) {
		if share := safeDiv(float64(u.Neighbours[name]), runnable*u.length); share >= waitingLimit && len(names) < 3 {
			names = append(names, fmt.Sprintf("%s (%s of the wait)", name, precisePercent(min(share, 1))))
		}
	}
	return strings.Join(names, ", ")
}

func (u *processUsage) disk() resourceCost {
	v := u.values
	w := resourceCost{culprit: run.CulpritDisk}
	sampled := max(v["threads.in_fsync"]+v["threads.in_file"], v["threads.uninterruptible"]-u.memoryStallShare())
	blocked := v["kernel.disk_blocked_ns"]
	syncs := v["kernel.fsync_count"]
	// Fall back to sampled thread states if needed: tracepoints miss a call that began before they were attached.
	if sampled-u.memoryStallShare() >= blocked+0.5 || !u.traced() {
		w.cost = diskLimit * 2 * sampled
		w.exceeds = sampled >= 0.5
		w.addEvidence("%s threads are blocked on files on average, by sampling", quantity.Digits(sampled))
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
	w.cost = min(safeDiv(blocked, max(calls, 1/u.length)), 1e9)
	w.exceeds = (blocked >= blockedLimit && w.cost >= diskLimit) || blocked >= saturatedLimit
	if blocked >= saturatedLimit {
		w.cost = max(w.cost, diskLimit)
	}
	w.cost *= min(1, blocked/blockedLimit)
	switch {
	case inSyncs > 0 && syncs == 0:
		w.addEvidence("an fsync has not returned for %s", formatNS(inSyncs*u.length))
	case inSyncs > 0:
		w.addEvidence("fsync takes %s on average, %s times a second", formatNS(v["kernel.fsync_ns"]/syncs),
			quantity.Digits(syncs*1e9))
	}
	w.addEvidence("blocked on files %s of the time (in calls: fsync %s, read %s, write %s, other %s)",
		precisePercent(blocked),
		precisePercent(v["kernel.fsync_ns"]), precisePercent(v["kernel.file_read_ns"]),
		precisePercent(v["kernel.file_write_ns"]),
		precisePercent(v["kernel.file_other_ns"]))
	return w
}

// memoryStallShare returns the thread time spent in memory stalls, in thread-seconds per second.
func (u *processUsage) memoryStallShare() float64 {
	v := u.values
	if u.traced() {
		return max(v["kernel.fault_ns"]+v["kernel.reclaim_ns"], v["threads.in_fault"]-0.5)
	}
	if v["io.major_faults"] == 0 && v["threads.uninterruptible"] == 0 {
		return 0 // any memory pressure comes from other processes in the cgroup
	}
	faults := min(v["threads.uninterruptible"], v["io.major_faults"]*1e6) // assume at most 1 ms per major fault
	return max(v["cgroup.memory_some_ns"], v["threads.in_fault"], faults)
}

func (u *processUsage) memory() resourceCost {
	v, share := u.values, u.memoryStallShare()
	w := resourceCost{
		culprit: run.CulpritMemory, cost: min(share, 1) * assumedStallLength,
		exceeds: share >= stalledLimit,
	}
	w.addEvidence("stalled on memory %s of the time, with %s major page faults a second", precisePercent(share),
		quantity.Digits(v["io.major_faults"]*1e9))
	if pressure := v["cgroup.memory_some_ns"]; !w.exceeds && share > 0 && pressure >= pressureLimit {
		// Reclaim writes pages out and reads them again, so add the disk wait to the cost of memory.
		w.cost = pressure*assumedStallLength + u.disk().cost
		w.exceeds = true
		w.evidence = slices.Insert(w.evidence, 0,
			"its cgroup is under memory pressure "+precisePercent(pressure)+" of the time")
	}
	if used, ok := v["cgroup.memory_bytes"]; ok && u.MemoryLimit > 0 {
		w.addEvidence("the cgroup uses %s of its limit of %s", precisePercent(used/float64(u.MemoryLimit)),
			quantity.Size(u.MemoryLimit))
	}
	return w
}

func (u *processUsage) pause() resourceCost {
	v := u.values
	share := max(safeDiv(v["sched.stopped"], v["io.processes"]), v["cgroup.frozen"])
	w := resourceCost{culprit: run.CulpritPause, cost: share * u.length / 2, exceeds: share >= stalledLimit}
	if share > 0 {
		w.addEvidence("stopped or frozen %s of the time", precisePercent(share))
	}
	return w
}

func (u *processUsage) locks() resourceCost {
	waiting := u.values["kernel.lock_ns"]
	count := u.values["kernel.lock_count"]
	w := resourceCost{culprit: run.CulpritLocks, exceeds: waiting >= 0.5 && count*1e9 >= 2}
	if w.exceeds {
		w.cost = waiting / count
		w.addEvidence("%s threads wait for locks on average, for %s each time", quantity.Digits(waiting),
			formatNS(w.cost))
	}
	return w
}

// linkAccount returns the delay, loss and queueing time of the connections to one peer.
func (u *processUsage) link(p Path) run.LinkAccount {
	return run.LinkAccount{
		Node: u.Name, Peer: p.Peer, Delay: median(p.Least), Loss: min(safeDiv(max(p.Lost, 0), p.Segments), 1),
		// by Little's law, the queueing time is the queue length divided by the throughput
		Queue: min(median(p.Unsent)/max(p.Bytes, 1), 1) * u.length,
	}
}

// busyPaths returns the paths that carry enough of the traffic to delay the process, and those that deliver nothing.
func (u *processUsage) busyPaths() []Path {
	sum := 0.0
	for _, p := range u.Paths {
		sum += p.Segments
	}
	return slices.DeleteFunc(slices.Clone(u.Paths), func(p Path) bool {
		return p.Segments < max(minPathSegments, minPathShare*sum) && !u.isCutOff(p)
	})
}

// isCutOff reports whether the connections to a peer deliver nothing. A single client that disappeared does not count.
func (u *processUsage) isCutOff(p Path) bool {
	sum := 0.0
	for _, other := range u.Paths {
		sum += other.Conns
	}
	return p.Stuck >= max(minLostSegments, waitingLimit*sum)
}

func (u *processUsage) network() resourceCost {
	var slow []resourceCost
	worst := resourceCost{culprit: run.CulpritNetwork}
	for _, p := range u.busyPaths() {
		l := u.link(p)
		w := resourceCost{culprit: run.CulpritNetwork, peer: p.Peer, cost: l.Delay + l.Queue}
		w.exceeds = w.cost >= rttLimit
		text := fmt.Sprintf("RTT to %s is %s", p.Peer, formatNS(l.Delay))
		if upper := median(p.Most); upper > 2*l.Delay {
			text += " to " + formatNS(upper)
		}
		if l.Queue > 0 {
			text += ", and data wait " + formatNS(l.Queue) + " in the send queue"
		}
		if l.Loss >= lossLimit && p.Lost >= minLostSegments {
			w.cost += l.Loss * retransmissionCost
			w.exceeds = true
			text += ", and " + precisePercent(l.Loss) + " of the segments are lost"
		}
		if u.isCutOff(p) {
			w.cost += retransmissionCost
			w.exceeds = true
			text = p.Peer + " does not acknowledge data: retransmissions time out"
		}
		w.addEvidence("%s", text)
		if w.exceeds {
			slow = append(slow, w)
		} else if w.cost >= worst.cost {
			worst = w
		}
	}
	if len(slow) == 0 {
		return worst
	}
	slices.SortStableFunc(slow, func(a, b resourceCost) int { return cmp.Compare(b.cost, a.cost) })
	worst = slow[0]
	for _, w := range slow[1:] {
		worst.peer = ""
		worst.evidence = append(worst.evidence, w.evidence...)
	}
	// A slow link is seen from both of its ends. Rank higher the end that has more slow links and fewer fast ones.
	bias := 0.0
	for _, p := range u.Paths {
		if len(p.Least) > 0 && median(p.Least) < rttLimit {
			bias -= 0.05
		} else if len(p.Least) > 0 {
			bias += 0.1
		}
	}
	worst.cost *= 1 + min(max(bias+0.2*float64(len(slow)-1), -0.2), 0.6)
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

// precisePercent is like [percent], but shows one decimal for shares below 10 %.
func precisePercent(share float64) string {
	if share < 0.1 {
		return strings.TrimSuffix(fmt.Sprintf("%.1f", 100*max(share, 0)), ".0") + " %"
	}
	return percent(share)
}

func formatNS(ns float64) string { return quantity.Time(int64(ns)) }
