package interference

import (
	"cmp"
	"math"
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
	// writebackSeconds is how long written data may stay in the page cache, with a margin.
	writebackSeconds = 60
	// heavyWriteRate is the rate in bytes per second from which writes can slow the fsyncs of others.
	heavyWriteRate = 5 << 20

	// The nodes and the probe share a journal. On a quiet disk, the mean fsync therefore takes up to quietFsyncFactor
	// times the fastest one, plus quietFsyncSlack.
	quietFsyncFactor = 3
	quietFsyncSlack  = int64(time.Millisecond)
)

// diskLosses returns the stalls of the host's disk, and the intervals in which others slowed it.
func (r Recorded) diskLosses() (losses []Loss) {
	quietFsync := quietFsyncFactor*fastestFsync(r.Phases...) + quietFsyncSlack
	var unflushed int64 // the run's own writes that may still be in the page cache
	for _, p := range r.Phases {
		var slow []run.Span
		fastest := fastestFsync(p)
		for _, in := range p.CPUIntervals {
			if in.Disk == nil {
				continue
			}
			othersBytes := in.Disk.HostBytes - maxWriteAmplification*in.Disk.OwnBytes - unflushed
			unflushed = max(int64(float64(unflushed)*math.Exp(-in.Seconds()/writebackSeconds))+
				in.Disk.OwnBytes-in.Disk.HostBytes, 0)

			isHeavy := func(bytes int64) bool { return float64(bytes) > heavyWriteRate*in.Seconds() }
			hasOwnCause := isHeavy(in.Disk.HostBytes) || r.isPlanned(SlowDisk, "", in.Span)
			switch {
			case isHeavy(othersBytes): // the run may never have seen the disk at rest
				losses = append(losses, slowDiskLoss(in, fastest, min(fastest, restingFsync)))
			case in.Disk.FsyncMean > quietFsync && !hasOwnCause:
				losses = append(losses, slowDiskLoss(in, fastest, quietFsync/2))
			default:
				continue
			}
			slow = append(slow, in.Span)
		}
		losses = append(losses, r.diskStalls(p, slow)...)
	}
	return losses
}

// diskStalls returns the stalls of the host's disk in a phase. slow holds the intervals in which others slowed it.
func (r Recorded) diskStalls(p Phase, slow []run.Span) (losses []Loss) {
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

// slowDiskLoss returns the loss of an interval whose fsyncs would otherwise have had the usual latency.
func slowDiskLoss(in run.HostCPUInterval, fastest, usual int64) Loss {
	mean := float64(max(in.Disk.FsyncMean-usual, 0))
	cost := Cost{
		Share:   min(mean/(mean+probeInterval), maxShare),
		Fastest: fsyncsPerRequest * float64(max(fastest-usual, 0)),
		Typical: fsyncsPerRequest * (mean + samplingError(in)),
		Slowest: fsyncsPerRequest * float64(in.Disk.FsyncMax),
	}
	return Loss{
		Span: in.Span, Source: Disk, Cost: cost, Measured: cost.Share,
		What: "the host's disk was busy (" + quantity.Time(in.Disk.FsyncMean) + " per fsync)",
	}
}

// samplingError returns by how much the disk's mean latency in an interval may have exceeded the probe's. The probe has
// only a few samples there, and they may fall between the bursts of another writer.
func samplingError(in run.HostCPUInterval) float64 {
	const standardErrors = 2
	fastest, mean, slowest := float64(in.Disk.FsyncMin), float64(in.Disk.FsyncMean), float64(in.Disk.FsyncMax)

	// No values with this mean and range have a larger variance (Bhatia and Davis, 2000).
	variance := max((slowest-mean)*(mean-fastest), 0)
	samples := max(float64(in.Length())/(probeInterval+mean), 1)
	return min(standardErrors*math.Sqrt(variance/samples), max(slowest-mean, 0))
}
