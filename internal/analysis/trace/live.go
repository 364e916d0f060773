package trace

import (
	"io/fs"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
)

// ReadLive reads the trace records of one operation from a running cluster. The times in op are on the host's monotonic
// clock, and its values are already padded. due is the operation's scheduled start on the wall clock, and times in the
// result are relative to it. active holds the events of the active faults.
func ReadLive(fsys fs.FS, op history.Op, due time.Time, active []run.Event) (*Records, error) {
	n := &Records{isLive: true}
	zero := op.Due - 1 // keep Due nonzero, because a time of 0 means "not recorded"
	n.zeroTime = due
	op.Due = 1
	op.Call -= zero
	op.Return -= zero
	n.Ops = []history.Op{op}
	if err := n.readNodeRecords(fsys, zero); err != nil {
		return nil, err
	}
	for _, e := range active {
		e.T = 0
		e.Type = run.FaultFired
		n.Events = append(n.Events, e)
	}
	n.setPeriods(op.Return)
	return n, nil
}

// IsComplete reports whether the trace is complete: it has all stages, and an acknowledgement from every follower.
func (t *RequestTrace) IsComplete() bool {
	if t == nil || t.UnrecordedTime() > 0 {
		return false
	}
	for _, c := range t.Replications {
		if c.AckTime == 0 {
			return false
		}
	}
	return true
}
