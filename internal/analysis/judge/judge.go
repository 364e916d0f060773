// Package judge computes a run's result from its files.
//
// [Judge] is a pure function of the files and does not need root. It combines the workload's checks, the expectations
// and the measurements of host noise in a fixed order (see verdict.go): a violation takes precedence over a missed
// expectation, which takes precedence over an inconclusive result. An expectation is inconclusive if something other
// than the store could have changed its verdict; see excuses.go.
//
// The package does not import the code that records runs.
package judge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"time"

	"brownout/checker"
	"brownout/internal/analysis/diagnose"
	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/interference"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// Options limits the checker's resources. A zero field selects the default that its comment names.
type Options struct {
	Budget time.Duration  // wall time limit of the checker; default 2 min
	Memory int64          // bytes that the checker may use; default half of the available memory, at most 2 GiB
	Engine checker.Engine // default both engines
	Assume Assumptions    // applies only to a standalone history

	// SkipDiagnosis, if not nil, receives the result with its verdict and reports whether the diagnosis can be skipped.
	SkipDiagnosis func(run.Result) bool
}

func (o Options) checkerOptions() checker.Options {
	return checker.Options{Budget: o.Budget, Memory: o.Memory, Engine: o.Engine}
}

// A record is the parsed content of a run directory.
type record struct {
	manifest          run.Manifest
	plan              plan.Plan
	nodes             plan.Layout   // the plan's node layout
	expectations      []expectation // the plan's expectations, parsed
	history           historySummary
	checker           checker.Checker // the workload's checker
	durabilityFinding checker.Finding // the checker's finding on durability, if any
	measuredOps       *history.Table  // the operations that the load scheduled
	backgroundOps     *history.Table  // the background operations, and the latencies that the checker derives
	cachedIndex       *recordIndex
	fsys              fs.FS
	events            []run.Event
	testbed           testbedEvents
	// cleanupResidue describes the resources that the run's cleanup left behind.
	cleanupResidue []string
	loadEntries    []run.LoadEntry
	failedNodes    []run.FailedNode
	correction     *interference.Correction // removes interference from the metrics; nil for the measured values
	moreClients    *moreClientsModel        // estimates the metrics with enough clients; nil for the measured values

	// dropped holds the operations that were due, but that the load generator dropped and the history therefore lacks.
	// They have only estimated times and a failed outcome.
	dropped         *history.Table
	unsentMode      unsentMode // how operations that were never sent are counted
	countEdgeErrors bool       // see [opstats.Load.CountEdgeErrors]
	forCampaign     bool       // queries are measured as [Recording] describes
}

// Judge returns the result of the run in fsys. If a file is missing or corrupt, there is no verdict, and the error
// names the file and, if possible, the line. The same files always give the same result, except for the checker's CPU
// time (cpu_ns) and, if porcupine's budget runs out, the number of keys that it checked.
func Judge(ctx context.Context, fsys fs.FS, opt Options) (run.Result, error) {
	rec := &record{
		fsys: fsys, measuredOps: &history.Table{}, backgroundOps: &history.Table{},
		dropped: &history.Table{},
	}
	res, err := rec.judge(ctx, opt)
	if rec.checker != nil {
		rec.checker.Close()
	}
	if closeErr := cmp.Or(rec.measuredOps.Close(), rec.backgroundOps.Close(), rec.dropped.Close()); closeErr != nil {
		return run.Result{}, closeErr
	}
	return res, err
}

func (rec *record) judge(ctx context.Context, opt Options) (run.Result, error) {
	if err := rec.read(); err != nil {
		return run.Result{}, err
	}
	// The diagnosis runs concurrently with the checks and the metrics, until its result is needed.
	diagnosis := sync.OnceValue(func() run.Diagnosis { return diagnose.RunWithTable(rec.fsys, rec.measuredOps, diagnose.Options{}) })
	if opt.SkipDiagnosis == nil {
		go diagnosis()
		defer diagnosis() // Wait for the diagnosis, because it reads rec.measuredOps, which the caller closes.
	}
	checks, err := rec.runChecks(ctx, opt)
	if err != nil {
		return run.Result{}, fmt.Errorf("%s: %w", run.HistoryFile, withLineNumber(err))
	}
	res := rec.buildResult(ctx, checks, diagnosis)
	skip := opt.SkipDiagnosis != nil && opt.SkipDiagnosis(res)
	if !skip && res.Diagnosis.Answer == "" {
		res.Diagnosis = diagnosis()
	}
	rec.withholdUnfoundedNoSlowdown(&res)
	return res, ctx.Err()
}

// withLineNumber converts the checker's error for an invalid operation to a [*history.LineError]. Other errors are
// returned unchanged.
func withLineNumber(err error) error {
	if e, ok := errors.AsType[*checker.InvalidError](err); ok {
		return &history.LineError{Line: e.Index + 1, Err: fmt.Errorf("operation %d: %s", e.Op, e.Why)}
	}
	return err
}

// readPlanAndEvents reads all that is needed before the history.
func (rec *record) readPlanAndEvents() (err error) {
	fsys := rec.fsys
	if rec.manifest, err = run.ReadManifest(fsys); err != nil {
		return explainMissingFile(err)
	}
	if err = run.ReadJSON(fsys, run.PlanFile, &rec.plan); err != nil {
		return explainMissingFile(err)
	}
	rec.nodes = rec.plan.Layout()
	if rec.plan.Schema != plan.Schema {
		return fmt.Errorf("%s: schema %q, this program reads %q", run.PlanFile, rec.plan.Schema, plan.Schema)
	}
	rec.expectations = parseExpectations(&rec.plan)
	if rec.events, err = run.ReadEvents(fsys); err != nil {
		return explainMissingFile(err)
	}
	if rec.plan.Search != nil {
		markDiskErrorExitsExpected(rec.events)
	}
	rec.testbed, err = parseTestbedEvents(rec.events)
	return err
}

func (rec *record) read() error {
	if err := rec.readPlanAndEvents(); err != nil {
		return err
	}
	if err := rec.openChecker(); err != nil {
		return err
	}
	if err := rec.readHistory(); err != nil {
		return explainMissingFile(err)
	}
	rec.cleanupResidue = run.UnrevertedChanges(rec.fsys)
	rec.readStoreAndNodeFailures(rec.fsys)
	if err := rec.checkHistoryComplete(rec.measuredOps.Len()); err != nil {
		return fmt.Errorf("%s: %w", run.HistoryFile, err)
	}
	return nil
}

// CheckHistoryComplete returns an error if the history of the run in fsys is incomplete, that is, if the load generator
// counted more operations than ops, the length of the history.
func CheckHistoryComplete(fsys fs.FS, ops int) error {
	events, err := run.ReadEvents(fsys)
	if err != nil {
		return nil // without the events, completeness cannot be checked
	}
	tb, err := parseTestbedEvents(events)
	if err != nil {
		return err
	}
	return (&record{events: events, testbed: tb}).checkHistoryComplete(ops)
}

// checkHistoryComplete returns an error if the history has fewer operations than the load generator counted, since an
// incomplete history can lead to any verdict. It skips a run that did not end normally, whose count may be unreliable.
func (rec *record) checkHistoryComplete(ops int) error {
	if end, ended := rec.lastEvent(run.RunEnded); rec.testbed.load == nil || !ended || end.Text != "" {
		return nil
	}
	if want := int(rec.testbed.load.Sent + rec.testbed.load.Unsent); ops < want {
		return fmt.Errorf("%d operations, but the load generator recorded %d: the file is incomplete", ops, want)
	}
	return nil
}

// explainMissingFile rewrites a "file does not exist" error to say that the run directory is incomplete.
func explainMissingFile(err error) error {
	if p, ok := errors.AsType[*fs.PathError](err); ok && errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is missing: the run directory is incomplete", p.Path)
	}
	return err
}

func (rec *record) buildResult(ctx context.Context, checks []run.Check, diagnosis func() run.Diagnosis) run.Result {
	rec.estimateDroppedOps()
	res := run.Result{
		Schema: run.ResultSchema, Run: rec.manifest.Run, Scenario: rec.plan.Scenario, Number: rec.manifest.Number,
		Seed:       rec.plan.Seed,
		Target:     rec.effectiveTarget(),
		Phases:     rec.phaseResults(),
		Cleanup:    run.Cleanup{Residue: rec.cleanupResidue},
		Wire:       rec.linkEmulatorMetrics(),
		Overhead:   rec.testbed.overhead,
		Calls:      rec.testbed.calls,
		Recording:  rec.manifest.Recording,
		Downstream: rec.downstreamMetrics(),
	}
	res.Load = rec.assessLoad(res.Phases)
	res.Host = rec.assessHost(res.Phases)
	res.Faults = rec.faultResults(res.Phases)
	rec.loadEntries = rec.verifyLoadEntries(res.Phases)
	res.LoadEntries = rec.loadEntries
	rec.confirmStoreFailure(res.Faults)
	rec.markNotRecovered(res.Faults)
	res.FailedNodes = rec.failedNodes
	res.Actions = rec.actionResults(res.Phases)
	res.Periods = rec.timelineEntryMetrics(&res)
	rec.markDisturbedPeriods(&res)
	rec.addPlannedDetails(res.Faults)
	res.Fixes = rec.fixResults(res.Phases)
	res.Resources = rec.resourceResults()
	rec.countOpsOverlappingFaults(res.Faults)
	rec.countInstantFaultOverlaps(res.Faults)
	rec.addChecks(ctx, &res, checks)
	res.Progress = rec.assessProgress(res.Faults)
	res.Partitions = rec.assessPartitions(res.Faults)
	rec.classifyRecovery(&res)
	rec.applySearchLimits(&res.Progress)
	res.Replicas = rec.compareReplicas()
	rec.addReplicaReads(&res)
	res.Replication = rec.assessReplication(res.Faults)
	for _, e := range rec.events {
		res.Interrupted = res.Interrupted || e.Type == run.Interrupted
	}
	res.Stopped = rec.earlyStop()
	res.LeaderChanges = len(rec.leaderChanges())
	res.ClientErrors = rec.history.errors.mostCommon()
	if slices.ContainsFunc(rec.expectations, func(e expectation) bool { return e.Kind == expect.Diagnosis }) {
		res.Diagnosis = diagnosis()
	}
	rec.markUnchecked(&res)
	j := judgement{rec: rec, res: &res, checks: checks, commandChecks: rec.commandChecks()}
	res.Checks = append(res.Checks, j.commandChecks...)
	j.assessTool()
	res.Checklist = j.reviewChecklist()
	j.decideVerdict()
	j.failOnDataRace()
	j.warnOfMissingCoverage()
	res.FillProbeBriefs()
	if stack, err := fs.ReadFile(rec.fsys, run.CrashFile); err == nil {
		res.MarkCrashed(string(stack))
	}
	return res
}

// effectiveTarget describes the target with the settings that it ran with. If the manifest does not record them, it
// uses the scenario's settings.
func (rec *record) effectiveTarget() run.Target {
	t := rec.plan.Target
	out := run.Target{Kind: t.Kind, Nodes: t.Nodes, Config: t.Config, Downstream: t.Downstream}
	if m := rec.manifest.Target; m.Config != nil {
		out.Config = m.Config
		out.Downstream = m.Downstream
	}
	out.Program = rec.manifest.Target.Program
	out.Version = rec.manifest.Target.Version
	out.Guarantees = rec.manifest.Target.Guarantees
	out.Disk = rec.manifest.Target.Disk
	out.Stores = rec.manifest.Target.Stores
	return out
}

// earlyStop describes how a violation that was detected during the run stopped the run. It returns nil if that did not
// happen.
func (rec *record) earlyStop() *run.Stopped {
	e, ok := rec.lastEvent(run.ViolationFound)
	if !ok {
		return nil
	}
	v := rec.testbed.violation
	return &run.Stopped{
		Why: e.Text, Op: v.Op, Returned: v.OpReturnedAt, Found: v.DetectedAt - v.OpReturnedAt,
		StoppedIn: e.T - v.OpReturnedAt,
	}
}

func cloneOrEmpty(m map[string]any) map[string]any {
	if m == nil {
		return map[string]any{}
	}
	return maps.Clone(m)
}
