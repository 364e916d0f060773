package cpu

import (
	"testing"
	"time"
)

func TestLowestOfSeveralCPUQuotasIsChosen(t *testing.T) {
	a, b := quota{percent: 50, period: time.Second}, quota{percent: 20, period: 10 * time.Millisecond}
	if got, err := lowestQuota("n1", []quota{a, b}); err != nil || got.percent != b.percent || got.period != b.period {
		t.Errorf("lowest = %v", got)
	}
	if got, err := lowestQuota("n1", nil); err != nil || got.percent != 0 {
		t.Errorf("of none = %v", got)
	}
}

func TestDurationIsRoundedDownToWholeCPUQuotaPeriodsButNotToZero(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct{ d, period, want time.Duration }{
		{1000 * ms, 300 * ms, 900 * ms}, {100 * ms, 300 * ms, 300 * ms}, {100 * ms, 0, 100 * ms},
	} {
		if got := roundToPeriods(tt.d, tt.period); got != tt.want {
			t.Errorf("%s in periods of %s: %s, want %s", tt.d, tt.period, got, tt.want)
		}
	}
}
