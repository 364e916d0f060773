package telemetry

import (
	"context"
	"maps"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/clock"
	"brownout/internal/run"
	"brownout/internal/sys/proc"
)

func TestExitedThreadsAndProcessesDoNotLowerTheCounts(t *testing.T) {
	before := contentionReading{
		threads:  map[string]map[int]proc.SchedStat{"n1": {1: {Run: 10, Wait: 20}, 2: {Run: 99, Wait: 99}}},
		ownBytes: map[int]uint64{1: 10, 2: 99}, hostBytes: 100,
	}
	now := contentionReading{
		threads:  map[string]map[int]proc.SchedStat{"n1": {1: {Run: 11, Wait: 22}, 3: {Run: 4, Wait: 5}}, "n2": {}},
		ownBytes: map[int]uint64{1: 11, 3: 2}, hostBytes: 150,
	}
	if got := now.threadTimesSince(before); !maps.Equal(got, map[string]run.ThreadTimes{"n1": {Run: 5, Wait: 7}}) {
		t.Errorf("threads: %v", got)
	}

	fsyncs, later := &fsyncTally{fastest: 2}, &fsyncTally{}
	fsyncs.add(FsyncTiming{Duration: 2})
	later.add(FsyncTiming{Duration: 8})
	fsyncs.merge(later)
	want := run.DiskUse{HostBytes: 50, OwnBytes: 3, FsyncMin: 2, FsyncMean: 5, FsyncMax: 8}
	if got := *now.diskUseSince(before, fsyncs); got != want {
		t.Errorf("disk: %+v, want %+v", got, want)
	}
}

func TestIntervalsReachTheEndOfTheMeasurement(t *testing.T) {
	host, err := NewHostMonitor(nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	host.Probe = StartProbe(ctx, t.TempDir(), FsyncProbeInterval)
	c := clock.StartNow()

	// End the measurement right after its first interval. A third reading must cover the rest.
	readings := 0
	own := func() OwnProcesses {
		if readings++; readings == 2 {
			cancel()
		}
		return OwnProcesses{Serving: map[string][]int{"n1": proc.Tree(os.Getpid())}}
	}
	all, err := host.MeasureIntervals(ctx, c, time.Second, own)
	if err != nil || readings != 3 || all[0].CPUs == 0 || all[0].Disk == nil {
		t.Fatalf("%d readings: %+v, %v", readings, all, err)
	}
}

func TestWaitForWritebackIsBounded(t *testing.T) {
	for lasts, want := range map[time.Duration]time.Duration{0: 0, time.Second: time.Second, time.Hour: 2 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			awaitWriteback(t.Context(), func() (proc.VMStat, error) {
				if time.Since(start) < lasts {
					return proc.VMStat{WritebackPages: 10_000}, nil
				}
				return proc.VMStat{WritebackPages: 10}, nil
			})
			if got := time.Since(start); got != want {
				t.Errorf("waited %v for a writeback of %v, want %v", got, lasts, want)
			}
		})
	}
}
