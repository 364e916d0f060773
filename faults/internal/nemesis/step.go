package nemesis

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
)

// A Step is a group of faults and actions that was started separately from the rest of the timeline; see
// [Nemesis.StartStep].
type Step struct {
	Triggered <-chan struct{} // closed when the last fault with a trigger is healed or has expired
	Ended     <-chan struct{} // closed when all faults are healed and all actions have ended
	Verified  <-chan struct{} // closed when the heals are verified too
	Fired     bool            // whether the last fault with a trigger was injected; valid after Triggered

	err error
}

// Err waits until the step's heals are verified, and returns the errors of the heals that failed.
func (s *Step) Err() error {
	<-s.Verified
	return s.err
}

// StartStep starts a subset of the prepared faults and actions, whose times the caller may have changed.
//
// If trials.Hurry is set, the step runs in fast mode; see [fault.FastModeSettings]. Meters then end their baselines as
// soon as they have enough samples, and a store maintenance action is abandoned once the step's faults have ended.
func (n *Nemesis) StartStep(
	ctx context.Context, trials *plan.Trials, entries plan.TrialStep, awaitServing func(context.Context),
) *Step {
	fs := entries.Faults
	if trials.Hurry {
		ctx = fault.WithFastMode(ctx, fault.FastModeSettings{HealWithin: trials.Heal, AwaitServing: awaitServing})
	}
	runs := n.startFaults(ctx, fs)
	triggered, ended, verified := make(chan struct{}), make(chan struct{}), make(chan struct{})
	step := &Step{Triggered: triggered, Ended: ended, Verified: verified}
	maintenance, abandon := context.WithCancelCause(ctx)
	player := actionPlayer{
		n: n,
		contextFor: func(a plan.Action) context.Context {
			if strings.HasPrefix(a.Kind, "store.") {
				return maintenance
			}
			return ctx
		},
		awaitFaultTriggers: func(due time.Duration) {
			for i, l := range runs {
				if l.progress != nil && fs[i].Start <= due {
					<-l.progress.armed.Done()
				}
			}
		},
	}
	var acting sync.WaitGroup
	acting.Go(func() { player.play(entries.Actions) })
	go func() {
		defer abandon(nil)
		for _, l := range slices.Backward(runs) {
			if l.progress != nil {
				<-l.activeCtx.Done()
				step.Fired = l.injected.Load()
				break
			}
		}
		close(triggered)
		for _, l := range runs {
			<-l.activeCtx.Done()
		}
		if trials.Hurry && len(runs) > 0 {
			abandon(errors.New("the trial has ended"))
		}
		acting.Wait()
		close(ended)
		step.err = n.waitForFaults(runs)
		close(verified)
	}()
	return step
}

// awaitDependentTriggers waits until the triggered faults that have r as their prerequisite have taken their baselines
// and are armed. It waits only in fast mode (see [fault.FastModeSettings]), in which the plan leaves no time for these
// baselines.
func (r *faultRun) awaitDependentTriggers(ctx context.Context) {
	if !fault.IsFastMode(ctx) {
		return
	}
	for _, g := range r.dependentTriggers {
		select {
		case <-g.armed.Done():
		case <-ctx.Done():
		}
	}
}
