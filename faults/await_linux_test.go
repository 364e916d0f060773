package faults_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"brownout/faults"
	"brownout/faults/internal/fault"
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

// logSamplesOnFailure prints the samples of a reading if the test ends in failure.
func logSamplesOnFailure(t *testing.T, label string, r faults.Reading) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s: %s", label, fault.FormatSamples(r))
		}
	})
}

// measureOnce calls m.Measure once.
func measureOnce(ctx context.Context, t *testing.T, m faults.Meter, d faults.Dose) measureResult {
	t.Helper()
	r := measureResult{params: d}
	r.Reading, r.Answer, r.err = m.Measure(ctx, d)
	t.Log(r.Values, r.Why, r.err)
	logSamplesOnFailure(t, fmt.Sprint(d), r.Reading)
	return r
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
	defer func() { logSamplesOnFailure(t, fmt.Sprint(d), r.Reading) }()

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
		r, answer, err := m.Healed(ctx)
		if err == nil && answer.Yes {
			return
		}
		if ctx.Err() != nil {
			t.Errorf("not healed: %s (%v)", answer.Why, err)
			logSamplesOnFailure(t, "after the heal", r)
			return
		}
	}
}

// newMeterWithBaseline returns a meter that has measured its baseline. The meter is closed when the test ends.
func newMeterWithBaseline(
	ctx context.Context, t *testing.T, bench faults.Bench, kind string, site faults.Site, params faults.Dose,
) faults.Meter {
	t.Helper()
	m, err := bench.Meter(kind, site, params)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.Close() })
	if _, err := m.Baseline(ctx); err != nil {
		t.Fatal(err)
	}
	return m
}
