package expect

import (
	"testing"

	"brownout/internal/run"
)

func TestLimitsAreReachedOnlyIfEachMeasuredOneIs(t *testing.T) {
	if e, err := Parse("limits are reached"); err != nil || e.Kind != LimitsReached {
		t.Fatal(e, err)
	}

	limit := func(bit run.Bit, reached bool) run.Fault {
		return run.Fault{Bit: bit, Measured: map[string]any{run.LimitReachedKey: reached}}
	}
	for want, faults := range map[run.Verdict][]run.Fault{
		run.Pass:         {limit(run.EffectVerified, true), {Bit: run.EffectVerified}},
		run.Fail:         {limit(run.EffectVerified, true), limit(run.EffectVerified, false)},
		run.Inconclusive: {limit(run.EffectAbsent, true), limit(run.EffectAbsent, false)},
	} {
		if got := EvalLimitsReached(faults); got.Verdict != want {
			t.Errorf("%+v, want %s", got, want)
		}
	}
}
