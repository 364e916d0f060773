package session

import (
	"context"
	"fmt"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
	"brownout/internal/testbed"
	"brownout/internal/workload"
)

// listChecks records what the run can check. It runs before the load, so that no damage can retire a check.
func (s *session) listChecks(ctx context.Context) error {
	ofReplicas, err := testbed.ListReplicaChecks(ctx, s.Plan, s.cluster, &s.positions, s.readableReplicas)
	s.checklist = testbed.PlannedChecks(s.Plan, s.auditSpec.AwaitConvergence)
	s.checklist.Checks = append(s.checklist.Checks, ofReplicas...)
	s.events.Emit(run.Event{Type: run.ChecksListed, Data: run.Pack(s.checklist)})

	if hasWritten := s.Plan.Load.Source().Keyed; err == nil || !hasWritten { // A position may be missing until a write.
		return nil
	}
	return fmt.Errorf("%w; correct it, and test it with brownout try", err)
}

// notePlannedChange marks the period in which the scenario's own command may change the replication topology.
func (s *session) notePlannedChange(e run.Event) {
	const whileRunning, afterwards = 24 * time.Hour, 3 * time.Second
	isCommand := e.Kind == plan.Exec
	switch {
	case e.Type == run.ActionStarted && isCommand:
		s.positions.ExpectChange(time.Now().Add(whileRunning))
	case e.Type == run.ActionEnded && isCommand:
		s.positions.ExpectChange(time.Now().Add(afterwards))
	case e.Type == run.NodeExited:
		s.positions.ExpectChange(time.Time{})
	}
}

// replicaReadSpec returns the settings of the untimed reads of each replica, or nil if there are none.
func (s *session) replicaReadSpec() *workload.ReplicaReadSpec {
	route := testbed.ReplicaRoute(s.Plan, s.cluster, s.apiProfile)
	if route == nil {
		return nil
	}

	followsLeader := s.Plan.Load.Endpoints == selector.Leader
	hasFixedLeader := slices.ContainsFunc(s.Plan.Target.NodeGroups(), func(g plan.Group) bool {
		program := s.Plan.Target.Of(g).Program
		return g.Serves && program != nil && program.Leader.Node != ""
	})

	return &workload.ReplicaReadSpec{
		Route:           *route,
		IsLinearizable:  testbed.PromisesLinearizableReplicas(s.Plan, s.manifest.Target.Guarantees),
		HasLeader:       s.hasLeader(),
		LeaderMayChange: !hasFixedLeader && (s.hasLeader() || followsLeader),
		HasFaults:       len(s.Plan.Faults) > 0,
	}
}

func (g *generatedLoad) openReplicaReaders(ctx context.Context) (err error) {
	if g.s.replicaReads != nil {
		g.s.readableReplicas, err = g.OpenReplicaReaders(ctx, g.s.loadSpec())
	}
	return testbed.WrapStepError("read each replica", err)
}

// compareReplicas reads each replica once more. Unless the nodes are ready and have caught up (settled), it neither
// waits for them nor compares their data.
func (g *generatedLoad) compareReplicas(ctx context.Context, settled bool) error {
	s := g.s
	if s.replicaReads == nil || ctx.Err() != nil {
		return nil
	}

	want := workload.ReplicaComparison{Patience: s.servingTimeout() + s.positions.MaxExtraTime()}
	if settled {
		want.MustServe = s.checklist.NodesOf(run.CheckReplicaReads)
	}
	if hasStateHashes := s.checklist.NodesOf(run.CheckStateHash) != nil; settled && !hasStateHashes {
		want.Logs = s.caughtUpLogs
		want.WithoutPosition = s.replicasWithoutPosition()
	}

	defer cluster.StartWait(s.events.Emit, "the replicas to return the same data").End()
	report, err := g.CompareReplicas(ctx, s.loadSpec(), want)
	if err != nil {
		return fmt.Errorf("read each replica: %w", err)
	}
	report.MayBeForwarded = !s.replicasReadOwnCopies()
	s.events.Emit(run.Event{Type: run.ReplicasRead, Data: run.Pack(report)})
	return nil
}

// replicasWithoutPosition returns the replicas that follow one leader, if none of them can report a position.
func (s *session) replicasWithoutPosition() (nodes []string) {
	shards := s.cluster.Watched()
	if s.Plan.Target.ReportsPositions() || len(shards) != 1 || len(s.cluster.LeadersOf(shards[0][0].Set, 0)) != 1 {
		return nil
	}

	for _, status := range shards[0] {
		if !status.Absent && !status.Replication.Exempt {
			nodes = append(nodes, status.Node)
		}
	}
	return nodes
}

// replicasReadOwnCopies reports whether each replica is known to answer a read from its own copy of the data.
func (s *session) replicasReadOwnCopies() bool {
	return !slices.ContainsFunc(s.cluster.Nodes(), func(n *cluster.Node) bool {
		store, isKnown := n.Target().(cluster.LocalReader)
		return !isKnown || !store.ReadsOwnCopy()
	})
}
