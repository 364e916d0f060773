package session

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/internal/observe"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/telemetry"
	"brownout/internal/telemetry/stacks"
	"brownout/internal/testbed"
)

// diskSampleDuration is how long the fsync latency of the host's disk is measured before a run.
const diskSampleDuration = 100 * time.Millisecond

// ownCPU returns the CPU time that brownout and its nodes have used so far. Any other CPU time on the host is external
// load.
func (s *session) ownCPU() time.Duration {
	sum := telemetry.CPUTime(0) + s.childCPU()
	if partner := s.Pair.partnerOf(s.Plan); partner != nil {
		sum += partner.childCPU()
	}
	return sum
}

// ownProcesses lists the processes of the nodes, the load and brownout.
func (s *session) ownProcesses() telemetry.OwnProcesses {
	clients := s.load.Processes()
	if usesProxies := s.Plan.RecordCalls || len(s.Plan.ProxyPorts()) > 0; usesProxies {
		clients = append(clients, os.Getpid())
	}

	own := telemetry.OwnProcesses{Serving: map[string][]int{run.ClientThreads: clients}}
	for _, n := range s.cluster.Boxes() {
		pids, _ := n.Pids() // a node that is down has none
		own.Serving[n.Name()] = append(pids, n.InitPid())
	}

	own.All = slices.Concat(s.clusterProcesses(), clients, []int{os.Getpid()})
	if partner := s.Pair.partnerOf(s.Plan); partner != nil {
		own.All = append(own.All, partner.clusterProcesses()...)
	}
	return own
}

// clusterProcesses lists the processes of the nodes, their disks and their faults.
func (s *session) clusterProcesses() []int {
	pids, _ := s.cluster.Group().Pids() // on error, their writes count as those of other programs
	for _, n := range s.cluster.Boxes() {
		pids = append(pids, n.InitPid())
	}
	return pids
}

// childCPU returns the part of ownCPU that this run used outside this process.
func (s *session) childCPU() time.Duration { return testbed.ClusterCPUTime(s.cluster) + s.loadCPU() }

// testbedCPU returns the CPU time that brownout itself has used, without the nodes and without the processes that
// faults start to compete with them.
func (s *session) testbedCPU() time.Duration {
	return telemetry.CPUTime(0) + testbed.HelperCPUTime(s.cluster) + s.loadCPU()
}

// loadCPU returns the CPU time of the load generator and its client programs, or of the load tool.
func (s *session) loadCPU() time.Duration {
	if s.load == nil {
		return 0
	}
	return s.load.CPUTime()
}

// measureHostDisk records the fsync latency of the host's disk. Other programs' load is measured in every phase.
func (s *session) measureHostDisk(ctx context.Context) error {
	n, err := telemetry.MeasureNoise(ctx, s.Dir, diskSampleDuration)
	if err != nil {
		return fmt.Errorf("measure host noise: %w", err)
	}
	s.emitHostNoise("before", run.HostData{FsyncP50: &n.FsyncP50})
	return nil
}

// newHostData returns the host measurements that every [run.HostNoise] event includes.
func newHostData(n run.Noise) run.HostData {
	return run.HostData{CPUPressure: &n.CPUPressure, ForeignCPU: &n.ForeignCPU, StolenCPU: &n.StolenCPU}
}

func (s *session) emitHostNoise(when string, d run.HostData) {
	s.events.Emit(run.Event{Type: run.HostNoise, Phase: when, Data: run.Pack(d)})
}

// sampleTelemetry writes telemetry until ctx ends.
func (s *session) sampleTelemetry(ctx context.Context) (err error) {
	overhead := s.newOverheadTracker()
	defer overhead.finish()
	log, err := s.createSampleLog(run.TelemetryFile)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	host, err := telemetry.NewHostMonitor(s.ownCPU)
	if err != nil {
		return err
	}
	host.Probe = s.diskProbe
	emit := log.Write
	if s.Sample != nil {
		follow, end := telemetry.ForwardSamples(s.Sample)
		defer end()
		emit = func(sm run.Sample) error { defer follow(sm); return log.Write(sm) }
	}
	sampler := telemetry.Sampler{Clock: s.clock}
	lags := testbed.ReplicationSources(s.cluster, &s.positions)
	if s.Lean {
		sampler.Interval = time.Second
		return sampler.Run(ctx, append(lags, host.Source()), emit)
	}
	extra, scrapers := append(lags, overhead.telemetrySource()), s.newScrapers()
	defer s.closeScrapers(scrapers)
	for _, c := range scrapers {
		extra = append(extra, c.telemetrySource())
	}
	return observe.SampleTelemetry(ctx, sampler, testbed.MonitoredSubjects(s.cluster), host, emit, extra...)
}

// emitWarning emits a note about a problem that the run's result should show too.
func (s *session) emitWarning(format string, a ...any) {
	s.events.Emit(run.Event{Type: run.Note, Kind: run.WarningNote, Text: fmt.Sprintf(format, a...)})
}

// createSampleLog creates a file for telemetry samples. If the disk fills up, the file ends early and the run
// continues.
func (s *session) createSampleLog(name string) (*telemetry.Log, error) {
	log, err := telemetry.CreateLog(s.path(name))
	if err == nil {
		log.OnFull = func(error) { s.emitWarning("telemetry  is incomplete: the disk was full, and %s ends early", name) }
	}
	return log, err
}

// trackPhases emits an event when each phase begins. When the phase ends, it emits the load that other programs put on
// the host during the phase. That load is reported per phase, because a total for the run would hide a disturbance of
// only one phase.
func (s *session) trackPhases(ctx context.Context) error {
	return s.observePhases(ctx, s.watchHost)
}

// observePhases emits the start of each phase, and calls observe with a context that ends with the phase. No phase waits
// for the observer of the previous one: on a busy host, reading /proc can take longer than a short phase lasts.
func (s *session) observePhases(ctx context.Context, observe func(context.Context, plan.Phase) error) error {
	observers, ctx := errgroup.WithContext(ctx)
	endPhase := func() {}

	var afterLoad plan.Phase
	if n := len(s.Plan.Phases); n > 0 {
		afterLoad.Start = s.Plan.Phases[n-1].End
	}

	for _, p := range append(slices.Clip(s.Plan.Phases), afterLoad) {
		start, err := s.awaitPhase(ctx, p)
		endPhase()
		if err != nil || ctx.Err() != nil || p == afterLoad {
			return errors.Join(err, observers.Wait())
		}

		s.events.Emit(run.Event{T: max(int64(start), 1), Type: run.PhaseStarted, Phase: p.Name})
		during, cancel := context.WithCancel(ctx)
		endPhase = cancel
		observers.Go(func() error { return observe(during, p) })
	}
	return nil
}

// watchHostWithoutPhases records the host's external load until ctx ends, for a run whose phases are known only later.
func (s *session) watchHostWithoutPhases(ctx context.Context) error {
	likelyLength := min(s.Plan.Load.Tool.TimeLimit/10, 10*time.Minute) // it sets the resolution
	return s.watchHost(ctx, plan.Phase{End: likelyLength})
}

func (s *session) startProbe(ctx context.Context) *telemetry.Probe {
	return telemetry.StartProbe(ctx, s.Dir, s.cluster.SampleInterval(telemetry.FsyncProbeInterval))
}

func (s *session) newHostMonitor() (*telemetry.HostMonitor, error) {
	host, err := telemetry.NewHostMonitor(s.ownCPU)
	if err != nil {
		return nil, err
	}
	host.Probe = s.diskProbe
	if s.Lean { // Each cluster of a search reads all threads of its own, and judges only stalls of several seconds.
		host.MinInterval = 2 * time.Second
	}
	host.TestbedCPUTime = s.testbedCPU
	host.TestbedCPUs, _ = plan.ParseCPUs(s.cluster.Placement().Testbed) // nil if the nodes are not pinned to CPUs
	return host, nil
}

// watchHost records the host's external load during a phase. The phase ends when ctx ends.
func (s *session) watchHost(ctx context.Context, p plan.Phase) error {
	host, err := s.newHostMonitor()
	if err != nil {
		return err
	}

	var parts []run.HostCPUInterval
	var watch errgroup.Group
	watch.Go(func() (err error) {
		parts, err = host.MeasureIntervals(ctx, s.clock, p.End-p.Start, s.ownProcesses)
		return err
	})
	disk, diskErr := s.diskProbe.MeasureDiskStalls(ctx)
	if err := watch.Wait(); err != nil {
		return err
	}
	n, err := host.Noise()
	if err != nil {
		return err
	}
	d := newHostData(n)
	d.CPUIntervals = parts
	if diskErr != nil {
		s.emitNote("%v", diskErr)
	} else {
		longest := int64(disk.Longest)
		d.FsyncMax = &longest
		d.DiskStalled = &disk.Share
		d.DiskStalls = []run.Span{}
		for _, w := range disk.Fsyncs {
			began := s.clock.Now() - time.Since(w.Start)
			d.DiskStalls = append(d.DiskStalls, run.Span{Start: int64(began), End: int64(began + w.Duration)})
		}
	}
	s.emitHostNoise(p.Name, d)
	return nil
}

// sampleStacks writes stack samples until ctx ends. If the host forbids sampling, the run continues without the stacks
// file.
func (s *session) sampleStacks(ctx context.Context) (err error) {
	if s.NoStacks {
		s.emitNote("stacks     not recorded (disabled)")
		return nil
	}
	log, err := s.createSampleLog(run.StacksFile)
	if err != nil {
		return err
	}
	nodes := testbed.MonitoredSubjects(s.cluster)
	for i := range nodes {
		nodes[i].ReadStatements = s.Statements
	}
	lost, err := observe.SampleStacks(ctx, s.clock, nodes, s.symbols, s.tracer, stacks.TestbedRate, log.WriteStacks)
	if errors.Is(err, errors.ErrUnsupported) {
		s.emitNote("stacks     not recorded: %v", err)
		err = os.Remove(s.path(run.StacksFile))
	} else if lost > 0 {
		s.emitNote("stacks     %d records lost: the kernel's ring buffer overflowed", lost)
	}
	return errors.Join(err, log.Close())
}

// watchStalls records each period in which a node stalled, whatever the reason, until ctx ends. Package judge later
// finds the stalls that no planned fault explains.
func (s *session) watchStalls(ctx context.Context) error {
	return telemetry.WatchStalls(ctx, s.clock, s.stallWatchTargets(), func(node string, d run.StallData) {
		s.events.Emit(run.Event{T: max(d.End, 1), Type: run.NodeStalled, Node: node, Data: run.Pack(d)})
	})
}

// stallWatchTargets returns the name, cgroup and init process of each node that is watched for stalls. A job that
// has completed is not watched, because it is meant to have no process.
func (s *session) stallWatchTargets() (nodes []telemetry.NodeToWatch) {
	for _, n := range s.cluster.Boxes() {
		if n.Completed() {
			continue
		}
		nodes = append(nodes, telemetry.NodeToWatch{Name: n.Name(), Group: n.Group(), PID: n.InitPid()})
	}
	return nodes
}
