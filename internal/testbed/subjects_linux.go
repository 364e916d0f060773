package testbed

import (
	"context"
	"math/bits"
	"time"

	"brownout/cluster"
	"brownout/internal/faultfs"
	"brownout/internal/observe"
	"brownout/internal/run"
	"brownout/internal/telemetry"
)

// MonitoredSubjects returns the parts of a cluster for package observe to monitor: first the clients' network
// namespace, then each node.
func MonitoredSubjects(c *cluster.Cluster) []observe.Node {
	groups := GroupsByNode(c.Boxes())
	all := []observe.Node{{Name: cluster.ClientName, NetNS: c.ClientNetNS(), Addr: c.ProbeAddr(cluster.ClientName)}}
	for _, n := range c.Boxes() {
		s := observe.Node{
			Name: n.Name(), Group: groups[n.Name()], Cgroup: n.Group().Reader(), NetNS: n.NetNS(),
			Addr: c.ProbeAddr(n.Name()),
		}
		if n.Serves() {
			s.Peer = n.ReservedAddrs()
		}
		if m, ok := n.Target().(cluster.Metered); ok {
			s.Metrics = func(ctx context.Context) (map[string]float64, error) { return m.Metrics(ctx, n) }
		}
		if n.Slowable() {
			s.Disk = func(ctx context.Context) (func() map[string]float64, map[string]float64, error) {
				st, err := n.SampleDisk(ctx)
				return func() map[string]float64 { return diskMetrics(st) }, fsyncMetrics(st), err
			}
		} else if t, ok := n.Target().(cluster.Syncing); ok {
			s.DeriveFsyncMetrics = func(metrics map[string]float64) map[string]float64 {
				if n, ns, ok := t.Syncs(metrics); ok {
					return map[string]float64{run.DeviceFsyncCount: n, run.DeviceFsyncTime: ns}
				}
				return nil
			}
		}
		all = append(all, s)
	}
	return all
}

// GroupsByNode maps each node's name to the name of its group, for use in samples and events. It returns nil if there
// is only one group.
func GroupsByNode(all []*cluster.Node) map[string]string {
	if len(all) == 0 || len(all[0].Members(all[0].GroupName())) == len(all) {
		return nil
	}
	groups := map[string]string{}
	for _, n := range all {
		groups[n.Name()] = n.GroupName()
	}
	return groups
}

// fsyncMetrics returns the count and latency of fsync calls as the node saw them. It omits reads and writes, because
// slowfs sees those only in runs with a fault that needs them.
func fsyncMetrics(st faultfs.Stats) map[string]float64 {
	syncs := st.Ops[faultfs.Fsync]
	v := map[string]float64{run.DeviceFsyncCount: float64(syncs.Own.N), run.DeviceFsyncTime: float64(syncs.OwnTook)}
	for _, b := range syncs.OwnTooks {
		// Compute the bucket's width: the histogram has eight buckets for each power of two.
		width := int64(1) << max(bits.Len64(uint64(b.Below-1))-4, 0)
		v[run.FsyncBucketName(int64(b.Below)-width, int64(b.Below))] = float64(b.N)
	}
	return v
}

// diskMetrics converts slowfs's statistics to telemetry metrics for each kind of file operation.
func diskMetrics(st faultfs.Stats) map[string]float64 {
	v := map[string]float64{run.DiskOpsBeingDelayed: float64(st.Waiting)}
	for op, o := range st.Ops {
		for name, x := range map[string]float64{
			run.DiskCount: float64(o.N), run.DiskBytes: float64(o.Bytes), run.DiskErrors: float64(o.Errors),
			run.DiskBackingFSTime: float64(o.Backing), run.DiskDelay: float64(o.Delay),
			run.DiskDelayedOps: float64(o.Delayed),
			run.DiskNodeOps:    float64(o.Own.N), run.DiskNodeErrors: float64(o.Own.Failed),
		} {
			v[run.MetricName(name, string(op))] = x
		}
	}
	return v
}

// HelperCPUTime returns the CPU time of the nodes' init processes, which serve slowfs, of their tracers, and of the
// link emulator.
func HelperCPUTime(c *cluster.Cluster) time.Duration {
	var pids []int
	for _, n := range c.Boxes() {
		pids = append(pids, n.InitPid())
		if n.TracerPid() > 0 {
			pids = append(pids, n.TracerPid())
		}
	}
	if pid := c.Switch().WirePID(); pid > 0 {
		pids = append(pids, pid)
	}
	return telemetry.CPUTime(pids...)
}

// ClusterCPUTime returns the CPU time of the nodes and their helper processes.
func ClusterCPUTime(c *cluster.Cluster) time.Duration {
	sum := HelperCPUTime(c)
	// On error, the nodes' CPU time is left out and so counts as load from other programs, which errs on the safe side.
	if used, err := c.Group().CPUUsage(); err == nil {
		sum += used
	}
	return sum
}
