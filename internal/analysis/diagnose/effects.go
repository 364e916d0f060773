package diagnose

import (
	"slices"

	"brownout/internal/run"
)

// Groups of states.
var (
	// stalls stop a whole node, while the timers of its other states keep running. The outermost comes first.
	stalls = []run.State{run.Exited, run.NotRunning, run.Throttled, run.OnMemory, run.Runnable, run.InGC}
	// hostStates use or wait for a resource that all nodes on a host share.
	hostStates = []run.State{run.Runnable, run.InDisk, run.OnCPU}
	cpuWork    = []run.State{run.OnCPU, run.InGC, run.InCodec}
)

// Values of [row.reach].
const (
	reachOfSideEffect = 1    // a cause takes more time than its side effects do
	reachOfSameTime   = 2    // two meters measured the same time, with some error
	reachOfQueue      = 8    // several requests wait behind each one that the cause delays
	unlimitedReach    = 1000 // the size of the cause says nothing about that of its effect
)

// reach returns how much time in the row effect the row r can account for, as a multiple of its own wait.
func (r *row) reach(effect *row) float64 {
	if r == effect || !r.standsOut {
		return 0
	}
	sameNode := r.node == effect.node
	depth := slices.Index(stalls, r.state)
	isOuterStall := depth >= 0 && !slices.Contains(stalls[:depth+1], effect.state)
	// A thread that gets little CPU time is also late to return from its fsyncs.
	starvesFsyncs := r.state == run.Runnable && r.utilization >= saturatedUtilization && effect.state == run.InDisk

	switch {
	case r.state == run.Exited && effect.state == run.AsleepInProgram && effect.hasMeter():
		return 0 // the meter saw this wait while the node was running
	case r.state == run.Exited && effect.mayAwaitReplicasAfterExitOf(r.node):
		return unlimitedReach
	case isOuterStall && sameNode && r.state == run.Exited:
		return reachOfQueue
	case effect.isOwnDisk() && r.state == run.OnMemory && !sameNode:
		return reachOfQueue // reclaim writes to the disk that all nodes share
	case effect.isExact, effect.isOwnDisk() && (!sameNode || !isOuterStall):
		return 0
	case effect.traced != nil && effect.state == run.OnDownstream:
		// The peer's requests were not traced, so only meters can show what delayed the peer or the link to it.
		isReplica := rootWaitReason(effect.traced.waits[0].RequestWait) == run.WhyRelayed
		isAtPeer := r.hasMeter() && (r.node == effect.peer || (isReplica && (r.onAllNodes || r.isShared)))
		return unlimitedReach * float64(btoi(isAtPeer || r.isLinkOf(effect)))
	case effect.state == run.OnDownstream && r.state == run.OnLink && sameNode && r.isInTail():
		return unlimitedReach // the calls wait for retransmissions
	case r.loadsHost && effect.state == run.OnCPU:
		return reachOfQueue
	case r.loadsHost && (effect.isIndirect || slices.Contains(hostStates, effect.state)):
		return unlimitedReach
	case starvesFsyncs && effect.isInTail():
		return unlimitedReach
	case starvesFsyncs:
		return reachOfQueue
	case r.isLockHeldDuring(effect):
		return reachOfSameTime
	case r.isIndirect, r.peer == clientEnd, effect.isAtCallee && !sameNode && effect.traced.isReachedVia(r.node):
		return 0
	case effect.isIndirect && r.state != run.OnCPU, effect.isQueueBehind(r) && r.isExact:
		return reachOfQueue
	case isOuterStall && sameNode && r.isExact:
		return reachOfSameTime
	case effect.traced != nil:
		return reachOfSideEffect * float64(btoi(effect.isQueueBehind(r)))
	case isOuterStall && sameNode, effect.state == run.Runnable,
		r.takesCPUs() && (effect.takesCPUs() || effect.state == run.InDisk):
		return reachOfSideEffect
	case effect.takesCPUs() && sameNode && (r.state == run.OnLocks || r.state == run.AsleepInProgram):
		return reachOfSameTime // the lock's holder computes, or its waiters spin
	}
	return 0
}

func (r *row) hasMeter() bool { return len(r.signals)+len(r.notes) > 0 }

func (r *row) takesCPUs() bool { return r.state == run.Runnable || slices.Contains(cpuWork, r.state) }

// isOwnDisk reports whether meters show that the disk of r's node became slow while the others did not.
func (r *row) isOwnDisk() bool {
	return r.state == run.InDisk && r.standsOut && !r.onAllNodes && !r.isShared && (r.traced == nil || r.hasMeter())
}

// mayAwaitReplicasAfterExitOf reports whether the traced requests of r can be commits that wait until the replicas have
// reconnected after a node's exit. The restarted node shows that as a lock or a sleep. Another node shows a wait for an
// acknowledgement, which does not tell the replicas apart.
func (r *row) mayAwaitReplicasAfterExitOf(node string) bool {
	if r.traced == nil {
		return false
	}
	if r.node == node {
		return r.state == run.OnLocks || r.state == run.AsleepInProgram
	}
	return r.state == run.OnDownstream && rootWaitReason(r.traced.waits[0].RequestWait) == run.WhyRelayed
}

// isLinkOf reports whether r is a slow link that the calls in the given row pass.
func (r *row) isLinkOf(calls *row) bool {
	atEitherEnd := r.node == calls.node || r.node == calls.peer
	return r.state == run.OnLink && atEitherEnd && r.peer != clientEnd && r.hasMeter()
}

// isQueueBehind reports whether the traced requests of r queued behind threads that were in the state of cause.
func (r *row) isQueueBehind(cause *row) bool {
	isQueue := r.state == run.OnLocks || r.state == run.Queued
	if !isQueue || r.traced == nil {
		return false
	}
	ahead := r.traced.waits[0].RequestWait
	if rootState(ahead) == run.OnDownstream {
		return cause.node == endpointName(ahead.Peer) || cause.state == run.OnLink
	}
	return culprits[rootState(ahead)] == culprits[cause.state] && cause.node == r.node
}

// isLockHeldDuring reports whether r is a contended lock, and work is what the holders compute or sleep under it.
func (r *row) isLockHeldDuring(work *row) bool {
	isInProgram := work.state == run.OnCPU || work.state == run.AsleepInProgram
	return r.state == run.OnLocks && !r.isIndirect && r.node == work.node && isInProgram && r.isQueueBehind(work)
}

// absorbEffects gives the time of each candidate that other rows can account for to those rows, and returns the
// remaining rows. Without this, a throttled node would also be reported for its slow fsyncs and its contended locks.
func absorbEffects(rows, candidates []*row) []*row {
	candidates = slices.Clone(candidates)
	sortByTime(candidates)
	for _, effect := range candidates {
		capacity := func(r *row) float64 { return r.reach(effect) * r.ownNS }
		all := 0.0
		for _, r := range rows {
			all += capacity(r)
		}
		if all >= effect.ownNS {
			grant(rows, effect.ns, capacity)
			rows = rowsWhere(rows, func(r *row) bool { return r != effect })
		}
	}
	return rows
}
