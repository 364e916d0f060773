package telemetry

import (
	"context"
	"slices"
	"testing"
	"time"
)

func TestSlowFsyncsAreReportedAsFractionOfTimeStalled(t *testing.T) {
	const ms = time.Millisecond
	usual := slices.Repeat([]time.Duration{ms / 4}, 98)
	for _, tt := range []struct {
		name    string
		waits   []time.Duration
		share   float64
		longest time.Duration
	}{
		{"no stalls", append(slices.Clone(usual), 3*ms, 19*ms), 0, 19 * ms},
		{"two stalls", append(slices.Clone(usual), 100*ms, 150*ms), 0.05, 150 * ms},
		{"a uniformly slow disk is not stalled", slices.Repeat([]time.Duration{30 * ms, 50 * ms}, 50), 0, 50 * ms},
		{"one fsync takes nearly all the time", []time.Duration{ms / 4, 4 * time.Second}, 0.8, 4 * time.Second},
		{"one fsync takes all the time", []time.Duration{5 * time.Second}, 1, 5 * time.Second},
		{"no fsyncs", nil, 0, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var all fsyncTally
			for _, took := range tt.waits {
				all.add(FsyncTiming{Duration: took})
			}
			got := all.stalls(5 * time.Second)
			if got.Share != tt.share || got.Longest != tt.longest {
				t.Errorf("stood = %+v; want %v, %v", got, tt.share, tt.longest)
			}
			if (len(got.Fsyncs) > 0) != (tt.share > 0) {
				t.Errorf("stood names %d waits", len(got.Fsyncs))
			}
		})
	}
}

func TestDiskStallMeasurementReturnsWhenContextEnds(t *testing.T) {
	ctx, stop := context.WithTimeout(t.Context(), time.Second)
	defer stop()
	probe := StartProbe(ctx, t.TempDir(), FsyncProbeInterval)
	if got, err := probe.MeasureDiskStalls(ctx); err != nil || got.Longest <= 0 {
		t.Errorf("Stalls = %+v, %v; want some waits", got, err)
	}
	if _, err := StartProbe(ctx, "/nowhere", FsyncProbeInterval).MeasureDiskStalls(ctx); err == nil {
		t.Error("a folder that does not exist was measured")
	}
}

func TestFsyncStallExcludesTimeBeforeMonitoringBegan(t *testing.T) {
	began := time.Now()
	after := func(ms int) time.Time { return began.Add(time.Duration(ms) * time.Millisecond) }
	for from, want := range map[int]time.Duration{0: 100, 50: 100, 90: 60} {
		all := fsyncTally{start: after(from)}
		all.add(FsyncTiming{after(50), 100 * time.Millisecond})
		if got := all.stalls(time.Second).Longest; got != want*time.Millisecond {
			t.Errorf("from %d ms on, the wait took %v, want %d ms", from, got, want)
		}
	}
}
