package cluster

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"brownout/cluster/internal/sandbox"
)

// Exec runs a one-off command with the node's environment, user, mounts and cgroup. The error is nil if the command
// exited, whatever its code. When ctx ends, the command is killed and the result has its output so far.
func (n *Node) Exec(ctx context.Context, argv ...string) (ExecResult, error) {
	return n.exec(ctx, sandbox.VerbExec, nil, argv)
}

// ExecWithEnv is like [Node.Exec], but adds variables of the form NAME=VALUE to the command's environment.
func (n *Node) ExecWithEnv(ctx context.Context, env []string, argv ...string) (ExecResult, error) {
	return n.exec(ctx, sandbox.VerbExec, env, argv)
}

// Poll is like [Node.Exec], but runs the command outside the node's cgroup. It is meant for commands that are repeated
// during faults, such as health checks.
func (n *Node) Poll(ctx context.Context, argv ...string) (ExecResult, error) {
	return n.exec(ctx, sandbox.VerbExecOutsideCgroup, nil, argv)
}

// ProbeCPU returns the CPU time used by health checks and other one-off commands that ran outside the node's cgroup;
// see [Node.Poll]. It counts only commands that have finished.
func (n *Node) ProbeCPU() time.Duration { return time.Duration(n.sandbox.probeCPUNanos.Load()) }

// Step is like [Node.Exec], for a command that must succeed. It returns any failure as a [*StepError] with the given
// step name.
func (n *Node) Step(ctx context.Context, step string, argv ...string) error {
	r, err := n.Exec(ctx, argv...)
	if err != nil || r.Code != 0 {
		return &StepError{Step: step, Node: n.name, Argv: argv, Result: r, Err: err}
	}
	return nil
}

// Run is like [Node.Poll], for a command that must succeed, and returns the command's stdout. An error includes the
// last line of the command's output.
func (n *Node) Run(ctx context.Context, argv ...string) ([]byte, error) {
	r, err := n.Poll(ctx, argv...)
	switch {
	case err == nil && r.Code == 0:
		return r.Stdout, nil
	case err == nil && r.Tail == "":
		err = fmt.Errorf("exit status %d", r.Code)
	case err == nil:
		err = fmt.Errorf("exit status %d: %s", r.Code, sandbox.LastLines(r.Tail, 1))
	}
	return r.Stdout, fmt.Errorf("run %s on %s: %w", argv[0], n.name, err)
}

// exec runs argv with the environment variables of the target's latest start, and those in env.
func (n *Node) exec(ctx context.Context, v sandbox.Verb, env, argv []string) (ExecResult, error) {
	b := &n.sandbox
	b.mu.Lock()
	t := cmp.Or(b.target, b.lastExited)
	b.mu.Unlock()
	if t != nil {
		return n.runJob(ctx, v, Command{Argv: argv, Env: slices.Concat(t.cmd.Env, env)})
	}
	cmd := n.targetCommand()
	cmd.Argv = argv
	cmd.Env = slices.Concat(cmd.Env, env)
	return n.runJob(ctx, v, cmd)
}

// runJob asks the sandbox's init process to run a one-off command, and waits for the result. If ctx ends, it kills the
// command.
func (n *Node) runJob(ctx context.Context, v sandbox.Verb, cmd Command) (ExecResult, error) {
	b := &n.sandbox
	id := b.lastJobID.Add(1)
	r, err := b.call(ctx, sandbox.Request{Verb: v, Run: &cmd, JobID: id})
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
		cancelCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sandbox.JobKillTimeout)
		defer cancel()
		// if the request fails, the result has no output
		r, _ = b.call(cancelCtx, sandbox.Request{Verb: sandbox.VerbCancelJob, JobID: id})
	}
	if r.Result == nil {
		return ExecResult{Code: -1}, err
	}
	return *r.Result, err
}

// Entered wraps argv for "brownout enter". If the node has a container, the returned command line runs argv inside that
// container; otherwise it is argv itself. The calling thread must be in the node's namespaces.
func Entered(argv []string) []string {
	if _, err := os.Stat(sandbox.LastLaunchFile); err != nil {
		return argv
	}
	return slices.Concat([]string{sandbox.SelfPath, "_init", sandbox.EnterFlag}, argv)
}
