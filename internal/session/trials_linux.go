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
	"brownout/internal/testbed"
)

const (
	// probeLeadTime is the time before each group of faults (a trial) in which the faults' probes measure their
	// baselines. It is skipped if [plan.Trials.Hurry] is set.
	probeLeadTime = 800 * time.Millisecond
	// verifyTimeout is how long the next group of faults waits for the probes to verify the previous group.
	verifyTimeout = time.Second
	// minRecoveryPhaseLength is the minimum length of the recovery phase.
	minRecoveryPhase = 20 * time.Millisecond
)

// A trialRunner runs [Options.Trials] in place of the plan's timeline. A trial is a group of faults and actions that
// starts as soon as the store has recovered from the previous group.
type trialPlayer struct {
	s        *session
	leadTime time.Duration
	// the plan with the faults, actions and phases that have run so far, at their actual times
	played plan.Plan
	phases chan time.Duration // receives the start time of each phase, and then the end time of the last phase
	steps  []*faults.Step
}

func newTrialPlayer(s *session) *trialPlayer {
	p := &trialPlayer{s: s, played: *s.Plan, phases: make(chan time.Duration, len(s.Plan.Phases)+1)}
	p.played.Faults = []plan.Fault{}
	p.played.Actions = nil
	p.played.Phases = nil
	if !s.Trials.Hurry {
		p.leadTime = probeLeadTime
	}
	return p
}

// run runs the trials, ends the load, and stores the plan with its actual times.
func (p *trialPlayer) play(ctx context.Context) error {
	s := p.s
	injecting, stop := context.WithCancel(ctx)
	err := p.playTrials(injecting)
	end := s.clock.Now() + max(p.leadTime, minRecoveryPhase)
	for len(p.played.Phases) < len(s.Plan.Phases) {
		p.nextPhase(s.clock.Now())
	}
	p.nextPhase(end)
	if err == nil {
		_ = s.load.EndAt(ctx, end) // if the load has already ended, runLoad reports why
	}
	stop()
	for _, step := range p.steps {
		if failed := step.Err(); !isStoreError(failed) { // the verdict reports a node that did not recover
			err = errors.Join(err, failed)
		}
	}
	return errors.Join(err, testbed.WriteFile(s.path(run.PlanFile), plan.Encode(&p.played)))
}

// nextPhase ends the current phase and starts the next one, if there is one.
func (p *trialPlayer) nextPhase(at time.Duration) {
	n := len(p.played.Phases)
	if n > 0 {
		last := &p.played.Phases[n-1]
		at = max(at, last.Start+1)
		last.End = at
	}
	if n < len(p.s.Plan.Phases) {
		p.played.Phases = append(p.played.Phases, plan.Phase{Name: p.s.Plan.Phases[n].Name, Start: at})
	}
	p.phases <- at
}

// awaitPhase waits for the next phase to start, and returns its start time.
func (p *trialPlayer) awaitPhase(ctx context.Context) (start time.Duration) {
	select {
	case start = <-p.phases:
		p.sleepUntil(ctx, start)
	case <-ctx.Done():
	}
	return start
}

func (p *trialPlayer) sleepUntil(ctx context.Context, t time.Duration) bool {
	return p.s.timeline.Wait(ctx, func() time.Duration { return t })
}

// runTrials starts each trial once the store has recovered from the previous one. It returns an error if the store does
// not recover or its replicas differ.
func (p *trialPlayer) playTrials(ctx context.Context) error {
	s := p.s
	p.nextPhase(0)
	first := s.Trials.Starts[0]
	p.sleepUntil(ctx, 0)
	// The trials may take longer than planned, so remove the load's end time. The load accepts that only once it is
	// running.
	starting, started := context.WithTimeout(ctx, sandboxReplyTimeout)
	s.poll(starting, healthPollInterval, func() bool { return s.load.EndAt(ctx, clock.Never) == nil })
	started()
	p.sleepUntil(ctx, first-p.leadTime)
	if first > 0 { // wait for writes, so that a crash has data to lose
		s.awaitServing(ctx)
		p.nextPhase(s.clock.Now() + p.leadTime)
	}
	for i := range s.Trials.Starts {
		if ctx.Err() != nil || !s.Trials.Begin(i) {
			continue
		}
		steps := p.startTrial(ctx, i)
		for _, step := range steps {
			<-step.Ended
		}
		if err := s.checkpoint(ctx); err != nil {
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
func (p *trialPlayer) startTrial(ctx context.Context, trial int) (started []*faults.Step) {
	s := p.s
	s.markLogsNow()
	for i, step := range s.Trials.Steps(s.Plan, trial) {
		if i > 0 {
			<-started[i-1].Triggered
			if !started[i-1].Fired {
				break
			}
		}
		step = step.At(s.clock.Now() + p.leadTime)
		if i == 0 {
			s.events.Emit(run.Event{Type: run.TrialStarted, Data: run.Pack(run.TrialData{
				Trial: trial, Start: int64(step.Start),
			})})
		}
		p.played.Faults = append(p.played.Faults, step.Faults...)
		p.played.Actions = append(p.played.Actions, step.Actions...)
		started = append(started, s.nemesis.StartStep(ctx, s.Trials, step, s.awaitServing))
	}
	p.steps = slices.Concat(p.steps, started)
	return started
}
