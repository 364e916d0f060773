package catalog

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/run"
)

// keyValue reads and writes registers. Its payloads are the value fields of [history.Op].
var keyValue = Workload{
	Name:   Default,
	Ops:    []string{"get", "put", "cas", "append", "delete"},
	Reads:  []string{"get"},
	Stream: keyValueRequest,
	Final:  func(key string) history.Request { return history.Request{Kind: history.Get, Key: key} },
	Check:  checkKeyValue,
	Online: func() OnlineChecker { return checker.NewOnline() },
}

// KeyValue holds the full results of the key-value checks.
type KeyValue struct {
	Consistency checker.Result
	Durability  checker.DurabilityResult
}

func keyValueRequest(id int64, kind history.Kind, key string) history.Request {
	req := history.Request{Kind: kind, Key: key}
	switch kind {
	case history.Put, history.CAS:
		req.Value = "v" + strconv.FormatInt(id, 10)
	case history.Append:
		req.Value = "+a" + strconv.FormatInt(id, 10)
	case history.Delete:
		req.Value = "x" + strconv.FormatInt(id, 10)
	}
	return req
}

func checkKeyValue(ctx context.Context, ops []history.Op, limits checker.Options) (Report, error) {
	c, err := checker.Check(ctx, ops, limits)
	if err != nil {
		return Report{}, err
	}
	d, err := checker.DurabilityContext(ctx, ops)
	return Report{Checks: []run.Check{linearizable(c, d, ops), durable(d)}, KeyValue: &KeyValue{c, d}}, err
}

func linearizable(c checker.Result, d checker.DurabilityResult, ops []history.Op) run.Check {
	out := run.Check{Name: "linearizable", Verdict: run.Pass}
	switch c.Verdict {
	case checker.Illegal:
		out.Verdict, out.Reason, out.Why = run.Violation, run.NotLinearizable, "not linearizable"
		if len(d.Lost) > 1 { // the first conflict covers only one key
			out.Why += fmt.Sprintf(", %d of %d acknowledged writes lost", len(d.Lost), d.Acknowledged)
		}
		if len(c.Conflicts) > 0 {
			v := c.Conflicts[0]
			out.Why, out.Ops = fmt.Sprintf("%s: %s: %s", out.Why, v.Label, ConflictText(v)), v.Ops
		}
	case checker.Unknown:
		out.Verdict, out.Reason, out.Why = run.Inconclusive, run.Undecided, "linearizability undecided: "+c.Why
	default:
		if out.Why = NothingObserved(c, ops); out.Why != "" {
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
		out.Why = fmt.Sprintf("%d acknowledged writes lost: %s", len(d.Lost), d.Lost[0].Text)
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

// lastRefusal is the error of the last write that has one, as the end of a sentence.
func lastRefusal(ops []history.Op) string {
	for _, op := range slices.Backward(ops) {
		if op.Kind != history.Get && op.Error != "" {
			line, _, _ := strings.Cut(op.Error, "\n")
			return fmt.Sprintf("; the last write failed with: %.200s", line)
		}
	}
	return ""
}

// NothingObserved says why an ok of this history would say nothing; empty if it says something.
func NothingObserved(c checker.Result, ops []history.Op) string {
	switch {
	case c.Ops == 0:
		return "nothing observed: the history is empty"
	case c.Counts.Writes == 0 && !written(ops):
		return fmt.Sprintf("nothing observed: none of %d operations was an acknowledged write, "+
			"and no read found the value of another write%s", c.Ops, lastRefusal(ops))
	case c.Counts.Reads == 0:
		return fmt.Sprintf("nothing observed: none of %d operations was a completed read", c.Ops)
	}
	return ""
}

// written reports whether somebody found anything else than what was there at the start:
// then a write whose outcome is unknown took effect.
func written(ops []history.Op) bool {
	var start *string
	for i := range ops {
		o := &ops[i]
		if o.Client < 0 { // as readers of other tools' histories tell of the start
			start = o.Value
			continue
		}
		if o.Outcome != history.OK || o.Kind != history.Get && (o.Kind != history.CAS || o.Blind) {
			continue
		}
		if (o.Result == nil) != (start == nil) || start != nil && *o.Result != *start {
			return true
		}
	}
	return false
}
