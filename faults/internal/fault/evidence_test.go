package fault

import (
	"slices"
	"testing"
	"time"
)

func TestToleranceIsTheLargerOfAFractionAndAFloor(t *testing.T) {
	for _, tt := range []struct {
		name                string
		measured, requested time.Duration
		want                bool
	}{
		{"the fraction above", 1100, 1000, true},
		{"over the fraction above", 1101, 1000, false},
		{"the fraction below", 900, 1000, true},
		{"over the fraction below", 899, 1000, false},
		{"the floor above", 130, 100, true},
		{"over the floor above", 131, 100, false},
		{"the floor below", 70, 100, true},
		{"over the floor below", 69, 100, false},
		{"a negative request gets the floor", -1030, -1000, true},
		{"a negative request gets no fraction", -1031, -1000, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := WithinTolerance(tt.measured, tt.requested, 0.1, 30); got != tt.want {
				t.Errorf("got %t, want %t", got, tt.want)
			}
		})
	}
}

func TestLongestStallsLeavesOutHostNoise(t *testing.T) {
	const typical, length, scheduled = 10, 100, 2

	for _, tt := range []struct {
		name        string
		waits, want []time.Duration
	}{
		{"no waits", nil, nil},
		{"half the length", []time.Duration{60}, []time.Duration{50}},
		{"under half the length", []time.Duration{59}, nil},
		{"more than were scheduled", []time.Duration{70, 110, 10, 130}, []time.Duration{120, 100}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := LongestStalls(tt.waits, typical, length, scheduled); !slices.Equal(got, tt.want) {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}

func TestStdDevIsThatOfASample(t *testing.T) {
	for _, tt := range []struct {
		name   string
		values []time.Duration
		want   time.Duration
	}{
		{"no values", nil, 0},
		{"one value", []time.Duration{100}, 0},
		{"two values", []time.Duration{100, 300}, 141},
		{"three values", []time.Duration{300, 600, 900}, 300},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := StdDev(tt.values); got != tt.want {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}

func TestStandardErrorOfAProportion(t *testing.T) {
	for _, tt := range []struct {
		name string
		p    float64
		n    int
		want float64
	}{
		{"a half", 0.5, 16, 0.125},
		{"all", 1, 16, 0},
		{"no samples", 0.5, 0, 0.5},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := ProportionStdErr(tt.p, tt.n); got != tt.want {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}

func TestWatchPeriodRestartsAfterAGap(t *testing.T) {
	var period WatchPeriod
	for _, call := range []struct{ atMillis, wantMillis int64 }{{0, 0}, {150, 0}, {300, 0}, {451, 451}, {500, 451}} {
		if got := period.Since(time.UnixMilli(call.atMillis)).UnixMilli(); got != call.wantMillis {
			t.Errorf("at %d ms: active since %d ms, want %d ms", call.atMillis, got, call.wantMillis)
		}
	}
}

func TestWakeupJitterIsTheLatencyAboveItsP10(t *testing.T) {
	var latencies []time.Duration
	for i := range time.Duration(100) {
		latencies = append(latencies, 100-i)
	}

	for _, tt := range []struct {
		name   string
		jitter Distribution
		q      float64
		want   time.Duration
	}{
		{"the median", WakeupJitter(latencies), 0.5, 40},
		{"below the p10", WakeupJitter(latencies), 0.01, 0},
		{"20 samples", WakeupJitter(latencies[:20]), 1, 18},
		{"too few samples", WakeupJitter(latencies[:19]), 1, 0},
		{"two wake-ups", DoubleWakeupJitter(latencies), 0.25, 40},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := tt.jitter(tt.q); got != tt.want {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}
