package cluster

import (
	"context"
	"fmt"
	"strings"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/faultfs"
)

// SetTrap replaces the fault rules for the system calls that seccomp intercepts. It returns [errors.ErrUnsupported]
// without [Config.Trap].
func (n *Node) SetTrap(ctx context.Context, r faultfs.Rules) error {
	if len(n.sandbox.cluster.cfg.Trap) == 0 {
		return fmt.Errorf("trap calls of %s: %w", n.name, sandbox.ErrNoSeccompFilter)
	}
	return n.sendRequest(ctx, "trap calls", sandbox.Request{Verb: sandbox.VerbTrapRules, Rules: &r})
}

// Trapped returns the classes of file operations that seccomp intercepts; see [Config.Trap].
func (n *Node) Trapped() []faultfs.Op { return n.sandbox.cluster.cfg.Trap }

// StartBeside starts a sidecar: an extra program that runs in the sandbox next to the node's own. The sidecar runs as
// the target's user and with the same seccomp filter, but outside the node's cgroup. StartBeside returns its PID inside
// the sandbox.
func (n *Node) StartBeside(ctx context.Context, cmd Command) (pid int, err error) {
	r, err := n.sandbox.call(ctx, sandbox.Request{Verb: sandbox.VerbStartSidecar, Run: &cmd})
	if err != nil {
		return 0, fmt.Errorf("start %s on %s: %w", strings.Join(cmd.Argv, " "), n.name, err)
	}
	return r.PID, nil
}

// KillBeside kills a sidecar program that [Node.StartBeside] started.
func (n *Node) KillBeside(ctx context.Context, pid int) error {
	_, err := n.sandbox.call(ctx, sandbox.Request{Verb: sandbox.VerbKillSidecar, PID: pid})
	return err
}
