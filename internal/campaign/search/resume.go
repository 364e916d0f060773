package search

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"brownout/internal/campaign/shard"
	"brownout/internal/run"
)

// ReadForResume reads the report of an interrupted search from dir. It returns the zero report if there is none, and an
// error if the report belongs to another campaign. The caller must check whether its inputs have changed.
func ReadForResume[T any](dir string, want shard.Identity, read func(string) (T, shard.Identity, error)) (T, error) {
	r, have, err := read(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	have.Version = want.Version
	if have.Name == "" { // Older versions of brownout did not store the scenario's name and hash.
		have.Name = want.Name
		have.Hash = want.Hash
	}
	if want.Inputs == nil { // A dry run has not looked at them.
		have.Inputs = nil
	}
	if why := have.Mismatch(want); err == nil && why != "" && want.ChangesSince(have) == nil {
		err = fmt.Errorf("%s holds another campaign: %s; choose another directory with --out, or remove this one",
			dir, why)
	}
	return r, err
}

// runDirPattern matches the directories of a search's runs and reproductions.
var runDirPattern = regexp.MustCompile(`^(run|failovers|races|calls|graphs|code|try)-\d+$`)

// judgeUnfinishedRuns judges the runs that a killed search left behind. A run with a violation, a crash or a hang
// becomes a pending failure, and the other runs are removed.
func (l *Lab) judgeUnfinishedRuns(ctx context.Context, all *Findings) error {
	entries, _ := os.ReadDir(l.Dir) // Ignore the error. If the directory is unusable, the first run reports that.
	for _, e := range entries {
		dir := filepath.Join(l.Dir, e.Name())
		_, err := os.Stat(filepath.Join(dir, run.ResultFile))
		listed := slices.ContainsFunc(all.InconclusiveRuns,
			func(u InconclusiveRun) bool { return filepath.Base(u.Run) == e.Name() })
		i := slices.IndexFunc(all.Started, func(s StartedRun) bool { return s.Run == e.Name() })
		if !runDirPattern.MatchString(e.Name()) || listed || (i < 0 && !errors.Is(err, fs.ErrNotExist)) {
			continue
		}
		res, err := l.Testbed.Judge(ctx, dir)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil || !hasFinding(res):
			// An error means that the run recorded nothing that can be judged.
			err = os.RemoveAll(dir)
		case i < 0:
			err = l.keepViolation(all, dir, res, nil)
		default:
			err = l.keepViolation(all, dir, res, &all.Started[i])
		}
		if err != nil {
			return err
		}
	}
	all.Started = nil
	return nil
}

// hasFinding reports whether a run that was cut short shows a defect. Its recovery may have been cut short too.
func hasFinding(res run.Result) bool {
	defects := []run.Reason{run.NodeEnded, run.MemoryExceeded, run.DataRace, run.Hang}
	return res.Verdict == run.Violation || (res.Verdict == run.Fail && slices.Contains(defects, res.Reason))
}

// keepViolation records the violation of a run that was killed. It first renames the run's directory, so that the next
// run with the same number does not overwrite it.
//
// started is nil if the run's case is unknown, as for a reproduction run or a search by an older version. The violation
// cannot be reproduced then, and is recorded as unconfirmed.
func (l *Lab) keepViolation(all *Findings, dir string, res run.Result, started *StartedRun) error {
	kept := dir + "-killed"
	for n := 2; exists(kept); n++ {
		kept = fmt.Sprint(dir, "-killed-", n)
	}
	if err := os.Rename(dir, kept); err != nil {
		return err
	}
	events, err := run.ReadEvents(run.FS(kept))
	if err != nil {
		return err
	}
	ended := RunResult{Outcome: l.Like.OutcomeOf(res, events), Events: events}
	found := ended.Finding(kept, l.SearchTime(), len(StartedTrials(events)))
	if started != nil {
		return l.QueueFailure(all, Failure{Finding: found, Cases: []Case{started.Case}, Seed: started.Seed})
	}
	found.ShrinkSummary = "the search was killed during this run"
	all.Unconfirmed = append(all.Unconfirmed, found)
	l.Logf("violation in a run that was killed: %s; saved in %s", found.Why, kept)
	return nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
