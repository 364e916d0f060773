package session

import (
	"context"

	"brownout/internal/testbed"
)

// confirmFormation tests that the first write has reached all replicas of a user's program. A follower that has only now
// joined may pass writes on, so an inferred leader is tested again.
func (s *session) confirmFormation(ctx context.Context) error {
	entry := testbed.ResolveClientTarget(s.Plan, s.cluster)
	isSetKnown := !entry.Proxied || len(s.Plan.Target.Layout().Sets()) == 1
	if s.Plan.Target.ReplicaProgram() == nil || len(s.cluster.Nodes()) < 2 || !isSetKnown {
		return nil
	}

	written := s.cluster.Nodes()[0]
	if !entry.Proxied {
		written, _ = s.cluster.Node(entry.Endpoints[0].Node)
	}
	if err := s.formation.ConfirmContact(ctx, written.Set()); err != nil {
		return err
	}
	return s.formation.ReconfirmLeaders(ctx)
}

// awaitReplicaTraffic waits until the replicas have exchanged data. A short load may end between two heartbeats, and the
// replicas would then seem to have formed no cluster.
func (s *session) awaitReplicaTraffic(ctx context.Context, meter *testbed.TrafficMeter) {
	timeout := testbed.ReplicationTimeout
	if !s.Plan.Target.Layout().HasLeader() { // the replicas may be independent
		timeout = testbed.HeartbeatTimeout
	}

	now := s.clock.Now()
	if mayHaveActiveFault := s.steering == nil && firstChange(s.Plan, now) < now; !mayHaveActiveFault {
		meter.AwaitContact(ctx, s.Plan.Target, timeout, testbed.AnySplit)
	}
}
