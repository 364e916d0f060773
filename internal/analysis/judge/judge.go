// Package judge computes a run's result from its files.
//
// [Judge] is a pure function of the files and needs no root. It combines the workload's checks, the expectations and
// the noise guards in a fixed order (see verdict.go): a violation outranks a missed expectation, which outranks an
// inconclusive result. The exception is a starved testbed, which makes latencies inconclusive whatever they were.
//
// It imports nothing of the code that records runs.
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
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// Options limit the checker's resources. Zero values mean the default beside each field.
type Options struct {
	Budget time.Duration // wall time of the checker; 2 min
	Memory int64         // bytes that the checker may use; half of the available memory, at most 2 GiB
	Assume Assumptions   // about a history that is checked on its own

	// SkipDiagnosis receives the result with its verdict, and reports whether it needs no diagnosis; may be nil.
	SkipDiagnosis func(run.Result) bool
}

func (o Options) checker() checker.Options {
	return checker.Options{Budget: o.Budget, Memory: o.Memory}
}

// A record is the parsed content of a run directory.
type record struct {
	manifest run.Manifest
	plan     plan.Plan
	nodes    plan.Layout   // the plan's
	expected []expectation // the plan's
	history  recorded
	checker  checker.Checker // of the workload
	durable  checker.Finding // its finding on durability, if it has one
	table    *history.Table  // the measured operations
	beside   *history.Table  // the background operations, and the derived latencies
	indexed  *index
	fsys     fs.FS
	events   []run.Event
	bed      testbed
	residue  []string
	entries  []run.LoadEntry
	failed   []run.FailedNode
	lens     *lens  // through which times are looked at; nil: as they were measured
	crowd    *crowd // the same for what more clients would have changed

	dropped *history.Table // that were due and are not in the history: only when, and that they failed
	served  []span         // periods whose operations count as answered at once
	never   neverSent      // how operations count that were never sent
}

// Judge returns the result of the run in fsys. An error names the missing or corrupt file, with the line if possible;
// there is no verdict then. The same files give the same result, except for cpu_ns.
func Judge(ctx context.Context, fsys fs.FS, opt Options) (run.Result, error) {
	rec := &record{fsys: fsys, table: &history.Table{}, beside: &history.Table{}, dropped: &history.Table{}}
	res, err := rec.judge(ctx, opt)
	if rec.checker != nil {
		rec.checker.Close()
	}
	if lost := cmp.Or(rec.table.Close(), rec.beside.Close(), rec.dropped.Close()); lost != nil {
		return run.Result{}, lost
	}
	return res, err
}

func (rec *record) judge(ctx context.Context, opt Options) (run.Result, error) {
	if err := rec.read(); err != nil {
		return run.Result{}, err
	}
	// The diagnosis runs beside the checks and the metrics, until its result is needed.
	diagnosis := sync.OnceValue(func() run.Diagnosis { return diagnose.Of(rec.fsys, rec.table, diagnose.Options{}) })
	if opt.SkipDiagnosis == nil {
		go diagnosis()
		defer diagnosis() // it reads the table, which the caller closes
	}
	checks, err := rec.check(ctx, opt)
	if err != nil {
		return run.Result{}, fmt.Errorf("%s: %w", run.HistoryFile, lined(err))
	}
	res := rec.result(ctx, checks, diagnosis)
	skip := opt.SkipDiagnosis != nil && opt.SkipDiagnosis(res)
	if !skip && res.Diagnosis.Answer == "" {
		res.Diagnosis = diagnosis()
	}
	return res, ctx.Err()
}

// lined says a damaged history's line as the other errors do.
func lined(err error) error {
	if e, ok := errors.AsType[*checker.InvalidError](err); ok {
		return &history.LineError{Line: e.Index + 1, Err: fmt.Errorf("operation %d: %s", e.Op, e.Why)}
	}
	return err
}

func (rec *record) read() (err error) {
	fsys := rec.fsys
	if rec.manifest, err = run.ReadManifest(fsys); err != nil {
		return missing(err)
	}
	if err = run.ReadJSON(fsys, run.PlanFile, &rec.plan); err != nil {
		return missing(err)
	}
	rec.nodes = rec.plan.Layout()
	if rec.plan.Schema != plan.Schema {
		return fmt.Errorf("%s: schema %q, this program reads %q", run.PlanFile, rec.plan.Schema, plan.Schema)
	}
	rec.expected = parseExpectations(&rec.plan)
	if rec.events, err = run.ReadEvents(fsys); err != nil {
		return missing(err)
	}
	if rec.plan.Search != nil {
		expectFailStops(rec.events)
	}
	if rec.bed, err = testbedOf(rec.events); err != nil {
		return err
	}
	if err := rec.openChecker(); err != nil {
		return err
	}
	if err := rec.readHistory(); err != nil {
		return missing(err)
	}
	rec.residue = run.Residue(fsys)
	rec.readFailure(fsys)
	if err := rec.whole(rec.table.Len()); err != nil {
		return fmt.Errorf("%s: %w", run.HistoryFile, err)
	}
	return nil
}

// Whole returns an error if the run in fsys counted more operations than ops, the length of its history.
func Whole(fsys fs.FS, ops int) error {
	events, err := run.ReadEvents(fsys)
	if err != nil {
		return nil // nobody can tell
	}
	bed, err := testbedOf(events)
	if err != nil {
		return err
	}
	return (&record{events: events, bed: bed}).whole(ops)
}

// whole says whether operations are missing that the load generator counted: a
// history that lost some can prove anything. A run that did not end well is
// not measured by that; its generator may not have counted.
func (rec *record) whole(ops int) error {
	if end, ended := rec.last(run.RunEnded); rec.bed.load == nil || !ended || end.Text != "" {
		return nil
	}
	if want := int(rec.bed.load.Sent + rec.bed.load.Unsent); ops < want {
		return fmt.Errorf("%d operations, but the load generator recorded %d: the file is incomplete", ops, want)
	}
	return nil
}

// missing says that a file which is not there makes the directory no whole run.
func missing(err error) error {
	if p, ok := errors.AsType[*fs.PathError](err); ok && errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is missing: the run directory is incomplete", p.Path)
	}
	return err
}

func (rec *record) result(ctx context.Context, checks []run.Check, diagnosis func() run.Diagnosis) run.Result {
	res := run.Result{
		Schema: run.ResultSchema, Run: rec.manifest.Run, Scenario: rec.plan.Scenario, Number: rec.manifest.Number, Seed: rec.plan.Seed,
		Target:     rec.target(),
		Phases:     rec.phases(),
		Cleanup:    run.Cleanup{Residue: rec.residue},
		Wire:       rec.wire(),
		Overhead:   rec.bed.overhead,
		Downstream: rec.downstream(),
	}
	rec.findDropped()
	res.Load = rec.load(res.Phases)
	res.Host = rec.noise(res.Phases)
	res.Faults = rec.faults(res.Phases)
	rec.entries = rec.loadEntries(res.Phases)
	res.LoadEntries = rec.entries
	rec.confirmFailure(res.Faults)
	rec.markNotBack(res.Faults)
	res.FailedNodes = rec.failed
	res.Actions = rec.actions(res.Phases)
	res.Periods = rec.periods(&res)
	rec.addPlanned(res.Faults)
	res.Fixes = rec.fixes(res.Phases)
	res.Resources = rec.resources()
	rec.overlap(res.Faults)
	rec.overlapInstants(res.Faults)
	rec.addChecks(ctx, &res, checks)
	res.Progress = rec.progress(res.Faults)
	rec.classifyRecovery(&res)
	rec.applySearchLimits(&res.Progress)
	res.Replicas = rec.replicas()
	for _, e := range rec.events {
		res.Interrupted = res.Interrupted || e.Type == run.Interrupted
	}
	res.Stopped = rec.stopped()
	res.LeaderChanges = len(rec.leaderChanges())
	res.ClientErrors = rec.history.errors.common()
	if slices.ContainsFunc(rec.expected, func(e expectation) bool { return e.Check == expect.Diagnosis }) {
		res.Diagnosis = diagnosis()
	}
	rec.markUnchecked(&res)
	j := judgement{rec: rec, res: &res, checks: checks, commands: rec.commandChecks()}
	res.Checks = append(res.Checks, j.commands...)
	j.assessTool()
	j.decide()
	if stack, err := fs.ReadFile(rec.fsys, run.CrashFile); err == nil {
		res.MarkCrashed(string(stack))
	}
	return res
}

// target says what ran, with the settings in force; a run that does not have them on
// record has those of its scenario.
func (rec *record) target() run.Target {
	t := rec.plan.Target
	out := run.Target{Kind: t.Kind, Nodes: t.Nodes, Config: t.Config, Downstream: t.Downstream}
	if m := rec.manifest.Target; m.Config != nil {
		out.Config = m.Config
		out.Downstream = m.Downstream
	}
	out.Program = rec.manifest.Target.Program
	out.Version = rec.manifest.Target.Version
	out.Guarantees = rec.manifest.Target.Guarantees
	return out
}

// stopped says how a violation that was seen while the run went on ended it; nil
// if none did.
func (rec *record) stopped() *run.Stopped {
	e, ok := rec.last(run.Violated)
	if !ok {
		return nil
	}
	v := rec.bed.violated
	return &run.Stopped{Why: e.Text, Op: v.Op, Returned: v.Returned, Found: v.Found - v.Returned, StoppedIn: e.T - v.Returned}
}

func cloneOr(m map[string]any) map[string]any {
	if m == nil {
		return map[string]any{}
	}
	return maps.Clone(m)
}
