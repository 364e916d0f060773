package session

import (
	"context"
	"errors"
	"slices"
	"time"

	"brownout/faults"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

const (
	// verifyTimeout is how long the next group of faults waits for the probes to verify the previous group.
	verifyTimeout = time.Second
	// minRecoveryPhaseLength is the minimum length of the recovery phase.
	minRecoveryPhaseLength = 20 * time.Millisecond
)

// A trialRunner runs [Options.Trials] in place of the plan's timeline. A trial is a group of faults and actions that
// starts as soon as the store has recovered from the previous group.
type trialRunner struct {
	s *session
	// leadTime is the pause before each trial, in which the probes measure their baselines; see [plan.TrialLeadTime].
	leadTime time.Duration
	// the plan with the faults, actions and phases that have run so far, at their actual times
	actualPlan  plan.Plan
	phaseStarts chan time.Duration // receives the start time of each phase, and then the end time of the last phase
	steps       []*faults.Step
}

func newTrialRunner(s *session) *trialRunner {
	p := &trialRunner{s: s, actualPlan: *s.Plan, phaseStarts: make(chan time.Duration, len(s.Plan.Phases)+1)}
	p.actualPlan.Faults = []plan.Fault{}
	p.actualPlan.Actions = nil
	p.actualPlan.Phases = nil
	if !s.Trials.Hurry {
		p.leadTime = plan.TrialLeadTime
	}
	return p
}

// run runs the trials, ends the load, and stores the plan with its actual times.
func (r *trialRunner) run(ctx context.Context) error {
	s := r.s
	injecting, stop := context.WithCancel(ctx)
	err := r.runTrials(injecting)
	end := s.clock.Now() + max(r.leadTime, minRecoveryPhaseLength)
	for len(r.actualPlan.Phases) < len(s.Plan.Phases) {
		r.startNextPhase(s.clock.Now())
	}
	r.startNextPhase(end)
	if err == nil {
		_ = s.load.EndAt(ctx, end) // if the load has already ended, runLoad reports why
	}
	stop()
	for _, step := range r.steps {
		if failed := step.Err(); !isStoreError(failed) { // the verdict reports a node that did not recover
			err = errors.Join(err, failed)
		}
	}
	return errors.Join(err, run.WriteFileDurably(s.path(run.PlanFile), plan.Encode(&r.actualPlan)))
}

// startNextPhase ends the current phase and starts the next one, if there is one.
func (r *trialRunner) startNextPhase(at time.Duration) {
	n := len(r.actualPlan.Phases)
	if n > 0 {
		last := &r.actualPlan.Phases[n-1]
		at = max(at, last.Start+1)
		last.End = at
	}
	if n < len(r.s.Plan.Phases) {
		r.actualPlan.Phases = append(r.actualPlan.Phases, plan.Phase{Name: r.s.Plan.Phases[n].Name, Start: at})
	}
	r.phaseStarts <- at
}

// awaitPhase waits for the next phase to start, and returns its start time.
func (r *trialRunner) awaitPhase(ctx context.Context) (start time.Duration) {
	select {
	case start = <-r.phaseStarts:
		r.sleepUntil(ctx, start)
	case <-ctx.Done():
	}
	return start
}

func (r *trialRunner) sleepUntil(ctx context.Context, t time.Duration) bool {
	return r.s.timeline.Wait(ctx, func() time.Duration { return t })
}

// runTrials starts each trial once the store has recovered from the previous one. It returns an error if the store does
// not recover or its replicas differ.
func (r *trialRunner) runTrials(ctx context.Context) error {
	s := r.s
	r.startNextPhase(0)
	first := s.Trials.Starts[0]
	r.sleepUntil(ctx, 0)
	// The trials may take longer than planned, so remove the load's end time. The load accepts that only once it is
	// running.
	starting, started := context.WithTimeout(ctx, sandboxReplyTimeout)
	s.pollUntil(starting, healthPollInterval, func() bool { return s.load.EndAt(ctx, clock.Never) == nil })
	started()
	r.sleepUntil(ctx, first-r.leadTime)
	// An application's nodes stay ready while its requests fail. If it serves a series of requests before the first
	// trial, it must therefore do so after each trial.
	needsStreak := false
	if first > 0 { // wait for writes, so that a crash has data to lose
		isServing := s.awaitServingSince(ctx, s.clock.Now())
		needsStreak = isServing && s.Plan.Load.Kind == plan.HTTPKind && !s.Trials.MeasureLatency()
		r.startNextPhase(s.clock.Now() + r.leadTime)
	}
	for i := range s.Trials.Starts {
		if ctx.Err() != nil || !s.Trials.Begin(i) {
			continue
		}
		earliestEnd := s.clock.Now() + r.leadTime + s.Trials.MinLength
		steps := r.startTrial(ctx, i)
		for _, step := range steps {
			<-step.Ended
		}
		if s.Trials.MeasureLatency() {
			r.sleepUntil(ctx, earliestEnd)
			s.awaitEmptyBacklog(ctx)
		}
		if err := s.checkRecovery(ctx, needsStreak); err != nil {
			return err
		}
		verifying, cancel := context.WithTimeout(ctx, verifyTimeout)
		for _, step := range steps {
			select {
			case <-step.Verified:
			case <-verifying.Done():
			}
		}
		cancel()
	}
	return nil
}

// startTrial starts the steps of a trial in order, and returns once the last step has started. A step is a set of
// faults and actions that keep their timing relative to each other.
func (r *trialRunner) startTrial(ctx context.Context, trial int) (started []*faults.Step) {
	s := r.s
	s.markLogsNow()
	for i, step := range s.Trials.Steps(s.Plan, trial) {
		if i > 0 {
			<-started[i-1].Triggered
			if !started[i-1].Fired {
				break
			}
		}
		step = step.At(s.clock.Now() + r.leadTime)
		if i == 0 {
			s.events.Emit(run.Event{Type: run.TrialStarted, Data: run.Pack(run.TrialData{
				Trial: trial, Start: int64(step.Start),
			})})
		}
		r.actualPlan.Faults = append(r.actualPlan.Faults, step.Faults...)
		r.actualPlan.Actions = append(r.actualPlan.Actions, step.Actions...)
		started = append(started, s.faultInjector.StartStep(ctx, s.Trials, step, s.awaitServing))
	}
	r.steps = slices.Concat(r.steps, started)
	return started
}
