package plan

import (
	"cmp"
	"slices"
	"time"
)

// Search holds the time limits by which a run of `brownout hunt` or `brownout crashtest` is judged. Such a run also
// allows a node to exit after a disk.error fault.
type Search struct {
	// Recover is the recovery timeout. A shorter period without an acknowledged write does not count as a hang.
	Recover time.Duration `json:"recover_ns"`
	// MaxStall is the longest allowed period without an acknowledged write. A longer period fails the run, even if a
	// node was not ready.
	MaxStall time.Duration `json:"max_stall_ns"`
	// WithoutFollower replaces Recover while only one follower is away. It is 0 in older runs, which allow any stall
	// then.
	WithoutFollower time.Duration `json:"without_follower_ns,omitempty"`
}

// MinHang returns the length from which a period without progress is a hang.
func (s Search) MinHang(isFollowerAway bool) time.Duration {
	if isFollowerAway {
		return s.WithoutFollower
	}
	return s.Recover
}

// Trials divides a timeline into parts, called trials. A run starts each trial as soon as the store has recovered from
// the previous trial, instead of at its planned time. The run ends after the last trial, or after a trial from which
// the store does not recover.
type Trials struct {
	// Starts holds the planned start time of each trial, in ascending order. A trial consists of the timeline entries
	// from its start to the next trial's start.
	Starts  []time.Duration
	Recover time.Duration // recovery timeout after each trial

	// Hurry makes the run skip two waits: the time for measuring baseline latencies, and the rest of a trigger's
	// timeout once the trigger has fired.
	Hurry bool
	// Heal is the timeout for the nodes that a fault restarts to become ready. It applies only if Hurry is set.
	Heal time.Duration
	// Begin is called before each trial. If it returns false, the trial is skipped.
	Begin func(trial int) bool

	// MinLength is the part of each trial in which latency is measured; see [Trials.MeasureLatency]. The store's
	// recovery is not checked before it has passed.
	MinLength time.Duration
}

// TrialLeadTime is the fault-free time before each trial, in which the faults' probes measure their baselines. It is
// skipped if [Trials.Hurry] is set.
const TrialLeadTime = 800 * time.Millisecond

// MeasureLatency reports whether the trials are latency measurements. Their cluster is then set up as in an ordinary
// run, and the store has recovered only once the clients' backlog has drained.
func (t *Trials) MeasureLatency() bool { return t.MinLength > 0 }

// A TrialStep is a group of faults and actions in a trial. A run may shift the group in time, but keeps the timing
// within it.
type TrialStep struct {
	Start   time.Duration
	Faults  []Fault
	Actions []Action
}

// Steps splits the given trial of p into steps. Without [Trials.Hurry] there is only one step. With it, a new step
// begins at each entry that is planned after a triggered fault must have ended. A run skips that step if the trigger
// never fires.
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

// At returns a copy of the step whose times are shifted so that it begins at start.
func (s TrialStep) At(start time.Duration) TrialStep {
	moved := (&Plan{Faults: s.Faults, Actions: s.Actions}).PutOff(s.Start, start-s.Start)
	return TrialStep{start, moved.Faults, moved.Actions}
}
