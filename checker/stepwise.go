package checker

import (
	"cmp"
	"slices"

	"brownout/internal/history"
)

// This file decides a long segment in steps, because the cost of a search grows faster than its input. Busy clients
// leave no instant at which cut.go could split the segment.
//
// Each step searches for a linearization of the next few operations, and commits to the first part of it. The rest is
// searched again with the next operations, which may need another order. If all steps succeed, the committed parts form
// a linearization of the segment.
//
// A step can fail because of an earlier commitment, so its failure proves nothing. The search then undoes twice as many
// steps each time, and takes them as one. The segment is illegal only if that fails without any commitment, or if a
// suffix is illegal that does not depend on the operations before it (see [independentSuffix]).

// A stepSize configures [stepSize.decide]. It affects only the speed.
type stepSize struct {
	ops       int // the number of operations that a step adds
	lookahead int // the number of operations at the end of a step that are left for the next one
	spares    int // the maximum length of [checkpoint.spares]
}

var defaultStepSize = stepSize{ops: 256, lookahead: 64, spares: 32}

// A decision is the result of a search for a linearization.
type decision struct {
	verdict Verdict
	why     string  // the reason for an Unknown verdict
	order   []int64 // if the verdict is OK, the IDs of the linearized operations; nil if the search does not know them
	illegal segment // if the verdict of [stepSize.decide] is Illegal, a part of the input that has no linearization
}

// A checkpoint is the start of a step.
type checkpoint struct {
	state   *string // the state after the committed operations
	pending []op    // the operations of earlier steps that are not committed, in call order
	next    int     // the index of the first operation that no earlier step had

	// spares are some older writes with an unknown outcome that are not committed. A linearization can leave them out,
	// and each one slows the search down, so only a step that has failed gets them.
	spares []op
}

// offerSpares returns the spares for a step that follows the given number of undone ones, and the other spares. A cas
// comes last, because the search must also find its expected value.
func (c checkpoint) offerSpares(undone int) (offered, withheld []op) {
	for _, o := range c.spares {
		if undone > 3 || (undone > 0 && o.Kind != history.CAS) {
			offered = append(offered, o)
		} else {
			withheld = append(withheld, o)
		}
	}
	return offered, withheld
}

// decide decides p by calling search on short parts of it.
func (size stepSize) decide(p segment, search func(segment) decision) decision {
	ops := slices.Clone(p.ops)
	sortOps(ops)

	checkpoints := []checkpoint{{state: p.initialState}}
	end := min(2*size.ops, len(ops))
	undone := 0 // the number of steps that were undone since the last success
	for {
		from := checkpoints[len(checkpoints)-1]
		offered, withheld := from.offerSpares(undone)
		step := segment{from.state, slices.Concat(offered, from.pending, ops[from.next:end])}
		horizon := int64(timeNever) // ops[:end] has every operation that was called by then
		if end < len(ops) {
			horizon = ops[end].Call - 1
		}

		d := search(step.prefixAt(horizon))
		switch {
		case d.verdict == Unknown || (d.verdict == OK && end == len(ops)):
			return decision{verdict: d.verdict, why: d.why}
		case d.verdict == OK && d.order == nil:
			end = min(2*end-from.next, len(ops))
		case d.verdict == OK:
			state, pending := commit(step, d.order, ops[end-size.lookahead].Call)
			next := checkpoint{state: state, next: end}
			next.pending, next.spares = size.splitSpares(slices.Concat(withheld, pending), ops[from.next].Call)
			checkpoints = append(checkpoints, next)
			end = min(end+size.ops, len(ops))
			undone = 0
		case len(checkpoints) == 1:
			return decision{verdict: Illegal, illegal: step.prefixAt(horizon)}
		default:
			// A suffix has all earlier writes with an unknown outcome. If they are many, undoing steps is cheaper.
			if undone > 0 && countUnknown(ops[:from.next]) <= undone*size.spares {
				suffix := independentSuffix(ops[:end], from.next).prefixAt(horizon)
				if len(suffix.ops) > 0 && search(suffix).verdict == Illegal {
					return decision{verdict: Illegal, illegal: suffix}
				}
			}
			checkpoints = checkpoints[:max(len(checkpoints)-undone-1, 1)]
			undone += undone + 1
		}
	}
}

// prefixAt returns the segment as it was known at time t. The segment is illegal if that prefix is.
func (p segment) prefixAt(t int64) segment {
	if t == timeNever {
		return p
	}
	return segment{p.initialState, historyPrefixAt(p.ops, t)}
}

// commit applies the operations of p in the given order, up to the first one that was called at stop or later. It
// returns the resulting state and the other operations. It tests each operation against the model and the times, so the
// applied ones can begin a linearization whatever the order is.
func commit(p segment, order []int64, stop int64) (state *string, pending []op) {
	remaining := make(map[int64]*op, len(p.ops))
	for i := range p.ops {
		remaining[p.ops[i].ID] = &p.ops[i]
	}
	byReturn := slices.DeleteFunc(slices.Clone(p.ops), func(o op) bool { return !o.completed() })
	slices.SortFunc(byReturn, func(a, b op) int { return cmp.Compare(a.ret, b.ret) })

	values := newValueInterner()
	current := values.id(p.initialState)
	for _, id := range order {
		for len(byReturn) > 0 && remaining[byReturn[0].ID] == nil {
			byReturn = byReturn[1:]
		}
		o := remaining[id]
		if o == nil || o.Call >= stop || (len(byReturn) > 0 && byReturn[0].ret < o.Call) {
			break
		}

		// The search saw no result of a cas that was still in flight, and may have placed it where it cannot swap.
		if isValid, next := values.apply(current, values.encodeOp(o)); isValid {
			current = next
			delete(remaining, id)
		} else if o.ret < stop {
			break
		}
	}

	if current != 0 {
		state = new(values.values[current])
	}
	return state, slices.DeleteFunc(slices.Clone(p.ops), func(o op) bool { return remaining[o.ID] == nil })
}

// splitSpares separates the writes with an unknown outcome that were called before t from the other operations. Of
// those writes, it keeps the last ones that differ in their effect. It sorts ops.
func (size stepSize) splitSpares(ops []op, t int64) (others, spares []op) {
	sortOps(ops)
	for _, o := range slices.Backward(ops) {
		hasSameEffect := func(x op) bool {
			return x.Kind == o.Kind && equalValues(x.Expect, o.Expect) && equalValues(x.Value, o.Value)
		}
		switch {
		case o.completed() || o.Call >= t:
			others = append(others, o)
		case len(spares) < size.spares && !slices.ContainsFunc(spares, hasSameEffect):
			spares = append(spares, o)
		}
	}

	slices.Reverse(others)
	slices.Reverse(spares)
	return others, spares
}

func countUnknown(ops []op) (n int) {
	for i := range ops {
		if !ops[i].completed() {
			n++
		}
	}
	return n
}

// independentSuffix returns a subset of ops that is linearizable from any state if ops is linearizable. The subset
// begins at the anchor, which is the last acknowledged put before index before that overlaps no successful cas. It is
// empty if there is no such put. ops must be in call order.
//
// The subset lacks the operations that returned before the anchor was called, and the reads that overlap the anchor.
// Remove them from a linearization. Before the anchor, only writes remain that are valid in every state. The anchor
// sets the state, and after it only reads are missing.
func independentSuffix(ops []op, before int) (suffix segment) {
	var anchor *op
	lastSwapReturn := minTime
	for i := range ops[:before] {
		o := &ops[i]
		if isSwap(o) {
			lastSwapReturn = max(lastSwapReturn, o.ret)
		}
		if o.Kind == history.Put && o.completed() && lastSwapReturn < o.Call && !hasSwapCalledBy(ops[i:], o.ret) {
			anchor = o
		}
	}
	if anchor == nil {
		return segment{}
	}

	for _, o := range ops {
		if o.Call > anchor.ret || (o.mayWrite() && o.ret >= anchor.Call) {
			suffix.ops = append(suffix.ops, o)
		}
	}
	return suffix
}

func isSwap(o *op) bool { return o.Kind == history.CAS && o.completed() && o.Swapped }

// hasSwapCalledBy reports whether a successful cas was called at t or earlier. ops must be in call order.
func hasSwapCalledBy(ops []op, t int64) bool {
	for i := 0; i < len(ops) && ops[i].Call <= t; i++ {
		if isSwap(&ops[i]) {
			return true
		}
	}
	return false
}
