package telemetry

import (
	"context"
	"fmt"
	"time"

	"brownout/internal/clock"
	"brownout/internal/run"
	"brownout/internal/sys/beat"
	"brownout/internal/telemetry/cost"
)

// minNoiseInterval is the shortest interval at which [HostMonitor.MeasureIntervals] samples the host. The kernel counts
// CPU time in ticks of 10 ms, so shorter intervals would be imprecise.
const minNoiseInterval = 500 * time.Millisecond

// MeasureIntervals measures the activity of other programs in consecutive short intervals until ctx ends, and returns
// one result for each interval. total is the expected duration. The intervals grow with it, so that there are at most a
// few hundred. The monitor must have a Probe.
func (h *HostMonitor) MeasureIntervals(
	ctx context.Context, c clock.Clock, total time.Duration, own func() OwnProcesses,
) ([]run.HostCPUInterval, error) {
	tick := beat.New(max(minNoiseInterval, h.MinInterval, total/500), 0)
	defer tick.Stop()
	start, err := h.readEdge(own)
	if err != nil {
		return nil, err
	}

	var intervals []run.HostCPUInterval
	var previous intervalEdge
	for ended := false; !ended; {
		isShort := func() bool { return time.Since(start.at) < minNoiseInterval/2 }
		endTally := h.Probe.startTally()
		for ctx.Err() == nil && isShort() {
			select {
			case <-ctx.Done():
			case <-tick.C:
			}
		}
		ended = ctx.Err() != nil
		start.fsyncs, _ = endTally() // [Probe.MeasureDiskStalls] reports the error

		end, err := h.readEdge(own)
		switch {
		case err != nil:
			return intervals, err
		case !isShort():
			intervals = append(intervals, h.intervalBetween(start, end, c))
		case intervals != nil: // the rest of the time joins the last interval
			previous.fsyncs.merge(start.fsyncs)
			intervals[len(intervals)-1] = h.intervalBetween(previous, end, c)
		}
		previous, start = start, end
	}
	return intervals, nil
}

// An intervalEdge holds the counters between two intervals.
type intervalEdge struct {
	hostReading
	contention contentionReading
	fsyncs     *fsyncTally // those of the interval that starts here
}

func (h *HostMonitor) readEdge(own func() OwnProcesses) (edge intervalEdge, err error) {
	if edge.hostReading, _, err = h.read(); err != nil {
		return edge, fmt.Errorf("watch host: %w", err)
	}
	cost.Telemetry.Do(func() { edge.contention = readContention(own()) })
	return edge, nil
}

// intervalBetween returns how the CPUs and the disk were used between two edges.
func (h *HostMonitor) intervalBetween(last, now intervalEdge, c clock.Clock) run.HostCPUInterval {
	n := now.noiseSince(last.hostReading)
	quota, _ := now.mostThrottlingLimitSince(last.hostReading)
	interval := run.HostCPUInterval{
		Span:    run.Span{Start: int64(c.Now() - time.Since(last.at)), End: int64(c.Now() - time.Since(now.at))},
		CPUs:    len(now.allowedCPUs),
		Threads: now.contention.threadTimesSince(last.contention),
		Disk:    now.contention.diskUseSince(last.contention, last.fsyncs),

		ForeignCPU: n.ForeignCPU, StolenCPU: n.StolenCPU, Throttled: n.Throttled, Quota: quota,
	}
	if h.TestbedCPUTime != nil {
		interval.Use = now.cpuUseSince(last.hostReading, now.allowedCPUs)
		interval.ConfinedCPUUse = now.confinedCPUUseSince(last.hostReading, h.TestbedCPUs)
	}
	return interval
}
