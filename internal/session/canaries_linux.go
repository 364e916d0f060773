package session

import (
	"context"

	"brownout/cluster"
	"brownout/internal/run"
	"brownout/internal/testbed"
)

// loadWithCanaries returns nil unless the load has written canaries.
func (s *session) loadWithCanaries() *generatedLoad {
	if g, isGenerated := s.load.(*generatedLoad); isGenerated && g.wroteCanaries {
		return g
	}
	return nil
}

// removeCanaries leaves the store with only the user's data, if check commands are about to inspect it.
func (s *session) removeCanaries(ctx context.Context) error {
	g := s.loadWithCanaries()
	if g == nil || len(s.Plan.Checks) == 0 {
		return nil
	}
	defer cluster.StartWait(s.events.Emit, "the removal of the canaries").End()

	left, err := g.RemoveCanaries(ctx, s.loadSpec(), s.checklist.NodesOf(run.CheckReplicaReads), s.servingTimeout())
	if left > 0 {
		s.emitWarning("%d canary keys could not be deleted, so the check commands saw them; "+
			"set workload.canaries: false", left)
	}
	return testbed.WrapStepError("remove the canaries", err)
}

// explainMissingCanaries records whether the store drops unused keys, if a canary was missing. That test writes to the
// store, so it follows the check commands.
func (s *session) explainMissingCanaries(ctx context.Context) error {
	g := s.loadWithCanaries()
	if g == nil || ctx.Err() != nil {
		return nil
	}
	defer cluster.StartWait(s.events.Emit, "the test whether missing canaries have expired").End()

	drops, err := g.ExplainMissingCanaries(ctx, s.loadSpec(), s.clock.Now())
	if drops.Canaries > 0 {
		s.events.Emit(run.Event{Type: run.KeysDropped, Data: run.Pack(drops)})
	}
	return testbed.WrapStepError("explain the missing canaries", err)
}
