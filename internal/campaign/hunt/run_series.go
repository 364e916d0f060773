package hunt

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"brownout/internal/campaign/search"
)

// A runSeries makes the runs of one part of a hunt: its failovers, races, calls, link graphs or functions. They have
// their own numbers, so they do not change the plans of the hunt's other runs.
type runSeries struct {
	*Hunter
	name    string // begins the names of the runs
	ended   *int   // the part's number of runs in the report
	started int    // number of runs started, including those of earlier invocations
}

func (h *Hunter) newRunSeries(name string, ended *int) runSeries {
	return runSeries{Hunter: h, name: name, ended: ended, started: *ended}
}

// A recordFunc is like [search.Job.RecordResult], and also receives the run's parameters.
type recordFunc func(search.Round, search.RunResult) (tested bool, err error)

// hasTimeFor reports whether a session's first plan fits in the time limit.
func (rs *runSeries) hasTimeFor(s Session) bool {
	return rs.CanStartTrial(s.Before + s.Plans[0].length() + search.NodeCheckTime)
}

// newSessionJob returns the next run, which injects those of a session's plans that fit in the time limit.
func (rs *runSeries) newSessionJob(s Session, record recordFunc) *search.Job {
	if s.keepsPlannedTimes() {
		return rs.newCountedJob(s.Case, record)
	}

	trials := s.Trials(s.planStarts)
	begun := rs.limitTrials(s, trials)
	job := rs.newCountedJob(s.Case, func(r search.Round, o search.RunResult) (bool, error) {
		rs.plansInProgress.Add(-int64(*begun))
		return record(r, o)
	})
	job.Trials = trials
	return job
}

// faultFreeCase returns the case of a run that only observes the store, for a quarter of the time limit if possible.
func (rs *runSeries) faultFreeCase(maxLength time.Duration) search.Case {
	c := rs.Like
	c.Before = min(max(rs.TimeLimit/4, minLearningTime), maxLength).Truncate(time.Second)
	c.After = time.Second
	return c
}

// newFaultFreeJob returns the next run, which injects nothing.
func (rs *runSeries) newFaultFreeJob(c search.Case, record recordFunc) *search.Job {
	job := rs.newCountedJob(c, record)
	job.Trials = c.Trials([]time.Duration{c.Before})
	job.Trials.Begin = func(int) bool { return false }
	return job
}

// newCountedJob returns the next run, which is added to the report's totals when it ends.
func (rs *runSeries) newCountedJob(c search.Case, record recordFunc) *search.Job {
	number := rs.Campaign.Shard.GlobalIndex(rs.started)
	job := &search.Job{Round: rs.Round(c, rs.Generator.Seed, number)}
	job.Dir = filepath.Join(rs.Dir, fmt.Sprint(rs.name, "-", number+1))
	job.Label = fmt.Sprint(rs.name, " ", number+1)

	rs.started++
	started := rs.started
	job.RecordResult = func(o search.RunResult) (bool, error) {
		added := max(started-*rs.ended, 0)
		*rs.ended += added
		rs.Report.Runs += added
		rs.Report.Time = rs.Report.Time.Plus(o.Time)
		return record(job.Round, o)
	}
	return job
}

// recordRunWithStall is like [Hunter.recordRun], but keeps the directory of a run with a stall as evidence.
func (rs *runSeries) recordRunWithStall(s Session, r search.Round, o search.RunResult, hasStall bool) error {
	s = s.withStartedPlans(o.Events)
	if hasStall && o.Kept {
		return rs.addCoverage(s, r, o)
	}
	return rs.recordRun(s, r, o)
}

// saveStall adds a confirmed stall to the report, and returns the path of its scenario. That is the case of the run r,
// with an expectation that the stall misses.
func (rs *runSeries) saveStall(stall Stall, r search.Round, expectation, comment string) (file string, err error) {
	c := r.Case
	for _, f := range c.Faults {
		stall.Faults = append(stall.Faults, f.String())
	}
	c.After = graphMargin
	c.Expect = append(slices.Clone(c.Expect), expectation)

	stall.File, err = rs.Write(c, fmt.Sprint("stall-", len(rs.Report.Stalls)+1), r.Seed, comment)
	rs.Report.Stalls = append(rs.Report.Stalls, stall)
	return stall.File, err
}
