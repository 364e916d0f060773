package text

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// DescribeAction describes an operator action in one line: its kind, nodes, time and parameters.
func DescribeAction(a run.Action) string {
	when := "at " + quantity.TimeOffset(a.Start)
	if neverFired(a.Trigger) {
		when = "did not start"
	}
	if a.Done > 0 {
		when += ", took " + quantity.Time(a.Done-a.Start)
	}
	what := joinNonEmpty(" ", a.Kind, withLabel("on ", strings.Join(a.Nodes, ", ")), when)
	return joinNonEmpty(": ", what, shorten(FormatRequested(a.Kind, a.Requested), 120))
}

// DescribeActionOutcome returns a phrase that states whether an action was verified, followed by the evidence. It
// also names the event that triggered the action.
func DescribeActionOutcome(a run.Action) string {
	if a.Trigger == nil || neverFired(a.Trigger) {
		return describeActionEffect(a)
	}
	text := fmt.Sprintf("%s; triggered on %s: %s", describeActionEffect(a), a.Trigger.Node, a.Trigger.Event)
	if held := plan.Params(a.Measured).Float(run.HeldKey); held > 0 {
		text += ", blocked for " + quantity.Time(int64(held))
	}
	return text
}

func describeActionEffect(a run.Action) string {
	switch {
	case neverFired(a.Trigger):
		return a.Why
	case a.Verified == run.EffectVerified:
		return "verified: " + a.Why
	case a.Rejected != "":
		return "rejected by the store: " + a.Rejected
	case a.Verified == run.EffectAbsent:
		return "no effect: " + a.Why
	}
	return "not verified: " + a.Why
}

// DescribeActionImpact compares the latency during an action with the baseline's, and counts the errors. It returns ""
// if no operation ran during the action.
func DescribeActionImpact(a run.Action) string {
	if a.During == nil || (a.During.N == 0 && a.Errors == 0) {
		return ""
	}
	p50 := FormatBounded(a.During.P50, a.During.AtLeastFrom)
	p99 := FormatBounded(a.During.P99, a.During.AtLeastFrom)
	if a.Before != nil {
		p50 = FormatBounded(a.Before.P50, a.Before.AtLeastFrom) + " → " + p50
		p99 = FormatBounded(a.Before.P99, a.Before.AtLeastFrom) + " → " + p99
	}
	return fmt.Sprintf("p50 %s, p99 %s, %s", p50, p99, quantity.Plural(int(a.Errors), "error"))
}

// adviseOnAction returns a remedy if the run is inconclusive because the trigger of an action never fired, or else "".
func adviseOnAction(r run.Result) string {
	i := slices.IndexFunc(r.Actions, func(a run.Action) bool { return a.Verified != run.EffectVerified })
	if r.Reason != run.ActionUnverified || i < 0 || !neverFired(r.Actions[i].Trigger) {
		return ""
	}
	return adviseOnTrigger(r.Actions[i].ID)
}

// describePlannedOperations returns a line for each of the given operator actions or mitigations of a plan.
func describePlannedOperations(all []plan.Fix) (lines []string) {
	for _, f := range all {
		when := "at " + quantity.Duration(f.At)
		if f.When != nil {
			when = fmt.Sprintf("when %s (armed %s, for up to %s), then", f.When, when, quantity.Duration(f.When.Within))
		}
		what := fmt.Sprintf("%s  %s  %s", f.ID, when,
			joinNonEmpty(" ", f.Name, f.Kind, f.Fault, withLabel("on ", f.On)))
		details := joinNonEmpty(", ", FormatRequested(f.Kind, f.Params), formatSettings(f.Config))
		if c := f.Commands; c != nil {
			details = joinNonEmpty(", ", details, QuoteCommand(c.Run...),
				withLabel("node command ", QuoteCommand(c.Node...)),
				withLabel("env ", formatSettings(c.Env)), withLabel("verify ", QuoteCommand(c.Verify...)))
		}
		lines = append(lines, joinNonEmpty(": ", what, details))
	}
	return lines
}
