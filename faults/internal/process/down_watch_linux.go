package process

import (
	"context"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/sys/proc"
)

// A downWatch times how long a node is without its program: from the end of
// the last of its processes, told by their pidfds, to the birth of another
// child of the box's init in the node's cgroup. Both times are the kernel's,
// not the provider's. How long the new program then takes to serve is the
// program's own matter, which its listening socket shows.
type downWatch struct {
	n     *cluster.Node
	old   []*proc.Pidfd
	lives int // of the node when old was opened

	mu         sync.Mutex
	died, born time.Time     // zero until it is so
	late       time.Duration // by which died may be late: on a busy host, the watch waits for a CPU
}

// bornPoll is how often one looks for a new process. It is the error of a downtime.
const bornPoll = time.Millisecond

// alivePoll is how often the watch notes that a process is still alive.
const alivePoll = 5 * time.Millisecond

// run returns when a new process was seen, or with the end of ctx.
func (w *downWatch) run(ctx context.Context) {
	alive := time.Now() // the last time that a process was known to be
	for _, fd := range w.old {
		for now := time.Now(); !fd.Ended(); now = time.Now() {
			alive = now
			wait, cancel := context.WithTimeout(ctx, alivePoll)
			_ = fd.Wait(wait) // Ended tells
			cancel()
			if ctx.Err() != nil {
				return
			}
		}
	}
	w.mu.Lock()
	w.died = time.Now()
	w.late = w.died.Sub(alive)
	w.mu.Unlock()
	// Before the start, a new child of init is an orphan that the old program forked late.
	for !w.restarted() || !w.another() {
		if !fault.Sleep(ctx, bornPoll) {
			return
		}
	}
	w.mu.Lock()
	w.born = time.Now()
	w.mu.Unlock()
}

// restarted reports whether a start of the node has begun.
func (w *downWatch) restarted() bool { return w.n.Lives() > w.lives }

// another says whether the node has a process that the box's init started
// since. Others may be in its cgroup: a tenant that takes its memory, a probe.
func (w *downWatch) another() bool {
	pids, err := w.n.Pids()
	if err != nil {
		return false
	}
	return slices.ContainsFunc(pids, func(pid int) bool {
		if slices.ContainsFunc(w.old, func(fd *proc.Pidfd) bool { return fd.PID() == pid }) {
			return false
		}
		st, err := proc.ReadStat(pid)
		return err == nil && st.PPID == w.n.InitPid()
	})
}

// down is how long the node has been, or was, without its program, and whether
// that is over.
func (w *downWatch) down() (d time.Duration, over bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.died.IsZero():
		return 0, false
	case w.born.IsZero():
		return time.Since(w.died), false
	}
	return w.born.Sub(w.died), true
}

// uncertainty is by how much the downtime may have been longer than measured.
func (w *downWatch) uncertainty() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.late
}
