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
	if entry, _ := testbed.Entry(s.cluster, s.Plan.Load.Endpoints); slices.Equal(entry, s.cluster.Nodes()) {
		s.clients.AnswerRoles(testbed.LeaderOf(s.cluster))
	}
	if s.clientPrograms = s.spec().Target == program.Lines; s.clientPrograms {
		go s.sendRoles()
	}
	return nil
}

// sendRoles tells the load generator of each change of a role, until the generator exits.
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
