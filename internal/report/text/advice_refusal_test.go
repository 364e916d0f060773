package text

import (
	"testing"

	"brownout/internal/run"
)

func TestRefusedFaultGetsItsRemedyWithItsPosition(t *testing.T) {
	refused := run.Fault{ID: "f1", Remedy: "name a caller", Position: "a.yaml:9"}
	for _, reason := range []run.Reason{run.FaultNotFired, run.FaultUnmeasured} {
		r := run.Result{Verdict: run.Inconclusive, Reason: reason, Faults: []run.Fault{refused}}

		got := NextStepAdvice(r)
		const want = "change f1 at a.yaml:9: name a caller"
		if got != want {
			t.Errorf("%s: got %q, want %q", reason, got, want)
		}
	}
}
