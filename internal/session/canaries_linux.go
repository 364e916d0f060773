package session

import (
	"context"

	"brownout/cluster"
	"brownout/internal/run"
	"brownout/internal/testbed"
)

// removeCanaries leaves the store with only the user's data, if check commands are about to inspect it.
func (s *session) removeCanaries(ctx context.Context) error {
	g, isGenerated := s.load.(*generatedLoad)
	if !isGenerated || !g.wroteCanaries || len(s.Plan.Checks) == 0 {
		return nil
	}
	defer cluster.StartWait(s.events.Emit, "the removal of the canaries").End()

	left, err := g.RemoveCanaries(ctx, s.loadSpec(), s.checklist.NodesOf(run.CheckReplicaReads), s.servingTimeout())
	if left > 0 {
		s.emitNoteOfKind(run.SpoiledCheckNote, "%d canary keys could not be deleted, so the check commands saw "+
			"them; set workload.canaries: false", left)
	}
	return testbed.WrapStepError("remove the canaries", err)
}
