package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/clock"
	"brownout/internal/livecluster"
	"brownout/internal/observe"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/run/nodelog"
	"brownout/internal/sys/symbols"
	"brownout/internal/sys/sysmon"
	"brownout/internal/target/kvapi"
	"brownout/internal/target/program"
	"brownout/internal/telemetry"
	"brownout/internal/telemetry/requests"
	"brownout/internal/testbed"
	"brownout/internal/testbed/replication"
	"brownout/internal/undo"
	"brownout/internal/workload"
)

// Options holds the settings of one run.
type Options struct {
	Plan   *plan.Plan
	Source []byte // scenario text with the --set overrides applied; it is stored with the run
	Dir    string // run directory; must be empty or missing
	ID     string // run id
	Short  string // short ID for the names of host resources, [a-z0-9]+; unique among live runs
	Exe    string // path of this binary
	Argv   []string

	Pair *Pair // state shared with the other run of a comparison; may be nil
	// Watch makes the run check consistency during the load, and stop at the first violation.
	Watch bool
	// Keep is called at the end of the run, and reports whether to leave the nodes running. It may be nil.
	Keep  func(livecluster.Info) bool
	Event func(run.Event) // receives each event; may be nil
	// Sample receives telemetry samples one at a time, and misses some if it is slow. It may be nil.
	Sample func(run.Sample)
	Status func(workload.Progress) // receives the load's progress twice a second; may be nil
	// Each value received from Heal makes the run heal its active faults early, and record that it did. Heal may be
	// nil.
	Heal <-chan struct{}

	// Locate adds the position in Source to an error about the target, a fault or a mitigation. It may be nil.
	Locate func(err error, p *plan.Plan, source []byte) error

	// Entries must be set for a steered run, and with Keep.
	Entries Entries

	// Reserve holds disk space for the results that the caller writes after the run. The run enlarges it once Dir
	// exists. It may be nil.
	Reserve *testbed.Reserve

	// DisksFrom is a directory in which [SaveDisks] has saved the nodes' initial disks. If it is "", the nodes start on
	// empty disks.
	DisksFrom string

	// Calibrated is the store's capacity for this load, if an earlier run has measured it.
	Calibrated run.Capacity

	// NoStacks disables stack sampling and request tracing.
	NoStacks bool

	// InspectProcesses receives the processes of each node when the load has ended. It may be nil.
	InspectProcesses func(node string, pids []int)

	// Statements adds the SQL statements of PostgreSQL nodes to the stack samples.
	Statements bool

	// Lean turns off most telemetry, for a run that measures no latency and needs no diagnosis. It implies NoStacks,
	// and only the host and the replicas' lag are monitored. Faults are still verified, and the run still records
	// whether the host starved the store.
	Lean bool

	// FileOps makes the run write [run.FileOpsFile], which lists the kinds of file operation that the nodes perform.
	// The file is also written if one of the run's faults is triggered by a file operation.
	FileOps bool

	// HoldPhase lets the user extend the current phase. The first value received keeps the phase from ending, and the
	// next value lets it end. The run records each extension. HoldPhase may be nil.
	HoldPhase <-chan struct{}

	// Trials, if not nil, replaces the plan's fixed schedule. Each group of faults (a trial) then starts as soon as the
	// store has recovered from the previous group.
	Trials *plan.Trials
}

// These are the durations and timeouts of the steps of a run.
const (
	finalReadTimeout = 20 * time.Second // time limit of the final reads
	// time limit of the final reads if the nodes did not become ready or catch up
	unhealthyReadTimeout = 5 * time.Second
	allDownReadTimeout   = time.Second / 5 // time limit of the final reads if no node is running
	sandboxReplyTimeout  = 5 * time.Second // time for brownout's own processes to reply after all faults have healed
)

// Run runs a plan. It starts the cluster, applies the load, injects and heals the faults, does the final reads and
// stops the cluster. On return, even after an error or an interrupt, all observations are in the run directory. An
// error that matches [errors.ErrUnsupported] means that this host cannot run the plan.
func Run(ctx context.Context, o Options) (err error) {
	defer sysmon.Relax()()
	o.NoStacks = o.NoStacks || o.Lean
	s := &session{Options: o}
	if err := s.configure(); err != nil {
		return &testbed.TargetError{Err: s.withLocation(err)}
	}
	if s.Pair != nil && s.Plan.HasTriggers() {
		return &testbed.TargetError{Err: errors.New("when: the two runs of a comparison share one timeline, " +
			"so their faults and actions need fixed times; write at in place of when")}
	}
	if err := s.createRunDir(); err != nil {
		return err
	}
	interruptRecorded := make(chan struct{})
	callerCtx := ctx // keep the caller's context, because ctx is replaced below
	stop := context.AfterFunc(ctx, func() {
		defer close(interruptRecorded)
		if s.eventLogSealed.Load() {
			return // the run is already recorded, and only its nodes are still running
		}
		s.events.Emit(run.Event{Type: run.Interrupted, Text: context.Cause(callerCtx).Error()})
	})
	defer func() {
		interrupted := !stop()
		if interrupted {
			<-interruptRecorded
		}
		err = errors.Join(err, s.tracer.Close(), s.close(ctx, err, interrupted))
	}()
	ctx = s.guardDiskSpace(ctx)
	if s.Pair != nil {
		defer s.Pair.markEnded(s.Plan)
		if err := s.Pair.awaitSetupTurn(ctx, s.Plan); err != nil {
			return err
		}
	}
	if err := s.setup(ctx); errors.Is(err, workload.ErrNoneSucceeded) || errors.Is(err, errNoFirstWrite) ||
		errors.Is(err, errReadBackUnusable) || errors.Is(err, testbed.ErrNoPosition) || isLoadToolFailure(err) {
		s.earlyEndErr = err
		return nil
	} else if err != nil {
		return err
	}
	// Continue after a consistency violation, so that the final reads still check whether the written data survived.
	switch err := s.runTimeline(ctx); {
	case isStopAtViolation(err):
		s.earlyEndErr = err
	case errors.Is(err, errNotRecovered):
		s.earlyEndErr = errNotRecovered // without the name of the goroutine that noticed it
	case err != nil:
		return err
	}
	s.awaitCallTimeouts(ctx)
	if err := s.recheckAccess(ctx); err != nil {
		return err
	}
	if err := s.verifyFinalState(ctx); err != nil || s.Keep == nil {
		return err
	}
	return s.keepClusterRunning(ctx)
}

// A session is one run in progress.
type session struct {
	Options
	manifest       run.Manifest
	events         *testbed.EventLog
	cleanupJournal *undo.Journal
	spaceGuard     *testbed.SpaceGuard
	config         cluster.Config
	// the store of the first node group that serves clients; the clients speak its protocol
	target        cluster.Target
	cluster       *cluster.Cluster
	formation     *testbed.Formation
	faultInjector *faults.Nemesis
	load          loadSource
	clock         clock.Clock
	timeline      *clock.Line         // maps the plan's times to clock times
	actualPlan    *plan.Plan          // the plan with the actual lengths of its phases; see handleHoldRequests
	diskProbe     *telemetry.Probe    // measures the latency of the host's disk during the load
	symbols       *symbols.Symbolizer // resolves the symbols in the nodes' stack samples
	tracer        *requests.Tracer    // nil if requests are not traced
	rate          float64             // operations per second offered; 0 for a closed loop
	capacity      run.Capacity        // zero unless the load is a share of it
	earlyEndErr   error               // the failure of the store or the load that ended the run early, or nil
	holdMu        sync.Mutex          // locked while the timeline is paused to extend a phase
	// lastDisturbance is the CLOCK_MONOTONIC time in ns of the latest event that may have delayed a node's start.
	lastDisturbance atomic.Int64
	eventLogSealed  atomic.Bool // set once the final event is written and the event log is sealed

	readsReplicas bool // whether durability is checked directly at the replicas, bypassing the load's proxy

	checklist        run.Checklist
	replicaReads     *workload.ReplicaReadSpec // nil if the replicas are not read one by one
	readableReplicas []string                  // those that served a read before the load
	caughtUpLogs     map[string]string         // see [workload.ReplicaComparison.Logs]

	auditSpec   workload.AuditSpec
	apiProfile  *kvapi.Profile // nil unless the clients use a key-value API over HTTP
	healTracker *healTracker
	positions   replication.Tracker
	// trials runs the groups of faults in [Options.Trials]. It is nil without that option.
	trials   *trialRunner
	steering *steering // nil unless the load tool steers the run

	overruns overrunLog
	leaders  run.LeaderTracker
	// eventHook receives each event during the load; see [session.forwardEvents].
	eventHook atomic.Pointer[func(e run.Event, isFailover bool)]

	stopEnterServer func()                        // stops the server that [session.startEnterServer] started; may be nil
	logOffsets      map[string][]nodelog.Position // for each node, the end of its log just before each fault
	commands        *testbed.UserCommands         // runs the scenario's external load tool and its check commands
	// stepFailed is set if one of the scenario's commands failed during the start, which is not a failure of brownout
	// itself.
	stepFailed bool
}

func (s *session) path(name string) string { return filepath.Join(s.Dir, name) }

// withLocation adds the position in the scenario to err, if [Options.Locate] is set.
func (s *session) withLocation(err error) error {
	if s.Locate == nil {
		return err
	}
	return s.Locate(err, s.Plan, s.Source)
}

// configure derives the cluster's configuration from the plan, and checks that this host has the scenario's programs.
func (s *session) configure() (err error) {
	if s.config, err = testbed.ClusterConfig(s.Plan); err != nil {
		return err
	}

	first := slices.IndexFunc(s.config.Groups, func(g cluster.Group) bool { return g.Serves })
	if first < 0 {
		return errors.New("target: no node group serves clients")
	}
	s.target = s.config.Groups[first].Target

	if err := testbed.CheckCommandsExist(s.Plan); err != nil {
		return err
	}
	return s.prepareActions()
}

// createRunDir creates the run directory and all files that can be written before the cluster starts.
func (s *session) createRunDir() error {
	abs, err := filepath.Abs(s.Dir)
	if err != nil {
		return err
	}
	s.Dir = abs
	if err := testbed.MakeRunDir(s.Dir, s.Plan); err != nil {
		return err
	}
	s.manifest = newManifest(s.Plan, s.ID, s.Dir, s.Exe, s.Argv)
	for _, f := range []struct {
		name string
		b    []byte
	}{
		{run.ScenarioFile, s.Source},
		{run.PlanFile, plan.Encode(s.Plan)},
		{run.HistoryFile, nil}, // empty, so that a run that ends before its load can still be judged
	} {
		if err := run.WriteFileDurably(s.path(f.name), f.b); err != nil {
			return &testbed.DirError{Dir: s.Dir, Err: err}
		}
	}
	if err := s.assignRunNumber(); err != nil {
		return &testbed.DirError{Dir: s.Dir, Err: err}
	}
	if s.events, err = testbed.NewEventLog(s.path(run.EventsFile), s.onEvent); err != nil {
		return &testbed.DirError{Dir: s.Dir, Err: err}
	}
	s.events.GroupsByNode = testbed.GroupsByNode(cluster.NewNodes(s.Dir, s.config.Groups))
	if s.cleanupJournal, err = undo.CreateJournal(s.path(run.CleanupFile), undo.Revert); err != nil {
		return &testbed.DirError{Dir: s.Dir, Err: err}
	}
	return nil
}

func (s *session) emitNote(format string, a ...any) { s.emitNoteOfKind("", format, a...) }

// emitNoteOfKind emits an informational event of the given kind, such as [run.DetailNote].
func (s *session) emitNoteOfKind(kind, format string, a ...any) {
	s.events.Emit(run.Event{Type: run.Note, Kind: kind, Text: fmt.Sprintf(format, a...)})
}

// setup starts the cluster and the load source, chooses an injection mechanism for each fault and determines the load's
// rate.
func (s *session) setup(ctx context.Context) error {
	var err error
	if s.manifest.Target, err = describeTarget(s.Plan.Target, s.Plan.Load, s.target); err != nil {
		return err
	}
	if i, ok := s.target.(cluster.Installed); ok {
		path, _ := i.Program()
		if s.manifest.Binaries[s.manifest.Target.Program], err = fileHash(path); err != nil {
			return fmt.Errorf("target: %w", err)
		}
	}
	began := time.Now()
	cfg := s.configWithDisk()
	cfg.ID = s.Short
	cfg.Dir = s.Dir
	cfg.Exe = s.Exe
	cfg.DisksFrom = s.DisksFrom
	cfg.Journal = s.cleanupJournal
	cfg.Emit = s.events.Emit
	isSearch := s.Lean || (s.Trials != nil && !s.Trials.MeasureLatency())
	cfg.Parallel = isSearch
	cfg.ResetClients = isSearch
	cfg.LeanDisk = s.Lean
	if s.Lean {
		cfg.Unplaced = "the clusters of a search share all CPUs"
	}
	awaitInstruments := s.startInstruments(ctx)
	defer awaitInstruments()
	if err := s.startCluster(ctx, cfg); err != nil {
		return fmt.Errorf("start cluster: %w", err)
	}
	if err := s.prepareClients(ctx); err != nil {
		return err
	}
	s.formation = testbed.WatchFormation(s.Plan, s.cluster)
	if err := s.formation.ConfirmLeaders(ctx); err != nil {
		return err
	}
	if err := s.recordRedisSlots(); err != nil {
		return err
	}
	s.commands = &testbed.UserCommands{Plan: s.Plan, Cluster: s.cluster, Exe: s.Exe, Run: s.Short, Dir: s.Dir}
	if err := s.prepareFaults(ctx); err != nil {
		return err
	}
	server := s.newClusterServer()
	if s.Plan.Load.IsSteered() {
		if err := s.startSteering(ctx, server); err != nil {
			return err
		}
	}
	s.startEnterServer(ctx, server)
	nodes := fmt.Sprint(s.Plan.Target.Nodes, " nodes")
	if s.Plan.Target.Nodes == 1 {
		nodes = "1 node"
	}
	s.emitNoteOfKind(run.ClusterNote, "cluster    %s up in %s, %s", nodes, quantity.Time(int64(time.Since(began))),
		s.formatLeaders())
	if s.load, err = s.newLoadSource(ctx); err != nil {
		return err
	}
	if err := awaitInstruments(); err != nil {
		return err
	}
	if !s.NoStacks {
		observe.AddSymbols(s.symbols, testbed.MonitoredSubjects(s.cluster))
	}
	if err := s.load.Prepare(ctx); err != nil {
		return err
	}
	if err := s.listChecks(ctx); err != nil || s.Lean {
		return err
	}
	if err := s.checkFunctionNames(); err != nil {
		return err
	}
	telemetry.AwaitWriteback(ctx)
	return nil
}

// checkFunctionNames tests that the nodes have the functions that the faults name. The first requests must precede it,
// since they may load a library.
func (s *session) checkFunctionNames() error {
	if mayStartOtherPrograms(s.Plan) {
		return nil
	}
	if err := s.faultInjector.CheckNames(s.Plan.Faults); err != nil {
		return &testbed.TargetError{Err: s.withLocation(err)}
	}
	return nil
}

// mayStartOtherPrograms reports whether an action may make a node run code that it has not loaded yet.
func mayStartOtherPrograms(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Operations(), func(a plan.Fix) bool {
		return a.Kind == plan.NodeRestart || a.Kind == plan.Exec || a.Commands != nil
	})
}

// startInstruments does the slow preparations that need no cluster, while the nodes start and elect a leader.
func (s *session) startInstruments(ctx context.Context) (wait func() error) {
	var g errgroup.Group
	if !s.Lean {
		g.Go(func() error { return s.measureHostDisk(ctx) })
	}
	if !s.NoStacks {
		g.Go(func() error { s.openTracer(); return nil })
		g.Go(func() error {
			s.symbols = symbols.NewSymbolizer()
			if s.Plan.Target.Kind == "kvserver" { // it is a part of this program
				s.symbols.Preload(os.Getpid())
			}
			return nil
		})
	}
	return g.Wait
}

// startEnterServer starts the server for "brownout enter", which lets users run commands in the nodes until the run's
// event log is sealed. The run continues if the server cannot start.
func (s *session) startEnterServer(ctx context.Context, server *livecluster.Server) {
	var err error
	s.stopEnterServer, err = server.Admit(ctx, func(node string) {
		s.emitNote("enter      a user entered %s; commands there can affect the result", node)
	})
	if err != nil {
		s.emitNote("enter      not available during this run: %v", err)
	}
}

func (s *session) newClusterServer() *livecluster.Server {
	return &livecluster.Server{
		ID: s.Short, Kind: s.Plan.Target.Kind, Dir: s.Dir, Cluster: s.cluster,
		Nemesis: s.faultInjector, Steps: &livecluster.Steps{Parser: s.Entries, Plan: s.Plan},
	}
}

// prepareFaults applies the network links' fault-free settings, chooses an injection mechanism for every fault, and
// records both in the manifest.
func (s *session) prepareFaults(ctx context.Context) (err error) {
	s.faultInjector, err = faults.NewNemesis(ctx, faults.Bed{
		Cluster: s.cluster, Seed: s.Plan.Seed, Emit: s.events.Emit, Network: s.Plan.Network, Exe: s.Exe,
		Baseline: s.baselinePhase(), Expand: program.ActionArgv,
	})
	if err != nil {
		return err
	}
	if s.manifest.Providers, err = s.faultInjector.Prepare(ctx, s.Plan.Faults); err != nil {
		return s.withLocation(err)
	}
	if err := s.faultInjector.PrepareFixes(s.Plan.Operations()); err != nil {
		return s.withLocation(err)
	}
	s.manifest.Mechanisms = s.cluster.Mechanisms()
	s.manifest.Target.Disk = s.cluster.DiskPath(ctx)
	if !s.Lean {
		if err := s.faultInjector.PrepareSites(ctx, s.Plan.WithComparedFaults().Faults); err != nil {
			return err
		}
		s.measureDiskCost(ctx)
	}
	s.recordClusterInfo()
	return testbed.WriteJSON(s.path(run.ManifestFile), s.manifest)
}

// measureDiskCost records the latency that the disk fault injection mechanism adds while no fault is active.
func (s *session) measureDiskCost(ctx context.Context) {
	cost, err := faults.DiskCost(ctx, s.cluster)
	kind := run.DetailNote
	if err != nil {
		cost = "not measured: " + err.Error()
		kind = ""
	}
	if cost != "" {
		s.manifest.Mechanisms["disk idle cost"] = cost
		s.emitNoteOfKind(kind, "disk       %s", cost)
	}
}

// baselinePhase returns the phase against which faults are compared, or the zero value if none is planned.
func (s *session) baselinePhase() plan.Phase {
	for _, p := range s.Plan.Phases {
		if p.Name == "baseline" && !s.Plan.Load.IsSteered() {
			return p
		}
	}
	return plan.Phase{}
}

// loadSpec returns the load generator's configuration.
func (s *session) loadSpec() workload.Spec {
	sp := workload.Spec{
		ClockZero: s.clock.Zero(), Load: s.Plan.Load.Calibrated(s.capacity.PerS), Seed: s.Plan.Seed, Rate: s.rate,
		CheckOnline: s.Watch, Audit: s.auditSpec, Nodes: testbed.WorkloadNodes(s.cluster),
		AddressesMayChange: s.Plan.ChangesAddresses(),
		Shards:             testbed.NumShards(s.target), SpoolPath: s.path(run.SpoolFile),
		HistoryPath: s.path(run.HistoryFile),
	}
	entry := testbed.ResolveClientTarget(s.Plan, s.cluster)
	sp.SkipSomeOps = s.Trials != nil && s.Trials.Hurry
	sp.Unpaced = s.isSearch()
	sp.HasCheckCommands = len(s.Plan.Checks) > 0
	sp.Endpoints = entry.Endpoints
	sp.Load.Endpoints = entry.Routing
	sp.Target = entry.Protocol
	sp.Options = s.apiProfile.AddTo(entry.Options)
	sp.Access = entry.Access
	sp.ReplicaReads = s.replicaReads
	sp.ReadBackRoutes = testbed.ReadBackRoutes(s.Plan, s.cluster)
	if s.readsReplicas {
		sp.Replicas = s.apiProfile.AddToDirectRoute(entry.DirectRoute)
	}
	sp.Load.MaxClients = min(sp.Load.MaxClients, max(1, testbed.MaxClients(s.Plan)))
	if n := len(s.Plan.Phases); n > 0 {
		sp.Start, sp.End = s.Plan.Phases[0].Start, s.Plan.Phases[n-1].End
	}
	sp.BaselineEnd = firstChange(s.Plan, sp.End)
	return sp
}

// isSearch reports whether the run looks for bugs, or replays such a run, and so measures no latency.
func (s *session) isSearch() bool {
	return s.Plan.Search != nil || (s.Trials != nil && !s.Trials.MeasureLatency())
}

// firstChange returns the planned start of the first fault, action or change of load, or end if that is earlier.
func firstChange(p *plan.Plan, end time.Duration) time.Duration {
	for _, f := range p.Faults {
		end = min(end, f.Start)
	}
	for _, a := range p.Actions {
		end = min(end, a.At)
	}
	for _, e := range p.Load.Entries {
		end = min(end, e.Start)
	}
	return end
}

// runTimeline runs the plan's load, telemetry and faults concurrently. The first error cancels all of them.
func (s *session) runTimeline(ctx context.Context) error {
	traffic := testbed.StartTrafficMeter(s.cluster)
	s.clock = clock.NewWithZero(clock.MonotonicNow() + int64(startDelay))
	if s.Pair != nil {
		var err error
		if s.clock, s.capacity.PerS, err = s.Pair.rendezvous(ctx, s.Plan, s.capacity.PerS, s); err != nil {
			return err
		}
		s.rate = cmp.Or(s.Plan.Load.Rate, s.capacity.PerS*s.Plan.Load.OfMax)
	}
	s.faultInjector.Start(s.clock)
	s.timeline = s.faultInjector.Line()
	s.actualPlan = s.Plan
	s.events.Start(s.clock)
	s.forwardEvents()
	defer s.eventHook.Store(nil)
	s.cluster.ForgetCalls()
	s.events.Emit(run.Event{Type: run.LoadStarted, Data: run.Pack(run.LoadStartData{
		RatePerS: s.rate, MaxPerS: s.capacity.PerS, Clients: s.Plan.Load.Clients, ValueSize: s.Plan.Load.ValueSize,
		CapacityClients: s.capacity.Clients, CapacityBound: s.capacity.Bound,
		Compression:          s.Plan.Load.Compression,
		ReadsBeforeOverwrite: s.Plan.Load.Source().Keyed && !s.Plan.Load.NoExtraReads,
		StaleReads:           s.auditSpec.AwaitConvergence,
		ZeroMonotonicNS:      s.clock.Zero(),
		ZeroTime:             s.clock.Time(0).UTC().Format(time.RFC3339Nano),
	})})

	// The load and the faults end by themselves. When the last of them has ended, the other goroutines are cancelled.
	timelineCtx, stop := context.WithCancel(ctx)
	defer stop()
	g, groupCtx := errgroup.WithContext(timelineCtx)
	var drivers sync.WaitGroup
	startDriver := func(name string, f func() error) {
		drivers.Add(1)
		g.Go(func() error { defer drivers.Done(); return testbed.WrapStepError(name, f()) })
	}
	s.diskProbe = s.startProbe(timelineCtx)
	runLoad, trackPhases := s.runLoad, s.trackPhases
	switch {
	case s.steering != nil:
		runLoad, trackPhases = s.steering.run, s.watchHostWithoutPhases
	case s.Trials != nil:
		s.trials = newTrialRunner(s)
		startDriver("trials", func() error { return s.trials.run(groupCtx) })
	default:
		startDriver("faults", func() error { return s.injectFaults(groupCtx) })
		startDriver("actions", func() error { return s.runActions(groupCtx) })
		g.Go(func() error { s.markLogsBeforeFaults(groupCtx); return nil })
	}
	startDriver("load", func() error { return runLoad(groupCtx) })
	startDriver("whatif", func() error { return faults.PlayWhatIf(groupCtx, s.faultInjector, s.Plan.WhatIf) })
	startDriver("fixes", func() error { s.faultInjector.PlayFixes(groupCtx, s.Plan.Fixes); return nil })
	g.Go(func() error { drivers.Wait(); stop(); return nil })
	g.Go(func() error { return testbed.WrapStepError("telemetry", s.sampleTelemetry(groupCtx)) })
	g.Go(func() error { return testbed.WrapStepError("log marks", s.recordLogMarks(groupCtx)) })
	g.Go(func() error { return testbed.WrapStepError("stacks", s.sampleStacks(groupCtx)) })
	g.Go(func() error { return testbed.WrapStepError("requests", s.traceRequests(groupCtx)) })
	g.Go(func() error { return testbed.WrapStepError("watch roles", s.cluster.Watch(groupCtx)) })
	g.Go(func() error { return s.watchAccess(groupCtx) })
	g.Go(func() error { return s.watchStalls(groupCtx) })
	g.Go(func() error { s.watchOverruns(groupCtx); return nil })
	g.Go(func() error { return testbed.WrapStepError("phases", trackPhases(groupCtx)) })
	g.Go(func() error { return s.awaitViolation(groupCtx) })
	g.Go(func() error { s.handleHealRequests(groupCtx); return nil })
	g.Go(func() error { return testbed.WrapStepError("hold a phase", s.handleHoldRequests(groupCtx)) })
	err := g.Wait()
	if s.steering != nil {
		s.Plan = s.actualPlan // the time that the nodes get to recover depends on the faults
	}
	if s.steering != nil || isStopAtViolation(err) {
		s.awaitReplicaTraffic(ctx, traffic)
	}

	if d, ok := traffic.Read(); ok {
		s.events.Emit(run.Event{Type: run.TrafficReport, Data: run.Pack(d)})
	}
	s.inspectProcesses()
	if cause := context.Cause(ctx); cause != nil {
		err = errors.Join(cause, err)
	}
	return err
}

func (s *session) inspectProcesses() {
	if s.InspectProcesses == nil {
		return
	}
	for _, n := range s.cluster.Boxes() {
		pids, _ := n.ProgramPids() // there are none while the node is down
		s.InspectProcesses(n.Name(), pids)
	}
}

// injectFaults injects the plan's faults at their planned times.
func (s *session) injectFaults(ctx context.Context) error {
	err := s.faultInjector.Play(ctx, s.Plan.Faults)
	for _, f := range s.Plan.Faults { // a cancelled fault emits no event, so mark all faults as ended
		s.healTracker.markEnded(f.ID, 0)
	}
	if isStoreError(err) {
		return nil // let the load continue; the failed heal is recorded as an event
	}
	return err
}

// handleHealRequests heals the active faults for each value on [Options.Heal], until ctx ends.
func (s *session) handleHealRequests(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.Heal:
			s.faultInjector.HealNow()
		}
	}
}

// errStoppedAtViolation ends a run early, at its first consistency violation.
var errStoppedAtViolation = errors.New("stopped at the first violation")

// isStopAtViolation reports whether the timeline ended at a violation, or at one that the final checks must confirm.
func isStopAtViolation(err error) bool {
	return errors.Is(err, errStoppedAtViolation) || errors.Is(err, errHashesDifferUnderLoad)
}

// runLoad applies the load until the end of the plan, and records the load's report.
func (s *session) runLoad(ctx context.Context) error {
	loadDone := make(chan struct{})
	defer close(loadDone)
	if s.Status != nil {
		go func() {
			tick := time.NewTicker(500 * time.Millisecond)
			defer tick.Stop()
			for {
				select {
				case <-loadDone:
					return
				case <-tick.C:
					s.Status(s.load.Progress())
				}
			}
		}()
	}
	rep, err := s.load.Run(ctx)
	s.events.Emit(run.Event{Type: run.LoadEnded, Data: run.Pack(rep)})
	if s.Plan.RecordCalls {
		s.events.Emit(run.Event{Type: run.CallsReport, Data: run.Pack(run.CallsData{Calls: s.cluster.Calls()})})
	}
	return err
}

// awaitViolation returns errStoppedAtViolation as soon as the load generator reports a consistency violation. It does
// not wait for operations in flight, because the faults should be healed well before the load ends.
func (s *session) awaitViolation(ctx context.Context) error {
	a, ok := s.load.(onlineChecker)
	if !ok {
		return nil
	}
	select {
	case <-ctx.Done():
		return nil
	case v := <-a.Violated():
		s.events.Emit(run.Event{Type: run.ViolationFound, Text: v.Text, Data: run.Pack(run.ViolationData{
			Op: v.Op, OpReturnedAt: int64(v.ReturnedAt), DetectedAt: int64(v.FoundAt),
		})})
		return errStoppedAtViolation
	}
}
