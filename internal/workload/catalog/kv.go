package catalog

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// keyValue reads and writes registers. Its payloads are the value fields of [history.Op].
var keyValue = Workload{
	Name:     Default,
	Ops:      []string{"get", "put", "cas", "append", "delete", string(Range)},
	Optional: []string{string(Range)},
	Mix:      []plan.Share{{Kind: "get", P: 0.5}, {Kind: "put", P: 0.5}},
	Stream:   keyValueRequest,
	Final:    func(key string) history.Request { return history.Request{Kind: history.Get, Key: key} },
	Checker:  func() Checker { return &keyValueChecker{Survey: checker.NewSurvey(), revisions: newRevisions()} },
	Online:   func() OnlineChecker { return checker.NewOnline() },
}

// KeyValue holds the full results of the key-value checks.
type KeyValue struct {
	Consistency checker.Result
	Durability  checker.DurabilityResult
	Unobserved  string // see [Evidence.NothingObserved]
	// Levels computes the weaker consistency levels. It works until the checker is closed.
	Levels func(context.Context, func(*history.Op) string) ([]checker.Level, error)
}

// rangeQuery reads the load's next keys in the order of their names, which all begin with k.
var rangeQuery = Query{End: "l", Limit: 10}.Data()

func keyValueRequest(id int64, kind history.Kind, key string) history.Request {
	req := history.Request{Kind: kind, Key: key}
	switch kind {
	case history.Put, history.CAS:
		req.Value = "v" + strconv.FormatInt(id, 10)
	case history.Append:
		req.Value = "+a" + strconv.FormatInt(id, 10)
	case history.Delete:
		req.Value = "x" + strconv.FormatInt(id, 10)
	case Range:
		req.Data = rangeQuery
	}
	return req
}

type keyValueChecker struct {
	*checker.Survey
	seen      Evidence
	revisions *revisions
	plain     bool // the store's writes return no revisions
}

// Inform implements [Informed].
func (k *keyValueChecker) Inform(info Run) { k.revisions.Inform(info) }

func (k *keyValueChecker) Add(op *history.Op) {
	if op.Kind != Range {
		k.Survey.Add(op)
		k.seen.Add(op)
	}
	r := k.revisions
	wrote := op.Outcome == history.OK && op.Kind != history.Get && (op.Kind != history.CAS || op.Swapped)
	k.plain = k.plain || wrote && op.Data == "" && r.checked == 0
	if op.Kind == Range || !k.plain && (op.Data != "" || op.Kind != history.Get) {
		q, a := r.decode(op)
		r.add(op, q, a)
	}
}

func (k *keyValueChecker) Check(ctx context.Context, limits checker.Options) (Report, error) {
	c, err := k.Survey.Check(ctx, limits)
	if err != nil {
		return Report{}, err
	}
	kv := &KeyValue{c, k.Durability(), k.seen.NothingObserved(c), k.Levels}
	report := Report{Checks: []run.Check{linearizable(kv), durable(kv.Durability)}, KeyValue: kv}
	if r := k.revisions; r.checked > 0 || r.ranges > 0 {
		report.Checks = append(report.Checks, r.check())
	}
	return report, nil
}

func linearizable(kv *KeyValue) run.Check {
	c, d := kv.Consistency, kv.Durability
	out := run.Check{Name: "linearizable", Verdict: run.Pass}
	switch c.Verdict {
	case checker.Illegal:
		out.Verdict, out.Reason, out.Why = run.Violation, run.NotLinearizable, "not linearizable"
		if len(d.Lost) > 1 { // the first conflict covers only one key
			out.Why += fmt.Sprintf(", %d of %d acknowledged writes lost", len(d.Lost)+d.Unlisted, d.Acknowledged)
		}
		if len(c.Conflicts) > 0 {
			v := c.Conflicts[0]
			out.Why, out.Ops = fmt.Sprintf("%s: %s: %s", out.Why, v.Label, ConflictText(v)), v.Ops
		}
	case checker.Unknown:
		out.Verdict, out.Reason, out.Why = run.Inconclusive, run.Undecided, "linearizability undecided: "+c.Why
	default:
		if out.Why = kv.Unobserved; out.Why != "" {
			out.Verdict, out.Reason = run.Inconclusive, run.NothingSeen
		} else {
			out.Why = fmt.Sprintf("linearizable (%d operations, %d keys)", c.Ops, c.Keys)
		}
	}
	return out
}

func durable(d checker.DurabilityResult) run.Check {
	out := run.Check{
		Name: "durable", Verdict: run.Pass,
		Why: fmt.Sprintf("%d acknowledged writes kept", d.Acknowledged),
	}
	switch d.Verdict {
	case checker.Lost:
		out.Verdict, out.Reason, out.Ops = run.Violation, run.WriteLost, []int64{d.Lost[0].Op}
		out.Why = fmt.Sprintf("%d acknowledged writes lost: %s", len(d.Lost)+d.Unlisted, d.Lost[0].Text)
	case checker.Unknown:
		out.Verdict, out.Reason, out.Why = run.Inconclusive, run.Undecided, "durability undecided: "+d.Why
	}
	return out
}

// ConflictText describes a conflict, and counts the others on its key.
func ConflictText(v checker.Conflict) string {
	if v.More > 0 {
		return fmt.Sprintf("%s (and %d more conflicts on this key)", v.Text, v.More)
	}
	return v.Text
}

// Evidence accumulates whether a history observed any write. The zero value is empty.
type Evidence struct {
	start   *string // the initial value
	written bool    // a read found another one, so a write took effect even if none was acknowledged
	refusal []byte  // the error of the last write that has one
}

// Add takes the next operation. It retains only the initial value, which other tools' histories may have.
func (e *Evidence) Add(o *history.Op) {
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

// NothingObserved says why an ok of this history would say nothing; empty if it says something.
func (e *Evidence) NothingObserved(c checker.Result) string {
	switch {
	case c.Ops == 0:
		return "nothing observed: the history is empty"
	case c.Counts.Writes == 0 && !e.written:
		why := fmt.Sprintf("nothing observed: none of %d operations was an acknowledged write, "+
			"and no read found the value of another write", c.Ops)
		if line, _, _ := strings.Cut(string(e.refusal), "\n"); e.refusal != nil {
			why += fmt.Sprintf("; the last write failed with: %.200s", line)
		}
		return why
	case c.Counts.Reads == 0:
		return fmt.Sprintf("nothing observed: none of %d operations was a completed read", c.Ops)
	}
	return ""
}
