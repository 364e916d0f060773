package cluster

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"

	"brownout/internal/sys/enter"
)

// Run runs a short command in the node's sandbox, as the target's user but outside its cgroup, and returns its stdout.
// An error includes the last line of stderr.
func (n *Node) Run(ctx context.Context, argv ...string) ([]byte, error) {
	var out []byte
	err := enter.Do(enter.Of(n.InitPid()), func() error {
		path, err := program(argv[0])
		if err != nil {
			return err
		}
		cmd := exec.CommandContext(ctx, path, argv[1:]...)
		cmd.Env, cmd.Dir = environ(nil), "/"
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		if n.sandbox.uid != 0 {
			cmd.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(n.sandbox.uid), Gid: uint32(n.sandbox.uid)}
		}
		out, err = cmd.Output()
		return err
	})
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		lines := strings.Split(strings.TrimSpace(string(exit.Stderr)), "\n")
		err = fmt.Errorf("%w: %s", err, lines[len(lines)-1])
	}
	if err != nil {
		return out, fmt.Errorf("run %s on %s: %w", argv[0], n.name, err)
	}
	return out, nil
}

// Exec runs a one-off command with the node's environment, user, mounts and cgroup. The error is nil if the command
// exited, whatever its code. When ctx ends, the command is killed and the result has its output so far.
func (n *Node) Exec(ctx context.Context, argv ...string) (ExecResult, error) {
	out, err := n.Run(ctx, argv...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return ExecResult{Code: exit.ExitCode(), Stdout: out, Tail: string(out) + string(exit.Stderr)}, nil
	}
	return ExecResult{Stdout: out, Tail: string(out)}, err
}

// Step is [Node.Exec] for a command that must succeed. Any failure is a [*StepError] that names the step.
func (n *Node) Step(ctx context.Context, step string, argv ...string) error {
	r, err := n.Exec(ctx, argv...)
	if err != nil || r.Code != 0 {
		return &StepError{Step: step, Node: n.name, Argv: argv, Result: r, Err: err}
	}
	return nil
}

// Poll is [Node.Exec] outside the node's cgroup, for commands that repeat during faults, such as health checks.
func (n *Node) Poll(ctx context.Context, argv ...string) (ExecResult, error) {
	return n.Exec(ctx, argv...)
}
