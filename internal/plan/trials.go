package plan

import (
	"cmp"
	"slices"
	"time"
)

// Search holds the limits by which a run of a hunt or a crashtest is judged. In such a run, a node may also exit after
// a disk.error.
type Search struct {
	Recover  time.Duration `json:"recover_ns"`   // a shorter time without an acknowledged write is no hang
	MaxStall time.Duration `json:"max_stall_ns"` // a longer one fails the run, even if a node was not ready
}

// Trials divides a timeline into parts that a run starts on evidence, not at their planned times: each as soon as the
// store has recovered from the one before. The run ends after the last, or after one without a recovery.
type Trials struct {
	Starts  []time.Duration // ascending plan times; a trial has the entries from its start to the next one
	Recover time.Duration   // recovery timeout after each trial

	// Hurry leaves no time for baselines of latency, and none for a trigger that has already fired.
	Hurry bool
	// Heal is how long a hurried fault waits for the nodes that it restarts.
	Heal time.Duration
	// Begin is asked before each trial, and skips it by returning false.
	Begin func(trial int) bool
}

// A TrialStep is a part of a trial whose entries keep their distances in time.
type TrialStep struct {
	Start   time.Duration
	Faults  []Fault
	Actions []Action
}

// Steps returns a trial of p. With [Trials.Hurry], a new step begins at an entry that waits for a triggered fault's end.
// A run skips that step if the trigger expires.
func (t *Trials) Steps(p *Plan, trial int) []TrialStep {
	inTrial := func(at time.Duration) bool {
		return at >= t.Starts[trial] && (trial == len(t.Starts)-1 || at < t.Starts[trial+1])
	}
	steps := []TrialStep{{Start: t.Starts[trial]}}
	triggersEnd := time.Duration(0)
	byStart := func(a, b Fault) int { return cmp.Compare(a.Start, b.Start) }
	for _, f := range slices.SortedStableFunc(slices.Values(p.Faults), byStart) {
		if !inTrial(f.Start) {
			continue
		}
		if t.Hurry && triggersEnd > 0 && f.Start >= triggersEnd {
			steps = append(steps, TrialStep{Start: f.Start})
			triggersEnd = 0
		}
		if f.When != nil {
			triggersEnd = max(triggersEnd, f.End+f.When.Within)
		}
		last := &steps[len(steps)-1]
		last.Faults = append(last.Faults, f)
	}
	for _, a := range p.Actions {
		for i := range slices.Backward(steps) {
			if inTrial(a.At) && a.At >= steps[i].Start {
				steps[i].Actions = append(steps[i].Actions, a)
				break
			}
		}
	}
	return steps
}

// At returns the step with another start.
func (s TrialStep) At(start time.Duration) TrialStep {
	moved := (&Plan{Faults: s.Faults, Actions: s.Actions}).PutOff(s.Start, start-s.Start)
	return TrialStep{start, moved.Faults, moved.Actions}
}
