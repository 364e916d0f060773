package store

import (
	"testing"

	"brownout/scenarios/scenariotest"
)

func TestTwinCorrect(t *testing.T) {
	t.Parallel()
	scenariotest.Check(t, powerLoss, scenariotest.SkipInconclusive())
}

func TestTwinBroken(t *testing.T) {
	t.Parallel()
	scenariotest.Check(t, powerLoss, scenariotest.Set("target.env={FSYNC: never}"))
}
