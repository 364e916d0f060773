package runner

import (
	"context"
	"os"
	"time"

	"brownout/faults"
	"brownout/internal/livecluster"
	"brownout/internal/plan"
	"brownout/internal/session"
	"brownout/internal/testbed"
)

// Self is the path of the running binary. Helper processes are started from it, which works even if the file on disk
// has been replaced.
const Self = "/proc/self/exe"

// NeedRoot returns an error unless this process runs as root.
func NeedRoot(what string) error {
	if os.Geteuid() == 0 {
		return nil
	}
	return &faults.Unsupported{
		What: what, Why: "not running as root, which namespaces, cgroups and links require",
		Cure: "sudo " + CommandLine(os.Args...),
	}
}

// maxLeanRunDuration caps the run duration that the disk space check assumes for a run with [Options.Lean]. Such a run
// is part of a search for bugs, and skips most of its timeline.
const maxLeanRunDuration = 2 * time.Minute

// execute runs the plan on a cluster, and records the observations in the run directory.
func (a *activeRun) execute(ctx context.Context) error {
	if err := NeedRoot("run"); err != nil {
		return err
	}
	sized := *a.Plan
	if n := len(sized.Phases); a.Lean && n > 0 {
		sized.Phases = []plan.Phase{{End: min(sized.Phases[n-1].End, maxLeanRunDuration)}}
	}
	if err := testbed.CheckSpace(a.Dir, &sized); err != nil {
		return err
	}
	o := session.Options{
		Plan: a.Plan, Source: a.Source, Dir: a.Dir, ID: a.ID, Short: ShortID(a.ID), Exe: Self, Argv: os.Args,
		Pair: a.Pair, Watch: a.Watch, Event: a.Event, Sample: a.Sample, Status: a.Status, Heal: a.Heal,
		HoldPhase: a.HoldPhase, Trials: a.Trials, NoStacks: a.NoStacks, Lean: a.Lean, Locate: a.Locate,
		Reserve: &a.resultReserve, FileOps: a.FileOps,
	}
	o.DisksFrom = a.disksFrom
	o.Calibrated = a.calibratedMaxRate
	if a.Hold != nil {
		o.Keep = func(info livecluster.Info) bool { return a.judgeAndDecideToKeep(ctx, info) }
	}
	return session.Run(ctx, o)
}

// savedDisksKey returns a key that is equal for runs that can start from the same saved disks, or "" if this run cannot
// use saved disks.
func savedDisksKey(o Options) string {
	return session.DisksKey(session.Options{Plan: o.Plan, FileOps: o.FileOps})
}

// saveDisks saves the disks of a new cluster in o.Dir. It returns how long the first start took, and how long a start
// from the copy took.
func saveDisks(ctx context.Context, o Options) (first, copied time.Duration, err error) {
	return session.SaveDisks(ctx, session.Options{
		Plan: o.Plan, FileOps: o.FileOps, Dir: o.Dir, Short: ShortID(o.ID), Exe: Self,
	})
}
