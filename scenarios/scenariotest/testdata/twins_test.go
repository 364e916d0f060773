package store

import (
	"testing"

	"brownout/scenarios/scenariotest"
)

func TestTwinCorrect(t *testing.T) {
	t.Parallel()
	result := scenariotest.Run(t, powerLoss)
	isAccused := result.Verdict == scenariotest.Fail || result.Verdict == scenariotest.Violation
	if isAccused || result.Consistency.Verdict != "ok" {
		t.Errorf("%s, and the history is %s: %s", result.Verdict, result.Consistency.Verdict, result.Why)
	}
}

func TestTwinBroken(t *testing.T) {
	t.Parallel()
	scenariotest.Check(t, powerLoss, scenariotest.Set("target.env={FSYNC: never}"))
}
