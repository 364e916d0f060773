package session

import (
	"context"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/run"
	"brownout/internal/sys/proc"
	"brownout/internal/telemetry"
)

// measureStarvation measures the host's load while brownout waits for the store, so that the store is not blamed if the
// host starved it of CPU or disk time. The returned function ends the measurement and, unless its argument is nil,
// fills in the result. That function may be called more than once.
func (s *session) measureStarvation(ctx context.Context) (end func(*run.FailureData), err error) {
	var nodes []*cluster.Node
	own := func() time.Duration { return telemetry.CPUTime(0) }
	if s.cluster != nil {
		nodes = s.cluster.Nodes()
		own = s.ownCPU
	}
	host, err := telemetry.NewHostMonitor(own)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	waited := readCPUWaits(nodes)
	ctx, cancel := context.WithCancel(ctx)
	var watchers sync.WaitGroup
	var disk telemetry.DiskStalls
	probe := s.startProbe(ctx)
	// ignore the error: a failure of the disk probe has already been reported during the load
	watchers.Go(func() { disk, _ = probe.MeasureDiskStalls(ctx) })
	stalled := map[string]time.Duration{}
	if s.cluster != nil {
		watchers.Go(func() {
			_ = telemetry.WatchStalls(ctx, s.clock, s.stallWatchTargets(), func(node string, d run.StallData) {
				if d.Kind != run.NodeDown {
					stalled[node] += time.Duration(d.End - d.Start)
				}
			})
		})
	}
	return func(d *run.FailureData) {
		cancel()
		watchers.Wait()
		if d == nil {
			return
		}
		share := func(part time.Duration) float64 { return float64(part) / float64(time.Since(began)) }
		if noise, err := host.Noise(); err == nil {
			d.ForeignCPU = noise.ForeignCPU
			d.StolenCPU = noise.StolenCPU
			d.Throttled = noise.Throttled
		}
		d.DiskStalled, d.SupervisorStalled = disk.Share, share(stalled[""])
		for node, now := range readCPUWaits(nodes) {
			d.NodeStalled = max(d.NodeStalled, share(stalled[node]))
			if wait := share(max(now-waited[node], 0)); d.CPUWait == nil || wait > *d.CPUWait {
				d.CPUWait = &wait
			}
		}
	}, nil
}

// readCPUWaits returns how long the threads of each running node have waited for a CPU so far.
func readCPUWaits(nodes []*cluster.Node) map[string]time.Duration {
	out := map[string]time.Duration{}
	for _, n := range nodes {
		pids, _ := n.Pids() // a node without processes has no wait time
		for _, pid := range pids {
			if st, err := proc.ReadSchedStats(pid); err == nil {
				out[n.Name()] += st.Wait
			}
		}
	}
	return out
}
