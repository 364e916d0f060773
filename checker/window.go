package checker

import (
	"context"
	"math"
	"slices"
	"strings"

	"brownout/internal/history"
)

// This file decides a long key with unique values exactly, by running the block engine (blocks.go) on a sliding window.
//
// The window's horizon is a lower bound on the call times of all operations after the window. A read that returned at
// the horizon or later may have found a write that is not loaded yet, so it is held back. A swap that is held back
// counts as having an unknown outcome in the meantime. If the key is linearizable, so is the window.
//
// The anchor is the last-called acknowledged put, delete or swap among those that returned before every held or later
// operation was called. A version that existed before the anchor was called is overwritten by then, and a later read of
// it is a violation. So such a version can leave the window if all its operations were called before the anchor: a
// later read of it finds a value without a write, which is a violation as well. A block that had to precede it also
// existed before the anchor, and the anchor stays in the window.
//
// A chain of swaps may last for the whole history. The front of such a chain is removed up to some swap, which is
// converted to a put and keeps the chain's earliest return. Writes with an unknown outcome stay until they are
// observed, since they may take effect at any time. They are the only part of the window that grows.

// A slidingWindow holds those operations of a long key that may still affect its verdict.
type slidingWindow struct {
	minStepOps int // the minimum number of operations that are added between two checks of the window
	// backToBack holds the clients that called an operation at the instant at which their previous operation returned.
	backToBack backToBackClients

	ops []history.Op
	// chainMinReturn maps the ID of a cas that was converted to a put to the earliest return in its chain of versions,
	// whose start has left the window.
	chainMinReturn map[int64]int64
	// lastRemovalTime is the call time of the write that last caused versions to be removed from the window. All
	// removed versions had been written by that time.
	lastRemovalTime int64
	// horizon is a lower bound on the call times of the operations that are not loaded yet.
	horizon int64
	writes  writeCounter
}

// slide decides a key by moving the window over its operations. At a violation, it loads one more batch of operations
// and returns Illegal, without building a conflict. Unknown means that a [blockEngine] cannot decide the key, or that
// ctx has ended.
func (w *slidingWindow) slide(ctx context.Context, p *history.Part) keyResult {
	a := keyResult{verdict: OK, withoutSearch: true, uniqueValues: true, numSegments: 1}
	w.chainMinReturn = map[int64]int64{}
	w.ops = make([]history.Op, 0, w.minStepOps+w.minStepOps/4)
	full := w.minStepOps
	for o, horizon := range p.Ops() {
		if o.Outcome == history.OK || (o.Outcome == history.Unknown && o.Kind != history.Get) {
			w.ops = append(w.ops, *o)
			w.writes.add(&op{Op: o})
			a.longestSegmentOps++
		}
		w.horizon = horizon
		if len(w.ops) < full && horizon != timeNever {
			continue
		}
		if a.verdict == Illegal {
			break
		}
		k, minPendingCall := w.decidableOps()
		for i := range k.ops {
			if o := &k.ops[i]; isRelaxedSwap(o.Op) {
				o.ret = w.chainMinReturn[o.ID]
			}
		}
		e := &blockEngine{ops: k.ops}
		r := e.decide(k, false)
		if all := findBackToBackRuns(k, w.backToBack); r.verdict == OK && all != nil {
			if linearizable, _ := decideWithClientOrder(k, all); !linearizable {
				r.verdict = Illegal
			}
		}
		a.verdict = r.verdict
		switch {
		case a.verdict == Unknown || ctx.Err() != nil:
			return keyResult{verdict: Unknown}
		case a.verdict == Illegal:
		case horizon == timeNever:
			a.prunedWrites = r.droppedUnknownWrites
			a.boundedWrites += r.appliedUnknownWrites
		default:
			a.boundedWrites += w.advance(e, minPendingCall)
		}
		full = len(w.ops) + max(w.minStepOps, len(w.ops)/2)
	}
	return a
}

// decidableOps returns the window's operations, except for reads that may have found a write that is not loaded yet.
// minPendingCall is a lower bound on the call times of those reads and of the operations that are not loaded yet.
func (w *slidingWindow) decidableOps() (k *keyHistory, minPendingCall int64) {
	k = &keyHistory{ops: make([]op, 0, len(w.ops))}
	minPendingCall = w.horizon
	for i := range w.ops {
		o := op{&w.ops[i], w.ops[i].Return}
		if o.observesState() && o.Return >= w.horizon && w.horizon != timeNever {
			minPendingCall = min(minPendingCall, o.Call)
			if !o.mayWrite() {
				continue
			}
			open := *o.Op
			open.Outcome = history.Unknown
			open.Result = nil
			open.Swapped = false
			o.Op = &open
		}
		k.add(o.Op)
	}
	return k, minPendingCall
}

// add appends an operation that may have taken effect.
func (k *keyHistory) add(h *history.Op) {
	o := op{h, h.Return}
	if !o.completed() {
		o.ret = timeNever
	}
	k.key = h.Key
	k.ops = append(k.ops, o)
	if o.mayWrite() {
		k.numWrites++
	}
	k.hasAppends = k.hasAppends || h.Kind == history.Append
	k.hasCASWithoutResult = k.hasCASWithoutResult || h.Blind
}

// relaxToPut converts a cas to a put of its new value. The Swapped flag marks the put as a converted cas.
func relaxToPut(o *history.Op) {
	o.Kind = history.Put
	o.Swapped = true
}

// isRelaxedSwap reports whether o is a cas that relaxToPut converted to a put.
func isRelaxedSwap(o *history.Op) bool { return o.Kind == history.Put && o.Swapped }

// restoreSwap undoes relaxToPut. It returns other operations unchanged.
func restoreSwap(o history.Op) history.Op {
	if isRelaxedSwap(&o) {
		o.Kind = history.CAS
		o.Swapped = o.Outcome == history.OK
	}
	return o
}

// advance removes the overwritten versions from a window that e found linearizable. These are the versions before the
// anchor: the last-called acknowledged put, delete or cas that returned before minPendingCall. advance returns the
// number of removed writes that had an unknown outcome.
func (w *slidingWindow) advance(e *blockEngine, minPendingCall int64) (unknown int) {
	anchor := minTime // the call time of the latest write that overwrites the versions before it
	for i := range e.ops {
		if o := &e.ops[i]; o.completed() && o.mayWrite() && o.Kind != history.Append && o.Return < minPendingCall {
			anchor = max(anchor, o.Call)
		}
	}
	removable, chainStarts := e.removableVersions(anchor)
	for i, since := range chainStarts {
		relaxToPut(e.ops[i].Op)
		w.chainMinReturn[e.ops[i].ID] = since
	}
	for i := range e.packedOps {
		if o := e.ops[i]; removable[e.packedOps[i].version()] {
			if !o.completed() {
				unknown++
			}
			if isRelaxedSwap(o.Op) {
				delete(w.chainMinReturn, o.ID)
			}
			o.Outcome = history.Fail // mark the operation for deletion; the window holds no other failed operations
		}
	}
	w.ops = slices.DeleteFunc(w.ops, func(o history.Op) bool { return o.Outcome == history.Fail })
	w.lastRemovalTime = anchor
	return unknown
}

// removableVersions marks the versions that can leave the window, because a write that was called at t overwrote them.
// If only the older part of a chain of cas operations is removable, chainStarts maps the first remaining cas to the
// earliest return time in the chain.
func (e *blockEngine) removableVersions(t int64) (removable []bool, chainStarts map[int32]int64) {
	removable = make([]bool, len(e.versions))
	chainStarts = map[int32]int64{}
	for root := range int32(len(e.versions)) {
		if x := &e.versions[root]; !x.existed { // no operation observed this version
			removable[root] = e.packedOps[x.writer].ret < t
			continue
		} else if x.hasPred {
			continue
		}
		first := int64(math.MaxInt64)
		swap := int32(0)
		front := int32(0)
		if root == 0 {
			first = minTime
		}
		whole := false
		for v := root; ; v = e.versions[v].succ {
			x := &e.versions[v]
			minReturn := int64(math.MaxInt64)
			maxCall := minTime
			if x.writer >= 0 {
				minReturn = e.packedOps[x.writer].ret
				maxCall = e.packedOps[x.writer].call
			}
			if x.firstReader >= 0 {
				minReturn = min(minReturn, e.packedOps[x.firstReader].ret)
				maxCall = max(maxCall, e.packedOps[x.lastReader].call)
			}
			if maxCall >= t {
				break
			}
			first = min(first, minReturn)
			if v != root && e.packedOps[x.writer].swapped {
				swap = v
			}
			if minReturn < t {
				front = swap
			}
			if x.succ == 0 {
				whole = minReturn < t
				break
			}
		}
		switch {
		case whole:
			front = 0
		case front == 0:
			continue
		default:
			chainStarts[e.versions[front].writer] = first
		}
		for v, more := root, true; more; more = v != front {
			removable[v] = true
			v = e.versions[v].succ
		}
	}
	return removable, chainStarts
}

// maxValuesOutsideWindow limits the values whose writers are looked for outside the window.
const maxValuesOutsideWindow = 16

// A violationExcerpt is a part of a long key's history that shows a violation.
type violationExcerpt struct {
	keyHist       *keyHistory
	distantWrites []history.Op // writes outside the window whose values were read inside it
	omittedOps    int          // the number of operations dropped or relaxed because of maxValuesOutsideWindow
}

// buildExcerpt returns the operations of a window that is not linearizable, plus the writes outside the window whose
// values they found or expected.
func (w *slidingWindow) buildExcerpt(p *history.Part) violationExcerpt {
	k, _ := w.decidableOps()
	// unresolved returns the value that o found or expected if the indexed writes cannot produce it, and nil otherwise.
	unresolved := func(o *op, values *valueIndex) *string {
		v := o.Result
		if !o.observesState() {
			v = o.Expect
		}
		if (o.observesState() || o.Kind == history.CAS) && values.parse(v).parseCount == 0 {
			return v
		}
		return nil
	}
	kept, values, _, _ := pruneUnknownWrites(k.ops)
	var wanted []string
	e := violationExcerpt{keyHist: &keyHistory{}}
	inside := map[int64]bool{}
	for i := range kept {
		o := &kept[i]
		switch v := unresolved(o, values); {
		case v == nil || slices.Contains(wanted, *v):
		case len(wanted) < maxValuesOutsideWindow:
			wanted = append(wanted, *v)
		case o.mayWrite():
			relaxToPut(o.Op)
			e.omittedOps++
		default:
			e.omittedOps++
			continue
		}
		e.keyHist.add(o.Op)
		inside[o.ID] = true
	}
	for o := range p.Ops() {
		if len(wanted) == 0 {
			break
		}
		if o.Value == nil || inside[o.ID] ||
			!slices.ContainsFunc(wanted, func(v string) bool { return mayBePartOf(o, v) }) {
			continue
		}
		distant := *o
		if o.Outcome == history.Fail || !(&op{Op: o}).mayWrite() {
			e.keyHist.failedOps = append(e.keyHist.failedOps, &distant)
			continue
		}
		if distant.Kind == history.CAS {
			relaxToPut(&distant)
		}
		e.keyHist.add(&distant)
		e.distantWrites = append(e.distantWrites, distant)
		left := !slices.ContainsFunc(w.ops, func(x history.Op) bool { return x.ID == o.ID })
		// A write with an unknown outcome leaves the window only after it was observed, so it had taken effect.
		if o.Outcome == history.Unknown && o.Call < w.lastRemovalTime && left {
			e.keyHist.ops[len(e.keyHist.ops)-1].ret = w.lastRemovalTime - 1
		}
	}
	return e
}

// mayBePartOf reports whether write o may have produced a part of value.
func mayBePartOf(o *history.Op, value string) bool {
	if o.Kind == history.Append {
		return strings.Contains(value, *o.Value)
	}
	return strings.HasPrefix(value, *o.Value)
}

// explain checks the excerpt as if it were a whole key, to obtain a conflict.
func (e violationExcerpt) explain(l *checkBudget, backToBack backToBackClients) keyResult {
	a := checkKey(e.keyHist, l, backToBack)
	a.conflict.More += e.omittedOps
	for i := range a.conflict.Core {
		a.conflict.Core[i] = restoreSwap(a.conflict.Core[i])
	}
	return a
}
