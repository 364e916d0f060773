package livecluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"brownout/cluster"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/target/program"
	"brownout/internal/testbed"
)

// This file has the steps of "brownout try" that predict whether a run can start.

// showLeader tests the leader as a run does. If the scenario needs none, it shows whether another timeline would find
// one.
func (t *trySession) showLeader(ctx context.Context, c *cluster.Cluster) error {
	if err := testbed.WatchFormation(t.Plan, c).ConfirmLeaders(ctx); err != nil {
		t.addStep(Step{Kind: StepLeader}, err)
		return err
	}

	replicas := c.Nodes()
	t.canSelectLeader = slices.ContainsFunc(c.Leaders(), func(name string) bool { return name != "" })
	spec := t.Plan.Target.ReplicaProgram()
	mayHaveLeader := spec != nil && len(replicas) > 1 && spec.Leaders == "" && t.Plan.Load.Source().Keyed
	if t.canSelectLeader || !mayHaveLeader {
		return nil
	}

	if spec.HasOwnKeyValueClient() {
		if writers := program.NodesThatAcceptWrites(ctx, replicas); len(writers) == 1 {
			t.canSelectLeader = true
			t.addStep(Step{Kind: StepLeader, Node: writers[0], Interpretation: "leader: only it accepts writes"}, nil)
			return nil
		}
	}
	advice := "unknown; if the store has a leader, " + program.SuggestLeaderProbe(replicas)
	t.addStep(Step{Kind: StepLeader, Interpretation: advice}, nil)
	return nil
}

// blameLeaderProbe returns the error of a leader.log that cannot be trusted, or else err. The requests may have failed
// because they went to a follower.
func (t *trySession) blameLeaderProbe(ctx context.Context, c *cluster.Cluster, err error) error {
	_, isNoCluster := errors.AsType[*testbed.NoClusterError](err)
	if spec := t.Plan.Target.ReplicaProgram(); isNoCluster || spec == nil || spec.Leader.Log == "" {
		return err
	}
	return cmp.Or(program.ConfirmLeader(ctx, c.Nodes()[0]), err)
}

// rehearse prepares the faults and the load as a run does.
func (t *trySession) rehearse(ctx context.Context, c *cluster.Cluster, rehearsal Rehearsal) error {
	err := rehearsal.Prepare(ctx, c, t.apiProfile)
	if errors.Is(err, errors.ErrUnsupported) {
		return err
	}

	step := Step{Kind: StepRun}
	if err == nil {
		step.Interpretation = "the faults are prepared, and the load can start"
	}
	t.addStep(step, err)

	if capacity := rehearsal.Shortfall(); capacity > 0 {
		t.suggestedRate = suggestRate(capacity)
		const format = "the store served at most %.0f operations a second, too few for a load of %s; " +
			"set workload.load.rate to %s"
		offered, suggested := quantity.PerSecond(t.Plan.Load.Rate), quantity.PerSecond(t.suggestedRate)
		t.warnings = append(t.warnings, fmt.Sprintf(format, capacity, offered, suggested))
	}
	return err
}

// A crash is an exit of a node by itself, after the cluster's start.
type crash struct {
	run.Event
	isRestarted bool
}

func (t *trySession) noteCrash(e run.Event, isRestarted bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.crashes = append(t.crashes, crash{e, isRestarted})
}

// reportCrashes returns an error for a crash that would fail a run, and warns of one that a restart policy has handled.
func (t *trySession) reportCrashes() error {
	t.mu.Lock()
	defer t.mu.Unlock()

	describe := func(c crash) string { return c.Node + " exited without any fault: " + run.FirstLine(c.Text) }
	if i := slices.IndexFunc(t.crashes, func(c crash) bool { return !c.isRestarted }); i >= 0 {
		return errors.New(describe(t.crashes[i]))
	}
	if t.crashes != nil {
		t.warnings = append(t.warnings, describe(t.crashes[0]))
	}
	return nil
}
