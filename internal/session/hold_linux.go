package session

import (
	"context"
	"errors"
	"slices"
	"time"

	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/testbed"
)

// handleHoldRequests serves the user's requests on [Options.HoldPhase] until ctx ends. A request extends the current
// phase, and the faults that end with that phase, until the next request.
func (s *session) handleHoldRequests(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.HoldPhase:
		}
		if !s.holdMu.TryLock() {
			s.emitNote("cannot hold the phase: it is held until an action or a triggered fault has ended")
			continue
		}
		phase, end, err := s.holdPhase(ctx)
		if err != nil {
			s.holdMu.Unlock()
			s.emitNote("cannot hold the phase: %v", err)
			continue
		}
		select {
		case <-ctx.Done():
		case <-s.HoldPhase:
		}
		err = s.releasePhase(ctx, phase, end)
		s.holdMu.Unlock()
		if err != nil {
			return err
		}
	}
}

// holdPhase postpones the end of the current phase and everything after it. It returns the phase's name and its planned
// end.
func (s *session) holdPhase(ctx context.Context) (name string, end time.Duration, err error) {
	now := s.timeline.Now()
	i := slices.IndexFunc(s.Plan.Phases, func(p plan.Phase) bool { return p.Start <= now && now < p.End })
	switch {
	case i < 0:
		return "", 0, errors.New("no phase is running")
	case s.steering != nil:
		return "", 0, errors.New("the load tool steers this run")
	case s.Pair != nil:
		return "", 0, errors.New("this run alternates with another in a comparison")
	case len(s.Plan.Load.Thin) > 0:
		return "", 0, errors.New("the scenario has a fix that changes the load at a set time")
	case slices.ContainsFunc(s.Plan.Load.Entries, func(e plan.LoadEntry) bool { return e.End >= s.Plan.Phases[i].End }):
		return "", 0, errors.New("timeline.load changes the load at set times; hold a phase after its last entry")
	}
	phase := s.Plan.Phases[i]
	end = s.timeline.At(phase.End)
	if err := s.pauseTimeline(ctx, phase.End); err != nil {
		return "", 0, err
	}
	s.events.Emit(run.Event{Type: run.PhaseHeld, Phase: phase.Name})
	return phase.Name, end, nil
}

// releasePhase ends the extension of a phase that holdPhase began, and records how much longer the phase lasted.
func (s *session) releasePhase(ctx context.Context, name string, end time.Duration) error {
	longer, err := s.resumeTimeline(ctx, end)
	e := run.Event{Type: run.PhaseReleased, Phase: name, Text: "the phase ends as planned"}
	if longer > 0 {
		e.Text = "the phase lasted " + quantity.Time(int64(longer)) + " longer than planned"
	}
	s.events.Emit(e)
	return err
}

// pauseTimeline stops the plan's timeline at the planned time from, and keeps the load running.
func (s *session) pauseTimeline(ctx context.Context, from time.Duration) error {
	err := s.load.EndAt(ctx, clock.Never)
	if err == nil {
		s.timeline.Hold(from)
	}
	return err
}

// resumeTimeline continues a timeline that was paused at the clock time end, and returns the delay. It rewrites the
// plan file, so that the file has the actual time of each phase and fault.
func (s *session) resumeTimeline(ctx context.Context, end time.Duration) (time.Duration, error) {
	delay := s.timeline.Release()
	s.actualPlan = s.actualPlan.PutOff(end, delay)
	if err := run.WriteFileDurably(s.path(run.PlanFile), plan.Encode(s.actualPlan)); err != nil || ctx.Err() != nil {
		return delay, err // if ctx has ended, the load is ending too and needs no new end time
	}
	return delay, testbed.WrapStepError("load",
		s.load.EndAt(ctx, s.timeline.At(s.Plan.Phases[len(s.Plan.Phases)-1].End)))
}
