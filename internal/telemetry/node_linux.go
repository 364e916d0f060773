package telemetry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/tcpdiag"
)

// A Node lists where the metrics of one node come from. Nil fields are skipped.
type Node struct {
	Name  string
	Group interface {
		StatBy(files *proc.Reader) (cgroup.Stat, error)
		FrozenBy(files *proc.Reader) (bool, error)
		FrozenTime(files *proc.Reader) (time.Duration, bool)
	}
	Pids          func() ([]int, error) // lists the target's processes
	NetNS         *os.File              // namespace for TCP statistics
	Peers         map[netip.Addr]string // node names by address, to distinguish peers from clients
	TargetMetrics MetricsFunc           // returns the metrics that the target program exports itself
	// returns the metrics of slowfs, the FUSE file system that injects disk faults; nil without slowfs
	Disk DiskMetricsFunc
	// DeriveFsyncMetrics derives fsync metrics from the metrics that the target exports, for nodes without slowfs. It
	// may be nil.
	DeriveFsyncMetrics func(admin map[string]float64) map[string]float64
	Tracepoints        TracepointGroup        // tracepoint counters of the processes
	Extra              map[string]MetricsFunc // further sources, by name
	SampleInterval     time.Duration          // sampling interval of the [Sampler]; the default is [DefaultInterval]
}

// DiskMetricsFunc reads the disk metrics of a node that runs on slowfs. disk builds slowfs's own metrics when it is
// called, and device holds the fsync latency that the node saw.
type DiskMetricsFunc func(ctx context.Context) (disk func() map[string]float64, device map[string]float64, err error)

// ticksToSkip returns the [Source.SkipTicks] that samples a source at the given interval.
func (n Node) ticksToSkip(interval time.Duration) int {
	return max(int(interval/cmp.Or(n.SampleInterval, DefaultInterval))-1, 0)
}

// clusterSizeFactor returns 1 for up to nine nodes, 2 for up to 18, and so on. It scales the sampling intervals.
func (n Node) clusterSizeFactor() int {
	return max((len(slices.Compact(slices.Sorted(maps.Values(n.Peers))))+8)/9, 1)
}

// Sampling intervals. The diagnosis reads counters over windows of half a second.
const (
	countersInterval  = 200 * time.Millisecond // doubled for more than nine nodes
	tcpInterval       = 500 * time.Millisecond
	diskMetricsStride = 5 // slowfs's own metrics are sampled on only one of this many reads of the disk source
)

// NodeSources returns the sources of a node, and a function that closes their files.
func NodeSources(n Node) (sources []Source, closeFiles func() error, err error) {
	files := proc.NewReader()
	closeServers := func() {}
	closeProcFiles := func() error {
		files.Close()
		closeServers()
		return nil
	}
	closeFiles = closeProcFiles
	add := func(name string, slow bool, skip int, read MetricsFunc) {
		sources = append(sources, Source{Node: n.Name, Name: name, MayBlock: slow, SkipTicks: skip, Read: read})
	}
	frozen := false
	counters := n.ticksToSkip(countersInterval * time.Duration(min(n.clusterSizeFactor(), 2)))
	if n.Group != nil {
		add(run.CgroupSource, false, counters, func(context.Context) (map[string]float64, error) {
			st, err := n.Group.StatBy(files)
			v := cgroupMetrics(st)
			var unknown error
			frozen, unknown = n.Group.FrozenBy(files)
			if unknown == nil {
				v[run.CgroupFrozen] = map[bool]float64{true: 1}[frozen]
			}
			if d, ok := n.Group.FrozenTime(files); ok {
				v[run.CgroupFrozenTime] = float64(d)
			}
			return v, err
		})
	}
	if n.Pids != nil { // frozen is up to date, because the same goroutine reads the cgroup source first
		p := newProcessPoller(files, n.Pids, func() bool { return frozen })
		p.tracepoints = n.Tracepoints
		closeServers = p.servers.close
		if n.Tracepoints.Threads != nil { // tracepoints replace the estimates from thread states, so sample those less often
			p.roundTicks = counters + 1
		} else {
			p.skipRounds = counters
		}
		source := p.source(n.Name)
		if n.Tracepoints.Threads != nil && n.Disk == nil && n.DeriveFsyncMetrics == nil {
			source.ExtraSources = append(source.ExtraSources, ExtraSource{run.DeviceSource, p.tracedFsyncs})
		}
		sources = append(sources, source)
	}
	if n.NetNS != nil {
		s, err := tcpdiag.NewWatcher(n.NetNS)
		if err != nil {
			return nil, nil, fmt.Errorf("telemetry of %s: %w", n.Name, err)
		}
		closeFiles = func() error { return errors.Join(closeProcFiles(), s.Close()) }
		// A full mesh has more connections for each node, so the interval grows with the cluster.
		skip := n.ticksToSkip(tcpInterval * time.Duration(n.clusterSizeFactor()))
		add(run.TCPSource, false, skip, newTCPReader(n, s))
	}
	var fsyncs fsyncHistogram // updated from slowfs, or from the target's own metrics if there is no slowfs
	if n.TargetMetrics != nil {
		var device map[string]float64
		add(run.RuntimeSource, true, counters, func(ctx context.Context) (v map[string]float64, err error) {
			v, err = n.TargetMetrics(ctx)
			if n.DeriveFsyncMetrics != nil && err == nil {
				device = n.DeriveFsyncMetrics(v)
				fsyncs.setDeltas(v, device)
			}
			maps.DeleteFunc(v, isFsyncBucket)
			return v, err
		})
		if n.DeriveFsyncMetrics != nil {
			sources[len(sources)-1].ExtraSources = []ExtraSource{{run.DeviceSource, func() map[string]float64 { return device }}}
		}
	}
	if n.Disk != nil {
		var device map[string]float64
		reads := 0
		add(run.DiskSource, true, counters, func(ctx context.Context) (map[string]float64, error) {
			disk, seen, err := n.Disk(ctx)
			if err != nil {
				return nil, err
			}
			device = seen
			fsyncs.setDeltas(seen, device)
			reads++
			if reads%diskMetricsStride != 1 {
				return nil, nil
			}
			return disk(), nil
		})
		sources[len(sources)-1].ExtraSources = []ExtraSource{{run.DeviceSource, func() map[string]float64 { return device }}}
	}
	for name, read := range n.Extra {
		add(name, true, 0, read)
	}
	return sources, closeFiles, nil
}

func isFsyncBucket(name string, _ float64) bool {
	_, _, ok := run.ParseFsyncBucketName(name)
	return ok
}

// An fsyncHistogram holds the cumulative fsync latency buckets from the previous sample, keyed by
// [run.FsyncBucketName].
type fsyncHistogram struct {
	counts map[string]float64
	total  float64
}

// setDeltas reads the cumulative fsync buckets in from, and sets the same buckets in device to the counts since the
// previous reading.
func (h *fsyncHistogram) setDeltas(from, device map[string]float64) {
	if device == nil {
		return
	}
	now := fsyncHistogram{counts: map[string]float64{}}
	for name, n := range from {
		if isFsyncBucket(name, n) {
			now.counts[name] = n
			now.total += n
		}
	}
	for name, n := range now.counts {
		if now.total >= h.total { // a lower total means that the counters were reset
			n -= h.counts[name]
		}
		device[name] = n
		if n <= 0 || h.counts == nil {
			delete(device, name)
		}
	}
	*h = now
}

// cgroupMetrics converts cgroup statistics to metrics. It omits those that the host does not provide, so that a missing
// value is not mistaken for zero.
func cgroupMetrics(st cgroup.Stat) map[string]float64 {
	v := make(map[string]float64, 20)
	if st.Has.CPU {
		v[run.CgroupCPU] = float64(st.Usage)
		v[run.CgroupCPUUser] = float64(st.User)
		v[run.CgroupCPUSystem] = float64(st.System)
	}
	if st.Has.Throttling {
		v[run.CgroupQuotaPeriods] = float64(st.Periods)
		v[run.CgroupThrottledPeriods] = float64(st.Throttled)
		v[run.CgroupThrottledTime] = float64(st.ThrottledTime)
	}
	if st.Has.Memory {
		v[run.CgroupMemory] = float64(st.MemoryBytes)
		v[run.CgroupOOMKills] = float64(st.OOMKills)
	}
	if st.Has.IO {
		v[run.ReadBytes] = float64(st.ReadBytes)
		v[run.WriteBytes] = float64(st.WriteBytes)
		v[run.CgroupReads] = float64(st.ReadOps)
		v[run.CgroupWrites] = float64(st.WriteOps)
	}
	if st.Has.Pressure {
		setPressureMetrics(v, run.CPUPressureSome, run.CPUPressureFull, st.CPU)
		setPressureMetrics(v, run.IOPressureSome, run.IOPressureFull, st.IO)
		setPressureMetrics(v, run.MemoryPressureSome, run.MemoryPressureFull, st.Memory)
	}
	return v
}

func setPressureMetrics(v map[string]float64, some, full string, p proc.Pressure) {
	v[some] = float64(p.Some.Total)
	v[full] = float64(p.Full.Total)
}
