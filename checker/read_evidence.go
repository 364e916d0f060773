package checker

import (
	"fmt"
	"strings"

	"brownout/internal/history"
)

// readEvidence counts the reads that could have shown a stale or lost write: those that found a written value, those
// that found the initial state after a write had restored it, and each cas that swapped. The zero value is ready to
// use.
type readEvidence struct {
	initialValue   *string // the initial value of the keys; nil means absent
	count          int
	restoredAt     map[string]int64 // for each key, the return time of the first write that restored the initial state
	lastWriteError []byte           // the error text of the last write that had an error
}

func (e *readEvidence) isInitial(v *string) bool {
	return v == e.initialValue || (v != nil && e.initialValue != nil && *v == *e.initialValue)
}

// add counts the next operation. It retains only the initial value, which histories from other tools can have.
func (e *readEvidence) add(h *history.Op) {
	if h.Client < 0 {
		e.initialValue = h.Value
		return
	}
	if h.Kind != history.Get && h.Error != "" {
		e.lastWriteError = append(e.lastWriteError[:0], h.Error...)
	}
	o := op{Op: h}
	at, restored := e.restoredAt[h.Key]
	if o.observesState() && (!e.isInitial(h.Result) || h.Swapped || (restored && at <= h.Call)) {
		e.count++
	}
	if !restored && o.completed() && o.mayWrite() && e.isInitial(h.Value) {
		if e.restoredAt == nil {
			e.restoredAt = map[string]int64{}
		}
		e.restoredAt[strings.Clone(h.Key)] = h.Return
	}
}

// missingReason returns the explanation to use if a history has no evidence.
func (e *readEvidence) missingReason(c Result) string {
	switch {
	case c.Ops == 0:
		return "the history is empty"
	case c.Counts.Writes == 0:
		why := fmt.Sprintf("none of %d operations was an acknowledged write, "+
			"and no read found the value of another write", c.Ops)
		if line, _, _ := strings.Cut(string(e.lastWriteError), "\n"); e.lastWriteError != nil {
			why += fmt.Sprintf("; the last write failed with: %.200s", line)
		}
		return why
	case c.Counts.Reads == 0:
		return fmt.Sprintf("none of %d operations was a completed read", c.Ops)
	}
	return fmt.Sprintf("none of %d reads came after a write of its key", c.Counts.Reads)
}

// Finding returns the result of [Check] as a finding. It counts the evidence in ops, the history that was checked.
func (res *Result) Finding(ops []Operation) Finding {
	var seen readEvidence
	for i := range ops {
		seen.add(&ops[i])
	}
	return seen.linearizableFinding(*res, DurabilityResult{})
}

func (e *readEvidence) linearizableFinding(c Result, d DurabilityResult) Finding {
	f := Finding{Name: Linearizable, Verdict: c.Verdict, Main: true, Conflicts: c.Conflicts}
	// each conflict counts as evidence too, even if its read found the key absent
	f.Evidence = Evidence{max(e.count, c.Found), "reads of written keys"}
	switch c.Verdict {
	case Illegal:
		f.Why = "not linearizable"
		if len(d.Lost) > 1 { // report the total, because the conflict below describes only one key
			f.Why += fmt.Sprintf(", %d of %d acknowledged writes %s", len(d.Lost)+d.Unlisted, d.Acknowledged,
				d.describeLosses())
		}
		if len(c.Conflicts) > 0 {
			f.Why += fmt.Sprintf(": %s: %s", c.Conflicts[0].title(), c.Conflicts[0].Summary())
		}
	case Unknown:
		f.Why = "linearizability undecided: " + c.Why
	default:
		f.Why = fmt.Sprintf("linearizable (%d operations, %d keys)", c.Ops, c.Keys)
	}
	return f.RequireEvidence(e.missingReason(c))
}
