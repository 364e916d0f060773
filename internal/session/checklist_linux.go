package session

import (
	"context"
	"fmt"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/run"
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
	isPromised := testbed.PromisesLinearizableReplicas(s.Plan, s.manifest.Target.Guarantees)
	return &workload.ReplicaReadSpec{Route: *route, InHistory: isPromised}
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
	}

	defer cluster.StartWait(s.events.Emit, "the replicas to return the same data").End()
	report, err := g.CompareReplicas(ctx, s.loadSpec(), want)
	if err != nil {
		return fmt.Errorf("read each replica: %w", err)
	}
	s.events.Emit(run.Event{Type: run.ReplicasRead, Data: run.Pack(report)})
	return nil
}
