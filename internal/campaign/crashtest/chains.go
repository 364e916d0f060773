package crashtest

import (
	"cmp"
	"slices"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

// Most kinds of file operation occur while a node starts. To test one of them alone, a run needs a crash that causes
// the start, the crash under test, and a complete recovery. A chain shares the first and the last of these: the crash
// of each point causes the start that the next point interrupts, and the store recovers completely only after the last.
//
//	alone:    crash → A → recovery, crash → B → recovery, crash → C → recovery
//	chained:  crash → A → B → C → recovery

// maxChainLength limits the number of crash points among which a reproduction must look for the cause of a failure.
const maxChainLength = 8

// isChainable reports whether the next attempt at a crash point may be part of a chain. Only a first attempt may, since
// the start after an interrupted start can differ from the recorded one.
func (p crashPoint) isChainable() bool {
	k := p.kind
	return !occursWhileServing(k) && !k.NonReplica && !p.singleNode && p.attemptCounts().attempts() == 0 &&
		!k.MissedInChain
}

// canShareChain reports whether two chainable crash points interrupt the same start, with faults that can follow each
// other. A power loss would discard the unsynced changes that a kill has left for the store to find. After a failed
// call, the nodes may be down, so that the probe of a crash has no baseline.
func canShareChain(a, b crashPoint) bool {
	return a.kind.Phase == b.kind.Phase && slices.Equal(a.kind.Setup, b.kind.Setup) && a.kind.Rate == b.kind.Rate &&
		(a.name == killAfter) == (b.name == killAfter) && a.isCrash() == b.isCrash()
}

// groupIntoChains divides crash points, which are in order of priority, into chains of one or more points. The chains
// are in the order of their most urgent points. Within a chain, the points are in the order in which they were
// recorded, so that each start gets a little further than the one before.
func (t *Tester) groupIntoChains(points []crashPoint) (chains [][]crashPoint) {
	var open []int // indexes of the chains that can take more points
	for _, p := range points {
		if !p.isChainable() {
			chains = append(chains, []crashPoint{p})
			continue
		}
		i := slices.IndexFunc(open, func(c int) bool {
			return len(chains[c]) < maxChainLength && canShareChain(chains[c][0], p)
		})
		if i < 0 {
			open = append(open, len(chains))
			chains = append(chains, []crashPoint{p})
			continue
		}
		chains[open[i]] = append(chains[open[i]], p)
	}
	for _, c := range open {
		slices.SortStableFunc(chains[c], func(a, b crashPoint) int {
			return cmp.Compare(slices.Index(t.Report.Kinds, a.kind), slices.Index(t.Report.Kinds, b.kind))
		})
	}
	return chains
}

// newChainSlots returns the timeline slots of a chain.
func (t *Tester) newChainSlots(chain []crashPoint) (slots []slot) {
	write := mostFrequent(t.Report.Kinds, "write")
	for i, p := range chain {
		s := p.newSlot(t.Seed, write)
		s.isChained = i > 0
		slots = append(slots, s)
	}
	return slots
}

// alone returns the slot as it is outside a chain, with its own crash to cause the start.
func (s slot) alone() slot {
	s.isChained = false
	return s
}

// armingTime returns when the trigger of a fault was armed. ok is false if it never was, because the chain broke
// earlier or the run ended.
func armingTime(fault string, events []run.Event) (at int64, ok bool) {
	for _, e := range events {
		if e.Fault == fault && (e.Type == run.TriggerFired || e.Type == run.TriggerExpired) {
			// This cannot fail, because run.ReadEvents has validated all event data.
			trigger, _ := run.Unpack[run.Trigger](e)
			return trigger.Armed, trigger.Armed > 0
		}
	}
	return 0, false
}

// chainedTo returns the slot without its own cause, and with its trigger armed once the given crash is injected. The
// times of its entries are relative to the planned time of that crash.
func (s slot) chainedTo(crash search.Fault) slot {
	s = s.withLongerWait(crash.End() - crash.At)
	s.entries, s.mainIndex = s.entries[s.mainIndex:], 0
	s.entries[0].ArmAfterPrevious = true
	begin := s.entries[0].At
	for i := range s.entries {
		s.entries[i].At -= begin
	}
	return s
}
