package text

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

// TestReportSuggestsTheRemedyForAFaultThatCouldNotBeInjected checks that the advice repeats the remedy that was
// recorded for a fault that could not be injected.
func TestReportSuggestsTheRemedyForAFaultThatCouldNotBeInjected(t *testing.T) {
	const why = "not applied: n1 uses 10.5 MiB, so use 13 MiB or more; a lower limit would kill the node"
	r := run.Result{
		Verdict: run.Inconclusive, Reason: run.FaultNotFired, Why: "fault f1 was never injected: " + why,
		Faults: []run.Fault{{ID: "f1", Kind: "memory.limit", Why: why, Remedy: "use 13 MiB or more"}},
	}
	if got := NextStepAdvice(r); !strings.HasSuffix(got, "use 13 MiB or more") {
		t.Errorf("Next = %q", got)
	}
}
