package invariant

import (
	"fmt"
	"slices"
	"testing"
)

// The bounds come from the adds that certainly preceded the read, and from those that may have.
func TestCounterValueMustLieBetweenTheLowestAndHighestPossibleSums(t *testing.T) {
	read := okOp(50, 60)
	for _, tt := range []struct {
		name         string
		others       []CounterOp
		lower, upper int64
	}{
		{"acknowledged adds out of order", []CounterOp{
			{Op: okOp(70, 71), Value: 100},
			{Op: okOp(30, 31), Value: 4},
			{Op: okOp(10, 11), Value: -1},
			{Op: okOp(20, 21), Value: -8},
		}, -5, -5},
		{"add returns just before the read is sent", []CounterOp{{Op: okOp(10, 49), Value: 3}}, 3, 3},
		{"add returns as the read is sent", []CounterOp{{Op: okOp(10, 50), Value: 3}}, 0, 3},
		{"add is sent as the read returns", []CounterOp{{Op: okOp(60, 61), Value: -3}}, -3, 0},
		{"add is sent after the read returned", []CounterOp{{Op: okOp(61, 62), Value: 3}}, 0, 0},
		{"adds time out or fail", []CounterOp{
			{Op: unknownOp(10, 11), Value: 3},
			{Op: unknownOp(10, 11), Value: -2},
			{Op: failedOp(10, 11), Value: 100},
		}, -2, 3},
		{"earlier read adds nothing", []CounterOp{
			{Op: okOp(10, 11), Value: 3},
			{Op: okOp(20, 21), Read: true, Value: 3},
		}, 3, 3},
		{"add to another key", []CounterOp{{Op: okOp(10, 11), Key: "other", Value: 3}}, 0, 0},
	} {
		ops := func(value int64) []CounterOp {
			return append(slices.Clone(tt.others), CounterOp{Op: read, Read: true, Value: value})
		}
		for _, value := range []int64{tt.lower, tt.upper} {
			if f := Counter(ops(value)); len(f.Conflicts) > 0 {
				t.Errorf("%s: a read of %d is rejected: %s", tt.name, value, f.Why)
			}
		}
		assertFinding(t, tt.name, Counter(ops(tt.lower-1)),
			fmt.Sprintf("illegal: counter too low: a read found %d instead of at least %d", tt.lower-1, tt.lower))
		assertFinding(t, tt.name, Counter(ops(tt.upper+1)),
			fmt.Sprintf("illegal: counter too high: a read found %d instead of at most %d", tt.upper+1, tt.upper))
	}
}

// A read counts as evidence after an increment as well as after a decrement.
func TestCounterCheckHandlesIncrementsAndDecrements(t *testing.T) {
	f := Counter([]CounterOp{
		{Op: okOp(0, 1), Key: "up", Read: true},
		{Op: okOp(10, 11), Key: "up", Value: 2},
		{Op: okOp(10, 11), Key: "down", Value: -3},
		{Op: okOp(20, 21), Key: "up", Read: true, Value: 2},
		{Op: okOp(20, 21), Key: "down", Read: true, Value: -3},
	})
	assertFinding(t, "two keys", f, "ok: 2 reads within their bounds")
}
