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
}

// changesMembership reports whether the slot adds or removes a member. The change is permanent, so no other slot can
// follow.
func (s slot) changesMembership() bool {
	return slices.ContainsFunc(s.entries, func(f search.Fault) bool {
		return f.Kind == plan.MemberAdd || f.Kind == plan.MemberRemove
	})
}

// atSecondCall returns the slot with its trigger on the second matching call. ok is false unless the slot waits for the
// first call of an operation under load that is rare enough for the calls to differ.
func (s slot) atSecondCall() (_ slot, ok bool) {
	if s.kind == nil || s.kind.Phase != PhaseLoad || s.kind.Wait <= minTriggerWait || s.nthCall > 1 {
		return s, false
	}
	s.entries = slices.Clone(s.entries)
	main := &s.entries[s.mainIndex]
	for i := range s.entries[s.mainIndex+1:] {
		if later := &s.entries[s.mainIndex+1+i]; later.ArmAfterPrevious {
			later.Wait += main.Wait
		} else {
			later.At += main.Wait
		}
	}
	main.When += ", nth: 2"
	main.Wait *= 2
	return s, true
}

// A batch is one run that tests several crash points in sequence, each in its own slot of the timeline. After each
// slot, the run checks that the store has recovered.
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
		id, secondID := "", ""
		for i, f := range s.entries {
			f.At += at
			if !f.IsAction() {
				faults++
			}
			if i == s.mainIndex && s.kind != nil {
				id = fmt.Sprint("f", faults)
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

// withStartedSlots returns the batch with only the slots that its run has started, at their actual start times.
func (b batch) withStartedSlots(events []run.Event) batch {
	out := batch{Case: b.Case}
	for _, t := range search.StartedTrials(events) {
		out.slots = append(out.slots, b.slots[t.Trial])
		out.faultIDs = append(out.faultIDs, b.faultIDs[t.Trial])
		out.secondCrashIDs = append(out.secondCrashIDs, b.secondCrashIDs[t.Trial])
		out.slotStarts = append(out.slotStarts, time.Duration(t.Start))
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

// slotOfNextCrash returns the index of the slot that contains the first node exit after time t. It returns -1 if there
// is no such exit or t is 0.
func (b batch) slotOfNextCrash(t int64, events []run.Event) int {
	i := slices.IndexFunc(events, func(e run.Event) bool { return e.Type == run.NodeExited && e.T > t })
	if t == 0 || i < 0 {
		return -1
	}
	next, _ := slices.BinarySearch(b.slotStarts, time.Duration(events[i].T))
	return next - 1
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

// withObservedTiming returns timeline slot i with its final crash moved to the time at which the triggered fault ended
// in events. Otherwise an ordinary run would wait for the trigger's time limit before the crash, and the store could
// repair its files meanwhile.
func (b batch) withObservedTiming(i int, events []run.Event) slot {
	const margin = 100 * time.Millisecond
	s := b.slots[i]
	last := len(s.entries) - 1
	healed := slices.IndexFunc(events,
		func(e run.Event) bool { return e.Type == run.FaultHealed && e.Fault == b.faultIDs[i] })
	if healed >= 0 && last > s.mainIndex && b.secondCrashIDs[i] == "" {
		s.entries = slices.Clone(s.entries)
		s.entries[last].At = (time.Duration(events[healed].T) - b.slotStarts[i] - margin).Round(margin / 10)
		s.entries[last].For = 5 * margin
	}
	return s
}

// reproductionCandidates returns lists of slots that may reproduce a failure in the slot with index blamed, smallest
// first:
//   - the load alone
//   - the blamed slot
//   - the blamed slot at the next call, since a store may do more at every second one
//   - the blamed slot after a restart
//   - the blamed slot twice, since a second crash may expose the damage of the first
//   - an earlier slot that may have lost the write
//   - the last two slots
//   - all slots
func (b batch) reproductionCandidates(blamed int, o search.RunResult) [][]slot {
	slots := b.slots[:blamed+1]
	n := len(slots)
	losing := b.slotOfNextCrash(o.LostFrom, o.Events)
	lists := [][]slot{nil}
	if n > 0 {
		lists = append(lists, slots[n-1:])
		if next, ok := slots[n-1].atSecondCall(); ok {
			lists = append(lists, []slot{next})
		}
		if last := slots[n-1]; !last.changesMembership() && !last.wipesDisks() {
			restart := slot{entries: []search.Fault{powerLoss}}
			lists = append(lists, []slot{restart, b.withObservedTiming(blamed, o.Events)}, []slot{last, last})
		}
	}
	if 0 <= losing && losing < n-1 {
		lists = append(lists, slots[losing:losing+1])
	}
	if n > 2 {
		lists = append(lists, slots[n-2:])
	}
	if n > 1 {
		lists = append(lists, slots)
	}
	return lists
}
