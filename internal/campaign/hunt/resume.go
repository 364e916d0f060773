package hunt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/campaign/shard"
	"brownout/internal/run"
)

// A CellCount is the stored coverage of one combination of fault family, node role and cluster state.
type CellCount struct {
	Cell
	Plans              int `json:"plans"`
	PlansReachingState int `json:"reached"`
	Unverified         int `json:"unverified,omitempty"` // number of plans whose main fault was not verified
}

// Read returns the report in a hunt's directory, with paths that are valid from the working directory.
func Read(dir string) (r Report, _ shard.Identity, err error) {
	if err := run.ReadJSON(run.FS(dir), ReportFile, &r); err != nil {
		return r, r.Campaign, fmt.Errorf("%s: %w", dir, err)
	}
	r.Findings.MoveTo(dir)
	return r, r.Campaign, nil
}

// ReadForResume reads the report of an interrupted search from dir. It returns the zero report if there is none, and an
// error if the report belongs to another campaign.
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
	if why := have.Mismatch(want); err == nil && why != "" {
		err = fmt.Errorf("%s holds another campaign: %s; choose another directory with --out, or remove this one",
			dir, why)
	}
	return r, err
}

// runDirPattern matches the directories of a search's runs and reproductions.
var runDirPattern = regexp.MustCompile(`^(run|calls|try)-\d+$`)

// judgeUnfinishedRuns judges the runs that a killed search left behind. A run with a violation becomes a pending
// failure, and the other runs are removed.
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
		case err != nil || res.Verdict != run.Violation:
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
	found := l.Like.OutcomeOf(res, events).Finding(kept, l.SearchTime(), len(StartedTrials(events)))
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

// newTallyFromReport returns the coverage of a stored report. Older versions stored only the cells that were never
// reached.
func newTallyFromReport(r Report, cells []Cell) *CoverageTally {
	t := NewCoverageTally()
	if r.CoveredCells == nil && r.Plans > 0 {
		for _, c := range cells {
			if !slices.Contains(r.UncoveredCells, c) {
				r.CoveredCells = append(r.CoveredCells, CellCount{Cell: c, Plans: 1, PlansReachingState: 1})
			}
		}
	}
	t.addReport(r)
	return t
}

// addReport adds the counts of a stored report.
func (t *CoverageTally) addReport(r Report) {
	t.Plans += r.Plans
	t.PlansWithEqualReplicas += r.PlansWithEqualReplicas
	t.Triggers = TriggerCount{t.Triggers.Armed + r.Triggers.Armed, t.Triggers.Fired + r.Triggers.Fired}
	for kind, plans := range r.Workloads {
		t.Workloads[kind] += plans
	}
	for _, c := range r.CoveredCells {
		t.InjectedPlans[c.Cell] += c.Plans
		t.PlansReachingState[c.Cell] += c.PlansReachingState
		t.UnverifiedPlans[c.Cell] += c.Unverified
	}
	for kind, n := range r.VerifiedFaults {
		t.VerifiedFaults[kind] += n
	}
	maps.Copy(t.UnverifiedReasons, r.UnverifiedReasons)
	for _, m := range r.ClusterStates {
		if i := slices.IndexFunc(t.ClusterStates,
			func(o StateCoverage) bool { return o.ClusterState == m.ClusterState }); i >= 0 {
			sum := &t.ClusterStates[i]
			sum.Plans += m.Plans
			sum.Met += m.Met
			sum.Observable = sum.Observable || m.Observable
		}
	}
	for kind, c := range r.Actions {
		t.Actions[kind] = ActionCount{t.Actions[kind].Run + c.Run, t.Actions[kind].Verified + c.Verified}
	}
}

// writeTo copies the counts into a report.
func (t *CoverageTally) writeTo(r *Report, cells []Cell) {
	r.Plans = t.Plans
	r.PlansWithEqualReplicas = t.PlansWithEqualReplicas
	r.Actions = t.Actions
	r.Triggers = t.Triggers
	r.Workloads = t.Workloads
	r.VerifiedFaults = t.VerifiedFaults
	r.UnverifiedReasons = maps.Clone(t.UnverifiedReasons)
	maps.DeleteFunc(r.UnverifiedReasons, func(kind, _ string) bool { return t.VerifiedFaults[kind] > 0 })
	r.ClusterStates, r.Cells, r.UncoveredCells, r.CoveredCells = t.ClusterStates, len(cells), t.UncoveredCells(cells), nil
	for _, c := range cells {
		if t.InjectedPlans[c] > 0 {
			r.CoveredCells = append(r.CoveredCells,
				CellCount{c, t.InjectedPlans[c], t.PlansReachingState[c], t.UnverifiedPlans[c]})
		}
	}
}

// Merge returns the report of all shards, and copies their scenario files to dir.
func Merge(set shard.Set[Report], dir string) (Report, error) {
	first := set.Parts[0].State
	all := Report{Campaign: first.Campaign, Seed: first.Seed}
	all.Campaign.Shard = shard.Shard{}
	t := NewCoverageTally()
	var cells []Cell // the union of the shards' coverage cells, since hosts may support different faults
	var parts []Findings
	for _, p := range set.Parts {
		r := p.State
		t.addReport(r)
		all.SearchTime += r.SearchTime
		all.Time = all.Time.Plus(r.Time)
		all.Runs += r.Runs
		all.FaultSet = max(all.FaultSet, r.FaultSet)
		all.Calls = all.Calls.plus(r.Calls)
		parts = append(parts, r.Findings)
		own := slices.Clone(r.UncoveredCells)
		for _, c := range r.CoveredCells {
			own = append(own, c.Cell)
		}
		for _, c := range own {
			if !slices.Contains(cells, c) {
				cells = append(cells, c)
			}
		}
	}
	t.writeTo(&all, cells)
	all.Cells = max(all.Cells, first.Cells) // Older versions did not store the covered cells.
	var err error
	if all.Findings, err = MergeFindings(parts, set.Missing, dir); err != nil {
		return all, err
	}
	return all, run.WriteDocument(filepath.Join(dir, ReportFile), all)
}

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
		all.ReproductionTime += p.ReproductionTime
		all.UncheckedNote = cmp.Or(all.UncheckedNote, p.UncheckedNote)
		if p.StopReason != "" {
			stopped = append(stopped, p.StopReason)
		} else if len(p.Started) > 0 {
			stopped = append(stopped, "a shard still runs, or was killed; repeat its command to resume it")
		}
	}
	all.Resume()
	all.StopReason = strings.Join(stopped, "; ")
	copyAs := func(file *string, name string, number int) {
		source, missing := fs.ReadFile(run.FS(filepath.Dir(*file)), filepath.Base(*file))
		if missing != nil {
			return // The file cannot be read, so the report keeps the path in the shard's directory.
		}
		source = RebasePaths(source, filepath.Dir(*file), dir)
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
