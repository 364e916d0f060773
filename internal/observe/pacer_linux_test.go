package observe

import (
	"testing"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/tracepoint"
)

func TestServerIsSaturatedOnlyWithCPUShortageAndHighEventRate(t *testing.T) {
	for _, tt := range []struct {
		name                           string
		busiest, cpus, slices, traffic float64
		want                           bool
	}{
		{"one busy thread with heavy traffic", 0.95, 0.95, 100, 80_000, true},
		{"many processes that use most CPUs", 0.2, 3.5, 30_000, 0, true},
		{"many events but idle CPUs", 0.3, 1, 30_000, 30_000, false},
		{"busy CPUs but few events", 1, 4, 500, 200, false},
	} {
		var l serverLoad
		for _, n := range []float64{1, 2} {
			if l.isSaturated(tt.traffic) {
				t.Errorf("%s: saturated without a rate", tt.name)
			}
			l.add(run.Sample{T: int64(n * 1e9), Source: run.SchedSource, Values: map[string]float64{
				run.SchedBusiestThreadCPUTime: n * tt.busiest * 1e9, run.SchedOnCPUTime: n * tt.cpus * 1e9,
				run.SchedTimeSlices: n * tt.slices, run.SchedAllowedCPUs: 4,
			}})
		}
		if got := l.isSaturated(tt.traffic); got != tt.want {
			t.Errorf("%s: saturated = %v", tt.name, got)
		}
	}
}

func TestDipInActivityOfABusyServerCountsAsRecentForThreeSeconds(t *testing.T) {
	for _, tt := range []struct {
		name   string
		slices []float64 // time slices in each second
		want   bool
	}{
		{"steady", []float64{0, 30_000, 27_000, 33_000}, false},
		{"dip", []float64{0, 30_000, 15_000, 30_000}, true},
		{"old dip", []float64{0, 30_000, 15_000, 30_000, 30_000, 30_000}, false},
		{"light load", []float64{0, 300, 10}, false},
	} {
		var l serverLoad
		total := 0.0
		for second, slices := range tt.slices {
			total += slices
			l.add(run.Sample{
				T: int64(second) * 1e9, Source: run.SchedSource, Values: map[string]float64{run.SchedTimeSlices: total},
			})
		}
		if got := l.hasRecentDip(); got != tt.want {
			t.Errorf("%s: hasRecentDip = %v", tt.name, got)
		}
	}
}

func TestThrottlingAndSlowDiskCountAsStallButRunQueueWaitDoesNot(t *testing.T) {
	for totals, want := range map[tracepoint.Totals]bool{
		{tracepoint.RunnableTime: 5e9}: false,
		{tracepoint.DiskWaitTime: 5e8, tracepoint.NumDiskWaits: 2000, tracepoint.NumSyncs: 1000}: false,
		{tracepoint.DiskWaitTime: 5e8, tracepoint.NumDiskWaits: 300, tracepoint.NumSyncs: 100}:   true,
		{tracepoint.DiskWaitTime: 1e9}:  true,
		{tracepoint.ThrottledTime: 1e8}: true,
	} {
		if got := indicatesStall(tracepoint.Totals{}, totals, time.Second); got != want {
			t.Errorf("stalls(%v) = %v", totals, got)
		}
	}
}
