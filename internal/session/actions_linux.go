package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"brownout/faults"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	systems "brownout/internal/target"
	"brownout/internal/testbed"
)

// phaseHoldLeadTime is how long before its planned end a phase is extended to wait for an operator action. The load
// generator must be notified before the phase ends.
const phaseHoldLeadTime = 100 * time.Millisecond

// prepareActions adds to the cluster's configuration the spare nodes and the programs that the plan's operator actions
// and mitigations (fixes) need.
func (s *session) prepareActions() error {
	if s.Plan.Load.IsSteered() {
		return testbed.AllowAnyStep(&s.config, s.Plan)
	}

	systems.AddSpares(s.config.Groups, s.Plan)
	all := s.Plan.Operations()
	slices.SortStableFunc(all, func(a, b plan.Fix) int { return cmp.Compare(a.At, b.At) })
	var errs []error
	for _, f := range all {
		if f.ID != plan.EntryID(f.ID) { // only the first occurrence of a repeated action needs preparation
			continue
		}
		if err := systems.PrepareAction(s.config.Groups, s.Plan, f); err != nil {
			errs = append(errs, &faults.Refusal{Fault: f.ID, Err: fmt.Errorf("%s: %w", f.Kind, err)})
		}
	}
	return errors.Join(errs...)
}

// runActions runs the plan's operator actions. It extends the phase in which the last action is planned to end, until
// all actions and all event-triggered faults have ended.
func (s *session) runActions(ctx context.Context) error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.faultInjector.PlayActions(ctx, s.Plan.Actions, nil)
		s.faultInjector.AwaitTriggers(ctx)
	}()
	defer func() { <-done }()
	end, ok := extensiblePhase(s.Plan)
	if !ok || s.Pair != nil {
		return nil
	}
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	go func() { <-done; stop() }()
	if !s.timeline.Wait(waiting, func() time.Duration { return s.timeline.At(end.End) - phaseHoldLeadTime }) {
		return nil
	}
	s.holdMu.Lock()
	defer s.holdMu.Unlock()
	due := s.timeline.At(end.End)
	waiter := "actions"
	if s.Plan.HasTriggers() {
		waiter = "triggers"
	}
	if err := s.pauseTimeline(ctx, end.End); err != nil {
		s.emitNote("%-10s the %s phase ends before its last entry: %v", waiter, end.Name, err)
		return nil
	}
	<-done
	longer, err := s.resumeTimeline(ctx, due)
	if longer > 0 {
		s.emitNote("%-10s extended the %s phase by %s", waiter, end.Name, quantity.Time(int64(longer)))
	}
	return err
}

// extensiblePhase returns the phase to extend while operator actions are still running. That is normally the phase
// before the recovery. If extending that phase would also extend a fault or a scheduled change of the load, it is the
// recovery phase instead.
func extensiblePhase(p *plan.Plan) (plan.Phase, bool) {
	for _, phase := range p.Phases {
		later := func(t time.Duration) bool { return t >= phase.End }
		if (len(p.Actions) > 0 || p.HasTriggers()) &&
			!slices.ContainsFunc(p.Actions, func(a plan.Action) bool { return a.At+a.For > phase.End }) &&
			!slices.ContainsFunc(p.Faults, func(f plan.Fault) bool { return later(f.End) }) &&
			!slices.ContainsFunc(p.Load.Entries, func(e plan.LoadEntry) bool { return later(e.End) }) &&
			!slices.ContainsFunc(p.Load.Thin, func(t plan.Thin) bool { return later(t.At) }) {
			return phase, true
		}
	}
	return plan.Phase{}, false
}
