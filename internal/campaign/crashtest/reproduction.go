package crashtest

import (
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

// atSecondCall returns the slot with its trigger on the second matching call. ok is false unless the slot waits for the
// first call of an operation under load that is rare enough for the calls to differ.
func (s slot) atSecondCall() (_ slot, ok bool) {
	if s.kind == nil || s.kind.Phase != PhaseLoad || s.kind.Wait <= minTriggerWait || s.nthCall > 1 {
		return s, false
	}
	s = s.withLongerWait(s.entries[s.mainIndex].Wait)
	s.entries[s.mainIndex].When += ", nth: 2"
	return s, true
}

// withoutCrashPoint returns what a slot injects if its trigger expires.
func (s slot) withoutCrashPoint() slot {
	isTriggered := func(f search.Fault) bool { return f.When != "" }
	later := slices.DeleteFunc(slices.Clone(s.entries[s.mainIndex:]), isTriggered)
	return slot{entries: slices.Concat(s.entries[:s.mainIndex], later)}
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

// withObservedTiming returns timeline slot i with its final crash moved to the time at which the triggered fault ended
// in events. Otherwise an ordinary run would wait for the trigger's time limit before the crash, and the store could
// repair its files meanwhile.
func (b batch) withObservedTiming(i int, events []run.Event) slot {
	const margin = 100 * time.Millisecond
	s := b.slots[i].alone()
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

// chainUpTo returns the slots of a chain, from its first one to the one with the given index. It returns none for the
// index -1.
func (b batch) chainUpTo(last int) []slot {
	first := max(last, 0)
	for first > 0 && b.slots[first].isChained {
		first--
	}
	return b.slots[first : last+1]
}

// reproductionCandidates returns lists of slots that may reproduce a failure in the slot with index blamed, smallest
// first:
//   - the load alone
//   - the blamed slot
//   - the blamed slot at the next call, since a store may do more at every second one
//   - the blamed slot after a restart
//   - the blamed slot twice, since a second crash may expose the damage of the first
//   - each earlier slot of its chain
//   - an earlier slot that may have lost the write
//   - the blamed slot's chain, or the last two slots
//   - all slots
func (b batch) reproductionCandidates(blamed int, o search.RunResult) [][]slot {
	slots := b.slots[:blamed+1]
	n := len(slots)
	chain := b.chainUpTo(blamed)
	losing := b.slotOfNextCrash(o.LostFrom, o.Events)
	lists := [][]slot{nil}
	if n > 0 {
		last := slots[n-1].alone()
		lists = append(lists, []slot{last})
		if next, ok := last.atSecondCall(); ok {
			lists = append(lists, []slot{next})
		}
		if !last.changesMembership() && !last.wipesDisks() {
			restart := slot{entries: []search.Fault{powerLoss}}
			lists = append(lists, []slot{restart, b.withObservedTiming(blamed, o.Events)}, []slot{last, last})
		}
		lists = append(lists, eachAlone(chain[:len(chain)-1])...)
	}
	if 0 <= losing && losing < n-len(chain) {
		lists = append(lists, slots[losing:losing+1])
	}
	if tail := max(len(chain), 2); n > tail {
		lists = append(lists, slots[n-tail:])
	}
	if n > 1 {
		lists = append(lists, slots)
	}
	return lists
}

// recoveryCandidates is like [batch.reproductionCandidates], for a store that did not recover. It returns fewer lists,
// because each attempt waits for the recovery timeout: each slot of the blamed chain, and then all slots.
func (b batch) recoveryCandidates(blamed int) (lists [][]slot) {
	if blamed < 0 {
		return [][]slot{nil}
	}
	lists = eachAlone(b.chainUpTo(blamed))
	if blamed > 0 {
		lists = append(lists, b.slots[:blamed+1])
	}
	return lists
}

// eachAlone returns one list for each slot of a chain, beginning with the last slot.
func eachAlone(chain []slot) (lists [][]slot) {
	for _, s := range slices.Backward(chain) {
		lists = append(lists, []slot{s.alone()})
	}
	return lists
}
