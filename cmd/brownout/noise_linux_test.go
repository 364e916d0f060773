package main

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/run"
	"brownout/internal/run/runtest"
)

// waitTimeout limits waits in tests that could otherwise hang.
const waitTimeout = time.Minute

// faultTookEffect reports whether a fault was verified, or was measured above its requested intensity.
func faultTookEffect(f run.Fault) bool {
	return f.Bit == run.EffectVerified || runtest.MeasuredAtLeastRequested(f.Requested, f.Measured)
}

// hostWasBusy reports whether a run's own result shows that the host was busy.
func hostWasBusy(res run.Result) bool {
	return res.Host.Noise == "noisy" || res.Load.Verdict == "starved" ||
		slices.Contains([]run.Reason{run.HostBusy, run.TestbedLate, run.BaselineUnstable, run.LoadNotSent}, res.Reason)
}

// expectPass fails the test unless a run on a correct store passed. It also accepts an inconclusive verdict if the run
// has evidence of a busy host, which makes runs inconclusive by design. The caller should still check the results that
// do not depend on timing.
func expectPass(t *testing.T, res run.Result) {
	t.Helper()
	overshot := res.Reason == run.FaultHadNoEffect &&
		!slices.ContainsFunc(res.Faults, func(f run.Fault) bool { return !faultTookEffect(f) })
	switch {
	case res.Verdict == run.Pass:
	case res.Verdict == run.Inconclusive && (overshot || hostWasBusy(res)):
		t.Logf("inconclusive on a busy host: %s", res.Why)
	default:
		t.Errorf("verdict %s (%s), want a pass: %s", res.Verdict, res.Reason, res.Why)
	}
}
