package checker

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"brownout/internal/history"
)

// A Crash is an event at which a store could lose writes: the exit of a node, or a failover. It happened between From
// and To, on the history's clock.
type Crash struct{ From, To int64 }

// SetCrashes sets the crashes that [DurabilityResult.Survived] refers to. They must be sorted by time.
func (s *Survey) SetCrashes(crashes []Crash) { s.durability.crashes = crashes }

// AllowStaleReads declares that only the reads of the phases "audit" (after a crash or a failover) and "final" must be
// up to date. [KeyValue] then reports no conflict that a stale read explains. A write with an unknown outcome may then
// be lost even if a read returned it.
func (s *Survey) AllowStaleReads() { s.durability.staleReadsAllowed = true }

// isDurabilityRead reports whether o is a completed read that checks for lost writes, either at the end of the run (a
// final read) or after a crash or a failover (an audit read).
func (o *op) isDurabilityRead() bool {
	return (o.Phase == finalPhase || o.Phase == history.Audit) && o.observesState()
}

// A writeCounter counts a key's acknowledged writes, its durability reads (see [op.isDurabilityRead]), and the writes
// that those reads returned. Operations must be added in call order, or else it counts too few writes as read back.
type writeCounter struct {
	crashes []Crash

	key                    string
	numAcked, numPreloaded int
	auditReads, finalReads int
	// numReadBack counts the acknowledged writes that a durability read returned. numSurvivedCrash counts the writes of
	// any outcome that were sent before a crash and returned by such a read after it.
	numReadBack, numSurvivedCrash int

	live           []liveWrite // the recent writes, including every acknowledged write that is not certainly overwritten
	pruneThreshold int         // overwritten writes are removed when live grows beyond this length
}

// A liveWrite is a write whose value a later read may still return.
type liveWrite struct {
	value                      string // the written value; "" for a delete without a tombstone
	call, ret                  int64
	isAppend, outcomeUnknown   bool
	wasReadBack, survivedCrash bool
}

func (c *writeCounter) add(o *op) {
	c.key = o.Key
	if o.isDurabilityRead() {
		c.addRead(o)
	}
	if !o.mayWrite() {
		return
	}
	if o.completed() {
		c.numAcked++
		if o.Phase == history.Preload {
			c.numPreloaded++
		}
	}
	if len(c.live) > c.pruneThreshold {
		c.dropOverwritten(o.Call)
	}
	w := liveWrite{call: o.Call, ret: o.Return, isAppend: o.Kind == history.Append, outcomeUnknown: !o.completed()}
	if o.Value != nil {
		w.value = *o.Value
	}
	c.live = append(c.live, w)
}

// dropOverwritten removes the writes that were certainly overwritten before the time now.
func (c *writeCounter) dropOverwritten(now int64) {
	last := int64(math.MinInt64)
	for _, w := range c.live {
		if !w.isAppend && !w.outcomeUnknown && w.ret < now {
			last = max(last, w.call)
		}
	}
	c.live = slices.DeleteFunc(c.live, func(w liveWrite) bool { return w.ret < last })
	c.pruneThreshold = 2 * len(c.live)
}

// addRead counts a read of the phase "audit" or "final", and the writes that it returned.
func (c *writeCounter) addRead(r *op) {
	if r.Phase == finalPhase {
		c.finalReads++
	} else {
		c.auditReads++
	}
	c.dropOverwritten(r.Call)
	var value string
	if r.Result != nil {
		value = *r.Result
	}
	parts := map[string]bool{value: true} // the parts of "v1+a2" are the whole value, "v1" and "+a2"
	for rest := value; rest != ""; {
		last := lastValuePart(&rest)
		parts[last] = true
		rest = rest[:len(rest)-len(last)]
	}
	before, _ := slices.BinarySearchFunc(c.crashes, r.Return, func(x Crash, t int64) int {
		return cmp.Compare(x.From, t)
	})
	for i := range c.live {
		w := &c.live[i]
		// The appended elements in histories from other tools do not start with "+".
		unmarked := w.isAppend && !strings.HasPrefix(w.value, "+")
		if (w.outcomeUnknown && w.value == "") || (!w.outcomeUnknown && w.ret >= r.Call) {
			continue
		}
		if !parts[w.value] && !(unmarked && strings.Contains(value, w.value)) {
			continue
		}
		if !w.wasReadBack && !w.outcomeUnknown {
			w.wasReadBack = true
			c.numReadBack++
		}
		if !w.survivedCrash && before > 0 && w.call <= c.crashes[before-1].To {
			w.survivedCrash = true
			c.numSurvivedCrash++
		}
	}
}

func (d *durabilityCheck) countWrites(ops []op) writeCounter {
	byCall := func(a, b op) int { return cmp.Compare(a.Call, b.Call) }
	if !slices.IsSortedFunc(ops, byCall) {
		ops = slices.SortedStableFunc(slices.Values(ops), byCall)
	}
	c := writeCounter{crashes: d.crashes}
	for i := range ops {
		c.add(&ops[i])
	}
	return c
}
