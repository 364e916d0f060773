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

// holdWhenAsked has the phase that is on last until it is asked again, with the faults that
// were to end with it, until ctx ends.
func (s *session) holdWhenAsked(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.HoldPhase:
		}
		phase, end, err := s.holdPhase(ctx)
		if err != nil {
			s.note("cannot hold the phase: %v", err)
			continue
		}
		select {
		case <-ctx.Done():
		case <-s.HoldPhase:
		}
		if err := s.releasePhase(ctx, phase, end); err != nil {
			return err
		}
	}
}

// holdPhase puts off the end of the phase that is on, and all that comes after it. It
// returns the phase's name, and when it was to end.
func (s *session) holdPhase(ctx context.Context) (name string, end time.Duration, err error) {
	now := s.line.Now()
	i := slices.IndexFunc(s.Plan.Phases, func(p plan.Phase) bool { return p.Start <= now && now < p.End })
	switch {
	case i < 0:
		return "", 0, errors.New("no phase is running")
	case s.Pair != nil:
		return "", 0, errors.New("this run alternates with another in a comparison")
	case len(s.Plan.Load.Thin) > 0:
		return "", 0, errors.New("the scenario has a fix that changes the load at a set time")
	}
	if err := s.load.EndAt(ctx, clock.Never); err != nil {
		return "", 0, err
	}
	phase := s.Plan.Phases[i]
	end = s.line.At(phase.End)
	s.line.Hold(phase.End)
	s.events.Emit(run.Event{Type: run.PhaseHeld, Phase: phase.Name})
	return phase.Name, end, nil
}

// releasePhase lets the plan go on, and writes it as it is now: whoever reads the run finds
// each phase and fault where it was.
func (s *session) releasePhase(ctx context.Context, name string, end time.Duration) error {
	longer := s.line.Release()
	s.lasted = s.lasted.PutOff(end, longer)
	if err := testbed.WriteFile(s.path(run.PlanFile), plan.Encode(s.lasted)); err != nil {
		return err
	}
	e := run.Event{Type: run.PhaseReleased, Phase: name, Text: "the phase ends as planned"}
	if longer > 0 {
		e.Text = "the phase lasted " + quantity.Time(int64(longer)) + " longer than planned"
	}
	s.events.Emit(e)
	if ctx.Err() != nil {
		return nil // the load ends with it
	}
	return testbed.Wrap("load", s.load.EndAt(ctx, s.line.At(s.Plan.Phases[len(s.Plan.Phases)-1].End)))
}
