package diagnose

import (
	"cmp"
	"maps"
	"slices"

	"brownout/internal/run"
)

// A wait is the time that a request spends in one state because of one node.
type wait struct {
	state      run.State
	node, peer string
	shared     bool    // whether all nodes have a similar wait
	host       bool    // whether the wait is shared and the resource belongs to the host, not to each node
	imposed    bool    // whether host noise can never cause the wait
	floods     bool    // whether the cause also loads the host's CPUs, as in [meter]
	unsure     bool    // whether the wait was seen by a meter that can rise as a side effect of another state
	certain    bool    // whether the wait was seen by a meter that cannot rise as a side effect
	measured   bool    // whether ns comes from trace records
	usual      float64 // the wait in the baseline, in ns
	direct     float64 // the wait as measured at the node, in ns
	// the part of direct that delays requests; [timeAccount.allocate] adds the queueing that load allows
	ns float64
	// the measured share of the latency in ns, set by [timeAccount.allocate]; ns only ranks the waits, and part is
	// reported
	part float64
	load float64 // utilization of the resource, 0..1
}

func (w wait) follows() bool { return w.unsure && !w.certain }

func (w wait) reclaims() bool { return w.state == run.OnMemory && w.load > leastStall }

// idleShare returns the fraction of the time in which the resource is free. It is at least 0.02, so it can be a
// divisor.
func (w wait) idle() float64 { return max(1-w.load, 0.02) }

// nestedStates lists the states of a node from outermost to innermost. A timer in an inner state keeps running during
// an outer one: a throttled node has slow fsyncs, and a lock is held for as long as its holder waits for the disk.
var layers = []run.State{
	run.Exited, run.NotRunning, run.Throttled, run.OnMemory, run.Runnable, run.InGC, run.InCodec, run.InDisk,
	run.OnDependent, run.OnLocks, run.OnCPU,
}

// nestedOverlap is the fraction of an outer state's wait that an inner state's timers are assumed to include.
const overlap = 0.5

// waitsOver returns how much longer a request waits in each state in a than in base, largest first and without
// queueing. If base is nil, it returns the full waits.
func (a *account) waitsOver(base *account) (out []wait) {
	byState := map[run.State][]wait{}
	for _, name := range a.names {
		own := a.nodeWaits(name, base)
		outer := 0.0
		for _, state := range layers {
			w := own[state]
			outer, w.direct = max(outer, w.direct), max(0, w.direct-overlap*outer*float64(btoi(base != nil)))
			own[state] = w
		}
		for state, w := range own {
			w.state = state
			w.node = name
			w.ns = a.onPath(w, base)
			byState[state] = append(byState[state], w)
		}
	}
	for _, state := range slices.Sorted(maps.Keys(byState)) {
		if w := a.origin(byState[state], base); w.direct > 0 {
			out = append(out, w)
		}
	}
	out = a.withStages(withoutFollowers(a.withoutHostEffects(out, base)), base)
	slices.SortStableFunc(out, func(a, b wait) int { return cmp.Compare(b.ns, a.ns) })
	return out
}

// nodeWaits returns one node's waits by state: the summed rise of its readings over base.
func (a *account) nodeWaits(name string, base *account) map[run.State]wait {
	out := map[run.State]wait{}
	for i, r := range a.nodes[name].readings {
		m, before := &meters[i], base.reading(name, i)
		if m.relative && base == nil {
			before = a.reference.reading(name, i)
		}
		if !r.known || m.relative && !before.known {
			continue
		}
		if m.state == run.OnLocks && m.partial && base != nil && before.busy > 1 && !base.fits(before.wait) {
			continue // the threads waited longer than the requests took, so they are idle and not contending
		}
		w := out[m.state]
		if rise := m.rise(r, before); rise > 0 {
			w.direct += rise
			w.load = max(w.load, r.load)
			w.certain = w.certain || !m.follows && rise > leastWait/2
			w.unsure = w.unsure || m.follows
			w.floods = w.floods || m.floods && r.load >= saturated
		}
		w.usual += before.wait
		out[m.state] = w
	}
	for state, w := range out {
		confined := state == run.Runnable && name == a.confined(base)
		if !slices.Contains(imposed, state) && !confined && w.direct < drift*w.usual {
			delete(out, state)
		}
	}
	if base != nil && a.foreignCPU-base.foreignCPU < leastRival && a.confined(base) == "" {
		delete(out, run.Runnable) // no other process began competing, so the store's own work lengthened the run queue
	}
	return out
}

// imposedStates are the states that host noise never causes.
var imposed = []run.State{run.Exited, run.NotRunning, run.Throttled, run.OnLink}

// noiseDrift is the fraction of its size by which the wait in any state outside imposedStates varies without a fault.
const drift = 0.5

// minCompetingCPUs is the rise in other processes' CPU use that counts as competition, in CPUs.
const leastRival = 0.2

// criticalPathWait returns how much of a node's wait delays the clients. The replication protocol is unknown, so it
// decides by latency: commits can have waited for a replica only if they took about as long as its wait. Otherwise the
// next replica took its place, which costs no more than the baseline's latency.
func (a *account) onPath(w wait, base *account) float64 {
	front := a.nodes[w.node].front
	ns := front * w.direct
	if front < 1 && ns > a.latency && a.latency > 0 {
		ns = 0 // the wait exceeds the latency, so the node's client traffic was not these requests
	}
	switch {
	case a.reported && a.class == 0 && a.nodes[w.node].standby && slices.Contains(hostStates, w.state):
		return 0 // a read does not wait for another replica's CPU or disk
	case a.reported && w.state == run.OnLink && a.latency > 0 && !a.fits(w.direct/10):
		return 0 // the wait is far longer than the requests took, as on a link to an asynchronous replica
	case a.fits(w.direct):
		return max(ns, min(w.direct, a.latency)*replicaWeight)
	case base != nil:
		return max(ns, min(w.direct, base.latency))
	}
	return ns
}

// replicaWeight ranks a replica's wait below an equal one of the leader, which every request needs.
const replicaWeight = 0.6

// similarWaitShare is the fraction of the largest wait from which another node's wait counts as similar.
const alike = 0.4

// mergeAtOrigin merges the waits of one state on all nodes into one wait, at the node where it originates. Nodes share
// CPUs and a disk, and replicas repeat the leader's work, so the origin is the leader unless another node waits far
// longer.
func (a *account) origin(all []wait, base *account) wait {
	most := slices.MaxFunc(all, func(x, y wait) int { return cmp.Compare(x.direct, y.direct) })
	needed := slices.MaxFunc(all, func(x, y wait) int { return cmp.Compare(x.ns, y.ns) })
	at := most
	similar := 0
	for _, w := range all {
		if w.direct >= alike*most.direct {
			similar++
			if x, y := a.nodes[w.node].front, a.nodes[at.node].front; x > y || x == y && w.node == a.leader {
				at = w
			}
		}
	}
	if base == nil && at.ns < needed.ns {
		at = needed // a slow node that no request waits for must not hide the others
	}
	at.shared = similar > 1 && similar == len(all) && slices.Contains(hostStates, at.state)
	at.host = at.shared
	if at.state == run.InDisk && a.hostFsync > 0 { // blame the host only if its own fsync probe is slow too
		rise := a.hostFsync
		if base != nil {
			rise -= base.hostFsync
		}
		at.host = at.shared && rise > at.direct/4
	}
	if confined := a.confined(base); at.state == run.Runnable && confined != "" {
		at.node = confined
		at.shared = false
		at.host = false
		at.imposed = true
	}
	at.imposed = at.imposed || slices.Contains(imposed, at.state) && !at.follows() || at.reclaims()
	if at.state == run.OnLink && a.leader != "" && at.node != a.leader && a.nodes[at.node].front == 0 {
		at.peer = a.leader
	}
	return at
}

// hostStates are the states whose resource the nodes of a host share.
var hostStates = []run.State{run.Runnable, run.InDisk, run.OnCPU}

// confinedNode returns the node that may use fewer CPUs than another node, or than it could in base. It returns "" if
// there is none.
func (a *account) confined(base *account) (node string) {
	most := 0.0
	least := 0.0
	for _, name := range a.names {
		cpus := a.nodes[name].cpus
		if base != nil && base.nodes[name] != nil {
			most = max(most, base.nodes[name].cpus)
			cpus += most - base.nodes[name].cpus
		}
		most = max(most, cpus)
		if a.nodes[name].cpus > 0 && (node == "" || cpus < least) {
			node = name
			least = cpus
		}
	}
	if least > most-0.3 {
		return ""
	}
	return node
}

// minStallShare is the fraction of the time from which stalls count as significant.
const leastStall = 0.003

// foldHostEffects adds the waits that all nodes share to a cause that loads the host, if there is one. Memory reclaim
// saturates the disk, CPU contention also delays the kernel's I/O threads, and packet floods cost CPU time.
func (a *account) withoutHostEffects(all []wait, base *account) []wait {
	i := slices.IndexFunc(all, func(w wait) bool {
		return w.reclaims() || w.floods || w.state == run.Runnable && w.imposed && base != nil
	})
	if i < 0 {
		return all
	}
	cause := &all[i]
	for k, w := range all {
		// the host's fsync probe slowed down too
		probed := base != nil && base.hostFsync > 0 && a.hostFsync-base.hostFsync > w.direct/4
		disk := w.state == run.InDisk && (w.shared || (w.node == cause.node || probed) && cause.reclaims())
		if disk || w.state == run.Runnable && cause.floods && !w.imposed {
			cause.ns += w.ns
			cause.load = max(cause.load, w.load)
			all[k].direct = 0
		}
	}
	return slices.DeleteFunc(all, func(w wait) bool { return w.direct == 0 })
}

// foldSideEffects adds each wait that may be a side effect to the largest other wait, if that is at least a quarter of
// its size. For example, threads queue for a lock whose holder waits, and a stalled node reads its replies late.
func withoutFollowers(all []wait) (out []wait) {
	cause := -1
	for i, w := range all {
		if !w.follows() && w.state != run.OnCPU && (cause < 0 || w.ns > all[cause].ns) {
			cause = i
		}
	}
	for i, w := range all {
		if cause >= 0 && w.follows() && all[cause].ns >= w.ns/4 {
			all[cause].ns += w.ns
			all[i].direct = 0
		}
	}
	return slices.DeleteFunc(all, func(w wait) bool { return w.direct == 0 })
}

// allocate sets each wait's part of total ns, and returns the time that is left unexplained.
//
// Requests also queue for a free client, and that time is measured. It is added to a wait if the service time rose, if
// the wait is on a link, or if its resource is busy. Otherwise it is attributed to the load. The queue inside a node is
// not measured. It can grow as 1/(1-utilization), and this estimate is used only to rank the waits.
func (a *account) allocate(waits []wait, total float64, base *account) (out []wait, unexplained float64) {
	base = cmp.Or(base, a.reference)
	out = slices.Clone(waits)
	queues := make([]float64, len(out))
	var direct, measured, room float64
	for i, w := range out {
		clients := 1.0
		if a.service > 0 && (base != nil && a.service > 1.3*base.service || w.state == run.OnLink || w.load > 0.6) {
			clients = a.latency / a.service
		}
		out[i].part = w.ns * clients
		if !w.measured && a.fits(w.direct) && w.ns > 0 {
			out[i].part = max(w.ns, w.direct) * clients // the reported part is not discounted by replicaWeight
		}
		queues[i] = w.ns * (clients/w.idle() - 1)
		direct += w.ns
		measured += out[i].part
		room += queues[i]
	}
	for i := range out {
		out[i].part *= min(1, per(total, measured))
		if direct > total {
			out[i].ns *= total / direct
		} else {
			out[i].ns += queues[i] * min(1, per(total-direct, room))
		}
	}
	out = slices.DeleteFunc(out, func(w wait) bool { return w.ns <= 0 })
	slices.SortStableFunc(out, func(a, b wait) int { return cmp.Compare(b.ns, a.ns) })
	return out, max(total-measured, 0)
}
