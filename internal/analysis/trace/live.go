package trace

import (
	"io/fs"

	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/run"
)

// Live reads a running cluster's trace records of one operation, which has monotonic host times and padded values.
// inForce are the active faults. Times in the result count from the operation's due time.
func Live(fsys fs.FS, op history.Op, inForce []run.Event) (*Notes, error) {
	n := &Notes{live: true}
	zero := op.Due - 1 // a time of 0 is none
	n.zero = clock.At(zero).Time(0)
	op.Due, op.Call, op.Return = 1, op.Call-zero, op.Return-zero
	n.Ops = []history.Op{op}
	if err := n.readNodes(fsys, zero); err != nil {
		return nil, err
	}
	for _, e := range inForce {
		e.T, e.Type = 0, run.FaultFired
		n.Events = append(n.Events, e)
	}
	n.setPeriods(op.Return)
	return n, nil
}

// Whole reports whether the trace is complete: all stages, and the acknowledgements of all followers.
func (s *Story) Whole() bool {
	if s == nil || s.Unexplained() > 0 {
		return false
	}
	for _, c := range s.Copies {
		if c.Acked == 0 {
			return false
		}
	}
	return true
}
