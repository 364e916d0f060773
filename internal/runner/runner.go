// Package runner takes a plan to its verdict: it runs the plan, judges the run directory, writes the reports and
// returns the result with its exit code.
//
// It prints nothing: callers pass progress callbacks in Options. One process can make any number of runs.
//
// A run goes from cmd/brownout/internal/execute to [Run], which calls session.Run and then judge.Judge. A [Series]
// shares saved disks among runs.
package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"brownout/checker"
	"brownout/internal/analysis/judge"
	"brownout/internal/livecluster"
	"brownout/internal/plan"
	"brownout/internal/report/html"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/seed"
	"brownout/internal/session"
	"brownout/internal/testbed"
	"brownout/internal/undo/outputdir"
	"brownout/internal/workload"
)

// Exit codes of runs without a verdict. [run.Verdict] defines the exit codes of verdicts.
const (
	ExitUsage       = 2   // invalid input, or an unusable directory
	ExitUnsupported = 5   // this host lacks a required feature
	ExitInterrupted = 130 // the context was cancelled; this overrides the verdict
)

// Options configures one run.
type Options struct {
	Plan   *plan.Plan
	Source []byte // scenario text; stored with the run
	Dir    string // run directory; must be empty or missing
	ID     string // run id from NewID
	// StoreDir is the directory of runs in which "latest" and "brownout ls" find this run, wherever Dir is. It may be
	// "".
	StoreDir         string
	StopOnViolation  bool // check consistency during the run, and stop at the first violation
	KeepData         bool // keep the nodes' data even if the run passes
	NoStacks         bool // disable stack sampling
	Statements       bool // sample the SQL statements of PostgreSQL nodes
	MinimalTelemetry bool // record no stacks, request traces or node telemetry; for runs that do not measure latency
	RecordFileOps    bool // record the kinds of file operation in [run.FileOpsFile]; the nodes need slowfs

	Engine checker.Engine // decides linearizability; the default is both engines

	// Reproduce is the shell command that repeats the run, if that is not "brownout run". It is stored with the run.
	Reproduce string

	Entries session.Entries // must be set for a steered run, and with KeepRunning

	Pair *session.Pair // links the two runs of an A/B comparison; nil for a single run
	// Trials, if set, replaces the plan's fixed schedule: each group of faults starts as soon as the store has
	// recovered from the previous group.
	Trials *plan.Trials

	// Each of the following callbacks and channels may be nil.

	LocateError func(error, *plan.Plan, []byte) error // adds the scenario's file and line to an error
	Event       func(run.Event)                       // called with each event as it happens
	// OnSample is called with each telemetry sample, one call at a time. A slow callback misses samples.
	OnSample func(run.Sample)
	Status   func(workload.Progress) // called with the load's progress, twice a second
	// Each value received from Heal removes the active faults early, which makes the run inconclusive.
	Heal <-chan struct{}
	// ExtendPhase lets the user extend the current phase. The first value received keeps the phase from ending, and the
	// next value lets it end. An extension makes the run inconclusive.
	ExtendPhase <-chan struct{}
	// InspectProcesses receives the processes of each node when the load has ended.
	InspectProcesses func(node string, pids []int)
	// OnExecutionEnded is called when execution has ended and before the run is judged, which may take minutes.
	OnExecutionEnded func()
	// OnSlowVerdict is called from another goroutine if the verdict and the reports take longer than a few seconds.
	OnSlowVerdict func()
	OnResult      func(run.Result) error // called after the reports are written; an error fails the run
	Warn          func(error)            // called with errors that do not affect the verdict

	// WillDiscard reports whether the caller will remove a run with this result. Such a run gets only a result.json
	// without a diagnosis, and no reports.
	WillDiscard func(run.Result) bool

	// KeepRunning is called for a run that did not pass, and reports whether to leave its nodes running. The nodes then
	// run until ctx ends or the cluster is stopped. The run is judged before this function is called, and again at the
	// end to detect leftover resources.
	KeepRunning func(livecluster.Info) bool

	// disksFrom is the directory of the saved disks to start from, and capacity is the capacity of the store that
	// an earlier run measured. A [Series] sets them; see [session.Options].
	disksFrom string
	capacity  run.Capacity
}

// A NothingToJudgeError reports a run that started but recorded nothing from which to compute a verdict.
type NothingToJudgeError struct {
	Dir string
	Err error
}

func (e *NothingToJudgeError) Error() string {
	return fmt.Sprintf("inconclusive: nothing to judge in %s: %v", e.Dir, e.Err)
}
func (e *NothingToJudgeError) Unwrap() error { return e.Err }

// Run executes a plan, computes its verdict and returns an outcome, which always has an exit code. The nodes' data are
// removed if the run passes. If there is no verdict, Outcome.Err explains why. If the run was interrupted, Outcome.Err
// is ctx's cause, and the outcome also has a result. The caller sets Outcome.Number.
func Run(ctx context.Context, o Options) text.Outcome {
	a := &activeRun{Options: o}
	defer a.resultReserve.Release()
	done := a.registerWithCrashHandler()
	out := a.finish(ctx, a.execute(ctx))
	if err := outputdir.ChownOutputDir(o.Dir); err != nil {
		a.warn(err)
	}
	done() // not deferred: after a panic, the crash handler must still see the run as unfinished
	return out
}

// An activeRun holds the state of one run, from its start until it has an outcome.
type activeRun struct {
	Options
	keptRunning       bool // whether the nodes were kept running after the run was judged
	result            run.Result
	resultReserve     testbed.Reserve // disk space reserved for writing the results
	helperCrashStacks func() string   // returns the stack traces of helper processes that crashed during the run; may be nil

	disposable bool // set if the caller will remove the run; see [Options.WillDiscard]
}

func (a *activeRun) warn(err error) {
	if a.Warn != nil {
		a.Warn(err)
	}
}

func (a *activeRun) notifyEnded() {
	if a.OnExecutionEnded != nil {
		a.OnExecutionEnded()
	}
}

// finish judges a run whose execution ended with runErr, and returns its outcome.
func (a *activeRun) finish(ctx context.Context, runErr error) text.Outcome {
	a.notifyEnded()
	code, err := a.judgeAndCleanUp(ctx, runErr)
	if err != nil {
		code = exitCode(ctx, err)
	}
	return text.Outcome{
		Scenario: a.Plan.Scenario, Seed: a.Plan.Seed, Dir: a.Dir, ExitCode: code,
		Result: a.result, Err: err,
	}
}

// exitCode returns the exit code for a run that has no verdict because of err.
func exitCode(ctx context.Context, err error) int {
	if _, ok := errors.AsType[*NothingToJudgeError](err); ok {
		return run.Inconclusive.ExitCode()
	}
	if cause := context.Cause(ctx); cause != nil && errors.Is(err, cause) {
		return ExitInterrupted
	}
	if errors.Is(err, errors.ErrUnsupported) {
		return ExitUnsupported
	}
	return ExitUsage
}

// judgeAndCleanUp judges what the run recorded and removes data that is not needed. It returns the exit code, or an
// error that explains why there is no verdict.
func (a *activeRun) judgeAndCleanUp(ctx context.Context, runErr error) (int, error) {
	if !hasManifest(a.Dir, a.ID) {
		if isRejectedBeforeStart(runErr) {
			return 0, runErr
		}
		if _, err := os.Stat(a.Dir); errors.Is(err, os.ErrNotExist) {
			runErr = errors.New("the directory was removed during the run")
		}
		return 0, &NothingToJudgeError{
			a.Dir,
			cmp.Or(runErr, errors.New("its manifest is damaged or belongs to another run")),
		}
	}
	if errors.Is(runErr, errors.ErrUnsupported) && !a.KeepData && hasEmptyHistory(a.Dir) {
		_ = os.RemoveAll(a.Dir) // no run took place, so the directory holds nothing that the error does not say
		return 0, runErr
	}
	code, err := a.judge(ctx, false)
	if err != nil {
		return 0, errors.Join(runErr, err)
	}
	if cause := context.Cause(ctx); cause != nil && !a.keptRunning {
		return 0, cause
	}
	if runErr != nil {
		a.warn(runErr)
		if errors.Is(runErr, errors.ErrUnsupported) {
			return ExitUnsupported, nil
		}
	}
	if code == 0 && !a.KeepData {
		removeNodeData(a.Dir)
	}
	return code, nil
}

// isRejectedBeforeStart reports whether err means that the run never started, because its directory, its target or this
// host is unusable.
func isRejectedBeforeStart(err error) bool {
	_, dir := errors.AsType[*testbed.DirError](err)
	_, target := errors.AsType[*testbed.TargetError](err)
	return dir || target || errors.Is(err, errors.ErrUnsupported)
}

// slowVerdict is the time after which a user may take a silent run for a hang.
const slowVerdict = 5 * time.Second

// judge computes the run's verdict from its files, writes the reports into the run directory and returns the exit code.
// nodesRunning is true if the cluster has not been stopped yet.
func (a *activeRun) judge(ctx context.Context, nodesRunning bool) (int, error) {
	if a.OnSlowVerdict != nil {
		defer time.AfterFunc(slowVerdict, a.OnSlowVerdict).Stop()
	}

	a.addToStore()
	if a.helperCrashStacks != nil && a.helperCrashStacks() != "" {
		if err := a.recordCrash(a.helperCrashStacks()); err != nil {
			return 0, &NothingToJudgeError{a.Dir, fmt.Errorf("record the crash of a brownout process: %w", err)}
		}
	}
	// Judging continues after an interrupt, because a partial recording still yields a useful result.
	files, done, err := OpenRunFiles(a.Dir)
	if err != nil {
		return 0, &NothingToJudgeError{a.Dir, err}
	}
	defer done()
	opt := judge.Options{Engine: a.Engine}
	if a.WillDiscard != nil {
		opt.SkipDiagnosis = func(res run.Result) bool {
			a.disposable = a.WillDiscard(res) && len(res.Consistency.Disagreements) == 0
			return a.disposable || a.MinimalTelemetry // without telemetry, a diagnosis would be a guess
		}
	}
	res, err := judge.Judge(context.WithoutCancel(ctx), files, opt)
	if err != nil {
		return 0, &NothingToJudgeError{a.Dir, err}
	}
	if a.MinimalTelemetry && !a.disposable && res.Diagnosis.Answer == "" {
		res.Diagnosis = run.Diagnosis{
			Answer: run.NotChecked, Text: "not checked: the run of a search has no telemetry",
			Suspects: []run.Suspect{},
		}
	}
	text.SetReproduceCommand(&res, a.Dir)
	a.resultReserve.Release()
	if nodesRunning {
		res.Cleanup.Residue = nil // the cluster is still running, so its resources are not leaks
	}
	code := res.ExitCode
	a.result = res
	if err := a.writeResults(); err != nil { // even if the write fails, as on a full disk, the caller gets the result
		a.warn(fmt.Errorf("write the results: %w", err))
		code = cmp.Or(code, run.Inconclusive.ExitCode())
	}
	if a.OnResult != nil {
		if err := a.OnResult(res); err != nil {
			return 0, err
		}
	}
	return code, nil
}

// writeResults stores the result and its reports.
func (a *activeRun) writeResults() error {
	if a.disposable {
		return run.WriteResult(a.Dir, a.result)
	}
	if err := text.WriteReports(a.Dir, run.FS(a.Dir), a.result); err != nil {
		return err
	}
	// A failure is only a warning, because other files hold the same information as the HTML report.
	if err := html.Write(a.Dir, filepath.Join(a.Dir, html.FileName)); err != nil {
		a.warn(err)
	}
	return nil
}

// judgeAndDecideToKeep computes the verdict of a run whose nodes are still running, and reports whether to leave them
// running. They stay only if the run did not pass and [Options.KeepRunning] returns true.
func (a *activeRun) judgeAndDecideToKeep(ctx context.Context, info livecluster.Info) bool {
	a.notifyEnded()
	code, err := a.judge(ctx, true)
	a.keptRunning = err == nil && code != 0 && ctx.Err() == nil && a.KeepRunning(info)
	return a.keptRunning
}

// addToStore adds the run to the directory of runs ([Options.StoreDir]) and marks it as the latest. The run's own
// directory may be elsewhere.
func (a *activeRun) addToStore() {
	if a.StoreDir == "" {
		return
	}
	err := run.Register(a.StoreDir, a.Dir, a.ID)
	if err == nil {
		err = run.MarkLatest(a.StoreDir, a.ID)
	}
	if inside := a.Dir == filepath.Join(a.StoreDir, a.ID); err != nil && inside {
		a.warn(fmt.Errorf("mark latest: %w", err))
	} // no warning for a run outside StoreDir: the user may have put it there because StoreDir is read-only
}

// hasManifest reports whether dir holds the manifest of the run with the given id, which means that there is something
// to judge. A directory that the run refused to use may hold another run.
func hasManifest(dir, id string) bool {
	m, err := run.ReadManifest(run.FS(dir))
	return err == nil && m.Run == id
}

// hasEmptyHistory reports whether the history file in dir exists and has no operations.
func hasEmptyHistory(dir string) bool {
	st, err := fs.Stat(run.FS(dir), run.HistoryFile)
	return err == nil && st.Size() == 0
}

// removeNodeData removes the nodes' data of a run that passed. It keeps the logs.
func removeNodeData(dir string) {
	for _, name := range []string{"data", "*disk.img"} { // the data directory, or the disk image that held it
		found, _ := filepath.Glob(filepath.Join(dir, run.NodesDir, "*", name))
		for _, path := range found {
			_ = os.RemoveAll(path) // a failure only wastes disk space
		}
	}
}

// NewID returns a unique id for a run that starts now.
func NewID(scenario string) string {
	now := time.Now()
	return run.NewID(now, scenario, idSuffix(now))
}

// ShortID returns the suffix of a run id that names the run's host resources.
func ShortID(id string) string { return id[strings.LastIndex(id, "_")+1:] }

// idSuffix returns four random characters that distinguish the ids of runs that start in the same second, even in
// different processes.
func idSuffix(now time.Time) string {
	const letters = "0123456789abcdefghijkmnpqrstuvwxyz"
	r := seed.Stream(uint64(now.UnixNano())^uint64(os.Getpid())<<40, "run id")
	b := make([]byte, 4)
	for i := range b {
		b[i] = letters[r.Uint64()%uint64(len(letters))]
	}
	return string(b)
}
