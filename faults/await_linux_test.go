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

// A reading holds the results of one call of Meter.Measure, and the requested intensity that was passed to it.
type reading struct {
	faults.Reading
	faults.Answer
	dose faults.Dose
	err  error
}

// isConclusive reports whether the meter had enough samples for an answer.
func (r reading) isConclusive() bool { return r.err == nil }

func (r reading) isVerified() bool { return r.err == nil && r.Yes }

// tookEffect reports whether the fault was verified, or was measured as longer than requested. Tests accept the latter
// for a fault that occurs only once, because more samples cannot correct such a measurement.
func (r reading) tookEffect() bool {
	return r.err == nil && (r.Yes || runtest.MeasuredAtLeastRequested(r.dose, r.Values))
}

// awaitReading calls m.Measure repeatedly, each time for twice as long, until accept returns true for the reading. The
// first call lasts for window. The test fails if no reading is accepted within waitTimeout.
func awaitReading(
	t *testing.T, m faults.Meter, d faults.Dose, window time.Duration, accept func(reading) bool,
) reading {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), waitTimeout)
	defer stop()
	r := reading{dose: d}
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

// tookEffect is like [reading.tookEffect] for a [run.FaultMeasured] event.
func tookEffect(e run.Event, requested plan.Params) bool {
	return e.Bit == run.EffectVerified || runtest.MeasuredAtLeastRequested(requested, e.Measured)
}
