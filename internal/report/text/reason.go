package text

import (
	"slices"
	"strings"

	"brownout/internal/run"
)

// reasonsQuotingOutput are the reasons whose message ends with the output of a user's program. That output is printed
// without rounding.
var reasonsQuotingOutput = []run.Reason{
	run.SetupFailed, run.ToolBroken, run.ClientBroken, run.CheckFailed,
	run.CheckNotRun, run.DataRace,
}

// briefReason returns the reason for a verdict, shortened to avoid repeating the findings printed below it. It returns
// "" for a pass.
func briefReason(r run.Result) string {
	parts := r.WhyParts
	isExpectation := parts.Expectation > 0 && parts.Expectation <= len(r.Expectations)

	switch {
	case r.Verdict == run.Pass:
		return ""
	case r.Verdict == run.Violation:
		if violation := describeFirstViolation(r, parts.Check); violation != "" {
			return joinNonEmpty("; ", violation, parts.Note)
		}
	case len(r.FailedNodes) > 0 || slices.Contains(reasonsQuotingOutput, r.Reason):
		return r.Why
	case isExpectation:
		e := r.Expectations[parts.Expectation-1]
		if e.Caveat == "" {
			return clipReason(r.Why)
		}
		return joinNonEmpty("; ", e.Text+": "+findingWithCaveat(e), parts.Note) // A caveat may end with a remedy.
	}
	return clipReason(RoundMeasurements(r.Why))
}

// clipReason limits a reason to about four lines. Its first finding comes first, and the sections below have the rest.
func clipReason(reason string) string {
	const maxRunes = 290
	runes := []rune(reason)
	if len(runes) <= maxRunes {
		return reason
	}

	words := strings.Fields(string(runes[:maxRunes]))
	return strings.TrimRight(strings.Join(words[:max(len(words)-1, 1)], " "), ",;:") + "…"
}

// describeFirstViolation describes the first violation of the named check. It returns "" if the result lists none.
func describeFirstViolation(r run.Result, check string) string {
	if lost := r.Durability.Lost; check == run.DurableCheck && len(lost) > 0 {
		return DescribeLostWrite(lost[0])
	}

	linearizable := run.Check{Name: run.LinearizableCheck, Violations: r.Consistency.Violations}
	for _, c := range append([]run.Check{linearizable}, r.Checks...) {
		if c.Name == check && len(c.Violations) > 0 {
			return c.Violations[0].Title() + ": " + DescribeViolation(c.Violations[0])
		}
	}
	return ""
}

// ExpectationReason returns the reason why an expectation was not met, without the parts that are already printed with
// the verdict, a fault or a violation.
func ExpectationReason(e run.Expectation, r run.Result) string {
	if e.Caveat == "" || repeatsVerdict(r, e.Caveat) {
		return e.Finding()
	}
	return findingWithCaveat(e)
}

// findingWithCaveat rounds only the caveat, because the finding quotes the user's limit, which must keep its digits.
func findingWithCaveat(e run.Expectation) string {
	return run.WithCaveat(e.Finding(), RoundMeasurements(e.Caveat))
}

// repeatsVerdict reports whether the whole of text is already printed with the verdict.
func repeatsVerdict(r run.Result, text string) bool {
	return strings.Contains(RoundMeasurements(briefReason(r)), RoundMeasurements(text))
}
