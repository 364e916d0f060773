package interference

import (
	"cmp"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

const (
	// fsyncsPerRequest is for how many fsyncs in a row a write waits: one on a leader, and one on a follower.
	fsyncsPerRequest = 2
	// restingFsync is a latency that shows that an fsync met no other writes.
	restingFsync = int64(500 * time.Microsecond)
	// probeInterval is the time between the fsyncs of the probe.
	probeInterval = float64(50 * time.Millisecond)

	// maxWriteAmplification is by how much a journal multiplies small synced writes.
	maxWriteAmplification = 3
	// heavyWriteRate is the rate in bytes per second from which writes can slow the fsyncs of others.
	heavyWriteRate = 5 << 20

	// The nodes and the probe share a journal. On a quiet disk, the mean fsync therefore takes up to quietFsyncFactor
	// times the fastest one, plus quietFsyncSlack.
	quietFsyncFactor = 3
	quietFsyncSlack  = int64(time.Millisecond)
)

// diskLosses returns the stalls of the host's disk, and the intervals in which others slowed it.
func (r Recorded) diskLosses() (losses []Loss) {
	fastest := fastestFsync(r.Phases...)
	for _, p := range r.Phases {
		var slow []run.Span
		fastestInPhase := fastestFsync(p)
		for _, in := range p.CPUIntervals {
			if in.Disk != nil && r.othersSlowedDisk(in, fastest) {
				losses = append(losses, slowDiskLoss(in, fastestInPhase))
				slow = append(slow, in.Span)
			}
		}

		for _, s := range p.DiskStalls {
			// The loss of a slow interval covers its short stalls, which hold only the requests that are syncing.
			isCovered := Overlap(slow, s) > 0
			isLong := float64(s.Length()) >= minLongWait
			if (isCovered && isLong) || (!isCovered && !r.isPlanned(SlowDisk, "", s)) {
				losses = append(losses, NewStall(Disk, s, "the host's disk stalled"))
			}
		}

		timesUnknown := p.DiskStalls == nil && orZero(p.DiskStalled) > 0 // as in the oldest runs
		if timesUnknown && (p.Name == "baseline" || !r.isPlanned(SlowDisk, "", p.Span)) {
			longest := orZero(p.FsyncMax)
			losses = append(losses, Loss{
				Span: p.Span, Source: Disk, Cost: Cost{Slowest: float64(longest)}, Measured: *p.DiskStalled,
				What: "the host's disk had stalls of up to " + quantity.Time(longest),
			})
		}
	}
	return losses
}

// fastestFsync returns the lowest latency that the probe measured, or 0.
func fastestFsync(phases ...Phase) (fastest int64) {
	for _, p := range phases {
		for _, in := range p.CPUIntervals {
			if in.Disk != nil && in.Disk.FsyncMin > 0 {
				fastest = min(cmp.Or(fastest, in.Disk.FsyncMin), in.Disk.FsyncMin)
			}
		}
	}
	return fastest
}

// othersSlowedDisk reports whether other programs wrote much, or whether the disk was slow for no reason within the run.
func (r Recorded) othersSlowedDisk(in run.HostCPUInterval, fastestFsync int64) bool {
	isHeavy := func(bytes int64) bool { return float64(bytes) > heavyWriteRate*in.Seconds() }
	if isHeavy(in.Disk.HostBytes - maxWriteAmplification*in.Disk.OwnBytes) {
		return true
	}

	isSlow := in.Disk.FsyncMean > quietFsyncFactor*fastestFsync+quietFsyncSlack
	return isSlow && !isHeavy(in.Disk.HostBytes) && !r.isPlanned(SlowDisk, "", in.Span)
}

// slowDiskLoss counts nearly all the time of the fsyncs as lost, because the run may never have seen the disk at rest.
func slowDiskLoss(in run.HostCPUInterval, fastestFsync int64) Loss {
	mean := float64(max(in.Disk.FsyncMean-min(fastestFsync, restingFsync), 0))
	cost := Cost{
		Share:   min(mean/(mean+probeInterval), maxShare),
		Fastest: fsyncsPerRequest * float64(max(fastestFsync-restingFsync, 0)),
		Typical: fsyncsPerRequest * mean,
		Slowest: fsyncsPerRequest * float64(in.Disk.FsyncMax),
	}
	return Loss{
		Span: in.Span, Source: Disk, Cost: cost, Measured: cost.Share,
		What: "the host's disk was busy (" + quantity.Time(in.Disk.FsyncMean) + " per fsync)",
	}
}
