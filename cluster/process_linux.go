package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/run"
	"brownout/internal/sys/privileges"
	"brownout/internal/sys/proc"
)

// handleTargetExit handles the exit of the main process of the node's program. The node counts as running until its
// last process is gone.
func (n *Node) handleTargetExit(e sandbox.ExitInfo, cause string) {
	b := &n.sandbox
	b.mu.Lock()
	t := b.target
	if t == nil || t.exited {
		b.mu.Unlock()
		return
	}
	t.exited = true
	expect := t.exitExpected || n.mayExit.Load()
	oomsBefore := t.oomKillsAtStart
	b.mu.Unlock()
	faulted := b.cluster.hasActiveFault(n)
	n.checkOOM()
	t.outOfMemory = false
	t.exitedTraced = false
	if e.Signal == syscall.SIGKILL {
		if ooms, err := b.cgroup.OOMKills(); err == nil && ooms > oomsBefore {
			cause += " (out of memory)"
			t.outOfMemory = true
		}
	}
	if n.handleExitWithSurvivors(t, e, cause) {
		return
	}
	isCompletion := t.cmd.OneShot && e.ShellExitCode() == 0
	isExplained := expect || isCompletion || t.outOfMemory
	t.exitedTraced = !isExplained && n.tracerMayExplain(t, e)

	// Kill the target's remaining processes, so that they cannot interfere with a restart.
	n.killLeftoverProcesses()
	b.mu.Lock()
	t.exit, t.cause, b.lastExited = e, cause, t
	wait, willRestart := t.nextRestartDelay(e, time.Since(t.startedAt))
	willRestart = willRestart && !expect && !b.cluster.isGoingDown()
	if !willRestart {
		b.target = nil
	}
	b.mu.Unlock()
	if willRestart {
		cause += " (its restart policy starts it again)"
	}
	if !b.cluster.isGoingDown() {
		// During startup, an exit that the restart policy will follow with a restart is expected: services that start
		// together crash until their dependencies are up.
		isTolerated := willRestart && (faulted || !b.clusterUp.Load())
		isBlamedOnDelay := t.exitedTraced || (b.isDelayed() && !isExplained)
		n.emitExit(t, cause, expect || isCompletion || (isTolerated && !isBlamedOnDelay), willRestart)
	}
	if willRestart && n.restart(t, wait) {
		return
	}
	b.mu.Lock()
	if b.target == t {
		b.target = nil
	}
	b.mu.Unlock()
	close(t.done)
}

// emitExit emits the event for t's latest exit. The event of an unexpected exit includes the end of the node's log.
func (n *Node) emitExit(t *targetProcess, cause string, expected, restarted bool) {
	d := run.ExitData{
		Expected: expected, ExitCode: t.exit.Code, Restarted: restarted, Cause: cause, OutOfMemory: t.outOfMemory,
		Traced: t.exitedTraced,
	}
	if t.exit.Signal != 0 {
		d.Signal = sandbox.SignalName(t.exit.Signal)
	}
	e := run.Event{Type: run.NodeExited, Text: cause}
	if !expected {
		d.LogError = n.exitReasonFromLog(t)
		e.Tail = run.Lines(n.LogTail(10))
	}
	if d.LogError != "" {
		e.Text += ": " + d.LogError
	}
	e.Data = run.Pack(d)
	n.emit(e)
}

// Running reports whether the process of the node's program exists. It may be hung or frozen. A node also counts as
// running during its [Command.Init], and while its [RestartPolicy] waits to restart it.
func (n *Node) Running() bool {
	n.sandbox.mu.Lock()
	defer n.sandbox.mu.Unlock()
	return n.sandbox.target != nil
}

// Stopping reports whether the node is still running although it has been told to exit.
func (n *Node) Stopping() bool {
	n.sandbox.mu.Lock()
	defer n.sandbox.mu.Unlock()
	return n.sandbox.target != nil && n.sandbox.target.exitExpected
}

// Crashed reports whether the target has exited by itself, and has not been started again.
func (n *Node) Crashed() bool {
	b := &n.sandbox
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.target == nil && b.lastExited != nil && !b.lastExited.exitExpected && !b.lastExited.hasCompleted()
}

// Completed reports whether a [Command.OneShot] target has exited with code 0.
func (n *Node) Completed() bool {
	b := &n.sandbox
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.target == nil && b.lastExited != nil && b.lastExited.hasCompleted()
}

// Lives returns the number of times that the node's program has been started.
func (n *Node) Lives() int {
	b := &n.sandbox
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.startCount
}

// startReplyTimeout is how long a start still waits for the response of the sandbox's init process after its context
// has ended.
const startReplyTimeout = 5 * time.Second

// Start powers the node on, runs [Command.Init] if the node's disk is empty, and executes the node's program. It does
// not wait for readiness (see [Node.WaitReady]). It fails if the program is already running.
func (n *Node) Start(ctx context.Context) error {
	b := &n.sandbox
	t := &targetProcess{cmd: n.command(), done: make(chan struct{}), signalled: make(chan struct{})}
	n.checkOOM() // attribute earlier OOM kills to the previous process
	b.oom.startOnce.Do(func() { go n.watchOOM() })
	t.oomKillsAtStart, _ = b.cgroup.OOMKills()
	t.logOffsets = n.logSizes()
	b.mu.Lock()
	if b.target != nil {
		b.mu.Unlock()
		return fmt.Errorf("start %s: already running", n.name)
	}
	b.target = t
	b.startCount++
	last := b.lastExited
	b.mu.Unlock()
	if last != nil {
		// Wait until the previous exit has been recorded. Its event must precede this start, and must not quote the new
		// process's log.
		<-last.done
	}
	b.setStarting(true)
	n.resetProxyConnections()
	// Power on only after startCount has been incremented. If the node replied before that, the probe that verifies a
	// power loss would conclude that the fault had no effect.
	err := n.PowerOn()
	if err == nil {
		err = n.publishAddresses()
	}
	if err == nil {
		err = n.prepareDisk(ctx, t.cmd)
	}
	if err == nil {
		err = n.execute(ctx, t)
	}
	if err == nil {
		return nil
	}
	n.markStartFailed(t)
	if _, failed := errors.AsType[*StepError](err); !failed {
		return fmt.Errorf("start %s: %w", n.name, err)
	} else if t.wasSignalled() { // a fault killed the init command; the node starts again when the fault ends
		return nil
	}
	return err
}

// execute asks the sandbox's init process to start t's command.
func (n *Node) execute(ctx context.Context, t *targetProcess) error {
	b := &n.sandbox
	b.mu.Lock()
	t.startedAt = time.Now()
	offset := b.clockOffset
	b.mu.Unlock()
	// The request cannot be cancelled, so keep waiting after ctx ends. Without the response, the program would run but
	// be recorded as not running.
	replyCtx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { time.AfterFunc(startReplyTimeout, func() { cancel(context.Cause(ctx)) }) })()
	r, err := b.call(replyCtx, sandbox.Request{Verb: sandbox.VerbStart, Run: &t.cmd, ClockOffset: offset})
	if r.IsDenied && privileges.IsClone3Denied() { // any other denial is about the store's program
		return privileges.BlameConfinement(err)
	} else if err != nil {
		return err
	}
	for _, note := range r.Notes {
		b.cluster.setMechanism("uid", note)
	}
	if r.Layer.Kind != "" {
		b.cluster.setMechanism("container root", r.Layer.String())
		b.cluster.layerKind.Store(&r.Layer.Kind)
	}
	n.emit(run.Event{Type: run.NodeStarted})

	b.mu.Lock()
	sig := t.exitSignal
	b.mu.Unlock()
	if sig != 0 { // the signal may have come before the process existed
		return n.sendSignal(replyCtx, t, sig)
	}
	return nil
}

// markStartFailed marks a process as exited after its command could not be executed.
func (n *Node) markStartFailed(t *targetProcess) {
	b := &n.sandbox
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.target == t && !t.exited {
		b.target = nil
		t.exited = true
		close(t.done)
	}
}

// ShiftClocks offsets the monotonic and boot clocks from the target's next start on, using a time namespace.
func (n *Node) ShiftClocks(offset time.Duration) {
	n.sandbox.mu.Lock()
	defer n.sandbox.mu.Unlock()
	n.sandbox.clockOffset = offset
}

// Kill sends a fatal signal, waits until the last process of the node's program is gone, and records the exit as
// expected. SIGKILL goes to all of its processes at once. SIGTERM is replaced by [Command.StopSignal] if that is set.
func (n *Node) Kill(ctx context.Context, sig syscall.Signal) error {
	t, err := n.signalExit(ctx, sig)
	if err != nil {
		return fmt.Errorf("kill %s: %w", n.name, err)
	}
	select {
	case <-t.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("kill %s: still running after %s: %w", n.name, sandbox.SignalName(sig), context.Cause(ctx))
	}
}

// ExpectEnd marks the running process's exit as expected, whatever its cause, and returns a channel that is closed when
// the process has exited.
func (n *Node) ExpectEnd() (<-chan struct{}, error) {
	b := &n.sandbox
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.target == nil {
		return nil, fmt.Errorf("%s: %w", n.name, ErrNotRunning)
	}
	b.target.exitExpected = true
	return b.target.done, nil
}

// signalExit sends a signal to the target and marks the resulting exit as expected.
func (n *Node) signalExit(ctx context.Context, sig syscall.Signal) (*targetProcess, error) {
	b := &n.sandbox
	b.mu.Lock()
	t := b.target
	if t != nil {
		t.exitExpected = true
		t.exitSignal = sig
		if !t.wasSignalled() {
			close(t.signalled)
		}
	}
	b.mu.Unlock()
	if t == nil {
		return nil, ErrNotRunning
	}
	return t, n.sendSignal(ctx, t, sig)
}

// sendSignal sends SIGKILL to all of the node's processes, and any other signal to its first one.
func (n *Node) sendSignal(ctx context.Context, t *targetProcess, sig syscall.Signal) error {
	b := &n.sandbox
	if sig == syscall.SIGKILL {
		return b.cgroup.Kill()
	}
	if sig == syscall.SIGTERM {
		sig = cmp.Or(t.cmd.StopSignal, sig)
	}
	_, err := b.call(ctx, sandbox.Request{Verb: sandbox.VerbSignal, Signal: sig})
	if err != nil && err.Error() == syscall.ESRCH.Error() { // the target's first process has just exited
		err = nil
	}
	return err
}

// stopGracePeriod is how long a node's program has to exit after SIGTERM, and again after the SIGKILL that follows.
const stopGracePeriod = 5 * time.Second

// Stop calls [Node.Terminate] with a grace period of 5 s.
func (n *Node) Stop(ctx context.Context) error { return n.Terminate(ctx, stopGracePeriod) }

// Terminate sends SIGTERM, and then SIGKILL after the grace period or when ctx ends. It returns nil if the node's
// program is not running.
func (n *Node) Terminate(ctx context.Context, grace time.Duration) error {
	term, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	err := n.Kill(term, syscall.SIGTERM)
	if err == nil || errors.Is(err, ErrNotRunning) {
		return nil
	}
	kill, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopGracePeriod)
	defer cancel()
	if err := n.Kill(kill, syscall.SIGKILL); err != nil && !errors.Is(err, ErrNotRunning) {
		return err
	}
	return nil
}

// killedProcessExitTimeout bounds the wait for killed processes. A process that is blocked on a hung disk cannot exit
// before the disk is healed.
const killedProcessExitTimeout = 3 * time.Second

// killLeftoverProcesses kills the processes that outlived the main process of the node's program, and waits until the
// sandbox's init process has reaped them. Until then they hold ports, locks and shared memory that the next start
// needs.
//
// The cgroup stops listing a process as soon as its exit begins, so the function polls init's children instead. Once
// the main process is gone, all other processes of the program descend from those children.
func (n *Node) killLeftoverProcesses() {
	_ = n.sandbox.cgroup.Kill()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for timeout := time.After(killedProcessExitTimeout); ; {
		if pids, err := proc.Children(n.InitPid()); err != nil || !slices.ContainsFunc(pids, n.isLeftoverProcess) {
			return
		}
		select {
		case <-tick.C:
		case <-timeout:
			return
		case <-n.sandbox.cluster.downStarted:
			return
		}
	}
}

// isLeftoverProcess reports whether a child of the sandbox's init process is in the node's cgroup or is exiting. Cgroup
// v1 reports no group for an exiting process, so such a process is recognized by its empty command line.
func (n *Node) isLeftoverProcess(pid int) bool {
	groups, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	if bytes.Contains(groups, []byte("/"+n.sandbox.cgroup.Name()+"\n")) {
		return true
	}
	args, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return len(args) == 0
}
