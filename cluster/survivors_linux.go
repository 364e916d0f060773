package cluster

import (
	"fmt"
	"sync"
	"time"

	"brownout/cluster/internal/sandbox"
)

// KeepSurvivors lets the node's remaining processes (the survivors) keep running if its main process exits, and records
// that exit as expected. The node counts as running while any of its processes is left.
//
// Once every caller has called release, a main process that has exited is started again alongside the survivors, as
// with systemd's KillMode=process. If the new process exits within 10 s, or if the node is a container, the survivors
// are killed and the command starts without them. A node without survivors stays down until [Node.Start].
func (n *Node) KeepSurvivors() (release func(), err error) {
	b := &n.sandbox
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.target
	if t == nil {
		return nil, fmt.Errorf("%s: %w", n.name, ErrNotRunning)
	}
	t.keepSurvivorsRefs++
	return sync.OnceFunc(func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		t.keepSurvivorsRefs--
	}), nil
}

// Outlived reports whether the node's main process has exited and has not been started again, while the node's other
// processes keep running because of [Node.KeepSurvivors].
func (n *Node) Outlived() bool {
	b := &n.sandbox
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.target != nil && b.target.onlySurvivorsRun
}

const survivorPollInterval = 10 * time.Millisecond

// handleExitWithSurvivors handles an exit of the node's main process after which its other processes may keep running;
// see [Node.KeepSurvivors]. It returns false, and does nothing, for any other exit.
func (n *Node) handleExitWithSurvivors(t *targetProcess, e sandbox.ExitInfo, cause string) bool {
	b := &n.sandbox
	b.mu.Lock()
	kept := t.keepSurvivorsRefs > 0
	exitedAmongSurvivors := t.startedWithSurvivors && time.Since(t.startedAt) < backoffResetUptime
	t.startedWithSurvivors = false
	if (!kept && !exitedAmongSurvivors) || t.exitExpected || b.cluster.isGoingDown() {
		b.mu.Unlock()
		return false
	}
	t.exit = e
	t.cause = cause
	b.lastExited = t
	t.onlySurvivorsRun = true
	b.mu.Unlock()
	if !kept {
		cause += " (beside its surviving processes; it starts again without them)"
	}
	n.emitExit(t, cause, true, false)
	willRestart := !kept || n.awaitSurvivorsRelease(t)
	rejoins := willRestart && kept && b.container == nil
	if !rejoins {
		n.killLeftoverProcesses()
	}
	b.mu.Lock()
	t.startedWithSurvivors = rejoins
	t.onlySurvivorsRun = false
	b.mu.Unlock()
	if willRestart && n.restart(t, 0) {
		return true
	}
	n.killLeftoverProcesses()
	b.mu.Lock()
	t.exitExpected = true
	b.target = nil
	b.mu.Unlock()
	close(t.done)
	return true
}

// awaitSurvivorsRelease waits until the release functions of all calls of [Node.KeepSurvivors] have been called. It
// returns false if the node stops first.
func (n *Node) awaitSurvivorsRelease(t *targetProcess) bool {
	b := &n.sandbox
	tick := time.NewTicker(survivorPollInterval)
	defer tick.Stop()
	for ; ; <-tick.C {
		if pids, _ := n.Pids(); len(pids) == 0 || t.wasSignalled() || b.cluster.isGoingDown() {
			return false
		}
		b.mu.Lock()
		kept := t.keepSurvivorsRefs > 0
		b.mu.Unlock()
		if !kept {
			return true
		}
	}
}
