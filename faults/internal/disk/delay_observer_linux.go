package disk

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/sys/proc"
)

const (
	holdPollInterval = 250 * time.Millisecond
	// The queues for locks are sampled more often once a delayed operation has held one.
	idleQueueInterval = 50 * time.Millisecond
	busyQueueInterval = 10 * time.Millisecond
	// queuePauseFactor limits that sampling to 2 % of a CPU: a pause is at least so many times as long as a sample.
	queuePauseFactor = 50
)

// A delayObserver collects what a delay does to a node's own operations. It performs no I/O on the node's disk.
type delayObserver struct {
	node     *cluster.Node
	query    faultfs.HoldQuery
	baseline latencyBaseline
	lastPoll []faultfs.Hold
	holds    []probeResult
	queue    lockQueue

	faultedNodes int // the number of nodes that have this delay
}

// newDelayObservers returns an observer for each node, or nil if the nodes have no load.
func newDelayObservers(b *Bench, nodes []*cluster.Node, d fault.Dose) (observers []*delayObserver) {
	if b.Idle {
		return nil
	}
	for _, n := range nodes {
		observers = append(observers, &delayObserver{node: n, query: holdQueryOf(d), faultedNodes: len(nodes)})
	}
	return observers
}

// holdQueryOf returns the query for the operations that a fault with the parameters d selects.
func holdQueryOf(d fault.Dose) faultfs.HoldQuery {
	op := diskOp(d)
	q := faultfs.HoldQuery{Op: faultfs.ClassOf(string(op)), Filter: faultfs.Filter{File: d.String("file")}}
	if q.Op != op {
		q.Filter.Name = string(op)
	}
	return q
}

// recentHolds returns the holds of the node's latest operations, or none if a delay may be injected elsewhere.
func (o *delayObserver) recentHolds(ctx context.Context, q faultfs.HoldQuery) []faultfs.Hold {
	if n := o.node; n.Block() != "" || (n.Slowable() && len(n.Trapped()) > 0) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	holds, _ := o.node.DiskHolds(ctx, q) // without them, the probe decides
	return holds
}

// takeBaseline records the delay of all operations in the period that has just ended, including the probe's.
func (o *delayObserver) takeBaseline(ctx context.Context, period time.Duration) {
	since := fault.Monotonic() - int64(period)
	var held []time.Duration
	for _, h := range o.recentHolds(ctx, faultfs.HoldQuery{Op: o.query.Op}) {
		if h.Began >= since {
			held = append(held, h.Held)
		}
	}
	o.baseline = baselineOf(held)
}

// collectHolds collects the holds of the node's own operations until ctx ends.
func (o *delayObserver) collectHolds(ctx context.Context) {
	for more := true; more; {
		more = fault.Sleep(ctx, holdPollInterval)
		polled := o.recentHolds(ctx, o.query)
		epoch := time.Now().Add(-time.Duration(fault.Monotonic()))
		for _, h := range polled {
			if h.Own && !slices.Contains(o.lastPoll, h) {
				began := epoch.Add(time.Duration(h.Began))
				o.holds = append(o.holds, probeResult{from: began, to: began.Add(h.Held)})
			}
		}
		o.lastPoll = polled
		o.holds = o.holds[max(len(o.holds)-maxKeptProbes, 0):]
	}
}

// heldIn returns the lengths of the holds that began and ended within w.
func (o *delayObserver) heldIn(w fault.Spans) (held []time.Duration) {
	for _, h := range o.holds {
		if w.Contain(h.from, h.to) {
			held = append(held, h.to.Sub(h.from))
		}
	}
	return held
}

// sampleQueue samples the queues for file locks on slowfs until ctx ends.
func (o *delayObserver) sampleQueue(ctx context.Context) {
	var fastestScan time.Duration // slower scans have waited for a CPU
	for pause := idleQueueInterval; o.node.Slowable() && fault.Sleep(ctx, pause); {
		st, err := o.node.SampleDisk(ctx)
		if err != nil || st.Locking == 0 {
			o.queue.add(0, 0)
			continue
		}

		began := time.Now()
		o.queue.add(int(st.Locking), o.countLockWaiters()+o.countQueuedAsyncFsyncs())
		if took := time.Since(began); fastestScan == 0 || took < fastestScan {
			fastestScan = took
		}
		pause = max(busyQueueInterval, queuePauseFactor*fastestScan)
	}
}

// lockWaitChannels are the prefixes of the kernel functions in which a thread waits for the lock of a file or a
// directory. Depending on its version, the kernel reports the lock's own function or its caller.
var lockWaitChannels = []string{
	"rwsem_down_", "fuse_fsync", "fuse_dir_fsync", "fuse_file_write_iter", "fuse_cache_write_iter",
	"fuse_direct_write_iter", "fuse_passthrough_write_iter", "fuse_dio_lock", "fuse_file_fallocate", "do_truncate",
	"open_last_lookups", "path_openat", "lookup_slow", "lock_rename", "filename_create",
	"do_unlinkat", "start_dirop",
}

// countLockWaiters returns how many of the node's threads wait for the lock of a file or a directory.
func (o *delayObserver) countLockWaiters() (waiters int) {
	pids, _ := o.node.Pids() // processes and threads may exit at any time
	for _, pid := range pids {
		tids, _ := proc.Threads(pid)
		for _, tid := range tids {
			channel, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/task/%d/wchan", pid, tid))
			if o.isLockWait(string(channel)) {
				waiters++
			}
		}
	}
	return waiters
}

// kernelThreadsFile lists the children of kthreadd. In a container's PID namespace, it lists no kernel thread.
const kernelThreadsFile = "/proc/2/task/2/children"

// countQueuedAsyncFsyncs returns how many of the node's fsyncs through libaio wait for a file's lock. Kernel threads
// perform them and do not show for which node, so each node gets an equal share.
func (o *delayObserver) countQueuedAsyncFsyncs() (waiters int) {
	if o.query.Op != faultfs.Fsync && o.query.Op != faultfs.All {
		return 0
	}

	pids, _ := proc.ReadFile(kernelThreadsFile)
	for pid := range strings.FieldsSeq(string(pids)) {
		channel, _ := proc.ReadFile("/proc/" + pid + "/wchan")
		if !o.isLockWait(string(channel)) {
			continue
		}
		if stack, _ := proc.ReadFile("/proc/" + pid + "/stack"); strings.Contains(string(stack), "fuse_fsync") {
			waiters++
		}
	}
	return (waiters + o.faultedNodes - 1) / o.faultedNodes
}

func (o *delayObserver) isLockWait(channel string) bool {
	// Threads that share a descriptor queue for its offset. Behind the fsync of an O_SYNC write, they do on any disk.
	if strings.HasSuffix(channel, "fdget_pos") {
		return o.query.Op != faultfs.Fsync
	}
	return slices.ContainsFunc(lockWaitChannels, func(prefix string) bool { return strings.HasPrefix(channel, prefix) })
}
