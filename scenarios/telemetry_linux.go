package scenarios

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/cluster"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/beat"
	"brownout/internal/sys/proc"
	"brownout/internal/target/program"
	"brownout/internal/telemetry"
)

// noiseFor is how long the host is watched before a run: long enough for the
// ticks of 10 ms that the kernel counts CPU time in.
const noiseFor = 500 * time.Millisecond

// ownCPU is the CPU time that the testbed and its nodes have used so far. What
// the host did beyond it, somebody else did.
func (s *session) ownCPU() time.Duration {
	sum := telemetry.CPUTime(0) + s.usedCPU()
	if s.Pair != nil {
		sum += s.Pair.used(s.Plan)
	}
	return sum
}

// usedCPU is what of it was used outside of this process.
func (s *session) usedCPU() time.Duration { return usedCPU(s.cluster) + s.loadCPU() }

// testbedCPU is what of it brownout itself has used, without the nodes and their neighbours.
func (s *session) testbedCPU() time.Duration {
	return telemetry.CPUTime(0) + helpersCPU(s.cluster) + s.loadCPU()
}

// loadCPU is the CPU time of the load generator and its client programs.
func (s *session) loadCPU() time.Duration {
	if s.load == nil {
		return 0
	}
	sum := telemetry.CPUTime(s.load.PID())
	if protocol, _ := clientsOf(s.Plan.Target.Kind, s.target); protocol == program.Lines {
		sum += s.load.ProgramsCPU()
	}
	return sum
}

// helpersCPU is the CPU time of the nodes' inits, which serve slowfs, and of the wire.
func helpersCPU(c *cluster.Cluster) time.Duration {
	var pids []int
	for _, n := range c.Boxes() {
		pids = append(pids, n.InitPid())
	}
	if pid := c.Switch().WirePID(); pid > 0 {
		pids = append(pids, pid)
	}
	return telemetry.CPUTime(pids...)
}

func usedCPU(c *cluster.Cluster) time.Duration {
	sum := helpersCPU(c)
	if used, err := c.Group().CPUUsage(); err == nil { // else the targets count as foreign, which errs on the safe side
		sum += used
	}
	return sum
}

// measureNoise records what the host does beside us, and how fast its disk is.
func (s *session) measureNoise(ctx context.Context) error {
	n, err := telemetry.Noise(ctx, s.Dir, noiseFor, s.ownCPU)
	if err != nil {
		return fmt.Errorf("measure host noise: %w", err)
	}
	d := hostData(n)
	d.FsyncP50 = &n.FsyncP50
	s.emitNoise("before", d)
	return nil
}

// hostData is what is always measured of the host.
func hostData(n run.Noise) run.HostData {
	return run.HostData{CPUPressure: &n.CPUPressure, ForeignCPU: &n.ForeignCPU, StolenCPU: &n.StolenCPU}
}

func (s *session) emitNoise(when string, d run.HostData) {
	s.events.emit(run.Event{Type: run.HostNoise, Phase: when, Data: run.Pack(d)})
}

// sample writes telemetry until ctx ends.
func (s *session) sample(ctx context.Context) (err error) {
	log, err := telemetry.Create(s.path(run.TelemetryFile))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	host, err := telemetry.NewHost(s.ownCPU)
	if err != nil {
		return err
	}
	host.Probe = s.probe
	if s.Sample == nil {
		return sampleCluster(ctx, telemetry.Sampler{Clock: s.clock}, s.cluster, s.target, host, log.Write)
	}
	follow, end := telemetry.Follow(s.Sample)
	defer end()
	return sampleCluster(ctx, telemetry.Sampler{Clock: s.clock}, s.cluster, s.target, host, func(sm run.Sample) error {
		err := log.Write(sm)
		follow(sm)
		return err
	})
}

// sampleCluster samples a cluster and its host until ctx ends.
func sampleCluster(ctx context.Context, sampler telemetry.Sampler, c *cluster.Cluster, target cluster.Target, host *telemetry.Host, emit func(run.Sample) error) (err error) {
	sampler.Ticks = beat.Ticks
	h := host.Source()
	h.Skip = 4 // twice a second is enough for what the kernel counts in ticks
	sources := []telemetry.Source{h}
	peers := map[netip.Addr]string{}
	for _, n := range c.Nodes() {
		peers[n.IP4()], peers[n.IP6()] = n.Name(), n.Name()
	}
	boxes := []telemetry.Box{{Name: cluster.ClientName, NetNS: c.ClientNetNS(), Addr: cluster.IP4(len(c.Nodes()))}}
	for _, n := range c.Boxes() {
		boxes = append(boxes, telemetry.Box{Name: n.Name(), NetNS: n.NetNS(), Addr: n.IP4()})
		pids, end := listing(n)
		defer end()
		numbers := nodeNumbers(target, n, peers)
		numbers.Pids = pids
		src, closing, err := telemetry.NodeSources(numbers)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, closing()) }()
		sources = append(sources, src...)
	}
	links, err := telemetry.OpenLinks(boxes)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, links.Close()) }()
	return sampler.Run(ctx, append(sources, links.Sources()...), emit)
}

// announce emits each phase as it begins, and what the host did beside us in
// each as it ends: noise in one phase alone would drown in the sum of all.
func (s *session) announce(ctx context.Context) error {
	for _, p := range s.Plan.Phases {
		if !s.line.Wait(ctx, func() time.Duration { return s.line.At(p.Start) }) {
			return nil
		}
		s.events.emit(run.Event{T: max(int64(s.line.At(p.Start)), 1), Type: run.PhaseStarted, Phase: p.Name})
		host, err := telemetry.NewHost(s.ownCPU)
		if err != nil {
			return err
		}
		host.Testbed = s.testbedCPU
		if err := s.watchHost(ctx, host, p); err != nil {
			return err
		}
	}
	return nil
}

// watchHost records what the host does beside us until a phase ends.
func (s *session) watchHost(ctx context.Context, host *telemetry.Host, p plan.Phase) error {
	ctx, end := s.line.Until(ctx, func() time.Duration { return s.line.At(p.End) })
	defer end()
	var parts []run.HostPart
	var watch errgroup.Group
	watch.Go(func() (err error) {
		parts, err = host.Parts(ctx, s.clock, p.End-p.Start)
		return err
	})
	disk, diskErr := s.probe.Stalls(ctx)
	if err := watch.Wait(); err != nil {
		return err
	}
	n, err := host.Noise()
	if err != nil {
		return err
	}
	d := hostData(n)
	d.Parts = parts
	if diskErr != nil {
		s.note("%v", diskErr)
	} else {
		longest := int64(disk.Longest)
		d.FsyncMax, d.DiskStalled, d.DiskStill = &longest, &disk.Share, []run.Still{}
		for _, w := range disk.Waits {
			began := s.clock.Now() - time.Since(w.Began)
			d.DiskStill = append(d.DiskStill, run.Still{Start: int64(began), End: int64(began + w.Took)})
		}
	}
	s.emitNoise(p.Name, d)
	return nil
}

// nodeNumbers says where the numbers of a node come from.
func nodeNumbers(target cluster.Target, n *cluster.Node, peers map[netip.Addr]string) telemetry.Node {
	t := telemetry.Node{Name: n.Name(), Group: n.Group(), NetNS: n.NetNS(), Peers: peers}
	if n.Slowable() {
		t.Disk = func(ctx context.Context) (disk, device map[string]float64, err error) { return readDisk(ctx, n) }
	}
	if m, ok := target.(cluster.Metered); ok {
		t.Admin = func(ctx context.Context) (map[string]float64, error) { return m.Metrics(ctx, n) }
	}
	if s, ok := target.(cluster.Syncing); ok && t.Disk == nil {
		t.Device = func(metrics map[string]float64) map[string]float64 {
			if n, ns, ok := s.Syncs(metrics); ok {
				return map[string]float64{run.DeviceSyncs: n, run.DeviceSync: ns}
			}
			return nil
		}
	}
	return t
}

// listing lists the processes of a node's target for callers that ask again and again.
func listing(n *cluster.Node) (pids func() ([]int, error), end func()) {
	files := proc.NewReader()
	return func() ([]int, error) { return n.Group().PidsBy(files) }, files.Close
}

// readDisk is slowfs' own account of a node's file operations, and what the node met.
func readDisk(ctx context.Context, n *cluster.Node) (disk, device map[string]float64, err error) {
	st, err := n.DiskCounts(ctx)
	if err != nil {
		return nil, nil, err
	}
	return diskNumbers(st), deviceNumbers(st), nil
}

// deviceNumbers are of fsyncs alone: a node's reads and writes are seen only in runs with
// a fault that needs them.
func deviceNumbers(st faultfs.Stats) map[string]float64 {
	syncs := st.Ops[faultfs.Fsync]
	return map[string]float64{run.DeviceSyncs: float64(syncs.Own.N), run.DeviceSync: float64(syncs.OwnTook)}
}

func diskNumbers(st faultfs.Stats) map[string]float64 {
	v := map[string]float64{run.DiskWaiting: float64(st.Waiting)}
	for op, o := range st.Ops {
		for name, x := range map[string]float64{
			run.DiskCount: float64(o.N), run.DiskBytes: float64(o.Bytes), run.DiskErrors: float64(o.Errors),
			run.DiskBacking: float64(o.Backing), run.DiskDelay: float64(o.Delay), run.DiskDelayed: float64(o.Delayed),
			run.DiskOwnCount: float64(o.Own.N), run.DiskOwnErrors: float64(o.Own.Failed),
		} {
			v[run.MetricName(name, string(op))] = x
		}
	}
	return v
}
