package session

import (
	"context"
	"slices"
	"time"

	"brownout/internal/run"
	"brownout/internal/target/program"
	"brownout/internal/testbed"
	"brownout/internal/workload"
)

// rolesEvery is how often client programs get the roles that the cluster last observed.
const rolesEvery = 25 * time.Millisecond

// startClients starts the load generator.
func (s *session) startClients(ctx context.Context) (err error) {
	s.clients, err = workload.Start(ctx, s.Exe, s.cluster.ClientNetNS(), s.path(run.LoadLogFile), s.Short)
	if err != nil {
		return err
	}
	s.load = s.clients
	s.audit = auditSpec(s.Plan, s.manifest.Target.Guarantees, s.hasLeader())
	s.clients.OnKeys(func(p workload.KeyProgress) {
		s.note("%-10s %d of %d keys, %.0f/s", p.Phase, p.Done, p.Keys, float64(p.Done)/p.Took.Seconds())
	})
	if entry, _ := testbed.Entry(s.cluster, s.Plan.Load.Endpoints); slices.Equal(entry, s.cluster.Nodes()) {
		s.clients.AnswerRoles(testbed.LeaderOf(s.cluster))
	}
	s.clientPrograms = s.spec().Target == program.Lines
	if s.clientPrograms || s.Plan.ChangesMembers() {
		go s.sendRoles()
	}
	return nil
}

// preload writes every key if the plan requests it, and waits until the replicas have caught up.
func (s *session) preload(ctx context.Context) error {
	if !s.Plan.Load.Preload {
		return nil
	}
	s.note("preload    writing %d keys", s.Plan.Load.Keys)
	began := time.Now()
	if err := s.clients.Preload(ctx, s.spec()); err != nil {
		return err
	}
	s.note("preload    %d keys written in %v", s.Plan.Load.Keys, time.Since(began).Round(time.Millisecond))
	if s.quiesce(ctx) != nil {
		s.note("preload    some nodes have not caught up; the baseline may include their catch-up")
	}
	return context.Cause(ctx)
}

// sendRoles tells the load generator of each change of a role or of the members, until the generator exits.
func (s *session) sendRoles() {
	tick := time.NewTicker(rolesEvery)
	defer tick.Stop()
	for sent := []workload.Node(nil); ; {
		select {
		case <-s.clients.Done():
			return
		case <-tick.C:
		}
		if now := testbed.Nodes(s.cluster); !slices.Equal(now, sent) {
			s.clients.SetNodes(now)
			sent = now
		}
	}
}
