package checker

import (
	"fmt"
	"strings"

	"brownout/internal/history"
)

// readEvidence accumulates whether a history observed any write. The zero value is empty.
type readEvidence struct {
	start   *string // the initial value
	written bool    // a read found another one, so a write took effect even if none was acknowledged
	refusal []byte  // the error of the last write that has one
}

// add takes the next operation. It retains only the initial value, which other tools' histories may have.
func (e *readEvidence) add(o *history.Op) {
	if o.Kind != history.Get && o.Error != "" {
		e.refusal = append(e.refusal[:0], o.Error...)
	}
	switch {
	case o.Client < 0:
		e.start = o.Value
	case o.Outcome == history.OK && (o.Kind == history.Get || o.Kind == history.CAS && !o.Blind):
		e.written = e.written || (o.Result == nil) != (e.start == nil) || e.start != nil && *o.Result != *e.start
	}
}

// missing says why an ok of this history would say nothing; empty if it says something.
func (e *readEvidence) missing(c Result) string {
	switch {
	case c.Ops == 0:
		return "the history is empty"
	case c.Counts.Writes == 0 && !e.written:
		why := fmt.Sprintf("none of %d operations was an acknowledged write, "+
			"and no read found the value of another write", c.Ops)
		if line, _, _ := strings.Cut(string(e.refusal), "\n"); e.refusal != nil {
			why += fmt.Sprintf("; the last write failed with: %.200s", line)
		}
		return why
	case c.Counts.Reads == 0:
		return fmt.Sprintf("none of %d operations was a completed read", c.Ops)
	}
	return ""
}

// Finding returns the result of [Check] as a finding. It counts the evidence in ops, the history that was checked.
func (res *Result) Finding(ops []Operation) Finding {
	var seen readEvidence
	for i := range ops {
		seen.add(&ops[i])
	}
	return seen.linearizable(*res, DurabilityResult{})
}

func (e *readEvidence) linearizable(c Result, d DurabilityResult) Finding {
	f := Finding{Name: Linearizable, Verdict: c.Verdict, Main: true, Conflicts: c.Conflicts}
	f.Evidence.Unit = "reads"
	if e.missing(c) == "" {
		f.Evidence.N = c.Counts.Reads
	}
	switch c.Verdict {
	case Illegal:
		f.Why = "not linearizable"
		if len(d.Lost) > 1 { // the first conflict covers only one key
			f.Why += fmt.Sprintf(", %d of %d acknowledged writes lost", len(d.Lost)+d.Unlisted, d.Acknowledged)
		}
		if len(c.Conflicts) > 0 {
			f.Why += fmt.Sprintf(": %s: %s", c.Conflicts[0].Label, c.Conflicts[0].Summary())
		}
	case Unknown:
		f.Why = "linearizability undecided: " + c.Why
	default:
		f.Why = fmt.Sprintf("linearizable (%d operations, %d keys)", c.Ops, c.Keys)
	}
	return f.RequireEvidence(e.missing(c))
}
