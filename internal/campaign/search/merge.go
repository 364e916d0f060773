package search

import (
	"cmp"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/run"
)

// MoveTo rewrites the findings' paths to point into dir, the campaign's current directory. The path of a run that is
// not in dir stays unchanged. The path of a scenario file is always rewritten, because a merge copies the file.
func (f *Findings) MoveTo(dir string) {
	move := func(runDir *string, files ...*string) {
		if _, err := fs.Stat(run.FS(dir), filepath.Base(*runDir)); *runDir != "" && err == nil {
			*runDir = filepath.Join(dir, filepath.Base(*runDir))
		}
		for _, file := range files {
			if *file != "" {
				*file = filepath.Join(dir, filepath.Base(*file))
			}
		}
	}
	for i := range f.Violations {
		move(&f.Violations[i].Run, &f.Violations[i].File)
	}
	for i := range f.Pending {
		move(&f.Pending[i].Run)
	}
	for i := range f.Unconfirmed {
		move(&f.Unconfirmed[i].Run, &f.Unconfirmed[i].File)
	}
	for i := range f.FailedRecoveries {
		move(&f.FailedRecoveries[i].Run, &f.FailedRecoveries[i].File)
	}
	for i := range f.Notes {
		if !f.Notes[i].IsKnown {
			move(&f.Notes[i].Run, &f.Notes[i].File)
		}
	}
	for i := range f.InconclusiveRuns {
		move(&f.InconclusiveRuns[i].Run)
	}
}

// MergeFindings joins the findings of several shards, and copies their scenario files to dir.
func MergeFindings(parts []Findings, missing []string, dir string) (all Findings, err error) {
	stopped := slices.Clone(missing)
	for _, p := range parts {
		all.Violations = append(all.Violations, p.Violations...)
		all.Unconfirmed = append(all.Unconfirmed, p.UnconfirmedOrPending()...)
		all.FailedRecoveries = append(all.FailedRecoveries, p.FailedRecoveries...)
		all.InconclusiveRuns = append(all.InconclusiveRuns, p.InconclusiveRuns...)
		all.Notes = append(all.Notes, p.Notes...)
		all.ReproductionTime += p.ReproductionTime
		all.Permitted = cmp.Or(all.Permitted, p.Permitted)
		all.PermittedRuns += p.PermittedRuns
		all.UncheckedNote = cmp.Or(all.UncheckedNote, p.UncheckedNote)
		if p.StopReason != "" {
			stopped = append(stopped, p.StopReason)
		} else if p.isUnfinished() {
			stopped = append(stopped, "a shard still runs, or was killed; repeat its command to resume it")
		}
	}
	all.Resume()
	all.StopReason = strings.Join(stopped, "; ")
	copyAs := func(file *string, name string, number int) {
		source, missing := ScenarioForDir(*file, dir)
		if missing != nil {
			return // The file cannot be read, so the report keeps the path in the shard's directory.
		}
		*file = filepath.Join(dir, fmt.Sprintf("%s-%d.yaml", name, number))
		err = cmp.Or(err, run.WriteFile(*file, source))
	}
	for i := range all.Violations {
		copyAs(&all.Violations[i].File, "found", i+1)
	}
	for i := range all.Unconfirmed {
		copyAs(&all.Unconfirmed[i].File, "unconfirmed", i+1)
	}
	for i := range all.FailedRecoveries {
		copyAs(&all.FailedRecoveries[i].File, "stuck", i+1)
	}
	return all, err
}
