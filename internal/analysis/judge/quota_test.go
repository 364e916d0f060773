package judge

import (
	"testing"

	"brownout/internal/run"
)

func TestCPUQuotaThrottlingIsAveragedOverTheMeasuredPeriod(t *testing.T) {
	later := throttledCPUInterval(4*s, 8*s, 1)
	later.Quota = "another quota"
	rec := &record{}
	rec.testbed.hostPhases = hostPhaseWithIntervals("fault",
		throttledCPUInterval(0, 2*s, 0.5), contendedCPUInterval(2*s, 4*s, 0, 0), later)
	for _, tt := range []struct {
		name     string
		limit    float64
		exceeded bool
	}{
		{"at the limit", 0.25, false},
		{"above the limit", 0.125, true},
	} {
		got, exceeded := rec.measureQuotaThrottling([]run.Span{{Start: 0, End: 4 * s}}, tt.limit)
		assertEqual(t, tt.name, exceeded, tt.exceeded)
		assertEqual(t, tt.name, got, noiseMeasurement{
			run.NoiseCause{Metric: run.BrownoutCPUQuota, Period: "from 0s to 4s", End: 4 * s, Share: 0.25, Limit: tt.limit},
			"a quota of 1 CPU throttled brownout for 1s from 0s to 4s (25 % of the time)",
		})
	}
	if got, exceeded := rec.measureQuotaThrottling([]run.Span{{Start: 2 * s, End: 4 * s}}, 0); exceeded ||
		got != (noiseMeasurement{}) {
		t.Errorf("a period without throttling: exceeded = %v: %+v", exceeded, got)
	}
}

func TestCPUQuotaThrottlingCountsAsInterferenceOnlyAboveAThreshold(t *testing.T) {
	rec := &record{}
	rec.testbed.hostPhases = hostPhaseWithIntervals("fault", throttledCPUInterval(0, s, 0.01),
		throttledCPUInterval(s, 3*s, 0.5))
	assertEqual(t, "disturbances", rec.quotaStalls(), []disturbance{{
		Span: run.Span{Start: s, End: 3 * s}, source: sourceQuota, lostCPUShare: 0.5,
		why: "a quota of 1 CPU throttled brownout for 1s from 1s to 3s (50 % of the time)",
		cause: run.NoiseCause{
			Metric: run.BrownoutCPUQuota, Period: "from 1s to 3s", Start: s, End: 3 * s, Share: 0.5, Limit: 0.01,
		},
	}})
}
