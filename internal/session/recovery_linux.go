package session

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/workload"
)

// healTolerance is how long after the planned start of the recovery phase a fault may be healed without postponing that
// phase.
const healTolerance = 200 * time.Millisecond

// A healTracker tracks which of a plan's faults and actions have ended.
type healTracker struct {
	done      <-chan struct{} // closed when all faults and actions have ended
	closeDone context.CancelFunc

	mu      sync.Mutex
	pending map[string]bool // IDs of the faults and actions that have not ended
	lastEnd time.Duration   // the latest end time so far
}

func newHealTracker(p *plan.Plan) *healTracker {
	ctx, finish := context.WithCancel(context.Background())
	h := &healTracker{done: ctx.Done(), closeDone: finish, pending: map[string]bool{}}
	for _, f := range p.Faults {
		h.pending[f.ID] = true
	}
	for _, a := range p.Actions {
		h.pending[a.ID] = true
	}
	h.markEnded("", 0)
	return h
}

func (h *healTracker) onEvent(e run.Event) {
	switch e.Type {
	case run.FaultHealed, run.FaultFailed, run.TriggerExpired:
		h.markEnded(cmp.Or(e.Fault, e.Fix), time.Duration(e.T))
	case run.ActionEnded:
		h.markEnded(e.Fix, time.Duration(e.T))
	}
}

func (h *healTracker) markEnded(id string, at time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.pending, id)
	h.lastEnd = max(h.lastEnd, at)
	if len(h.pending) == 0 {
		h.closeDone()
	}
}

func (h *healTracker) latestEnd() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lastEnd
}

// shouldWaitForHeals reports whether a phase is the recovery phase, and all faults and actions are planned to end
// before it starts.
func shouldWaitForHeals(p *plan.Plan, phase plan.Phase) bool {
	return phase.Name == "recovery" &&
		!slices.ContainsFunc(p.Faults, func(f plan.Fault) bool { return max(f.Start, f.End) > phase.Start }) &&
		!slices.ContainsFunc(p.Actions, func(a plan.Action) bool { return a.At+a.For > phase.Start })
}

// awaitPhase waits for the start of a phase, and returns the start time on the run's clock. The recovery phase is
// postponed until the last fault has been healed, and keeps its planned length. In that case, plan.json still shows the
// planned start, and the phase's event has the actual start.
func (s *session) awaitPhase(ctx context.Context, phase plan.Phase) (time.Duration, error) {
	if s.trials != nil {
		return s.trials.awaitPhase(ctx), nil
	}
	if !s.timeline.Wait(ctx, func() time.Duration { return s.timeline.At(phase.Start) }) {
		return 0, nil
	}
	planned := s.timeline.At(phase.Start)
	// the two runs of a comparison share one timeline, so neither may postpone a phase
	if s.Pair != nil || !shouldWaitForHeals(s.Plan, phase) {
		return planned, nil
	}
	select {
	case <-s.healTracker.done:
		return planned, nil
	default:
	}
	s.holdMu.Lock()
	defer s.holdMu.Unlock()
	// Pause the timeline just after the phase's start, so that faults that end exactly at the start are still healed.
	if err := s.pauseTimeline(ctx, phase.Start+1); err != nil {
		if ctx.Err() == nil {
			s.emitNote("recovery   the load ended before the last fault had healed: %v", err)
		}
		return planned, nil
	}
	select {
	case <-s.healTracker.done:
	case <-ctx.Done():
	}
	start := s.healTracker.latestEnd()
	if start < planned+healTolerance {
		start = planned
	}
	late := s.timeline.ReleaseAt(start + 1)
	s.actualPlan = s.actualPlan.PutOff(planned, late)
	if late > 0 {
		s.emitNote("recovery   starts %s later than planned, after the last fault or action", quantity.Time(int64(late)))
	}
	// Ignore the error if a consistency violation has already stopped the load.
	err := s.load.EndAt(ctx, s.timeline.At(phase.End))
	if ctx.Err() != nil || errors.Is(err, workload.ErrNotRunning) {
		err = nil
	}
	return start, err
}
