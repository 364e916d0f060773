package crashtest

import (
	"fmt"
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/run"
)

const (
	// baselineTime is the duration of the load before the first fault of a run.
	baselineTime = time.Second
	// probeBaselineTime is the fault-free time that the probe of the next fault needs to measure its baseline. It
	// applies to ordinary scenario runs, such as those that reproduce a failure.
	probeBaselineTime = time.Second
)

// A slot is the part of a run's timeline that tests one crash point, or that crashes the nodes at a fixed time instead
// of at a file operation.
type slot struct {
	crashPoint                // the crash point under test; zero if the slot crashes the nodes at a fixed time
	entries    []search.Fault // faults and actions, with times relative to the slot's start
	mainIndex  int            // index in entries of the fault that the file operation triggers
	nthCall    int            // which matching call triggers that fault, counted from 1
	// isChained is set if the slot continues a chain: the previous slot's last crash replaces the entries before
	// mainIndex. See chains.go.
	isChained bool
}

// changesMembership reports whether the slot adds or removes a member. The change is permanent, so no other slot can
// follow.
func (s slot) changesMembership() bool {
	return slices.ContainsFunc(s.entries, func(f search.Fault) bool {
		return f.Kind == plan.MemberAdd || f.Kind == plan.MemberRemove
	})
}

// withLongerWait returns a copy of the slot whose trigger waits longer by extra, with the later entries postponed.
func (s slot) withLongerWait(extra time.Duration) slot {
	s.entries = slices.Clone(s.entries)
	for i := s.mainIndex; i < len(s.entries); i++ {
		if f := &s.entries[i]; f.When != "" {
			f.Wait += extra
		} else {
			f.At += extra
		}
	}
	return s
}

// A batch is one run that tests several crash points in sequence, each in its own slot of the timeline. After each
// slot or chain of slots, the run checks that the store has recovered.
type batch struct {
	search.Case
	slots      []slot
	slotStarts []time.Duration // start time of each slot, on the same clock as the run's events
	faultIDs   []string        // ID of each slot's triggered fault; "" if it has none
	// ID of each slot's second crash; "" if it has none. See [newSecondCrash].
	secondCrashIDs []string
}

// newBatch returns a batch that runs the slots in order, with the other settings of base. settle is the time that the
// store gets to recover after each crash in an ordinary scenario run.
func newBatch(base search.Case, slots []slot, settle time.Duration) batch {
	b := batch{Case: base, slots: slots}
	b.Before = baselineTime
	if len(slots) > 0 && slots[0].wipesDisks() {
		b.Before = 0
	}
	b.After = max(settle+probeBaselineTime/2, probeBaselineTime)
	at := time.Duration(0)
	faults := 0
	for _, s := range slots {
		if s.kind != nil {
			b.Rate = max(b.Rate, s.kind.Rate)
		}
		if s.isChained && len(b.Faults) > 0 {
			crash := b.Faults[len(b.Faults)-1]
			at = crash.At
			s = s.chainedTo(crash)
		}
		id, secondID := "", ""
		for i, f := range s.entries {
			f.At += at
			if !f.IsAction() {
				faults++
			}
			if i == s.mainIndex && s.kind != nil {
				id = fmt.Sprint("f", faults)
				f.CrashPoint = s.crashPoint.String()
			}
			if i > s.mainIndex && s.kind != nil && f.ArmAfterPrevious {
				secondID = fmt.Sprint("f", faults)
			}
			b.Faults = append(b.Faults, f)
		}
		b.slotStarts = append(b.slotStarts, b.Before+at)
		b.faultIDs = append(b.faultIDs, id)
		b.secondCrashIDs = append(b.secondCrashIDs, secondID)
		at += search.LatestEnd(s.entries) + b.After
	}
	return b
}

// withBaseline returns the batch with a load of duration d before its first fault.
func (b batch) withBaseline(d time.Duration) batch {
	b.slotStarts = slices.Clone(b.slotStarts)
	for i := range b.slotStarts {
		b.slotStarts[i] += d - b.Before
	}
	b.Before = d
	return b
}

// withShortBaseline returns the batch with a shorter fault-free period at its start. It suits a run that needs only a
// few writes before the first fault, and no baseline latency.
func (b batch) withShortBaseline() batch { return b.withBaseline(min(b.Before, baselineTime/10)) }

// trials returns the indexes of the slots in each trial, which is a chain or a single slot.
func (b batch) trials() (trials [][]int) {
	for i, s := range b.slots {
		if !s.isChained {
			trials = append(trials, nil)
		}
		trials[len(trials)-1] = append(trials[len(trials)-1], i)
	}
	return trials
}

// trialStarts returns the start time of each trial.
func (b batch) trialStarts() (starts []time.Duration) {
	for _, slots := range b.trials() {
		starts = append(starts, b.slotStarts[slots[0]])
	}
	return starts
}

// withStartedSlots returns the batch with only the slots that its run has started, at their actual start times.
func (b batch) withStartedSlots(events []run.Event) batch {
	out := batch{Case: b.Case}
	trials := b.trials()
	for _, t := range search.StartedTrials(events) {
		for n, i := range trials[t.Trial] {
			start, isStarted := t.Start, true
			if n > 0 {
				start, isStarted = armingTime(b.faultIDs[i], events)
			}
			if !isStarted {
				break
			}
			out.slots = append(out.slots, b.slots[i])
			out.faultIDs = append(out.faultIDs, b.faultIDs[i])
			out.secondCrashIDs = append(out.secondCrashIDs, b.secondCrashIDs[i])
			out.slotStarts = append(out.slotStarts, time.Duration(start))
		}
	}
	return out
}

// slotEnd returns the time at which a slot ended: the start of the next slot, or atEnd for the last one.
func (b batch) slotEnd(slot int) int64 {
	if slot == len(b.slots)-1 {
		return atEnd
	}
	return int64(b.slotStarts[slot+1])
}

// verifyingEvent returns the event that verifies the fault in the timeline slot with the given index. The slot's crash
// point must have passed.
func (b batch) verifyingEvent(slot int, events []run.Event) run.Event {
	verifies := func(e run.Event) bool { return e.Fault == b.faultIDs[slot] && search.IsFaultVerified(e) }
	return events[slices.IndexFunc(events, verifies)]
}

// slotResults returns the result of each timeline slot (the test of one crash point) that had begun by the time until.
// blamed is the index of the last slot that injected a fault, which a failure is attributed to. It is -1 if no slot
// injected a fault.
func (b batch) slotResults(events []run.Event, until int64) (counts []AttemptCounts, blamed int) {
	blamed = -1
	for i, id := range b.faultIDs {
		if int64(b.slotStarts[i]) > until {
			break
		}
		has := func(match func(run.Event) bool) bool {
			return id != "" && slices.ContainsFunc(events, func(e run.Event) bool { return e.Fault == id && match(e) })
		}
		var c AttemptCounts
		switch {
		case has(func(e run.Event) bool { return e.Type == run.TriggerExpired }):
			c.TriggerExpired = 1
		case has(b.slots[i].hasHitStore) && b.hasCrashedAgain(i, events):
			c.Passed = 1
		case has(func(e run.Event) bool { return e.Type == run.TriggerFired || e.Type == run.FaultFailed }):
			c.Unverified = 1
		}
		end := min(b.slotEnd(i)-1, until)
		if slices.ContainsFunc(events, func(e run.Event) bool {
			injects := e.Type == run.FaultFired || e.Type == run.TriggerFired || e.Type == run.ActionStarted
			return injects && int64(b.slotStarts[i]) <= e.T && e.T <= end
		}) {
			blamed = i
		}
		counts = append(counts, c)
	}
	return counts, blamed
}

// hasCrashedAgain reports whether the second crash of a timeline slot was injected. It returns true if the slot has no
// second crash with a trigger; see [newSecondCrash].
func (b batch) hasCrashedAgain(slot int, events []run.Event) bool {
	id := b.secondCrashIDs[slot]
	isInjected := func(e run.Event) bool { return e.Type == run.FaultFired && e.Fault == id }
	return id == "" || slices.ContainsFunc(events, isInjected)
}

// opCauses returns, for each timeline slot, its time span and the faults that caused the file operations in that span.
//
// Only some slots get [PhaseRecovery], which makes their file operations new crash points: slots without a trigger, and
// crashes of a serving node. For the other slots, the list of faults needed to repeat an operation would grow without
// bound.
func (b batch) opCauses() (out []opCause) {
	for i, s := range b.slots {
		c := opCause{from: int64(b.slotStarts[i]), to: b.slotEnd(i), setup: s.entries}
		if b.secondCrashIDs[i] != "" { // What the recovery from a torn write does depends on that write alone.
			c.setup = s.entries[:s.mainIndex+1]
		}
		if s.kind == nil || (occursWhileServing(s.kind) && s.faultVariant.isCrash() && !s.changesMembership()) {
			c.phase = PhaseRecovery
		}
		out = append(out, c)
	}
	return out
}
