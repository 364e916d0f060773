// Package runner makes a run of a plan from its start to its verdict: it runs the plan,
// judges the run from its files, writes the reports beside them and returns the result
// with its exit code.
//
// It prints nothing and needs no terminal: a caller that shows progress passes functions
// for it in Options. One process can make any number of runs, one after the other.
package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"brownout/internal/analysis/judge"
	"brownout/internal/plan"
	"brownout/internal/report/html"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/seed"
	"brownout/internal/session"
	"brownout/internal/standing"
	"brownout/internal/testbed"
	"brownout/internal/workload"
)

// Exit codes of runs without a verdict; those of verdicts are in run.Verdict.
const (
	ExitUsage       = 2   // a mistake in what was asked, or a directory that cannot be used
	ExitUnsupported = 5   // this host cannot do it
	ExitInterrupted = 130 // the context ended, whatever the verdict
)

// Options of one run.
type Options struct {
	Plan     *plan.Plan
	Source   []byte // of the scenario, kept with the run
	Dir      string // of the run; made here, must not hold anything
	ID       string // of the run, by NewID
	Store    string // in which "latest" and ls find the run, also if Dir is elsewhere; "" for none
	Watch    bool   // end the run with the first violation that is seen while it goes on
	KeepData bool   // the nodes' data stay, also if the run passes
	NoStacks bool   // the stacks of the nodes' threads are not sampled

	Pair        *session.Pair   // with the run that shares the host; may be nil
	Checkpoints []time.Duration // when the nodes have to be well, or the run ends; may be nil

	// Each of the following may be nil.

	Locate    func(error, *plan.Plan, []byte) error // scenarios.Locate: adds the position in Source to a refusal
	Event     func(run.Event)                       // each event as it happens
	Sample    func(run.Sample)                      // each sample of telemetry, one at a time; misses some if it is slow
	Status    func(workload.Progress)               // about twice a second
	Heal      <-chan struct{}                       // each value heals the faults in force before their time: the run is inconclusive then
	HoldPhase <-chan struct{}                       // each value has the phase that is on last until the next value: the run is inconclusive then
	Ended     func()                                // the run is over, for good or for Hold; judging it comes next and may take minutes
	Judged    func(run.Result) error                // after the reports were written; an error becomes that of the run
	Warn      func(error)                           // what went wrong beside the verdict

	// Hold is asked whether the nodes of a run that did not pass are to run on, so that
	// people can look at them: until ctx ends or the cluster is taken down. The run was
	// judged before, and is judged again after it, for what its nodes left behind.
	Hold func(standing.Info) bool
}

// An UnjudgedError is a run that was begun and left nothing to judge.
type UnjudgedError struct {
	Dir string
	Err error
}

func (u *UnjudgedError) Error() string {
	return fmt.Sprintf("inconclusive: nothing to judge in %s: %v", u.Dir, u.Err)
}
func (u *UnjudgedError) Unwrap() error { return u.Err }

// Run runs a plan, judges it and returns what it came to, which always has an exit code.
// The nodes' data of a run that passed are removed. The outcome's Err says why there is no
// verdict: a run that was interrupted has the cause of ctx there, and its result as well.
// The outcome's Number is left to the caller.
func Run(ctx context.Context, o Options) text.Outcome {
	a := &attempt{Options: o}
	return a.outcome(ctx, a.live(ctx))
}

// An attempt is a run on its way to an outcome.
type attempt struct {
	Options
	held   bool // the nodes ran on after it was judged
	result run.Result
}

func (a *attempt) warn(err error) {
	if a.Warn != nil {
		a.Warn(err)
	}
}

func (a *attempt) ended() {
	if a.Ended != nil {
		a.Ended()
	}
}

// outcome says what a run came to whose live half ended with runErr.
func (a *attempt) outcome(ctx context.Context, runErr error) text.Outcome {
	a.ended()
	code, err := a.conclude(ctx, runErr)
	if err != nil {
		code = exitCode(ctx, err)
	}
	return text.Outcome{Scenario: a.Plan.Scenario, Seed: a.Plan.Seed, Dir: a.Dir, Code: code, Result: a.result, Err: err}
}

// exitCode is that of a run without a verdict.
func exitCode(ctx context.Context, err error) int {
	if _, ok := errors.AsType[*UnjudgedError](err); ok {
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

// conclude judges what a run recorded, and tidies up. It returns the exit code, or why
// there is no verdict.
func (a *attempt) conclude(ctx context.Context, runErr error) (int, error) {
	if !recorded(a.Dir, a.ID) {
		if refused(runErr) {
			return 0, runErr
		}
		if _, err := os.Stat(a.Dir); errors.Is(err, os.ErrNotExist) {
			runErr = errors.New("it was removed while the run went on")
		}
		return 0, &UnjudgedError{a.Dir, cmp.Or(runErr, errors.New("its manifest is another run's, or damaged"))}
	}
	if errors.Is(runErr, errors.ErrUnsupported) && !a.KeepData && idle(a.Dir) {
		_ = os.RemoveAll(a.Dir) // no run took place: the error says all that it holds
		return 0, runErr
	}
	code, err := a.judge(ctx, false)
	if err != nil {
		return 0, errors.Join(runErr, err)
	}
	if cause := context.Cause(ctx); cause != nil && !a.held {
		return 0, cause
	}
	if runErr != nil {
		a.warn(runErr)
		if errors.Is(runErr, errors.ErrUnsupported) {
			return ExitUnsupported, nil
		}
	}
	if code == 0 && !a.KeepData {
		dropData(a.Dir)
	}
	return code, nil
}

// refused reports whether a run was not begun: for its directory, its target or this host.
func refused(err error) bool {
	_, dir := errors.AsType[*testbed.DirError](err)
	_, target := errors.AsType[*testbed.TargetError](err)
	return dir || target || errors.Is(err, errors.ErrUnsupported)
}

// judge judges the run from its files and writes the reports beside them. The nodes may
// still be standing. It returns the exit code.
func (a *attempt) judge(ctx context.Context, held bool) (int, error) {
	a.register()
	// Judging goes on after an interrupt: what was recorded is still worth a result.
	res, err := judge.Judge(context.WithoutCancel(ctx), os.DirFS(a.Dir), judge.Options{})
	if err != nil {
		return 0, &UnjudgedError{a.Dir, err}
	}
	if held {
		res.Cleanup.Residue = nil // it is what we are about to hold
	}
	code := res.ExitCode
	a.result = res
	if err := text.Write(a.Dir, os.DirFS(a.Dir), res); err != nil { // a full disk: what is known is still said
		a.warn(fmt.Errorf("write the results: %w", err))
		code = cmp.Or(code, run.Inconclusive.ExitCode())
	} else if err := html.Write(a.Dir, filepath.Join(a.Dir, html.File)); err != nil { // all that it shows is in other files
		a.warn(err)
	}
	if a.Judged != nil {
		if err := a.Judged(res); err != nil {
			return 0, err
		}
	}
	return code, nil
}

// hold judges a run whose nodes still stand, and asks whether they are to run on if it
// did not pass.
func (a *attempt) hold(ctx context.Context, info standing.Info) bool {
	a.ended()
	code, err := a.judge(ctx, true)
	a.held = err == nil && code != 0 && ctx.Err() == nil && a.Hold(info)
	return a.held
}

// register makes the run known to the store, wherever it lies.
func (a *attempt) register() {
	if a.Store == "" {
		return
	}
	err := run.Register(a.Store, a.Dir, a.ID)
	if err == nil {
		err = run.MarkLatest(a.Store, a.ID)
	}
	if inside := a.Dir == filepath.Join(a.Store, a.ID); err != nil && inside {
		a.warn(fmt.Errorf("mark latest: %w", err))
	} // else the run was put elsewhere, perhaps because nothing can be written here
}

// recorded reports whether the run called id got as far as leaving something to
// judge in dir. A directory that was refused may hold another run.
func recorded(dir, id string) bool {
	m, err := run.ReadManifest(os.DirFS(dir))
	return err == nil && m.Run == id
}

// idle reports whether no operation was recorded in dir.
func idle(dir string) bool {
	st, err := os.Stat(filepath.Join(dir, run.HistoryFile))
	return err == nil && st.Size() == 0
}

// dropData removes the nodes' data of a run that passed; logs stay.
func dropData(dir string) {
	for _, name := range []string{"data", "*disk.img"} { // or the file system that held them
		found, _ := filepath.Glob(filepath.Join(dir, run.NodesDir, "*", name))
		for _, path := range found {
			_ = os.RemoveAll(path) // only space is at stake
		}
	}
}

// NewID names a run of a scenario that begins now. No two runs have the same.
func NewID(scenario string) string {
	now := time.Now()
	return run.NewID(now, scenario, suffix(now))
}

// ShortID is the end of a run's id, which names all that the run makes on the host.
func ShortID(id string) string { return id[strings.LastIndex(id, "_")+1:] }

// suffix tells two runs of one second apart, also those that go on at the same time.
func suffix(now time.Time) string {
	const letters = "0123456789abcdefghijkmnpqrstuvwxyz"
	r := seed.Stream(uint64(now.UnixNano())^uint64(os.Getpid())<<40, "run id")
	b := make([]byte, 4)
	for i := range b {
		b[i] = letters[r.Uint64()%uint64(len(letters))]
	}
	return string(b)
}
