package checker

import (
	"math"

	"brownout/internal/history"
)

// minSegmentOps is the minimum number of operations in each segment into which a key's history is split, except for the
// last. For smaller segments, the fixed cost of a check outweighs what the split saves.
const minSegmentOps = 48

// A segment is a part of a key's history that can be decided on its own.
type segment struct {
	initialState *string // the initial state; nil means absent
	ops          []op    // sorted by call time
}

// splitIntoSegments divides a key's operations at instants at which no operation is in flight and the state is the same
// in every linearization. This cannot change the verdict, since every linearization passes through that state at that
// instant. Every segment but the last has at least minOps operations.
//
// The state is known after a write that overlaps no other write, unless the write appends to an unknown state. It is
// also known after a read that overlaps no write. The value of such a read is used even if it is wrong, because a wrong
// read makes its own segment illegal.
func splitIntoSegments(ops []op, minOps int) []segment {
	var segments []segment
	s := stateTracker{stateKnown: true, lastWriteReturn: math.MinInt64, lastReadReturn: math.MinInt64}
	start := 0
	init := (*string)(nil)
	lastReturn := int64(math.MinInt64) // the latest return so far
	for i := range ops {
		o := &ops[i]
		if s.stateKnown && lastReturn < o.Call && i-start >= minOps {
			segments = append(segments, segment{init, ops[start:i]})
			start = i
			init = s.state
		}
		s.add(o)
		lastReturn = max(lastReturn, o.ret)
	}
	if start < len(ops) {
		segments = append(segments, segment{init, ops[start:]})
	}
	return segments
}

// A stateTracker tracks the value of a key after the operations added so far. The value counts as known only if it is
// the same in every linearization of those operations.
type stateTracker struct {
	stateKnown      bool
	state           *string
	lastWriteReturn int64 // the latest return time of a write
	lastReadReturn  int64 // the return time of the read that revealed the state; math.MinInt64 if a write set the state
}

func (s *stateTracker) add(o *op) {
	alone := o.Call > s.lastWriteReturn
	switch {
	case !o.mayWrite():
		if alone && !s.stateKnown && o.observesState() {
			s.stateKnown = true
			s.state = o.Result
			s.lastReadReturn = o.ret
		}
		return
	case !alone:
		s.stateKnown = false // of two concurrent writes, either may be the last
	case o.Kind != history.Append: // the write's effect does not depend on the previous state
		s.stateKnown = true
		s.state = o.Value
	case s.stateKnown && s.lastReadReturn < o.Call: // an overlapping read may already include the appended element
		s.state = appendToValue(s.state, *o.Value)
	default:
		s.stateKnown = false
	}
	s.lastReadReturn = math.MinInt64
	s.lastWriteReturn = max(s.lastWriteReturn, o.ret)
}

func appendToValue(state *string, elem string) *string {
	if state != nil {
		elem = *state + elem
	}
	return &elem
}
