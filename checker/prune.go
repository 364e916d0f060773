package checker

import (
	"slices"

	"brownout/internal/history"
)

// pruneUnknownWrites drops the writes with an unknown outcome that were never observed, and bounds the return time of
// those that were. Both steps are exact: the remaining history is linearizable if and only if the original is. Without
// them, porcupine would have to try every subset of the unknown writes.
//
// The observed values are the smallest set that contains every part of a value that a completed get or cas found, and,
// if it contains the new value of an unknown cas, every part of the value that this cas expects. If a value can be
// parsed in several ways, the parts of all of them count.
//
// Dropping applies only if every rejected cas of the key returned the value that it found (see [history.Op].Blind). Let
// L be a linearization, and P the unknown writes whose value is not observed. Call the state tainted while it contains
// the value of a write in P. No completed get or cas runs on a tainted state, because the value would then be observed.
// An unknown cas that swaps a tainted state expects a value of P, so it is in P too. So only a put or a delete ends a
// taint, and neither depends on the state. Remove P from L. An unknown cas outside P that ran on a tainted state had no
// effect there, but could have one after the removal. Move it to the end of L, which its unbounded return allows, and
// where no operation observes it. Every other operation that can see the state then sees the same state as before. The
// converse is clear: an unknown write can be linearized after all other operations.
//
// Bounding applies if a value has a single writer, and a completed read found a state that must contain that value. The
// write precedes the read in every linearization, so it took effect before the read returned. The write's own return is
// no constraint. A bounded unknown cas did swap, so the same bound applies to the writes of the value that it expects.
func pruneUnknownWrites(ops []op) (kept []op, w *valueIndex, pruned, bounded int) {
	w = newValueIndex(ops)
	if !slices.ContainsFunc(ops, func(o op) bool { return o.ret == timeNever }) {
		return ops, w, 0, 0
	}
	if w.hasEmptyValue { // the empty value is part of every value, so reads do not identify their writes
		return ops, w, 0, 0
	}
	bound := observedValueDeadlines(ops, w)
	hasCASWithoutResult := slices.ContainsFunc(ops, func(o op) bool { return o.Blind })
	kept = make([]op, 0, len(ops))
	for i := range ops {
		o := ops[i]
		if o.ret == timeNever && o.Value != nil {
			at, seen := bound[*o.Value]
			switch {
			case !seen && hasCASWithoutResult:
				at = timeNever
			case !seen:
				pruned++
				continue
			}
			if _, only := w.soleWriter(*o.Value); only && at != timeNever {
				// If the read returned before the write was called, the history is illegal. The new return time keeps
				// it illegal, because the value has no other writer.
				o.ret = max(at, o.Call)
				bounded++
			}
		}
		kept = append(kept, o)
	}
	if pruned > 0 {
		w = newValueIndex(kept)
	}
	return kept, w, pruned, bounded
}

// observedValueDeadlines returns the written values that were observed. It maps each value to the earliest return time
// of a read that its write certainly precedes, or to [timeNever] if there is no such read.
func observedValueDeadlines(ops []op, w *valueIndex) map[string]int64 {
	bound := map[string]int64{}
	var worklist []string // the values whose time bound has changed, and must be propagated
	see := func(found *string, ret int64) {
		p := w.parse(found)
		if p.parseCount != 1 {
			ret = timeNever
		}
		for _, v := range p.parts {
			if old, ok := bound[v]; !ok || ret < old {
				bound[v] = ret
				worklist = append(worklist, v)
			}
		}
	}
	for i := range ops {
		if ops[i].observesState() {
			see(ops[i].Result, ops[i].Return)
		}
	}
	for len(worklist) > 0 {
		v := worklist[len(worklist)-1]
		worklist = worklist[:len(worklist)-1]
		for _, i := range w.writers[v] {
			if o := &ops[i]; o.Kind == history.CAS && o.Outcome == history.Unknown {
				at := bound[v]
				if len(w.writers[v]) > 1 {
					at = timeNever
				}
				see(o.Expect, at)
			}
		}
	}
	return bound
}
