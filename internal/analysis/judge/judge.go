// Package judge computes a run's result from its files.
//
// [Judge] is a pure function of the files and does not need root. The table in verdict.go has the order of the verdicts.
//
// # Steps
//
// The packages below internal/ read the run (record), and check its history (checkers). They measure the load
// (loadmetrics) and the nodes (nodemetrics), find hangs (progress), and judge an application's calls (callers).
// They also check that the experiment took place (experiment), and examine the reads that no checker got (replies).
// buildResult calls them in order. This package adds the results of the timeline's entries (phases.go, actions.go,
// fixes.go, load_entries.go), evaluates the expectations (expect.go), and decides the verdict. Package story then
// collects what led up to a violation or a failure.
//
// # Blame
//
// observations.go states the three outcomes of whatever a run saw against the store.
// A failure (failures.go) and a doubt (doubts.go) each have a time and a place. A doubt withholds the failures that it
// can explain, but never a violation or a data race. An expectation is also inconclusive if a measured disturbance could
// have changed its verdict (excuses.go). checklist.go forbids a pass if a planned check was not made.
//
// The package does not import the code that records runs.
package judge

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"brownout/internal/analysis/diagnose"
	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/experiment"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/nodemetrics"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/judge/internal/story"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/run"
)

// Judge returns the result of the run in fsys. If a file is missing or corrupt, there is no verdict, and the error
// names the file and, if possible, the line. The same files always give the same result, except for the checker's CPU
// time (cpu_ns) and, if porcupine's budget runs out, the number of keys that it checked.
func Judge(ctx context.Context, fsys fs.FS, opt Options) (run.Result, error) {
	rec := &record.Record{
		Fsys: fsys, MeasuredOps: &history.Table{}, BackgroundOps: &history.Table{},
		Dropped: &history.Table{},
	}
	res, err := judgeRecord(ctx, rec, opt)
	if rec.Checker != nil {
		rec.Checker.Close()
	}
	if closeErr := cmp.Or(rec.MeasuredOps.Close(), rec.BackgroundOps.Close(), rec.Dropped.Close()); closeErr != nil {
		return run.Result{}, closeErr
	}
	return res, err
}

// AddStory completes the stored result of the run in fsys, if an older version wrote it without a story. It changes no
// verdict, and does nothing if the run's files cannot be read.
func AddStory(fsys fs.FS, res *run.Result) {
	if res.Story != nil || (res.Verdict != run.Violation && res.Verdict != run.Fail) {
		return
	}

	rec := &record.Record{Fsys: fsys, MeasuredOps: &history.Table{}}
	if rec.ReadPlanAndEvents() == nil {
		story.Add(rec, res)
	}
}

func judgeRecord(ctx context.Context, rec *record.Record, opt Options) (run.Result, error) {
	if err := readRecord(rec); err != nil {
		return run.Result{}, err
	}
	// The diagnosis runs concurrently with the checks and the metrics, until its result is needed.
	diagnosis := sync.OnceValue(func() run.Diagnosis {
		return diagnose.RunWithTable(rec.Fsys, rec.MeasuredOps, diagnose.Options{})
	})
	if opt.SkipDiagnosis == nil {
		go diagnosis()
		defer diagnosis() // Wait for the diagnosis, because it reads rec.MeasuredOps, which the caller closes.
	}
	checks, setAside, err := runChecks(ctx, rec, opt)
	if err != nil {
		return run.Result{}, fmt.Errorf("%s: %w", run.HistoryFile, checkers.WithLineNumber(err))
	}
	res := buildResult(ctx, rec, checks, setAside, diagnosis)
	skip := opt.SkipDiagnosis != nil && opt.SkipDiagnosis(res)
	if !skip && res.Diagnosis.Answer == "" {
		res.Diagnosis = diagnosis()
	}
	withholdUnfoundedNoSlowdown(rec, &res)
	return res, ctx.Err()
}

func readRecord(rec *record.Record) error {
	if err := rec.ReadPlanAndEvents(); err != nil {
		return err
	}
	if err := checkers.Open(rec); err != nil {
		return err
	}
	if err := rec.ReadHistory(); err != nil {
		return record.ExplainMissingFile(err)
	}
	rec.CleanupResidue = run.UnrevertedChanges(rec.Fsys)
	readStoreAndNodeFailures(rec, rec.Fsys)
	crowdedOut := record.ValueOrZero(rec.ExtraRequests()).CrowdedOut
	if err := rec.CheckHistoryComplete(rec.MeasuredOps.Len() + len(crowdedOut)); err != nil {
		return fmt.Errorf("%s: %w", run.HistoryFile, err)
	}
	return nil
}

func buildResult(
	ctx context.Context, rec *record.Record, checks []run.Check, setAside setAsideReplies,
	diagnosis func() run.Diagnosis,
) run.Result {
	loadmetrics.EstimateDroppedOps(rec)
	res := run.Result{
		Schema: run.ResultSchema, Run: rec.Manifest.Run, Scenario: rec.Plan.Scenario, Number: rec.Manifest.Number,
		Seed:       rec.Plan.Seed,
		Target:     effectiveTarget(rec),
		Phases:     phaseResults(rec),
		Cleanup:    run.Cleanup{Residue: rec.CleanupResidue},
		Wire:       linkEmulatorMetrics(rec),
		Overhead:   rec.Testbed.Overhead,
		Calls:      rec.Testbed.Calls,
		Recording:  rec.Manifest.Recording,
		Downstream: downstreamMetrics(rec),
	}
	res.Load = assessLoad(rec, res.Phases)
	res.Load.Extra = rec.ExtraRequests()
	res.Host = assessHost(rec, res.Phases)
	res.Faults = faultResults(rec, res.Phases)
	experiment.BlameHostForCPUFaults(rec, res.Faults)
	rec.LoadEntries = verifyLoadEntries(rec, res.Phases)
	res.LoadEntries = rec.LoadEntries
	confirmStoreFailure(rec)
	markNotRecovered(rec, res.Faults)
	res.FailedNodes = rec.FailedNodes
	res.Actions = actionResults(rec, res.Phases)
	res.Periods = timelineEntryMetrics(rec, &res)
	res.LongestOutage = loadmetrics.LongestOutage(rec, metric.Ops{Kind: loadmetrics.AllKinds}, res.Phases)
	markDisturbedPeriods(rec, &res)
	addPlannedDetails(rec, res.Faults)
	res.Fixes = fixResults(rec, res.Phases)
	res.Resources = resourceResults(rec)
	progress.CountOpsOverlappingFaults(rec, res.Faults)
	countInstantFaultOverlaps(rec, res.Faults)
	addChecks(ctx, rec, &res, checks)
	res.Progress = progress.AssessProgress(rec, res.Faults)
	res.Partitions = progress.AssessPartitions(rec, res.Faults)
	res.Failovers = experiment.CountFailovers(rec, res.Faults)
	classifyRecovery(rec, &res)
	applySearchLimits(rec, &res.Progress)
	addReplicaReads(rec, &res, setAside)
	res.Replication = nodemetrics.AssessReplication(rec, res.Faults)
	for _, e := range rec.Events {
		res.Interrupted = res.Interrupted || e.Type == run.Interrupted
	}
	res.Stopped = earlyStop(rec)
	res.SeeksFailures = rec.Plan.NeedsFailover || rec.Plan.Search != nil
	if res.SeeksFailures {
		res.RareWork = experiment.FindRareWork(rec, &res)
	}
	res.Restarts = countRestarts(rec)
	res.LeaderChanges = len(loadmetrics.LeaderChanges(rec))
	res.ClientErrors = rec.History.Errors.MostCommon()
	if slices.ContainsFunc(rec.Expectations, func(e record.Expectation) bool { return e.Kind == expect.Diagnosis }) {
		res.Diagnosis = diagnosis()
		withholdUnfoundedNoSlowdown(rec, &res)
	}
	markUnchecked(rec, &res)
	j := judgement{rec: rec, res: &res, checks: checks, commandChecks: commandChecks(rec), setAside: setAside}
	j.weighObservations()
	j.assessTool()
	res.Checklist = j.reviewChecklist()
	j.decideVerdict()
	story.Add(rec, &res)
	res.FillProbeBriefs()
	if stack, err := fs.ReadFile(rec.Fsys, run.CrashFile); err == nil {
		res.MarkCrashed(string(stack))
	}
	return res
}

// effectiveTarget describes the target with the settings that it ran with. If the manifest does not record them, it
// uses the scenario's settings.
func effectiveTarget(rec *record.Record) run.Target {
	t := rec.Plan.Target
	out := run.Target{Kind: t.Kind, Nodes: t.Nodes, Config: t.Config, Downstream: t.Downstream}
	if m := rec.Manifest.Target; m.Config != nil {
		out.Config = m.Config
		out.Downstream = m.Downstream
	}
	out.Program = rec.Manifest.Target.Program
	out.Version = rec.Manifest.Target.Version
	out.Guarantees = rec.Manifest.Target.Guarantees
	out.Disk = rec.Manifest.Target.Disk
	out.Stores = rec.Manifest.Target.Stores
	return out
}

// earlyStop describes how a violation that was detected during the run stopped the run. It returns nil if that did not
// happen.
func earlyStop(rec *record.Record) *run.Stopped {
	e, ok := rec.LastEvent(run.ViolationFound)
	if !ok {
		return nil
	}
	v := rec.Testbed.Violation
	return &run.Stopped{
		Why: e.Text, Op: v.Op, Returned: v.OpReturnedAt, Found: v.DetectedAt - v.OpReturnedAt,
		StoppedIn: e.T - v.OpReturnedAt,
	}
}

// CheckHistoryComplete returns an error if the history of the run in fsys is incomplete, that is, if the load generator
// counted more operations than ops, the length of the history.
func CheckHistoryComplete(fsys fs.FS, ops int) error {
	events, err := run.ReadEvents(fsys)
	if err != nil {
		return nil // without the events, completeness cannot be checked
	}
	tb, err := record.ParseTestbedEvents(events)
	if err != nil {
		return err
	}
	return (&record.Record{Events: events, Testbed: tb}).CheckHistoryComplete(ops)
}
