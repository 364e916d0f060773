package cluster

import (
	"context"
	"fmt"
	"time"

	"brownout/internal/run"
)

// The backoff of a [RestartPolicy] is Docker's: it doubles with each restart, until a process has run for stableAfter.
const (
	firstBackoff = 100 * time.Millisecond
	maxBackoff   = time.Minute
	stableAfter  = 10 * time.Second
)

// backoff returns the time until the policy restarts a process that exited by itself after running for uptime. ok is
// false if it does not.
func (t *process) backoff(e exit, uptime time.Duration) (wait time.Duration, ok bool) {
	if uptime >= stableAfter {
		t.restarts = 0
	}
	switch c := t.cmd; {
	case c.Restart != RestartAlways && (c.Restart != RestartOnFailure || e.status() == 0),
		c.OneShot && e.status() == 0,
		c.MaxRestarts > 0 && t.restarts >= c.MaxRestarts:
		return 0, false
	}
	wait = min(firstBackoff<<min(t.restarts, 10), maxBackoff)
	t.restarts++
	return wait, true
}

// restart starts t's command again after wait, and reports whether it did. A fault that ends the node cancels it.
func (n *Node) restart(t *process, wait time.Duration) bool {
	b := &n.sandbox
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-t.ending:
		return false
	case <-b.gone:
		return false
	}
	ooms, _ := b.group.OOMKills()
	logs := n.logSizes()
	b.mu.Lock()
	t.exited = false
	t.ooms = ooms
	t.logs = logs
	b.starts++
	b.mu.Unlock()
	if err := n.execute(context.Background(), t); err != nil { // it returns when init is gone
		if !b.c.goingDown() {
			n.emit(run.Event{Type: run.TestbedFailed, Text: fmt.Sprintf("restart %s: %v", n.name, err)})
		}
		n.abandon(t)
	}
	return true
}

// markUp ends the cluster's startup, during which an exit that a [RestartPolicy] restarts is expected.
func (c *Cluster) markUp() {
	for _, n := range c.all {
		n.sandbox.up.Store(true)
		n.sandbox.setStarting(false)
	}
}
