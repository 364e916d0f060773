package disk

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/clock"
	"brownout/internal/faultfs"
	"brownout/internal/sys/proc"
)

const (
	// The queues for locks are sampled more often once a delayed operation has held one.
	idleQueueInterval = 50 * time.Millisecond
	busyQueueInterval = 10 * time.Millisecond
	// queuePauseFactor limits that sampling to 2 % of a CPU: a pause is at least so many times as long as a sample.
	queuePauseFactor = 50
)

// A queueSampler counts the threads that wait for a lock that a delayed operation holds.
type queueSampler struct {
	node         *cluster.Node
	op           faultfs.Op
	faultedNodes int // the number of nodes that have this delay
}

// sample adds samples of the queues for file locks on slowfs to queue, until ctx ends.
func (o queueSampler) sample(ctx context.Context, queue *lockQueue) {
	var fastestScan time.Duration // slower scans have waited for a CPU
	for pause := idleQueueInterval; o.node.Slowable() && clock.Sleep(ctx, pause); {
		st, err := o.node.SampleDisk(ctx)
		if err != nil || st.Locking == 0 {
			queue.add(0, 0)
			continue
		}

		began := time.Now()
		queue.add(int(st.Locking), o.countLockWaiters()+o.countQueuedAsyncFsyncs())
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
func (o queueSampler) countLockWaiters() (waiters int) {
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
func (o queueSampler) countQueuedAsyncFsyncs() (waiters int) {
	if o.op != faultfs.Fsync && o.op != faultfs.All {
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

func (o queueSampler) isLockWait(channel string) bool {
	// Threads that share a descriptor queue for its offset. Behind the fsync of an O_SYNC write, they do on any disk.
	if strings.HasSuffix(channel, "fdget_pos") {
		return o.op != faultfs.Fsync
	}
	return slices.ContainsFunc(lockWaitChannels, func(prefix string) bool { return strings.HasPrefix(channel, prefix) })
}
