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

// A window holds the operations of a key that may still matter.
type window struct {
	size int // the minimum number of operations that are added between two runs of the block engine
	who  touching

	ops     []history.Op
	since   map[int64]int64 // by the ID of a swap that was converted to a put: its chain's earliest return
	past    int64           // the last anchor's call time; every removed version existed by then
	horizon int64
	writes  writeCount
}

// slide decides a key by moving the window over it. An Illegal result has no conflict, and the window stops one step
// beyond the violation. Unknown means that the block engine cannot decide the key, or that ctx has ended.
func (w *window) slide(ctx context.Context, p *history.Part) answer {
	a := answer{verdict: OK, blocks: true, unique: true, pieces: 1}
	w.since = map[int64]int64{}
	w.ops = make([]history.Op, 0, w.size+w.size/4)
	full := w.size
	for o, horizon := range p.Ops() {
		if o.Outcome == history.OK || o.Outcome == history.Unknown && o.Kind != history.Get {
			w.ops = append(w.ops, *o)
			w.writes.add(&op{Op: o})
			a.longest++
		}
		w.horizon = horizon
		if len(w.ops) < full && horizon != never {
			continue
		}
		if a.verdict == Illegal {
			break
		}
		k, held := w.admitted()
		for i := range k.ops {
			if o := &k.ops[i]; relaxed(o.Op) {
				o.ret = w.since[o.ID]
			}
		}
		e := &blockEngine{ops: k.ops}
		r := e.decide(k, false)
		if all := touches(k, w.who); r.verdict == OK && all != nil {
			if right, _ := inOrder(k, all); !right {
				r.verdict = Illegal
			}
		}
		a.verdict = r.verdict
		switch {
		case a.verdict == Unknown || ctx.Err() != nil:
			return answer{verdict: Unknown}
		case a.verdict == Illegal:
		case horizon == never:
			a.pruned = r.dropped
			a.bounded += r.bounded
		default:
			a.bounded += w.advance(e, held)
		}
		full = len(w.ops) + max(w.size, len(w.ops)/2)
	}
	return a
}

// decidableOps returns the window's operations that are not held back. held is a lower bound on the call times of all
// other operations, whether held back or not yet loaded.
func (w *window) admitted() (k *keyed, held int64) {
	k = &keyed{ops: make([]op, 0, len(w.ops))}
	held = w.horizon
	for i := range w.ops {
		o := op{&w.ops[i], w.ops[i].Return}
		if o.observes() && o.Return >= w.horizon && w.horizon != never {
			held = min(held, o.Call)
			if !o.writes() {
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
	return k, held
}

// add appends an operation that may have taken effect.
func (k *keyed) add(h *history.Op) {
	o := op{h, h.Return}
	if !o.completed() {
		o.ret = never
	}
	k.key = h.Key
	k.ops = append(k.ops, o)
	if o.writes() {
		k.writes++
	}
	k.appends = k.appends || h.Kind == history.Append
}

// relaxToPut converts a swap to a put of its new value. The Swapped flag marks the put as a converted swap.
func relax(o *history.Op) {
	o.Kind = history.Put
	o.Swapped = true
}

// isRelaxedSwap reports whether o is a swap that relaxToPut converted to a put.
func relaxed(o *history.Op) bool { return o.Kind == history.Put && o.Swapped }

// restoreSwap undoes relaxToPut. It returns other operations unchanged.
func unrelaxed(o history.Op) history.Op {
	if relaxed(&o) {
		o.Kind = history.CAS
		o.Swapped = o.Outcome == history.OK
	}
	return o
}

// advance removes the versions before the anchor from a window that e found linearizable. It returns the number of
// removed writes that had an unknown outcome.
func (w *window) advance(e *blockEngine, held int64) (unknown int) {
	anchor := ever // the anchor's call time
	for i := range e.ops {
		if o := &e.ops[i]; o.completed() && o.writes() && o.Kind != history.Append && o.Return < held {
			anchor = max(anchor, o.Call)
		}
	}
	gone, fronts := e.before(anchor)
	for i, since := range fronts {
		relax(e.ops[i].Op)
		w.since[e.ops[i].ID] = since
	}
	for i := range e.facts {
		if o := e.ops[i]; gone[e.facts[i].version()] {
			if !o.completed() {
				unknown++
			}
			if relaxed(o.Op) {
				delete(w.since, o.ID)
			}
			o.Outcome = history.Fail // mark it for deletion; the window holds no failed operations otherwise
		}
	}
	w.ops = slices.DeleteFunc(w.ops, func(o history.Op) bool { return o.Outcome == history.Fail })
	w.past = anchor
	return unknown
}

// removableVersions marks the versions that can leave the window if the anchor was called at t. fronts maps each swap
// that then starts its chain to the chain's earliest return.
func (e *blockEngine) before(t int64) (gone []bool, fronts map[int32]int64) {
	gone = make([]bool, len(e.versions))
	fronts = map[int32]int64{}
	for root := range int32(len(e.versions)) {
		if x := &e.versions[root]; !x.effective { // no operation observed this version
			gone[root] = e.facts[x.writer].ret < t
			continue
		} else if x.linked {
			continue
		}
		first := int64(math.MaxInt64)
		swap := int32(0)
		front := int32(0)
		if root == 0 {
			first = ever
		}
		whole := false
		for v := root; ; v = e.versions[v].succ {
			x := &e.versions[v]
			f := int64(math.MaxInt64)
			s := ever
			if x.writer >= 0 {
				f = e.facts[x.writer].ret
				s = e.facts[x.writer].call
			}
			if x.least >= 0 {
				f = min(f, e.facts[x.least].ret)
				s = max(s, e.facts[x.latest].call)
			}
			if s >= t {
				break
			}
			first = min(first, f)
			if x.writer >= 0 && v != root && e.facts[x.writer].swapped {
				swap = v
			}
			if f < t {
				front = swap
			}
			if x.succ == 0 {
				whole = f < t
				break
			}
		}
		switch {
		case whole:
			front = 0
		case front == 0:
			continue
		default:
			fronts[e.versions[front].writer] = first
		}
		for v, more := root, true; more; more = v != front {
			gone[v] = true
			v = e.versions[v].succ
		}
	}
	return gone, fronts
}

// maxDistantValues limits the values whose writers are looked for outside the window.
const maxStrangers = 16

// A violationExcerpt is a part of a long key's history that shows a violation.
type evidence struct {
	k    *keyed
	far  []history.Op // writes outside the window whose values were read inside it
	more int          // the number of operations dropped or relaxed because of maxDistantValues
}

// excerpt returns the operations of a window that is not linearizable, plus the writes outside the window whose values
// they found or expected.
func (w *window) evidence(p *history.Part) evidence {
	k, _ := w.admitted()
	// unresolved returns the value that o found or expected if the indexed writes cannot produce it, and nil otherwise.
	strange := func(o *op, words *words) *string {
		v := o.Result
		if !o.observes() {
			v = o.Expect
		}
		if (o.observes() || o.Kind == history.CAS) && words.parse(v).ways == 0 {
			return v
		}
		return nil
	}
	kept, words, _, _ := prune(k.ops)
	var wanted []string
	e := evidence{k: &keyed{}}
	inside := map[int64]bool{}
	for i := range kept {
		o := &kept[i]
		switch v := strange(o, words); {
		case v == nil || slices.Contains(wanted, *v):
		case len(wanted) < maxStrangers:
			wanted = append(wanted, *v)
		case o.writes():
			relax(o.Op)
			e.more++
		default:
			e.more++
			continue
		}
		e.k.add(o.Op)
		inside[o.ID] = true
	}
	for o := range p.Ops() {
		if len(wanted) == 0 {
			break
		}
		if o.Value == nil || inside[o.ID] || !slices.ContainsFunc(wanted, func(v string) bool { return partOf(o, v) }) {
			continue
		}
		far := *o
		if o.Outcome == history.Fail || !(&op{Op: o}).writes() {
			e.k.failed = append(e.k.failed, &far)
			continue
		}
		if far.Kind == history.CAS {
			relax(&far)
		}
		e.k.add(&far)
		e.far = append(e.far, far)
		left := !slices.ContainsFunc(w.ops, func(x history.Op) bool { return x.ID == o.ID })
		// the write left the window, so it had been observed
		if o.Outcome == history.Unknown && o.Call < w.past && left {
			e.k.ops[len(e.k.ops)-1].ret = w.past - 1
		}
	}
	return e
}

// mayBePartOf reports whether write o may have produced a part of value.
func partOf(o *history.Op, value string) bool {
	if o.Kind == history.Append {
		return strings.Contains(value, *o.Value)
	}
	return strings.HasPrefix(value, *o.Value)
}

// explain checks the excerpt as if it were a whole key, to obtain a conflict.
func (e evidence) explain(l *limit, who touching) answer {
	a := checkKey(e.k, l, who)
	a.conflict.More += e.more
	for i := range a.conflict.Core {
		a.conflict.Core[i] = unrelaxed(a.conflict.Core[i])
	}
	return a
}
