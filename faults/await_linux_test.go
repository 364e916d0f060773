package faults_test

import (
	"context"
	"testing"
	"time"

	"brownout/faults"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/run/runtest"
)

// waitTimeout bounds a wait that would otherwise hang.
const waitTimeout = time.Minute

// A measureResult holds the results of one call of Meter.Measure, and the fault parameters that were passed to it.
type measureResult struct {
	faults.Reading
	faults.Answer
	params faults.Dose
	err    error
}

// isConclusive reports whether the meter had enough samples for a verdict.
func (r measureResult) isConclusive() bool { return r.err == nil }

func (r measureResult) isVerified() bool { return r.err == nil && r.Yes }

// tookEffect reports whether the fault was verified, or lasted longer than requested. Tests accept an overlong fault if
// it occurs only once, because the meter then has no further samples that could correct the result.
func (r measureResult) tookEffect() bool {
	return r.err == nil && (r.Yes || runtest.MeasuredAtLeastRequested(r.params, r.Values))
}

// awaitMeasureResult calls m.Measure repeatedly, each time for twice as long, until accept returns true for the result.
// The first call lasts for window. The test fails if no result is accepted within waitTimeout.
func awaitMeasureResult(
	t *testing.T, m faults.Meter, d faults.Dose, window time.Duration, accept func(measureResult) bool,
) measureResult {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), waitTimeout)
	defer stop()
	r := measureResult{params: d}
	for ; ctx.Err() == nil; window *= 2 {
		windowCtx, cancel := context.WithTimeout(ctx, window)
		r.Reading, r.Answer, r.err = m.Measure(windowCtx, d)
		t.Log(r.Values, r.Why, r.err)
		if accept(r) {
			cancel()
			return r
		}
		<-windowCtx.Done()
		cancel()
	}
	t.Errorf("%v: not the expected reading within %v: verified %t, %q, %v", d, waitTimeout, r.Yes, r.Why, r.err)
	return r
}

// awaitHealed waits until a meter reports that its fault has healed.
func awaitHealed(t *testing.T, m faults.Meter) {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), waitTimeout)
	defer stop()
	for ; ; time.Sleep(10 * time.Millisecond) {
		_, answer, err := m.Healed(ctx)
		if err == nil && answer.Yes {
			return
		}
		if ctx.Err() != nil {
			t.Errorf("not healed: %s (%v)", answer.Why, err)
			return
		}
	}
}

// tookEffect is like [measureResult.tookEffect] for a [run.FaultMeasured] event.
func tookEffect(e run.Event, requested plan.Params) bool {
	return e.Bit == run.EffectVerified || runtest.MeasuredAtLeastRequested(requested, e.Measured)
}
