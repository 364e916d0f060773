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
