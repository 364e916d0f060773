package runner

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"brownout/internal/analysis/judge"
	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/workload"
)

// Judge computes the result of a recorded run again, without writing to its directory. A run that was killed is judged
// on what it recorded until then.
func Judge(ctx context.Context, dir string, bounds judge.Options) (run.Result, error) {
	fsys, done, err := OpenRunFiles(dir)
	if err != nil {
		return run.Result{}, fmt.Errorf("%s: %w", dir, err)
	}
	defer done()
	res, err := judge.Judge(ctx, fsys, bounds)
	if err != nil {
		return run.Result{}, fmt.Errorf("%s: %w", dir, err)
	}
	text.SetReproduceCommand(&res, dir)
	return res, nil
}

// OpenRunFiles returns a run's files for judging. If the run was killed or could not write its history, the history is
// rebuilt from the spool, the compact history file that the load generator writes during the run. The rebuilt history
// is in a temporary directory, which done removes. The run directory is not changed.
func OpenRunFiles(dir string) (fsys fs.FS, done func(), err error) {
	fsys = run.FS(dir)
	done = func() {}
	spool := filepath.Join(dir, run.SpoolFile)
	if _, err := fs.Stat(fsys, run.SpoolFile); err != nil || !hasEmptyHistory(dir) {
		return fsys, done, nil
	}
	var p plan.Plan
	events, err := run.ReadEvents(fsys)
	if err = errors.Join(err, run.ReadJSON(fsys, run.PlanFile, &p)); err != nil || len(p.Phases) == 0 {
		return fsys, done, nil // judging will report what is wrong with the plan or the events
	}
	indexOf := func(t run.EventType) int {
		return slices.IndexFunc(events, func(e run.Event) bool { return e.Type == t })
	}
	loadStarted := indexOf(run.LoadStarted)
	if (indexOf(run.RunEnded) >= 0 && indexOf(run.TestbedFailed) < 0 && indexOf(run.DiskSpaceLow) < 0) ||
		loadStarted < 0 {
		return fsys, done, nil
	}
	// If the spool file is complete, read it in place, which needs no disk space.
	if history.EachInFile(fsys, run.SpoolFile, func(*history.Op) {}) == nil {
		return historyOverlay{fsys, spool}, done, nil
	}
	tmp, err := os.MkdirTemp("", "brownout-check-")
	if err != nil {
		return nil, done, err
	}
	done = func() { _ = os.RemoveAll(tmp) }
	load, err := run.Unpack[run.LoadStartData](events[loadStarted])
	if err != nil {
		return fsys, done, nil
	}
	s := workload.Spec{
		Load: p.Load.Calibrated(load.MaxPerS), Seed: p.Seed, Rate: load.RatePerS,
		Start: p.Phases[0].Start, End: p.Phases[len(p.Phases)-1].End,
		SpoolPath: spool, HistoryPath: filepath.Join(tmp, run.HistoryFile),
	}
	if indexOf(run.PhaseHeld) >= 0 { // the user extended a phase, so the load may have run past its planned end
		s.End = clock.Never
	} else if i := indexOf(run.LoadEnded); i >= 0 {
		// the load may have run longer than planned, because a fault healed late
		s.End = max(s.End, time.Duration(events[i].T))
	} else if indexOf(run.FaultFired) >= 0 {
		s.End = clock.Never
	}
	if err := workload.Recover(s); err != nil {
		done()
		if indexOf(run.RunEnded) >= 0 { // the run ended, so judge the history that it wrote
			return fsys, func() {}, nil
		}
		return nil, func() {}, fmt.Errorf("recover %s: %w", run.SpoolFile, err)
	}
	return historyOverlay{fsys, s.HistoryPath}, done, nil
}

// A historyOverlay is a run's file system with the history file replaced by the file at another path.
type historyOverlay struct {
	fs.FS
	historyPath string
}

func (o historyOverlay) Open(name string) (fs.File, error) {
	if name == run.HistoryFile {
		return os.Open(o.historyPath)
	}
	return o.FS.Open(name)
}
