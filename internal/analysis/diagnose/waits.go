package diagnose

import (
	"cmp"
	"maps"
	"slices"

	"brownout/internal/analysis/interference"
	"brownout/internal/run"
)

// A stateWait is the time that a request spends in one state, such as waiting for the disk, because of one node.
type stateWait struct {
	state            run.State
	node, peer       string
	onAllNodes       bool    // whether all nodes have a similar wait
	causedByHost     bool    // whether all nodes wait for the same resource of the host
	cannotBeNoise    bool    // whether the wait is of a kind that host noise never causes
	loadsHost        bool    // whether the cause also loads the host's CPUs
	isDisconnected   bool    // whether the node, which always had a connection to a peer, had none for most of the time
	seenIndirectly   bool    // whether a metric that can rise as a side effect of another state showed the wait
	seenDirectly     bool    // whether a metric that cannot rise as a side effect showed the wait
	fromTraceRecords bool    // whether ns comes from trace records
	baseline         float64 // the wait in the baseline, in ns
	rawWait          float64 // the wait as measured at the node, in ns
	// ns is the part of rawWait that delays requests. [timeBreakdown.divideLatency] adds an estimate of the queueing
	// that the utilization implies.
	ns float64
	// reportedNS is the part of the latency that the report attributes to this wait. It is set by
	// [timeBreakdown.divideLatency]. The ns field only ranks the waits.
	reportedNS  float64
	utilization float64 // utilization of the resource, 0..1
}

// mayBeSideEffect reports whether w was shown only by metrics that also rise when another state delays the node.
func (w stateWait) mayBeSideEffect() bool { return w.seenIndirectly && !w.seenDirectly }

// isReclaim reports whether w is a significant stall on memory reclaim.
func (w stateWait) isReclaim() bool { return w.state == run.OnMemory && w.utilization > minStallShare }

// idleShare returns the fraction of the time in which the resource is free. It is at least 0.02, so it can be a
// divisor.
func (w stateWait) idleShare() float64 { return max(1-w.utilization, 0.02) }

// nestedStates lists the states of a node from outermost to innermost. A timer in an inner state keeps running during
// an outer one: a throttled node has slow fsyncs, and a lock is held for as long as its holder waits for the disk.
var nestedStates = []run.State{
	run.Exited, run.NotRunning, run.Throttled, run.OnMemory, run.Runnable, run.InGC, run.InCodec, run.InDisk,
	run.OnDownstream, run.OnLocks, run.OnCPU,
}

// nestedOverlap is the fraction of a wait, such as throttling, that is assumed to be counted again in the states nested
// inside it, such as fsync. See nestedStates.
const nestedOverlap = 0.5

// addedWaits returns how much longer a request waits in each state than it did in base, largest first and without
// queueing. If base is nil, it returns the full waits.
func (a *timeBreakdown) addedWaits(base *timeBreakdown) (out []stateWait) {
	byState := map[run.State][]stateWait{}
	for _, name := range a.nodeNames {
		own := a.nodeWaits(name, base)
		outer := 0.0
		for _, state := range nestedStates {
			w := own[state]
			measured := w.rawWait
			if base != nil {
				w.rawWait = max(0, measured-nestedOverlap*outer)
			}
			if !w.mayBeSideEffect() { // otherwise an inner state may be what made this wait long
				outer = max(outer, measured)
			}
			own[state] = w
		}
		for state, w := range own {
			w.state = state
			w.node = name
			w.ns = a.criticalPathWait(w, base)
			byState[state] = append(byState[state], w)
		}
	}
	for _, state := range slices.Sorted(maps.Keys(byState)) {
		if w := a.mergeAtOrigin(byState[state], base); w.rawWait > 0 {
			out = append(out, w)
		}
	}
	out = a.mergeLossyCacheCalls(a.withStages(mergeSideEffects(a.mergeHostEffects(out, base)), base))
	slices.SortStableFunc(out, func(a, b stateWait) int { return cmp.Compare(b.ns, a.ns) })
	return out
}

// nodeWaits returns, for each state, how much longer one node's waits are than in base, summed over the state's meters.
func (a *timeBreakdown) nodeWaits(name string, base *timeBreakdown) map[run.State]stateWait {
	out := map[run.State]stateWait{}
	for i, r := range a.nodes[name].measurements {
		m, before := &stateMeters[i], base.measurementAt(name, i)
		if m.needsBaseline && base == nil {
			before = a.reference.measurementAt(name, i)
		}
		if !r.known || (m.needsBaseline && !before.known) {
			continue
		}
		if m.state == run.OnLocks && m.mayMissState && base != nil && before.threadTime > 1 &&
			!base.fitsInLatency(before.wait) {
			continue // the threads waited longer than the requests took, so they are idle and not contending
		}
		w := out[m.state]
		if rise := m.waitIncrease(r, before); rise > 0 {
			w.rawWait += rise
			w.utilization = max(w.utilization, r.utilization)
			w.seenDirectly = w.seenDirectly || (!m.mayBeSideEffect && rise > minAddedWait/2)
			w.seenIndirectly = w.seenIndirectly || m.mayBeSideEffect
			w.loadsHost = w.loadsHost || (m.loadsHost && r.utilization >= saturatedUtilization)
			w.isDisconnected = w.isDisconnected || (m.name == disconnectedName && before.wait == 0 && r.value > 0.5)
		}
		w.baseline += before.wait
		out[m.state] = w
	}
	for state, w := range out {
		confined := state == run.Runnable && name == a.cpuLimitedNode(base)
		if !slices.Contains(noiseFreeStates, state) && !confined && w.rawWait < noiseDrift*w.baseline {
			delete(out, state)
		}
	}
	if base != nil && !interference.BeganCompeting(base.otherProcessCPUs, a.otherProcessCPUs) &&
		a.cpuLimitedNode(base) == "" {
		delete(out, run.Runnable) // no other process began competing, so the store's own work lengthened the run queue
	}
	return out
}

// noiseFreeStates are the states that host noise never causes.
var noiseFreeStates = []run.State{run.Exited, run.NotRunning, run.Throttled, run.OnLink}

// noiseDrift is the relative amount by which a wait varies without a fault, for states other than noiseFreeStates.
const noiseDrift = 0.5

// criticalPathWait returns how much of a node's wait delays the clients, in ns. The replication protocol is unknown, so
// the decision is based on latency: commits can have waited for a replica only if they took about as long as the
// replica's wait. Otherwise another replica completed the quorum, which adds at most the baseline's latency.
func (a *timeBreakdown) criticalPathWait(w stateWait, base *timeBreakdown) float64 {
	requestShare := a.nodes[w.node].requestShare
	ns := requestShare * w.rawWait
	if requestShare < 1 && ns > a.latency && a.latency > 0 {
		ns = 0 // the wait exceeds the requests' latency, so this node must have served other requests
	}
	switch {
	case a.isForDisplay && a.requestClass == 0 && a.nodes[w.node].isStandby && slices.Contains(hostStates, w.state):
		return 0 // a read does not wait for another replica's CPU or disk
	case a.isForDisplay && w.state == run.OnLink && a.latency > 0 && !a.fitsInLatency(w.rawWait/10):
		return 0 // the wait is far longer than the requests took, as on a link to an asynchronous replica
	case a.fitsInLatency(w.rawWait):
		return max(ns, min(w.rawWait, a.latency)*replicaWeight)
	case base != nil:
		return max(ns, min(w.rawWait, base.latency))
	}
	return ns
}

// replicaWeight is the factor that ranks a follower's wait below an equal wait of the leader, because every request
// needs the leader.
const replicaWeight = 0.6

// similarWaitShare is the fraction of the largest wait at or above which another node's wait counts as similar.
const similarWaitShare = 0.4

// mergeAtOrigin merges the waits of one state on all nodes into one wait, at the node where it originates. Nodes share
// CPUs and a disk, and replicas repeat the leader's work, so the origin is the leader unless another node waits far
// longer.
func (a *timeBreakdown) mergeAtOrigin(all []stateWait, base *timeBreakdown) stateWait {
	largest := slices.MaxFunc(all, func(x, y stateWait) int { return cmp.Compare(x.rawWait, y.rawWait) })
	needed := slices.MaxFunc(all, func(x, y stateWait) int { return cmp.Compare(x.ns, y.ns) })
	origin := largest
	similar := 0
	for _, w := range all {
		if w.rawWait >= similarWaitShare*largest.rawWait {
			similar++
			if x, y := a.nodes[w.node].requestShare, a.nodes[origin.node].requestShare; x > y ||
				(x == y && w.node == a.leader) {
				origin = w
			}
		}
	}
	if base == nil && origin.ns < needed.ns {
		origin = needed // a slow node that no request waits for must not hide the nodes that requests do wait for
	}
	origin.onAllNodes = similar > 1 && similar == len(all) && slices.Contains(hostStates, origin.state)
	origin.causedByHost = origin.onAllNodes
	if origin.state == run.InDisk && a.hostFsyncLatency > 0 { // blame the host only if its own fsync probe is slow too
		rise := a.hostFsyncLatency
		if base != nil {
			rise -= base.hostFsyncLatency
		}
		origin.causedByHost = origin.onAllNodes && rise > origin.rawWait/4
	}
	if confined := a.cpuLimitedNode(base); origin.state == run.Runnable && confined != "" {
		origin.node = confined
		origin.onAllNodes = false
		origin.causedByHost = false
		origin.cannotBeNoise = true
	}
	origin.cannotBeNoise = origin.cannotBeNoise ||
		(slices.Contains(noiseFreeStates, origin.state) && !origin.mayBeSideEffect()) ||
		origin.isReclaim()
	if origin.state == run.OnLink && a.leader != "" && origin.node != a.leader &&
		a.nodes[origin.node].requestShare == 0 {
		origin.peer = a.leader
	}
	return origin
}

// hostStates are the states in which a node uses or waits for a resource that all nodes on a host share.
var hostStates = []run.State{run.Runnable, run.InDisk, run.OnCPU}

// cpuLimitedNode returns the node that may use fewer CPUs than another node, or than it could in base. It returns "" if
// there is none.
func (a *timeBreakdown) cpuLimitedNode(base *timeBreakdown) (node string) {
	maxCPUs := 0.0
	if base != nil {
		for _, n := range base.nodes {
			maxCPUs = max(maxCPUs, n.allowedCPUs)
		}
	}
	baselineMax := maxCPUs
	minCPUs := 0.0
	for _, name := range a.nodeNames {
		cpus := a.nodes[name].allowedCPUs
		if base != nil && base.nodes[name] != nil {
			cpus += baselineMax - base.nodes[name].allowedCPUs // discount a limit that the baseline already had
		}
		maxCPUs = max(maxCPUs, cpus)
		if a.nodes[name].allowedCPUs > 0 && (node == "" || cpus < minCPUs) {
			node = name
			minCPUs = cpus
		}
	}
	if minCPUs > maxCPUs-0.3 {
		return ""
	}
	return node
}

// minStallShare is the fraction of the time from which stalls count as significant.
const minStallShare = 0.003

// mergeHostEffects looks for a cause that loads the whole host, and merges into it the disk and run-queue waits that it
// explains. Memory reclaim saturates the disk, CPU contention also delays the kernel's I/O threads, and packet floods
// cost CPU time.
func (a *timeBreakdown) mergeHostEffects(all []stateWait, base *timeBreakdown) []stateWait {
	i := slices.IndexFunc(all, func(w stateWait) bool {
		return w.isReclaim() || w.loadsHost || (w.state == run.Runnable && w.cannotBeNoise && base != nil)
	})
	if i < 0 {
		return all
	}
	cause := &all[i]
	for k, w := range all {
		// Check whether the host's own fsync probe slowed down too.
		probed := base != nil && base.hostFsyncLatency > 0 && a.hostFsyncLatency-base.hostFsyncLatency > w.rawWait/4
		disk := w.state == run.InDisk && (w.onAllNodes || ((w.node == cause.node || probed) && cause.isReclaim()))
		if disk || (w.state == run.Runnable && cause.loadsHost && !w.cannotBeNoise) {
			cause.ns += w.ns
			cause.utilization = max(cause.utilization, w.utilization)
			all[k].rawWait = 0
		}
	}
	return slices.DeleteFunc(all, func(w stateWait) bool { return w.rawWait == 0 })
}

// mergeSideEffects adds each wait that may be a side effect to the largest other wait, if that other wait is at least a
// quarter as long. For example, threads queue for a lock whose holder waits, and a stalled node reads its replies late.
func mergeSideEffects(all []stateWait) (out []stateWait) {
	cause := -1
	for i, w := range all {
		if !w.mayBeSideEffect() && w.state != run.OnCPU && (cause < 0 || w.ns > all[cause].ns) {
			cause = i
		}
	}
	for i, w := range all {
		if cause >= 0 && w.mayBeSideEffect() && all[cause].ns >= w.ns/4 {
			all[cause].ns += w.ns
			all[i].rawWait = 0
		}
	}
	return slices.DeleteFunc(all, func(w stateWait) bool { return w.rawWait == 0 })
}

// mergeLossyCacheCalls adds a node's wait for the downstream cache to its wait on its links, if the link to the cache
// loses packets as its other links do. The calls then wait for retransmissions, and not for the cache.
func (a *timeBreakdown) mergeLossyCacheCalls(all []stateWait) []stateWait {
	calls := slices.IndexFunc(all, func(w stateWait) bool {
		return w.state == run.OnDownstream && a.links[newLinkEnds(w.node, cacheNode)].probesLost > 0
	})
	link := slices.IndexFunc(all, func(w stateWait) bool { return w.state == run.OnLink && w.rawWait >= minAddedWait })
	if calls < 0 || link < 0 || all[link].node != all[calls].node {
		return all
	}
	all[link].ns += all[calls].ns
	return slices.Delete(all, calls, calls+1)
}

// divideLatency divides total ns of latency among the waits. It returns the waits with their parts set, and the time
// that is left unexplained.
//
// Requests also queue for a free client, and that time is measured. It is added to a wait if the service time rose, if
// the wait is on a link, or if the wait's resource is busy. Otherwise it is attributed to the load. The queue inside a
// node is not measured. It can grow as 1/(1-utilization), and this estimate is used only to rank the waits.
func (a *timeBreakdown) divideLatency(
	waits []stateWait, total float64, base *timeBreakdown,
) (out []stateWait, unexplained float64) {
	base = cmp.Or(base, a.reference)
	out = slices.Clone(waits)
	queues := make([]float64, len(out))
	var direct, measured, totalQueue float64
	for i, w := range out {
		clients := 1.0
		if a.serviceTime > 0 && ((base != nil && a.serviceTime > 1.3*base.serviceTime) || w.state == run.OnLink ||
			w.utilization > 0.6) {
			clients = a.latency / a.serviceTime
		}
		out[i].reportedNS = w.ns * clients
		if !w.fromTraceRecords && a.fitsInLatency(w.rawWait) && w.ns > 0 {
			out[i].reportedNS = max(w.ns, w.rawWait) * clients // the reported part is not discounted by replicaWeight
		}
		queues[i] = w.ns * (clients/w.idleShare() - 1)
		direct += w.ns
		measured += out[i].reportedNS
		totalQueue += queues[i]
	}
	for i := range out {
		out[i].reportedNS *= min(1, safeDiv(total, measured))
		if direct > total {
			out[i].ns *= total / direct
		} else {
			out[i].ns += queues[i] * min(1, safeDiv(total-direct, totalQueue))
		}
	}
	out = slices.DeleteFunc(out, func(w stateWait) bool { return w.ns <= 0 })
	slices.SortStableFunc(out, func(a, b stateWait) int { return cmp.Compare(b.ns, a.ns) })
	return out, max(total-measured, 0)
}
