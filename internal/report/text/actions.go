package text

import (
	"fmt"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// printActions prints each operator action, whether it was verified, and its impact on the clients.
func printActions(b *printer, r run.Result) {
	if len(r.Actions) == 0 {
		return
	}
	b.WriteString("\nActions\n")
	for _, a := range r.Actions {
		b.printf("  %s  %s\n", b.withVerdictSymbol(string(a.Verified), a.ID), Acted(a))
		b.printf("      %s\n", ActionOutcome(a))
		if impact := ActionImpact(a); impact != "" {
			b.printf("      client impact: %s\n", impact)
		}
	}
}

// Acted describes an operator action in one line: its kind, nodes, time and parameters.
func Acted(a run.Action) string {
	when := "at " + quantity.At(a.Start)
	if a.Done > 0 {
		when += ", took " + quantity.Time(a.Done-a.Start)
	}
	what := joinNonEmpty(" ", a.Kind, withLabel("on ", strings.Join(a.Nodes, ", ")), when)
	return joinNonEmpty(": ", what, shorten(Params(a.Requested), 120))
}

// ActionOutcome returns a phrase that states whether an action was verified, followed by the evidence.
func ActionOutcome(a run.Action) string {
	switch {
	case a.Verified == run.BitYes:
		return "verified: " + a.Why
	case a.Rejected != "":
		return "rejected by the store: " + a.Rejected
	case a.Verified == run.BitNo:
		return "no effect: " + a.Why
	}
	return "not verified: " + a.Why
}

// ActionImpact compares the latency during an action with the baseline's, and counts the errors. It returns "" if no
// operation ran during the action.
func ActionImpact(a run.Action) string {
	if a.During == nil || (a.During.N == 0 && a.Errors == 0) {
		return ""
	}
	p50 := Duration(a.During.P50)
	p99 := Duration(a.During.P99)
	if a.Before != nil {
		p50 = Duration(a.Before.P50) + " → " + p50
		p99 = Duration(a.Before.P99) + " → " + p99
	}
	return fmt.Sprintf("p50 %s, p99 %s, %s", p50, p99, quantity.Plural(int(a.Errors), "error"))
}

// printActionsMarkdown prints the "Actions" section of summary.md.
func printActionsMarkdown(b *printer, r run.Result) {
	if len(r.Actions) == 0 {
		return
	}
	b.WriteString("\n## Actions\n\n| action | outcome | client impact |\n|---|---|---|\n")
	for _, a := range r.Actions {
		b.printf("| %s %s | %s %s | %s |\n", a.ID, Acted(a), Mark(string(a.Verified)), ActionOutcome(a),
			ActionImpact(a))
	}
}

// actionVerdict returns the verdict of an action's JUnit test case.
func actionVerdict(a run.Action) run.Verdict {
	if a.Verified == run.BitYes {
		return run.Pass
	}
	return run.Inconclusive
}

// describePlannedOperations returns a line for each of the given operator actions or mitigations of a plan.
func describePlannedOperations(all []plan.Fix) (lines []string) {
	for _, f := range all {
		what := fmt.Sprintf("%s  at %s  %s", f.ID, quantity.Duration(f.At),
			joinNonEmpty(" ", f.Kind, f.Fault, withLabel("on ", f.On)))
		details := joinNonEmpty(", ", Params(f.Params), formatSettings(f.Config))
		if c := f.Commands; c != nil {
			details = joinNonEmpty(", ", details, ShellWords(c.Run...),
				withLabel("node command ", ShellWords(c.Node...)),
				withLabel("env ", formatSettings(c.Env)), withLabel("verify ", ShellWords(c.Verify...)))
		}
		lines = append(lines, joinNonEmpty(": ", what, details))
	}
	return lines
}
