package process

import (
	"context"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/clock"
	"brownout/internal/sys/proc"
)

// A downtimeWatcher measures a node's downtime: from the exit of its last process, seen through pidfds, until the
// sandbox's init has a new child in the node's cgroup. Both events are observed in the kernel, independently of the
// fault's provider. The time that the new process needs to start serving is not included; that time is measured on its
// listening socket.
type downtimeWatcher struct {
	cluster    *cluster.Cluster
	node       *cluster.Node
	oldProcs   pidfdList
	startCount int // how often the node had been started when oldProcs was opened

	mu sync.Mutex
	// when the last old process exited and when a new process appeared; zero until then
	exitedAt, restartedAt time.Time
	// by how much exitedAt may be late, for example because the watcher waited for a CPU
	exitUncertainty time.Duration
}

// newProcessPollInterval is how often a downtimeWatcher polls for a new process. It limits the precision of a downtime.
const newProcessPollInterval = time.Millisecond

// alivePollInterval is how often a downtimeWatcher records that a process is still alive.
const alivePollInterval = 5 * time.Millisecond

// run watches the node until it has a new process or ctx ends.
func (w *downtimeWatcher) run(ctx context.Context) {
	alive := time.Now() // the last time that a process was known to be alive
	for _, fd := range w.oldProcs {
		for now := time.Now(); !fd.HasExited(); now = time.Now() {
			alive = now
			wait, cancel := context.WithTimeout(ctx, w.cluster.SampleInterval(alivePollInterval))
			_ = fd.Wait(wait) // the loop condition checks whether the process has exited
			cancel()
			if ctx.Err() != nil {
				return
			}
		}
	}
	w.mu.Lock()
	w.exitedAt = time.Now()
	w.exitUncertainty = w.exitedAt.Sub(alive)
	w.mu.Unlock()
	// Until the node is restarted, a new child of init can only be an orphan that the old program forked late.
	for !w.restartHasBegun() || !w.hasNewProcess() {
		if !clock.Sleep(ctx, w.cluster.SampleInterval(newProcessPollInterval)) {
			return
		}
	}
	w.mu.Lock()
	w.restartedAt = time.Now()
	w.mu.Unlock()
}

// restartHasBegun reports whether the node has been started again, or is being started.
func (w *downtimeWatcher) restartHasBegun() bool { return w.node.Lives() > w.startCount }

// hasNewProcess reports whether the node's cgroup has a new child of the sandbox's init. Other processes in the cgroup,
// such as load processes and probes, do not count.
func (w *downtimeWatcher) hasNewProcess() bool {
	pids, err := w.node.Pids()
	if err != nil {
		return false
	}
	return slices.ContainsFunc(pids, func(pid int) bool {
		if slices.ContainsFunc(w.oldProcs, func(fd *proc.Pidfd) bool { return fd.PID() == pid }) {
			return false
		}
		st, err := proc.ReadStat(pid)
		return err == nil && st.PPID == w.node.InitPid()
	})
}

// downtime returns how long the node has been without a process so far, and whether the downtime is over.
func (w *downtimeWatcher) downtime() (d time.Duration, over bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.exitedAt.IsZero():
		return 0, false
	case w.restartedAt.IsZero():
		return time.Since(w.exitedAt), false
	}
	return w.restartedAt.Sub(w.exitedAt), true
}

// exitTime returns when the last old process was seen to have exited, and how much earlier it may have done so.
func (w *downtimeWatcher) exitTime() (at time.Time, uncertainty time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.exitedAt, w.exitUncertainty
}
