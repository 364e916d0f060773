package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/sys/proc"
	"brownout/internal/sys/tracer"
)

// ProbeCodeDelays returns an error that matches [errors.ErrUnsupported] if [Node.SetCodeDelays] cannot work here.
func ProbeCodeDelays(ctx context.Context) error {
	return tracer.ProbeDelay(ctx, "/proc/self/exe", "_init", tracerFlag)
}

// SetCodeDelays replaces the delays of functions in the node's program. They also apply after a restart, but not to
// one-off commands.
func (n *Node) SetCodeDelays(ctx context.Context, delays tracer.Delays) error {
	attaches := len(delays.Active) > 0
	if attaches {
		n.sandbox.setTraced(true)
	}
	n.watchTracedWorkers()

	err := n.sendRequest(ctx, "delay the functions", request{Verb: verbTrace, Trace: &tracer.Request{Delays: &delays}})
	if err == nil && !attaches {
		n.sandbox.setTraced(false)
	}
	return err
}

// CodeDelayStats returns what the node's delays with the given counter have done so far.
func (n *Node) CodeDelayStats(ctx context.Context, counter string) (tracer.Stats, error) {
	r, err := n.sandbox.call(ctx, request{Verb: verbTrace, Trace: &tracer.Request{StatsOf: counter}})
	return r.Trace.Stats, err
}

// ProgramPids is like [Node.Pids], but leaves out the processes that still run brownout's code to launch a command.
func (n *Node) ProgramPids() ([]int, error) {
	pids, err := n.Pids()
	return slices.DeleteFunc(pids, func(pid int) bool {
		argv, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // empty during an exec or an exit
		return len(argv) == 0 || string(argv) == strings.Join(launcherArgv, "\x00")+"\x00"
	}), err
}
