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

// Without a baseline, a resource is a suspect only beyond a fixed limit. docs/diagnose/processes.md lists them.
const (
	stalledLimit   = 0.05 // fraction of the time throttled, stopped or stalled on memory
	pressureLimit  = 0.01 // fraction of the time in which the cgroup stalls on memory, if the process does too
	waitingLimit   = 0.1  // fraction of the time spent in a slow wait
	blockedLimit   = 0.04 // fraction of the time blocked on a slow disk
	saturatedLimit = 0.85 // fraction of the time in which the resource is in use
	queueLimit     = 1e6  // run-queue wait per wake-up, in ns
	diskLimit      = 4e6  // latency of one fsync, in ns
	rttLimit       = 2e6  // round-trip time, in ns
	lossLimit      = 0.005
	fewestLost     = 5    // minimum number of lost segments for loss to count
	fewestSegments = 10   // minimum number of segments for a path to count
	trafficLimit   = 0.05 // minimum fraction of a process's segments for a path to count
)

// Assumed costs of each cause to one request. They only order the suspects, and are not reported as shares.
const (
	wakeups        = 3     // thread wake-ups while a server handles one request
	stallLength    = 50e6  // mean remainder of a quota period in ns; also assumed for other stalls
	retransmission = 200e6 // Linux's lowest retransmission timeout, in ns
)

// A resourceCost is one resource as a possible cause, with its estimated cost to a process.
type resource struct {
	culprit, node, peer string
	cost                float64 // estimated delay of one request, in ns
	exceeds             bool    // whether the resource exceeds its limit
	evidence            []string
}

func (w *resource) note(format string, a ...any) {
	w.evidence = append(w.evidence, fmt.Sprintf(format, a...))
}

// resources returns the cost of every resource to the process.
func (u *usage) resources() []resource {
	var all []resource
	if u.length >= float64(shortestInspection) {
		all = []resource{u.throttling(), u.cpu(), u.disk(), u.memory(), u.network(), u.pause()}
		locks := u.locks()
		// Blame locks only if nothing else exceeds its limit, because threads also queue for a lock whose holder waits
		// for another resource.
		if !slices.ContainsFunc(all, func(w resource) bool { return w.exceeds }) {
			all = append(all, locks)
		}
	}
	for i := range all {
		all[i].node = u.Name
	}
	if u.Exited > 0 { // an exit has no cost, so it ranks after the resources that delayed the process while it ran
		w := resource{culprit: run.CulpritDown, node: u.Name, exceeds: true}
		w.note("the last process exited after %s", quantity.Time(u.Exited))
		all = append(all, w)
	}
	return all
}

// traced reports whether the kernel's tracepoints were available.
func (u *usage) traced() bool {
	_, ok := u.values["kernel.runs"]
	return ok
}

// throttledShare returns the fraction of the time in which a CPU quota throttled the process.
func (u *usage) throttled() float64 {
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

func (u *usage) throttling() resource {
	v, share := u.values, u.throttled()
	w := resource{culprit: run.CulpritThrottling, cost: share * stallLength, exceeds: share >= stalledLimit}
	if share > 0 {
		w.note("throttled %s of the time", percentOf(share))
	}
	if u.Quota > 0 {
		w.note("uses %s of a CPU with a quota of %s; throttled in %s of the periods", percentOf(v["sched.run_ns"]),
			percentOf(u.Quota/100), percentOf(per(v["cgroup.throttled"], v["cgroup.periods"])))
	}
	return w
}

func (u *usage) cpu() resource {
	v := u.values
	running := v["sched.run_ns"] - v["kernel.reclaim_ns"]
	runnable := v["kernel.runnable_ns"]
	busiest := v["sched.busiest_run_ns"] + v["sched.busiest_wait_ns"]
	if u.throttled() >= stalledLimit { // the scheduler counts throttled time as run-queue wait
		busiest = v["sched.busiest_run_ns"]
	} else if !u.traced() {
		runnable = v["sched.wait_ns"]
	}
	busiest -= v["kernel.reclaim_ns"]
	cpus := max(v["sched.cpus"], 1)
	each := per(runnable, v["sched.slices"])
	// Exclude the wait behind the process's own threads: they wake each other, and all wake at once after a throttled
	// period.
	queued := runnable - v["kernel.behind_own_ns"]
	saturated := busiest >= saturatedLimit || running >= saturatedLimit*cpus
	w := resource{
		culprit: run.CulpritCPU, cost: wakeups * per(max(running, 0)+runnable, v["sched.slices"]),
		exceeds: saturated || queued >= waitingLimit && each >= queueLimit || queued >= 0.5 && queued >= 2*running,
	}
	if saturated { // requests also queue inside the process, where the kernel cannot time them
		w.cost = min(max(w.cost, diskLimit/2), stallLength)
	}
	w.note("on a CPU %s and runnable %s of the time, with %s of run-queue wait for each wake-up",
		percentOf(v["sched.run_ns"]), percentOf(runnable), timeOf(each))
	if saturated {
		w.note("the busiest thread is on a CPU or runnable %s of the time; the process may use %.0f CPUs",
			percentOf(min(busiest, 1)), cpus)
	}
	if u.shortLived != "" {
		w.note("short-lived processes are included; %s used the most CPU time", u.shortLived)
	}
	if names := u.neighbours(runnable); names != "" {
		w.note("the CPU was taken by %s", names)
	}
	if total := v["host.total_ns"]; total > 0 {
		w.note("the host's CPUs are %s busy, with %s steal", percentOf(v["host.busy_ns"]/total),
			percentOf(v["host.steal_ns"]/total))
	}
	if u.gc >= waitingLimit && u.gc >= running/2 {
		w.culprit = run.CulpritGC
		w.exceeds = true
		w.evidence = slices.Insert(w.evidence, 0, "the garbage collector uses "+percentOf(u.gc)+" of a CPU")
	}
	return w
}

// neighbours lists the tasks behind which the process waited longest for a CPU.
func (u *usage) neighbours(runnable float64) string {
	var names []string
	for _, name := range slices.SortedFunc(maps.Keys(u.Neighbours), func(a, b string) int {
		return cmp.Or(cmp.Compare(u.Neighbours[b], u.Neighbours[a]), cmp.Compare(a, b))
	}) {
		if share := per(float64(u.Neighbours[name]), runnable*u.length); share >= waitingLimit && len(names) < 3 {
			names = append(names, fmt.Sprintf("%s (%s of the wait)", name, percentOf(min(share, 1))))
		}
	}
	return strings.Join(names, ", ")
}

func (u *usage) disk() resource {
	v := u.values
	w := resource{culprit: run.CulpritDisk}
	sampled := max(v["threads.in_fsync"]+v["threads.in_file"], v["threads.uninterruptible"]-u.stalled())
	blocked := v["kernel.disk_blocked_ns"]
	syncs := v["kernel.fsync_count"]
	// tracepoints miss a call that began before they were attached
	if sampled-u.stalled() >= blocked+0.5 || !u.traced() {
		w.cost = diskLimit * 2 * sampled
		w.exceeds = sampled >= 0.5
		w.note("%s threads are blocked on files on average, by sampling", quantity.Digits(sampled))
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
	w.cost = min(per(blocked, max(calls, 1/u.length)), 1e9)
	w.exceeds = blocked >= blockedLimit && w.cost >= diskLimit || blocked >= saturatedLimit
	if blocked >= saturatedLimit {
		w.cost = max(w.cost, diskLimit)
	}
	w.cost *= min(1, blocked/blockedLimit)
	switch {
	case inSyncs > 0 && syncs == 0:
		w.note("an fsync has not returned for %s", timeOf(inSyncs*u.length))
	case inSyncs > 0:
		w.note("fsync takes %s on average, %s times a second", timeOf(v["kernel.fsync_ns"]/syncs),
			quantity.Digits(syncs*1e9))
	}
	w.note("blocked on files %s of the time (in calls: fsync %s, read %s, write %s, other %s)", percentOf(blocked),
		percentOf(v["kernel.fsync_ns"]), percentOf(v["kernel.file_read_ns"]), percentOf(v["kernel.file_write_ns"]),
		percentOf(v["kernel.file_other_ns"]))
	return w
}

// memoryStallShare returns the thread time spent in memory stalls, in thread-seconds per second.
func (u *usage) stalled() float64 {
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

func (u *usage) memory() resource {
	v, share := u.values, u.stalled()
	w := resource{culprit: run.CulpritMemory, cost: min(share, 1) * stallLength, exceeds: share >= stalledLimit}
	w.note("stalled on memory %s of the time, with %s major page faults a second", percentOf(share),
		quantity.Digits(v["io.major_faults"]*1e9))
	if pressure := v["cgroup.memory_some_ns"]; !w.exceeds && share > 0 && pressure >= pressureLimit {
		// Reclaim writes pages out and reads them again, so add the disk wait to the cost of memory.
		w.cost = pressure*stallLength + u.disk().cost
		w.exceeds = true
		w.evidence = slices.Insert(w.evidence, 0, "its cgroup is under memory pressure "+percentOf(pressure)+" of the time")
	}
	if used, ok := v["cgroup.memory_bytes"]; ok && u.MemoryLimit > 0 {
		w.note("the cgroup uses %s of its limit of %s", percentOf(used/float64(u.MemoryLimit)),
			quantity.Size(u.MemoryLimit))
	}
	return w
}

func (u *usage) pause() resource {
	v := u.values
	share := max(per(v["sched.stopped"], v["io.processes"]), v["cgroup.frozen"])
	w := resource{culprit: run.CulpritPause, cost: share * u.length / 2, exceeds: share >= stalledLimit}
	if share > 0 {
		w.note("stopped or frozen %s of the time", percentOf(share))
	}
	return w
}

func (u *usage) locks() resource {
	waiting := u.values["kernel.lock_ns"]
	count := u.values["kernel.lock_count"]
	w := resource{culprit: run.CulpritLocks, exceeds: waiting >= 0.5 && count*1e9 >= 2}
	if w.exceeds {
		w.cost = waiting / count
		w.note("%s threads wait for locks on average, for %s each time", quantity.Digits(waiting), timeOf(w.cost))
	}
	return w
}

// link returns the delay, loss and queueing time of a path.
func (u *usage) link(p Path) run.LinkAccount {
	return run.LinkAccount{
		Node: u.Name, Peer: p.Peer, Delay: median(p.Least), Loss: min(per(max(p.Lost, 0), p.Segments), 1),
		Queue: min(median(p.Unsent)/max(p.Bytes, 1), 1) * u.length, // Little's law
	}
}

// busyPaths returns the paths that carry enough of the traffic to delay the process, or that are cut off.
func (u *usage) busy() []Path {
	sum := 0.0
	for _, p := range u.Paths {
		sum += p.Segments
	}
	return slices.DeleteFunc(slices.Clone(u.Paths), func(p Path) bool {
		return p.Segments < max(fewestSegments, trafficLimit*sum) && !u.cut(p)
	})
}

// isCutOff reports whether a path delivers nothing. A single client that disappeared does not count.
func (u *usage) cut(p Path) bool {
	sum := 0.0
	for _, other := range u.Paths {
		sum += other.Conns
	}
	return p.Stuck >= max(fewestLost, waitingLimit*sum)
}

func (u *usage) network() resource {
	var slow []resource
	worst := resource{culprit: run.CulpritNetwork}
	for _, p := range u.busy() {
		l := u.link(p)
		w := resource{culprit: run.CulpritNetwork, peer: p.Peer, cost: l.Delay + l.Queue}
		w.exceeds = w.cost >= rttLimit
		text := fmt.Sprintf("RTT to %s is %s", p.Peer, timeOf(l.Delay))
		if most := median(p.Most); most > 2*l.Delay {
			text += " to " + timeOf(most)
		}
		if l.Queue > 0 {
			text += ", and data wait " + timeOf(l.Queue) + " in the send queue"
		}
		if l.Loss >= lossLimit && p.Lost >= fewestLost {
			w.cost += l.Loss * retransmission
			w.exceeds = true
			text += ", and " + percentOf(l.Loss) + " of the segments are lost"
		}
		if u.cut(p) {
			w.cost += retransmission
			w.exceeds = true
			text = p.Peer + " does not acknowledge data: retransmissions time out"
		}
		w.note("%s", text)
		if w.exceeds {
			slow = append(slow, w)
		} else if w.cost >= worst.cost {
			worst = w
		}
	}
	if len(slow) == 0 {
		return worst
	}
	slices.SortStableFunc(slow, func(a, b resource) int { return cmp.Compare(b.cost, a.cost) })
	worst = slow[0]
	for _, w := range slow[1:] {
		worst.peer = ""
		worst.evidence = append(worst.evidence, w.evidence...)
	}
	// Both ends of a slow link see it. Favor the end that has more slow links and fewer fast ones.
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
func (u *usage) unproven() (notes []string) {
	for _, p := range u.busy() {
		if least, most := median(p.Least), median(p.Most); !p.Local && least < rttLimit && most >= 2*rttLimit {
			notes = append(notes, fmt.Sprintf("RTT from %s to %s: the peer acknowledges after %s, which may be the "+
				"network or its own delay. Compare with ping", u.Name, p.Peer, timeOf(most)))
		}
	}
	return notes
}

// safeDiv returns a / b, or 0 if b is not positive.
func per(a, b float64) float64 {
	if b <= 0 {
		return 0
	}
	return a / b
}

// precisePercent is like [percent], but shows one decimal for shares below 10 %.
func percentOf(share float64) string {
	if share < 0.1 {
		return strings.TrimSuffix(fmt.Sprintf("%.1f", 100*max(share, 0)), ".0") + " %"
	}
	return percent(share)
}

func timeOf(ns float64) string { return quantity.Time(int64(ns)) }
