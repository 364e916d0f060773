package checker

import (
	"cmp"
	"slices"

	"brownout/internal/history"
)

// This file decides a key whose writes are all appends in O(n log n), even if elements repeat. The key's states are the
// growing prefixes of one list. So the longest observed list gives the order of the elements, and the position of each
// read. It only remains to decide which append of a repeated element belongs to which position.
//
// The algorithm is greedy. For each position in the list, it takes the append that returned first among the remaining
// appends of that element that may come next. An operation may come next if no remaining operation returned before it
// was called. The reads of the prefix up to that position follow.
//
// This is exact. Suppose that a linearization has append a at a position where the algorithm takes b, and has b later
// or not at all. Exchange a and b. The operations between them may follow b, because b may precede all remaining
// operations. They may precede a, because they were called before b returned, and a returned no earlier than b. No
// other operation is affected. So there is also a linearization with b at this position, and the argument repeats for
// the next position.

// decideAppendOnly decides whether a part of a key's history is linearizable, if all its writes are appends. It returns
// Unknown if there are other writes, or if the longest list cannot be split into its elements unambiguously.
func decideAppendOnly(p segment) Verdict {
	var longest *string
	for i := range p.ops {
		o := &p.ops[i]
		switch {
		case o.mayWrite() && o.Kind != history.Append, o.Blind:
			return Unknown
		case !o.observesState():
		case o.Kind == history.CAS && equalValues(o.Expect, o.Result): // the cas found its expected value but did not swap
			return Illegal
		case o.Result != nil && (longest == nil || len(*o.Result) > len(*longest)):
			longest = o.Result
		}
	}
	start := ""
	if p.initialState != nil {
		start = *p.initialState
	}
	w := newValueIndex(p.ops)
	if w.hasEmptyValue || (longest != nil && len(*longest) < len(start)) {
		return Unknown
	}
	var parsed parsedValue
	if longest != nil && *longest != start {
		rest := (*longest)[len(start):]
		parsed = w.parse(&rest)
		if parsed.parseCount > 1 || (*longest)[:len(start)] != start {
			return Unknown
		}
		if parsed.parseCount == 0 {
			return Illegal
		}
	}
	return (&appendOnlyChecker{
		ops: p.ops, elements: parsed.parts, initialText: start, initialState: p.initialState,
		longestList: longest,
	}).decide()
}

// An appendOnlyChecker builds a linearization of an append-only key greedily, one list position at a time. The comment
// at the top of this file describes the algorithm.
type appendOnlyChecker struct {
	ops          []op
	elements     []string // the elements of the longest list that follow the initial value
	initialText  string
	initialState *string
	longestList  *string

	pendingOps   []int32 // the operations that must be placed, sorted by return; some may be placed already
	isLinearized []bool
}

func (c *appendOnlyChecker) decide() Verdict {
	c.isLinearized = make([]bool, len(c.ops))
	reads := map[int][]int32{} // the reads, by the length of the value that they found; -1 if the key was absent
	writers := map[string][]int32{}
	for i := range c.ops {
		o := &c.ops[i]
		if o.ret != timeNever {
			c.pendingOps = append(c.pendingOps, int32(i))
		}
		switch {
		case o.mayWrite():
			writers[*o.Value] = append(writers[*o.Value], int32(i))
		case o.Result == nil:
			reads[-1] = append(reads[-1], int32(i))
		case (*c.longestList)[:len(*o.Result)] != *o.Result:
			return Illegal
		default:
			reads[len(*o.Result)] = append(reads[len(*o.Result)], int32(i))
		}
	}
	byReturn := func(a, b int32) int { return cmp.Compare(c.ops[a].ret, c.ops[b].ret) }
	slices.SortFunc(c.pendingOps, byReturn)
	for _, w := range writers {
		slices.SortFunc(w, byReturn)
	}
	at := len(c.initialText)
	known := 0
	if c.initialState == nil {
		at = -1
	}
	for n := 0; ; n++ {
		for _, r := range reads[at] {
			if !c.tryLinearizeNext(r) {
				return Illegal
			}
			known++
		}
		if n == len(c.elements) {
			break
		}
		next := slices.IndexFunc(writers[c.elements[n]],
			func(i int32) bool { return !c.isLinearized[i] && c.tryLinearizeNext(i) })
		if next < 0 {
			return Illegal
		}
		at = max(at, 0) + len(c.elements[n])
	}
	for _, r := range reads {
		known -= len(r)
	}
	if known != 0 { // some read found an impossible value: a partial element, or an absent key despite an initial value
		return Illegal
	}
	return OK
}

// tryLinearizeNext puts operation i next in the linearization, unless a pending operation returned before i was called.
// It reports whether it did.
func (c *appendOnlyChecker) tryLinearizeNext(i int32) bool {
	for len(c.pendingOps) > 0 && c.isLinearized[c.pendingOps[0]] {
		c.pendingOps = c.pendingOps[1:]
	}
	if len(c.pendingOps) > 0 && c.ops[c.pendingOps[0]].ret < c.ops[i].Call {
		return false
	}
	c.isLinearized[i] = true
	return true
}
