package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/analysis/interference"
	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/proc"
	"brownout/internal/target/kvapi"
	"brownout/internal/target/program"
	"brownout/internal/telemetry"
	"brownout/internal/testbed"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

// rolesPollInterval is how often the nodes' roles are checked for changes to send to the load generator.
const rolesPollInterval = 25 * time.Millisecond

// A generatedLoad is the [loadSource] that uses brownout's own load generator.
type generatedLoad struct {
	*workload.Generator
	s                  *session
	workload           catalog.Workload
	usesClientPrograms bool  // whether the clients are the user's own programs
	hadFailures        bool  // whether an operation of the load or a canary failed; set when Run returns
	sent               int64 // the number of requests that the load sent; set when Run returns
	wroteCanaries      bool  // set when Run returns
}

// newGeneratedLoad starts the load generator.
func newGeneratedLoad(ctx context.Context, s *session) (*generatedLoad, error) {
	generator, err := workload.Start(ctx, s.Exe, s.cluster.ClientNetNS(), s.path(run.LoadLogFile), s.Short)
	if err != nil {
		return nil, fmt.Errorf("start load generator: %w", err)
	}
	entry := testbed.ResolveClientTarget(s.Plan, s.cluster)
	g := &generatedLoad{Generator: generator, s: s, usesClientPrograms: entry.Protocol == program.LinesProtocol}
	g.workload, _ = catalog.ForLoad(s.Plan.Load) // Prepare reports an unknown workload
	s.auditSpec = newAuditSpec(s.Plan, s.manifest.Target.Guarantees, s.hasLeader())
	s.replicaReads = s.replicaReadSpec()
	g.OnKeyProgress(func(p workload.KeyProgress) {
		s.emitNote("%-10s %d of %d keys, %.0f/s", p.Phase, p.Done, p.Keys, float64(p.Done)/p.Elapsed.Seconds())
	})
	// Read directly from the replicas only if there is a leader or a single replica. Without a leader, each replica may
	// hold only some of the keys.
	s.readsReplicas = entry.DirectRoute != nil && (len(entry.DirectRoute.Endpoints) == 1 || s.hasLeader())
	if entry.Replicas || s.readsReplicas {
		g.SetLeaderLookup(testbed.NewLeaderLookup(s.cluster))
	}
	g.OnTakeover(s.cluster.RecordTakeover)
	go g.sendRoleChanges()
	return g, nil
}

// Prepare connects the clients, verifies that the store accepts a write, preloads the keys and determines the rate.
func (g *generatedLoad) Prepare(ctx context.Context) error {
	if err := g.connect(ctx); err != nil {
		return err
	}
	if err := g.preload(ctx); err != nil {
		return err
	}
	if err := g.calibrateRate(ctx); err != nil {
		return err
	}
	if err := g.openReplicaReaders(ctx); err != nil {
		return err
	}
	return g.connectSpares(ctx)
}

// connect creates the clients, and verifies that the store accepts a write.
func (g *generatedLoad) connect(ctx context.Context) error {
	if err := g.Dial(ctx, g.s.loadSpec()); err != nil {
		return fmt.Errorf("create clients: %w", err)
	}
	return g.verifyFirstWrite(ctx)
}

func (g *generatedLoad) Run(ctx context.Context) (workload.Report, error) {
	report, err := g.Generator.Run(ctx, g.s.loadSpec())
	g.hadFailures = report.Fail+report.Unknown > 0 || (report.Extra != nil && report.Extra.FailedWrites > 0)
	g.sent = report.Sent
	g.wroteCanaries = report.Extra != nil && report.Extra.Writes > 0
	return report, err
}

// CPUTime returns the CPU time of the load generator and of the user's client programs.
func (g *generatedLoad) CPUTime() time.Duration {
	sum := telemetry.CPUTime(g.PID())
	if g.usesClientPrograms {
		sum += g.ClientProgramsCPUTime()
	}
	return sum
}

func (g *generatedLoad) Processes() []int {
	if g.usesClientPrograms {
		return proc.Tree(g.PID())
	}
	return []int{g.PID()}
}

// errNoFirstWrite ends a run before its load starts, because the store did not accept a test write. The store or the
// scenario may be at fault.
var errNoFirstWrite = errors.New("no write was acknowledged and read back")

// errReadBackUnusable ends a run before its load starts, because the read-backs of an HTTP load failed their test.
var errReadBackUnusable = errors.New("verify failed its test")

// prepareClients tests the clients' login, and runs the preflight of a key-value API.
func (s *session) prepareClients(ctx context.Context) (err error) {
	s.apiProfile, err = testbed.PrepareClients(ctx, s.Plan, s.cluster, kvapi.PrepareOptions{})
	if e, ok := errors.AsType[*kvapi.UnavailableError](err); ok {
		return fmt.Errorf("%w within %v (target.start_timeout): %v%s", errNoFirstWrite, e.Timeout, e.Err,
			s.lastLogLineSuffix(s.firstServingNode()))
	}
	return err
}

// verifyFirstWrite verifies that the store acknowledges a write and returns it in a read. For a load that uses a proxy,
// it also decides whether durability is checked through the proxy or at the replicas.
func (g *generatedLoad) verifyFirstWrite(ctx context.Context) error {
	s := g.s
	timeout := cmp.Or(s.Plan.Target.StartTimeout, minRecoveryTimeout)
	wait := cluster.StartWait(s.events.Emit, "the first write")
	first, err := g.FirstWrite(ctx, s.loadSpec(), timeout)
	wait.End()
	if err != nil {
		return fmt.Errorf("first write: %w", err)
	}
	if first.ReadBackError != "" {
		return fmt.Errorf("%w: %s", errReadBackUnusable, first.ReadBackError)
	}
	if r := first.Refusal; r != nil {
		return fmt.Errorf("%w within %v (target.start_timeout): %s%s", errNoFirstWrite, timeout, r.Error,
			s.lastLogLineSuffix(cmp.Or(r.Node, s.firstServingNode())))
	}
	if first.IsAcknowledged {
		if err := s.confirmFormation(ctx); err != nil {
			return err
		}
	}
	for _, text := range first.StaleReads {
		s.events.Emit(run.Event{Type: run.Note, Kind: run.StaleTestReadNote, Text: text})
	}
	if first.IgnoredCanary {
		s.events.Emit(run.Event{Type: run.Note, Kind: run.IgnoredCanaryNote, Text: first.CanaryError})
	} else if first.CanaryError != "" {
		s.emitWarning("no canary keys were written, so writes that the load overwrote were not checked for loss (%s); "+
			"workload.canaries: false accepts that", first.CanaryError)
	}

	s.readsReplicas = first.VisibleAtReplicas
	if !testbed.ResolveClientTarget(s.Plan, s.cluster).Proxied || first.VisibleAtReplicas {
		return nil
	}
	s.replicaReads = nil
	g.SetLeaderLookup(nil) // proxies have no roles
	if g.workload.FinalRead != nil {
		s.events.Emit(run.Event{Type: run.Note, Kind: run.WarningNote, Text: fmt.Sprintf(
			"durability was read only through %s, which may hide a loss: the clients cannot read the same data "+
				"from one leader of the replicas", s.Plan.Load.Endpoints)})
	}
	return nil
}

// lastLogLineSuffix returns a suffix for an error message that quotes the last line of a node's log, or "" if there is
// none.
func (s *session) lastLogLineSuffix(node string) string {
	if n, ok := s.cluster.Node(node); ok {
		if line := strings.TrimSpace(n.LogTail(1)); line != "" {
			return fmt.Sprintf("; the log of %s ends: %s", node, secret.MaskAndTruncate(line, 300))
		}
	}
	return ""
}

// preload writes every key if the plan requests it, and waits until the replicas have caught up.
func (g *generatedLoad) preload(ctx context.Context) error {
	s := g.s
	if !s.Plan.Load.Preload {
		return nil
	}
	s.emitNote("preload    writing %d keys", s.Plan.Load.Keys)
	began := time.Now()
	if err := g.Preload(ctx, s.loadSpec()); err != nil {
		return err
	}
	s.emitNote("preload    %d keys written in %v", s.Plan.Load.Keys, time.Since(began).Round(time.Millisecond))
	if s.awaitReplicasCaughtUp(ctx) != nil {
		s.emitNote("preload    some nodes have not caught up; the baseline may include their catch-up")
	}
	return context.Cause(ctx)
}

// calibrateRate sets the load's rate. If the load is specified as a share of the store's maximum rate, calibrateRate
// first measures that maximum unless it is known.
func (g *generatedLoad) calibrateRate(ctx context.Context) error {
	s := g.s
	l := s.Plan.Load
	s.capacity = s.Calibrated
	if l.NeedsMax() && s.capacity.PerS == 0 {
		s.emitNote("calibrate  measuring the store's capacity")
		var err error
		if s.capacity, err = g.measureCapacity(ctx); err != nil {
			return fmt.Errorf("calibrate load: %w", err)
		}
		if s.awaitReplicasCaughtUp(ctx) != nil {
			s.emitNote("calibrate  some nodes have not caught up; the baseline may include their catch-up")
		}
	}

	s.rate = cmp.Or(l.Rate, s.capacity.PerS*l.OfMax)
	return context.Cause(ctx)
}

// measureCapacity searches for the store's capacity, and checks for interference during that search.
func (g *generatedLoad) measureCapacity(ctx context.Context) (run.Capacity, error) {
	host, err := telemetry.NewHostMonitor(g.s.ownCPU)
	if err != nil {
		return run.Capacity{}, err
	}
	capacity, err := g.Calibrate(ctx, g.s.loadSpec())
	if err != nil {
		return run.Capacity{}, err
	}

	noise, err := host.Noise()
	capacity.Bound = cmp.Or(capacity.Bound, interference.CapacityBound(noise))
	return capacity, err
}

// connectSpares connects the clients that a planned delay on the clients' links will keep busy.
func (g *generatedLoad) connectSpares(ctx context.Context) error {
	// A request may meet the delay on its way in, on its way out, and during replication.
	const delaysPerRequest = 3

	var delay time.Duration
	for _, f := range g.s.Plan.Faults {
		if f.Effects().Any(plan.AltersPackets) && f.Plane != "peer" {
			delay = max(delay, f.Params.Duration("add"))
		}
	}

	spec := g.s.loadSpec()
	if delay == 0 || spec.SkipSomeOps {
		return nil
	}
	if err := g.ConnectSpares(ctx, spec, min(delaysPerRequest*delay, spec.Load.Timeout)); err != nil {
		return fmt.Errorf("connect spare clients: %w", err)
	}
	return nil
}

// sendRoleChanges sends the node list to the load generator whenever a role, an address or the membership changes,
// until the generator exits.
func (g *generatedLoad) sendRoleChanges() {
	s := g.s
	tick := time.NewTicker(s.cluster.SampleInterval(rolesPollInterval))
	defer tick.Stop()
	for sent := []workload.Node(nil); ; {
		select {
		case <-g.Done():
			return
		case <-tick.C:
		}
		if now := testbed.WorkloadNodes(s.cluster); !slices.Equal(now, sent) {
			g.SetNodes(now)
			sent = now
		}
	}
}
