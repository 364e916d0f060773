package runner

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"brownout/internal/escape/secret"
	"brownout/internal/livecluster"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/session"
	"brownout/internal/sys/symbols"
	"brownout/internal/target"
	"brownout/internal/testbed"
)

// SelfExePath is the path of the running binary. Helper processes are started from it, which works even if the file on
// disk has been replaced.
const SelfExePath = "/proc/self/exe"

// maxSearchRunDuration caps the run duration that the disk space check assumes for a run with
// [Options.MinimalTelemetry]. Such a run is part of a search for bugs, and skips most of its timeline. The cap
// also applies to a steered run, which usually ends long before its time limit.
const maxSearchRunDuration = 2 * time.Minute

// execute runs the plan on a cluster, and records the observations in the run directory.
func (a *activeRun) execute(ctx context.Context) error {
	if err := RequireClusterPrivileges(); err != nil {
		return err
	}
	sized := *a.Plan
	endsEarly := a.MinimalTelemetry || a.Plan.Load.IsSteered()
	if n := len(sized.Phases); endsEarly && n > 0 {
		sized.Phases = []plan.Phase{{End: min(sized.Phases[n-1].End, maxSearchRunDuration)}}
	}
	if err := testbed.CheckSpace(a.Dir, &sized); err != nil {
		return err
	}
	mayPermitViolation := a.Plan.WithinGuarantees && target.PermittedIn(a.Plan) != target.Permitted{}
	o := session.Options{
		Plan: a.Plan, Source: a.Source, Dir: a.Dir, ID: a.ID, Short: ShortID(a.ID), Exe: SelfExePath, Argv: os.Args,
		Pair: a.Pair, Watch: a.StopOnViolation && !mayPermitViolation,
		Event: a.Event, Sample: a.OnSample, Status: a.Status, Heal: a.Heal,
		HoldPhase: a.ExtendPhase, Trials: a.Trials, NoStacks: a.NoStacks, Lean: a.MinimalTelemetry,
		Statements: a.Statements,
		Locate:     a.LocateError,
		Reserve:    &a.resultReserve, FileOps: a.RecordFileOps,
	}
	if a.Reproduce != "" {
		o.Event = a.storeCommandAtFirstEvent()
	}
	o.Entries = a.Entries
	o.InspectProcesses = a.InspectProcesses
	o.DisksFrom = a.disksFrom
	o.Calibrated = a.capacity
	if a.KeepRunning != nil {
		o.Keep = func(info livecluster.Info) bool { return a.judgeAndDecideToKeep(ctx, info) }
	}
	return session.Run(ctx, o)
}

// storeCommandAtFirstEvent wraps [Options.Event] so that it stores [Options.Reproduce]. The run has accepted its
// directory by the first event, and then keeps the command even if it is killed.
func (a *activeRun) storeCommandAtFirstEvent() func(run.Event) {
	store := sync.OnceFunc(func() {
		command := secret.Mask(a.Reproduce) + "\n"
		if err := run.WriteFile(filepath.Join(a.Dir, text.ReproduceFile), []byte(command)); err != nil {
			a.warn(fmt.Errorf("store the command that repeats the run: %w", err))
		}
	})

	return func(e run.Event) {
		store()
		if a.Event != nil {
			a.Event(e)
		}
	}
}

// savedDisksKey returns a key that is equal for runs that can start from the same saved disks, or "" if this run cannot
// use saved disks.
func savedDisksKey(o Options) string {
	return session.SavedDisksKey(session.Options{Plan: o.Plan, FileOps: o.RecordFileOps})
}

// saveDisks saves the disks of a new cluster in o.Dir. It returns how long the first start took, and how long a start
// from the copy took.
func saveDisks(ctx context.Context, o Options) (first, copied time.Duration, err error) {
	return session.SaveDisks(ctx, session.Options{
		Plan: o.Plan, FileOps: o.RecordFileOps, Dir: o.Dir, Short: ShortID(o.ID), Exe: SelfExePath,
	})
}

// WarmUp reads the kernel's symbols in the background, for a process that is about to sample the stacks of a run.
func WarmUp() { go symbols.NewSymbolizer() }
