package crashtest

import (
	"fmt"
	"slices"
	"time"

	"brownout/internal/campaign/hunt"
	"brownout/internal/plan"
	"brownout/internal/run"
)

const (
	// baseline is the load before the first fault of a run.
	baseline = time.Second
	// checkTime is the longest checkpoint. The next fault's probe takes its baseline meanwhile.
	checkTime = time.Second
)

// A slot is the part of a run that tests one point, or that crashes the nodes without a trigger.
type slot struct {
	point                // zero without a trigger
	entries []hunt.Fault // from 0s on
	main    int          // index of the triggered fault
}

// lasting reports whether the slot changes the cluster for good, so that no other slot can follow.
func (s slot) lasting() bool {
	return slices.ContainsFunc(s.entries, func(f hunt.Fault) bool {
		return f.Kind == plan.MemberAdd || f.Kind == plan.MemberRemove
	})
}

// A batch is one run of several slots, each followed by a checkpoint.
type batch struct {
	hunt.Case
	slots       []slot
	settle      time.Duration
	starts      []time.Duration // of the slots, as events count
	ids         []string        // of their triggered faults
	checkpoints []time.Duration
}

// newBatch schedules slots. settle is the time that the store gets after each crash.
func newBatch(like hunt.Case, slots []slot, settle time.Duration) batch {
	b := batch{Case: like, slots: slots, settle: settle}
	b.Before = baseline
	if len(slots) > 0 && slots[0].wipes() {
		b.Before = 0
	}
	b.After = max(settle+checkTime/2, checkTime) // a checkpoint waits for the nodes, too
	at := time.Duration(0)
	faults := 0
	for _, s := range slots {
		id := ""
		for i, f := range s.entries {
			f.At += at
			if !f.IsAction() {
				faults++
			}
			if i == s.main && s.kind != nil {
				id = fmt.Sprint("f", faults)
			}
			b.Faults = append(b.Faults, f)
		}
		b.starts = append(b.starts, b.Before+at)
		b.ids = append(b.ids, id)
		at += hunt.Span(s.entries) + b.After
		b.checkpoints = append(b.checkpoints, b.Before+at-checkTime)
	}
	return b
}

// results returns what the events say of each slot that had begun at a time. The last slot that injected a fault is
// the culprit of a failure; it is -1 if there is none.
func (b batch) results(events []run.Event, until int64) (counts []Count, culprit int) {
	culprit = -1
	for i, id := range b.ids {
		if int64(b.starts[i]) > until {
			break
		}
		has := func(is func(run.Event) bool) bool {
			return id != "" && slices.ContainsFunc(events, func(e run.Event) bool { return e.Fault == id && is(e) })
		}
		var c Count
		switch {
		case has(func(e run.Event) bool { return e.Type == run.TriggerExpired }):
			c.Missed = 1
		case has(verified):
			c.Passed = 1
		case has(func(e run.Event) bool { return e.Type == run.TriggerFired || e.Type == run.FaultFailed }):
			c.Unverified = 1
		}
		end := int64(b.checkpoints[i])
		if slices.ContainsFunc(events, func(e run.Event) bool {
			injects := e.Type == run.FaultFired || e.Type == run.TriggerFired || e.Type == run.ActionStarted
			return injects && int64(b.starts[i]) <= e.T && e.T < end
		}) {
			culprit = i
		}
		counts = append(counts, c)
	}
	return counts, culprit
}

// verified reports whether a probe saw a fault. It is enough that the call of one node met a disk fault on all, and the
// length of a downtime is no part of a crash point.
func verified(e run.Event) bool {
	hits, _ := e.Measured["node_hits"].(float64)
	return e.Type == run.FaultMeasured && (e.Bit == run.BitYes || e.Measured[run.OnlyLate] == true ||
		run.CauseOf(e.Measured) == run.NotCalled && hits > 0)
}

// causes returns the parts of the run. Only a crash of a serving node has a recovery that is worth recording: after a
// failed or hung call, or a crash in a recovery, the setup would grow without bound.
func (b batch) causes() (out []cause) {
	for i, s := range b.slots {
		c := cause{from: int64(b.starts[i]), to: int64(b.checkpoints[i] + checkTime), setup: s.entries}
		if s.kind == nil || serving(s.kind.Key) && s.variant.crashes() && !s.lasting() {
			c.phase = Recovery
		}
		out = append(out, c)
	}
	if n := len(out); n > 0 {
		out[n-1].to = atEnd
	}
	return out
}

// suspects returns candidate reproductions of a failure in the last slot, smallest first: the load alone, that slot,
// the slot twice (a second crash may expose the damage of the first), the last two slots, and all.
func suspects(like hunt.Case, slots []slot, settle, after time.Duration) (out []hunt.Case) {
	n := len(slots)
	lists := [][]slot{nil}
	if n > 0 {
		lists = append(lists, slots[n-1:])
		if !slots[n-1].lasting() && !slots[n-1].wipes() {
			lists = append(lists, []slot{slots[n-1], slots[n-1]})
		}
	}
	if n > 2 {
		lists = append(lists, slots[n-2:])
	}
	if n > 1 {
		lists = append(lists, slots)
	}
	for _, list := range lists {
		c := newBatch(like, list, settle).Case
		c.After = after
		out = append(out, c)
	}
	return out
}
