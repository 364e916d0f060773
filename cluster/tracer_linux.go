package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/sched"
	"brownout/internal/sys/tracer"
)

// TracerPid returns the host PID of the process that skews the node's clock and delays its functions, or 0 if the node
// has not needed one.
func (n *Node) TracerPid() int { return int(n.sandbox.tracerPID.Load()) }

// findTracer records the tracer's host PID, given its PID inside the sandbox or 0.
func (n *Node) findTracer(innerPID int) {
	if innerPID == 0 || n.TracerPid() != 0 {
		return
	}
	children, _ := proc.Children(n.InitPid()) // the sandbox may have exited
	for _, pid := range children {
		status, _ := proc.ReadStatus(pid)
		if len(status.NSPID) > 0 && status.NSPID[len(status.NSPID)-1] == innerPID {
			n.sandbox.tracerPID.Store(int64(pid))
			sched.AdmitProcess(pid)
		}
	}
}

// ProbeCodeDelays returns an error that matches [errors.ErrUnsupported] if [Node.SetCodeDelays] cannot work here.
func ProbeCodeDelays(ctx context.Context) error {
	return tracer.ProbeDelay(ctx, "/proc/self/exe", "_init", sandbox.TracerFlag)
}

// SetCodeDelays replaces the delays of functions in the node's program. They also apply after a restart, but not to
// one-off commands.
func (n *Node) SetCodeDelays(ctx context.Context, delays tracer.Delays) error {
	attaches := len(delays.Active) > 0
	if attaches {
		n.sandbox.setTraced(true)
	}
	n.watchTracedWorkers()

	err := n.sendRequest(ctx, "delay the functions",
		sandbox.Request{Verb: sandbox.VerbTrace, Trace: &tracer.Request{Delays: &delays}})
	if err == nil && !attaches {
		n.sandbox.setTraced(false)
	}
	return err
}

// CodeDelayStats returns what the node's delays with the given counter have done so far.
func (n *Node) CodeDelayStats(ctx context.Context, counter string) (tracer.Stats, error) {
	r, err := n.sandbox.call(ctx, sandbox.Request{Verb: sandbox.VerbTrace, Trace: &tracer.Request{StatsOf: counter}})
	return r.Trace.Stats, err
}

// ProgramPids is like [Node.Pids], but leaves out the processes that still run brownout's code to launch a command.
func (n *Node) ProgramPids() ([]int, error) {
	pids, err := n.Pids()
	return slices.DeleteFunc(pids, func(pid int) bool {
		argv, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // empty during an exec or an exit
		return len(argv) == 0 || string(argv) == strings.Join(sandbox.LauncherArgv, "\x00")+"\x00"
	}), err
}

// ProbeWallClock returns an error that matches [errors.ErrUnsupported] if [Node.SkewWallClock] cannot work here.
func ProbeWallClock(ctx context.Context) error {
	return tracer.ProbeSkew(ctx, "/proc/self/exe", "_init", sandbox.TracerFlag)
}

// SkewWallClock sets the time of day of the node's processes and commands, including those that start later.
func (n *Node) SkewWallClock(ctx context.Context, s tracer.Skew) error {
	req := &tracer.Request{Skew: &s, Restore: tracer.CanRestoreVDSO()}
	return n.sendRequest(ctx, "skew the wall clock", sandbox.Request{Verb: sandbox.VerbTrace, Trace: req})
}

// ReadWallClock makes each of the node's processes read the time of day, and returns the readings.
func (n *Node) ReadWallClock(ctx context.Context) ([]tracer.Reading, error) {
	req := &tracer.Request{Read: true, Restore: tracer.CanRestoreVDSO()}
	r, err := n.sandbox.call(ctx, sandbox.Request{Verb: sandbox.VerbTrace, Trace: req})
	return r.Trace.Readings, err
}
