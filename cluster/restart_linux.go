package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/run"
)

// A [RestartPolicy] backs off as Docker does: the delay doubles with each restart, and is reset once a process has run
// for backoffResetUptime.
const (
	firstBackoff       = 100 * time.Millisecond
	maxBackoff         = time.Minute
	backoffResetUptime = 10 * time.Second
)

// RestartHooks connect the restart policies to the fault injector.
type RestartHooks struct {
	// Faulted reports whether a fault is active on a node. If the node exits during a fault and its restart policy
	// restarts it, the exit is recorded as expected.
	Faulted func(node string) bool
	// Restarted is called after a policy has started a node again.
	Restarted func(ctx context.Context, node string)
}

// SetRestartHooks replaces the hooks. Both functions must be set.
func (c *Cluster) SetRestartHooks(h RestartHooks) { c.restartHooks.Store(&h) }

// hasActiveFault reports whether a fault is active on n, according to the restart hooks.
func (c *Cluster) hasActiveFault(n *Node) bool {
	h := c.restartHooks.Load()
	return h != nil && h.Faulted(n.name)
}

// targetCommand returns the target's command for n, with its group's environment variables.
func (n *Node) targetCommand() Command {
	cmd := n.Target().Command(n)
	if n.group.Env == nil {
		return cmd
	}

	isSetByTarget := func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.ContainsFunc(cmd.Env, func(own string) bool { return strings.HasPrefix(own, name+"=") })
	}
	cmd.Env = slices.Concat(cmd.Env, slices.DeleteFunc(slices.Clone(n.group.Env(n)), isSetByTarget))
	return cmd
}

// command returns the target's command for a start of n, with its group's restart policy.
func (n *Node) command() Command {
	cmd := n.targetCommand()
	if r := n.group.Restart; r != nil {
		cmd.Restart = RestartPolicy(r.Policy)
		cmd.RestartDelay = r.Delay
		cmd.MaxRestarts = r.Max
	}
	return cmd
}

// nextRestartDelay returns the delay before the restart policy restarts a process that exited on its own after running
// for uptime, and counts that restart. ok is false if the policy does not restart the process.
func (t *targetProcess) nextRestartDelay(e sandbox.ExitInfo, uptime time.Duration) (wait time.Duration, ok bool) {
	if uptime >= backoffResetUptime {
		t.restarts = 0
	}
	switch c := t.cmd; {
	case c.Restart != RestartAlways && (c.Restart != RestartOnFailure || e.ShellExitCode() == 0),
		c.OneShot && e.ShellExitCode() == 0,
		c.MaxRestarts > 0 && t.restarts >= c.MaxRestarts:
		return 0, false
	}
	wait = cmp.Or(t.cmd.RestartDelay, min(firstBackoff<<min(t.restarts, 10), maxBackoff))
	t.restarts++
	return wait, true
}

// restart starts t's command again after the duration wait. It returns false, without a restart, if the node is killed
// or its sandbox exits during the wait.
func (n *Node) restart(t *targetProcess, wait time.Duration) bool {
	b := &n.sandbox
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-t.signalled:
		return false
	case <-b.initExited:
		return false
	}
	ooms, _ := b.cgroup.OOMKills()
	logs := n.logSizes()
	cmd := n.targetCommand()
	b.mu.Lock()
	t.cmd.Argv = cmd.Argv // update only these fields, because the others are read without the lock
	t.cmd.Env = cmd.Env
	t.cmd.Files = cmd.Files
	t.exited = false
	t.oomKillsAtStart = ooms
	t.logOffsets = logs
	b.startCount++
	startCount := b.startCount
	b.mu.Unlock()
	// No timeout is needed: the call returns if the sandbox exits.
	if err := n.execute(context.Background(), t); err != nil {
		if !b.cluster.isGoingDown() {
			n.emit(run.Event{Type: run.TestbedFailed}.WithError(fmt.Errorf("restart %s: %w", n.name, err)))
		}
		n.markStartFailed(t)
	} else if b.clusterUp.Load() {
		go n.announceRestart(startCount)
	}
	return true
}

// announceRestart calls the Restarted hook and emits [run.NodeReady] once the restarted process is ready. startCount
// identifies that process, and announceRestart returns when the process exits.
func (n *Node) announceRestart(startCount int) {
	c := n.sandbox.cluster
	if h := c.restartHooks.Load(); h != nil {
		ctx, cancel := context.WithTimeout(context.Background(), startReplyTimeout)
		h.Restarted(ctx, n.name)
		cancel()
	}
	tick := time.NewTicker(watchPollInterval)
	defer tick.Stop()
	for ; n.Lives() == startCount && n.Running() && !c.isGoingDown(); <-tick.C {
		ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
		st := n.callStatus(ctx, n.Target().Status)
		cancel()
		if st.Ready && !c.isGoingDown() {
			n.emit(run.Event{Type: run.NodeReady})
			return
		}
	}
}

// markStartupDone records that the cluster's startup has ended. During startup, an exit that is followed by a restart
// by the [RestartPolicy] counts as expected.
func (c *Cluster) markStartupDone() {
	for _, n := range c.allNodes {
		n.sandbox.clusterUp.Store(true)
		n.sandbox.setStarting(false)
	}
}
