package cpu

import (
	"maps"
	"strings"
	"testing"
	"time"

	"brownout/faults/internal/fault"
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

func TestDurationIsRoundedUpToWholePeriodsOfTheBurners(t *testing.T) {
	for _, tt := range []struct {
		percent float64
		want    time.Duration
	}{{0, 100 * ms}, {20, 100 * ms}, {25, 120 * ms}, {2, 500 * ms}} {
		settings := burnerSettings{percent: tt.percent, burst: 10 * ms}
		if got := settings.roundUpToPeriods(100 * ms); got != tt.want {
			t.Errorf("100ms at %v%%: %s, want %s", tt.percent, got, tt.want)
		}
	}
}

func TestQuotaOfDemandIsAShareOfTheNodesBaselineUsage(t *testing.T) {
	used := map[string]float64{"n1": 40, "n2": 150, "n3": 2, "idle": 0}
	for _, tt := range []struct {
		node    string
		params  fault.Dose
		percent float64
		problem string
	}{
		{"n1", fault.Dose{"of_demand": 50.0}, 20, ""},
		{"n2", fault.Dose{"of_demand": 50.0}, 75, ""},
		{"n1", fault.Dose{"of_demand": 200.0}, 80, ""},
		{"n1", fault.Dose{"percent": 50.0}, 50, ""},
		{"n3", fault.Dose{"of_demand": 50.0}, 1, ""}, // the kernel's minimum, 1 ms in a period
		{"n3", fault.Dose{"of_demand": 49.0}, 0, "n3 used 2.00 %"},
		{"n3", fault.Dose{"of_demand": 25.0, "period_ns": int64(time.Second)}, 0.5, ""},
		{"idle", fault.Dose{"of_demand": 50.0}, 0, "idle used 0.00 %"},
		{"n4", fault.Dose{"of_demand": 50.0}, 0, "n4 was not measured"},
		{"n1", fault.Dose{"of_demand": 50.0, "percent": 50.0}, 0, "either percent or of_demand"},
		{"n1", fault.Dose{}, 0, "either percent or of_demand"},
	} {
		q, err := quotaOf(tt.params, used)
		if err == nil {
			q, err = q.forNode(tt.node)
		}

		if tt.problem != "" {
			if err == nil || !strings.Contains(err.Error(), tt.problem) {
				t.Errorf("%v on %s: %v, want %q", tt.params, tt.node, err, tt.problem)
			}
		} else if err != nil || q.percent != tt.percent {
			t.Errorf("%v on %s: %v %%, %v; want %v %%", tt.params, tt.node, q.percent, err, tt.percent)
		}
	}
}

func TestBaselineUsageComesFromTheSamplesWithinTheBaseline(t *testing.T) {
	sample := func(atMillis int64, n1, n2 time.Duration) usageSample {
		return usageSample{time.UnixMilli(atMillis), map[string]time.Duration{"n1": n1, "n2": n2}}
	}
	const ms = time.Millisecond
	samples := []usageSample{
		sample(0, 0, 0),
		sample(1000, 900*ms, 100*ms),
		sample(1399, 999*ms, 699*ms),
		sample(1400, 1000*ms, 700*ms),
		sample(2000, 1100*ms, 800*ms),
		sample(3000, 2100*ms, 800*ms),
	}

	for _, tt := range []struct {
		name                 string
		fromMillis, toMillis int64
		want                 map[string]float64 // nil for an error
	}{
		{"samples at both ends", 1000, 2000, map[string]float64{"n1": 20, "n2": 70}},
		{"ends between samples", 1, 2999, map[string]float64{"n1": 20, "n2": 70}},
		{"just long enough", 1000, 1400, map[string]float64{"n1": 25, "n2": 150}},
		{"just too short", 1000, 1399, nil},
		{"one sample", 1500, 2500, nil},
		{"no sample", 4000, 5000, nil},
	} {
		h := usageHistory{samples: samples}
		got, err := h.measureBaseline([]string{"n1", "n2"}, time.UnixMilli(tt.fromMillis), time.UnixMilli(tt.toMillis))
		if (err != nil) != (tt.want == nil) || !maps.Equal(got, tt.want) || !maps.Equal(h.lastBaselineUsage, tt.want) {
			t.Errorf("%s: %v, %v, remembered as %v; want %v", tt.name, got, err, h.lastBaselineUsage, tt.want)
		}
	}
}
