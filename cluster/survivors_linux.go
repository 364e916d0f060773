package cluster

import (
	"fmt"
	"sync"
	"time"
)

// KeepSurvivors lets the node's other processes, the survivors, keep running if its first process exits, and records
// that exit as expected. The node counts as running while any process is left.
//
// After the last release, a command that has exited is started again alongside the survivors, as with systemd's
// KillMode=process. If it then exits within 10 s, or if the node is a container, the survivors are killed and the
// command starts without them. A node without survivors stays down until [Node.Start].
func (n *Node) KeepSurvivors() (release func(), err error) {
	b := &n.sandbox
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.target
	if t == nil {
		return nil, fmt.Errorf("%s: %w", n.name, ErrNotRunning)
	}
	t.keepers++
	return sync.OnceFunc(func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		t.keepers--
	}), nil
}

// Outlived reports whether the node's first process has exited under [Node.KeepSurvivors], and has not started again.
func (n *Node) Outlived() bool {
	b := &n.sandbox
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.target != nil && b.target.outlived
}

const survivorPoll = 10 * time.Millisecond

// handleExitWithSurvivors handles an exit to which [Node.KeepSurvivors] applies. It returns false for any other exit.
func (n *Node) outlive(t *process, e exit, cause string) bool {
	b := &n.sandbox
	b.mu.Lock()
	kept := t.keepers > 0
	refused := t.rejoined && time.Since(t.began) < stableAfter
	t.rejoined = false
	if !kept && !refused || t.expect || b.c.goingDown() {
		b.mu.Unlock()
		return false
	}
	t.exit = e
	t.cause = cause
	b.last = t
	t.outlived = true
	b.mu.Unlock()
	if !kept {
		cause += " (beside its surviving processes; it starts again without them)"
	}
	n.emitExit(t, cause, true, false)
	again := !kept || n.awaitRelease(t)
	rejoins := again && kept && b.container == nil
	if !rejoins {
		n.killLeftovers()
	}
	b.mu.Lock()
	t.rejoined = rejoins
	t.outlived = false
	b.mu.Unlock()
	if again && n.restart(t, 0) {
		return true
	}
	n.killLeftovers()
	b.mu.Lock()
	t.expect = true
	b.target = nil
	b.mu.Unlock()
	close(t.done)
	return true
}

// awaitRelease waits until all calls of [Node.KeepSurvivors] are released. It returns false if the node stops first.
func (n *Node) awaitRelease(t *process) bool {
	b := &n.sandbox
	tick := time.NewTicker(survivorPoll)
	defer tick.Stop()
	for ; ; <-tick.C {
		if pids, _ := n.Pids(); len(pids) == 0 || t.isEnding() || b.c.goingDown() {
			return false
		}
		b.mu.Lock()
		kept := t.keepers > 0
		b.mu.Unlock()
		if !kept {
			return true
		}
	}
}
