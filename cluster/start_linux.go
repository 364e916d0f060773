package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
	"brownout/internal/sys/access"
)

// startAfterDependencies starts n once the dependencies of its group are met. started has a channel for each node,
// which is closed when that node has started.
func (c *Cluster) startAfterDependencies(ctx context.Context, n *Node, started map[*Node]chan struct{}) error {
	if n.isSpare() {
		return nil
	}
	for _, after := range startDependencies(c.cfg.Groups, n.group) {
		for _, other := range slices.DeleteFunc(n.Members(after.Group), (*Node).isSpare) {
			select {
			case <-started[other]:
			case <-ctx.Done():
				return nil // the node that failed reports the cause
			}
			if after.Until == plan.UntilStarted {
				continue
			}
			if err := other.waitUntilReady(ctx, other.readinessStatus); err != nil {
				return err
			}
		}
		if after.Until == plan.UntilLeader {
			if err := c.awaitLeaderOf(ctx, n, after.Group); err != nil {
				return err
			}
		}
	}

	limit := n.group.StartTimeout
	if limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, startTimeoutError(limit))
		defer cancel()
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	close(started[n])
	if limit > 0 || c.hasReadinessDependents(n.group.Name) {
		return n.waitUntilReady(ctx, n.readinessStatus)
	}
	return nil
}

// awaitLeaderOf delays the start of n until the named group has a leader.
func (c *Cluster) awaitLeaderOf(ctx context.Context, n *Node, group string) error {
	wait := StartWait(c.emit, fmt.Sprintf("a leader of %s, before %s starts", group, n.name))
	defer wait.End()

	members := slices.DeleteFunc(n.Members(group), (*Node).isSpare)
	var last []Status // the last statuses from before ctx ended; later queries all fail
	for began := time.Now(); ; {
		var statuses []Status
		for _, member := range members {
			if !member.Running() {
				return member.notReadyError(member.exitError())
			}
			st := member.status(ctx)
			if isPermanentError(st.Err) {
				return st.Err
			}
			statuses = append(statuses, st)
		}

		if leader, _ := leaderOf(statuses); leader != "" {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = statuses
		}

		select {
		case <-ctx.Done():
			return fmt.Errorf("the group %s waits for a leader of %s: %w",
				n.group.Name, group, c.explainNotReady(ctx, last))
		case <-time.After(pollDelay(began)):
		}
	}
}

// hasReadinessDependents reports whether another group waits for the named group to be ready. If so, the caller polls
// each node of the named group as soon as the node has started, because a readiness probe's schedule begins at the
// node's start.
func (c *Cluster) hasReadinessDependents(group string) bool {
	return slices.ContainsFunc(c.allNodes, func(n *Node) bool {
		return !n.isSpare() && slices.Contains(n.group.After, plan.After{Group: group, Until: plan.UntilReady})
	})
}

func startTimeoutError(limit time.Duration) error { return fmt.Errorf("not within %v", limit) }

// runSetup runs the setup steps. It does not wait for a leader first, because a step may be needed to form the cluster.
func (c *Cluster) runSetup(ctx context.Context) error {
	if len(c.cfg.Setup) == 0 {
		return nil
	}
	if err := c.awaitReadyForSetup(ctx); err != nil {
		return err
	}
	rng := rand.New(rand.NewPCG(c.cfg.Seed, 0))
	for _, step := range c.cfg.Setup {
		names, err := c.selectStepNodes(ctx, step.On, rng)
		if err != nil {
			return fmt.Errorf("%s: %w", step.Name, err)
		}
		for _, name := range names {
			n, ok := c.Node(name)
			if !ok {
				return fmt.Errorf("%s: %s is not a node", step.Name, name)
			}
			if err := n.runStep(ctx, step); err != nil {
				return err
			}
		}
	}
	return nil
}

// awaitReadyForSetup waits until all nodes are ready for the setup steps.
func (c *Cluster) awaitReadyForSetup(ctx context.Context) error {
	for _, n := range slices.DeleteFunc(slices.Clone(c.allNodes), (*Node).isSpare) {
		if err := n.waitUntilReady(ctx, n.readinessStatus); err != nil {
			return err
		}
	}
	return nil
}

// selectStepNodes returns the nodes that the selector of a setup step selects. If the selector names a role, it first
// waits until there is a leader.
func (c *Cluster) selectStepNodes(ctx context.Context, on string, rng *rand.Rand) ([]string, error) {
	if on == "" {
		return []string{c.nodes[0].name}, nil
	}
	s := selector.Parse(on)
	isRole := func(w selector.Word) bool { return w.Kind == selector.Role && len(c.allNodes[0].Members(w.Text)) == 0 }
	if slices.ContainsFunc(s.Words, isRole) {
		st, err := c.waitForAgreement(ctx, func(*Node) {})
		if err != nil {
			return nil, err
		}
		return SelectParsed(s, append(st, c.auxiliaryStatuses()...), rng)
	}
	return SelectParsed(s, c.AllStatuses(ctx), rng)
}

// stepRetryInterval is the pause before a failed step runs again.
const stepRetryInterval = 500 * time.Millisecond

func (n *Node) runStep(ctx context.Context, step Step) error {
	began := time.Now()
	wait := StartWait(n.sandbox.cluster.emit, step.Name+" on "+n.name)
	defer wait.End()
	argv := step.Argv(n)
	err := n.Step(ctx, step.Name, argv...)
	for err != nil && step.Retry && !isPermanentError(err) {
		wait.For("a step to succeed: " + notReadyReason(Status{Err: err}))
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", context.Cause(ctx), err)
		case <-time.After(stepRetryInterval):
		}
		if again := n.Step(ctx, step.Name, argv...); again == nil || ctx.Err() == nil {
			err = again
		}
	}
	if err != nil {
		return err
	}
	n.emit(run.Event{Type: run.StepDone, Kind: step.Name, Text: fmt.Sprintf("%-10s on %s in %v: %s", step.Name,
		n.name, time.Since(began).Round(time.Millisecond), shortCommand(argv))})
	return nil
}

// isPermanentError reports whether a retry cannot fix err: a command is missing or not executable, or a login was
// refused.
func isPermanentError(err error) bool {
	e, ok := errors.AsType[*StepError](err)
	return (ok && (e.Result.Code == 126 || e.Result.Code == 127)) || access.IsRefused(err)
}

// unwrapInitError returns the error of a failed [Command.Init] without the [NotReadyError] around it, because the
// target has not run yet. It returns other errors unchanged.
func unwrapInitError(err error) error {
	if e, ok := errors.AsType[*StepError](err); ok && e.Step == "init" {
		return e
	}
	return err
}
