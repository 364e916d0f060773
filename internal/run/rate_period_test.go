package run

import "testing"

func TestRateNeedsAPeriodThatItsOwnRequestsFill(t *testing.T) {
	const ms = 1e6
	for _, tt := range []struct {
		period     RatePeriod
		isTooShort bool
	}{
		{RatePeriod{99 * ms, false, 500, 500}, true},
		{RatePeriod{100 * ms, false, 0, 0}, false},
		{RatePeriod{500 * ms, true, 9, 9}, true},
		{RatePeriod{500 * ms, true, 10, 0}, false},
		{RatePeriod{150 * ms, true, 60, 120}, false},
		{RatePeriod{150 * ms, true, 60, 121}, true},
		{RatePeriod{1000 * ms, true, 5, 400}, false},
	} {
		if got := tt.period.IsTooShort(); got != tt.isTooShort {
			t.Errorf("%+v: too short is %v", tt.period, got)
		}
	}
}
