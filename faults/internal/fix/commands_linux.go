package fix

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
)

// A commandRunner performs one operator action by running the user's command. The command runs only once, since it may
// not be idempotent.
type commandRunner struct {
	*plan.Commands
	b      *fault.Bench
	hasRun bool
	result cluster.ExecResult
	err    error
}

// run runs the command on the node runOn. Placeholders such as {node.name} refer to affectedNode. Later calls return
// the first result.
func (c *commandRunner) run(ctx context.Context, runOn, affectedNode *cluster.Node) error {
	if c.hasRun || c.Run == nil {
		return c.err
	}
	r, err := runOn.Exec(ctx, expandCommand(c.b, c.Run, runOn, affectedNode)...)
	c.hasRun = true
	c.result = r
	switch {
	case err != nil:
		c.err = &fault.InconclusiveError{Why: fmt.Sprintf("the command did not finish: %v%s", err, outputTail(r))}
	case r.Code != 0:
		c.err = &cluster.Rejection{Message: fmt.Sprintf("exit code %d%s", r.Code, outputTail(r))}
	}
	return c.err
}

// outputTail returns the last lines of a command's output as a suffix for an error message, or "" if there is no
// output.
func outputTail(r cluster.ExecResult) string {
	lines := strings.Split(strings.TrimSpace(r.Tail), "\n")
	if text := strings.Join(lines[max(len(lines)-3, 0):], " | "); text != "" {
		return ": " + strings.ToValidUTF8(text[max(len(text)-400, 0):], "")
	}
	return ""
}

// expandCommand replaces the placeholders in command; see [fault.Bed.Expand].
func expandCommand(b *fault.Bench, command []string, runOn, affectedNode *cluster.Node) []string {
	if b.Expand == nil {
		return command
	}
	return b.Expand(command, runOn, affectedNode)
}

// TransferLeader runs the command and always returns an error. The caller retries until it sees that the leader has
// changed.
func (c *commandRunner) TransferLeader(ctx context.Context, leader, to *cluster.Node, shard int) (err error) {
	if to == nil && !c.hasRun {
		if to, err = leader.Successor(ctx, shard); err != nil {
			return err
		}
	}
	if err := c.run(ctx, leader, to); err != nil {
		return err
	}
	return fmt.Errorf("%s is still the leader, though the command exited with 0%s", leader.Name(), outputTail(c.result))
}

func (c *commandRunner) AddMember(ctx context.Context, via, n *cluster.Node, start func(context.Context) error) error {
	if c.StartFirst && !c.hasRun {
		if err := start(ctx); err != nil {
			return err
		}
	}
	if err := c.run(ctx, via, n); err != nil {
		return err
	}
	return start(ctx)
}

func (c *commandRunner) RemoveMember(ctx context.Context, via, n *cluster.Node) error {
	return c.run(ctx, via, n)
}

func (c *commandRunner) MemberNames(context.Context, *cluster.Node) ([]string, error) {
	return nil, errors.ErrUnsupported
}

// runVerifyCommand repeats an action's verify command, if it has one, until it exits with 0.
func runVerifyCommand(ctx context.Context, b *fault.Bench, f plan.Fix, runOn, affectedNode *cluster.Node) error {
	if f.Commands == nil || f.Commands.Verify == nil {
		return nil
	}
	return retry(ctx, "verify on "+runOn.Name(), func() error {
		r, err := runOn.Poll(ctx, expandCommand(b, f.Commands.Verify, runOn, affectedNode)...)
		if err == nil && r.Code != 0 {
			clock.Sleep(ctx, 2*maxRetryInterval) // poll less often, since each attempt starts a process
			err = fmt.Errorf("exit code %d%s", r.Code, outputTail(r))
		}
		return err
	})
}

// execOnEachNode runs an action's command on one node at a time.
func execOnEachNode(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) (fault.VerifyFunc, error) {
	err := forEachNode(ctx, b, nodes, f, func(ctx context.Context, n *cluster.Node) error {
		c := &commandRunner{b: b, Commands: f.Commands}
		if err := c.run(ctx, n, n); c.result.Code == 126 || c.result.Code == 127 {
			return errors.New("the command could not start" + outputTail(c.result))
		} else if err != nil {
			return err
		}
		return runVerifyCommand(ctx, b, f, n, n)
	})
	if err != nil {
		return nil, err
	}
	which := "the command"
	if f.Commands.Verify != nil {
		which += " and its verify command"
	}
	return alreadyVerified(map[string]any{"exit_code": 0}, "%s exited with 0 on %s", which, joinNames(nodes))
}
