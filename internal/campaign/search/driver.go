package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Search is a hunt or a crashtest. [Lab.RunSearch] calls its methods, and [Job.RecordResult], from a single
// goroutine.
type Search interface {
	// Next returns the next run to start, or nil if none is available yet. running is the number of runs in progress.
	Next(running int) *Job
	// Progress describes the coverage, and estimates the completed fraction of the search. done is 0 for a search that
	// has no natural end.
	Progress() (coverage string, done float64)
	// MoveFailure withdraws the failure at the crash point from. to is the crash point at which an ordinary run has
	// reproduced it instead, or "" if none has.
	MoveFailure(from, to string)
	// Store saves the report.
	Store()
}

// A Job is one run of a search, with the callback that records its result.
type Job struct {
	Round
	// Optional is set for a run that only prepares other runs. It is cancelled and discarded at the time limit.
	Optional bool
	// RecordResult adds the finished run to the report, and reports whether the run tested anything.
	RecordResult func(RunResult) (tested bool, err error)
}

const (
	// defaultJobs is the number of parallel runs of a hunt and of a reproduction if [Options.Jobs] is 0.
	defaultJobs = 3
	// capacityCheckInterval is how often the search checks whether the host has capacity for another run.
	capacityCheckInterval = 100 * time.Millisecond
	// minTrialsBeforeShedding is the number of plans or crash points that a run completes before it can be ended to
	// reduce the host's load, so that every run tests something.
	minTrialsBeforeShedding = 3
)

func (l *Lab) ParallelRuns() int { return cmp.Or(l.Jobs, defaultJobs) }

// capClusters returns clusters, limited to the number of clusters that the host can hold at a time.
func (l *Lab) capClusters(clusters int) int { return min(clusters, cmp.Or(l.MaxClusters, clusters)) }

// CanStartTrial reports whether a run may begin another plan or crash point of the given length. It is safe for
// concurrent use.
func (l *Lab) CanStartTrial(length time.Duration) bool {
	return !l.draining.Load() && (l.TimeLimit == 0 || l.Left() > length)
}

// A searchDriver starts the runs of one search and collects their results.
type searchDriver struct {
	*Lab
	findings     *Findings
	endedJobs    chan endedJob
	numRunning   int
	untestedRuns int   // number of consecutive runs that tested nothing
	stopErr      error // the error that ends the search once its runs have ended
	// shedRun is set when the host is overloaded. It makes one run end after its current plan or crash point. Only a
	// run that skips waits ([plan.Trials.Hurry]) is ended in this way.
	shedRun atomic.Bool
}

type endedJob struct {
	*Job
	result      RunResult
	err         error
	cancelCause error // why the run's context was cancelled; nil if it was not
}

// RunSearch runs at most limit jobs at a time, until the search has none left or has a finding. If [Options.Jobs] is 0,
// it adds a run only while the host has spare capacity. Failures are reproduced when no run is active.
func (l *Lab) RunSearch(ctx context.Context, s Search, all *Findings, limit int) error {
	l.search = s
	all.Running = true
	defer func() { all.Running = false }()

	l.setActivity("checking the runs of an earlier invocation")
	defer l.startShowingActivity()()
	if err := l.judgeUnfinishedRuns(ctx, all); err != nil {
		return err
	}
	if fit := l.capClusters(l.Jobs); fit < l.Jobs {
		l.Logf("the limit of open files (ulimit -n) allows only %s at a time", quantity.Plural(fit, "cluster"))
	}
	limit = l.capClusters(limit)
	d := &searchDriver{Lab: l, findings: all, endedJobs: make(chan endedJob)}
	ctx, abort := context.WithCancel(ctx)
	defer func() {
		abort()
		l.awaitEarlyReproduction()
		for ; d.numRunning > 0; d.numRunning-- {
			e := <-d.endedJobs
			d.removeStarted(e.Job)
			_ = os.RemoveAll(e.Dir) // Ignore the error, because the search has already failed.
		}
	}()
	tick := time.NewTicker(capacityCheckInterval)
	defer tick.Stop()
	var host capacityEstimator
	for waited := false; ; {
		if d.numRunning == 0 {
			if err := l.reproducePending(ctx, all); err != nil {
				return err
			}
		}
		l.draining.Store(d.stopErr != nil || l.mustPauseToReproduce(all))
		hasCapacity := l.Jobs > 0 || (waited && host.hasCapacityFor(d.numRunning+1))
		if d.numRunning < limit && (d.numRunning == 0 || hasCapacity) && d.startNextJob(ctx) {
			waited = false
			continue
		}
		if d.numRunning == 0 {
			return d.stopErr
		}
		// The search's clock keeps running during an early reproduction, so it gets only the capacity that is left.
		if withEarly := limit + l.earlyReproductionJobs(); hasCapacity && l.capClusters(withEarly) == withEarly {
			l.reproduceEarly(ctx, all)
		}
		select {
		case e := <-d.endedJobs:
			d.numRunning--
			if err := d.finishJob(e); err != nil {
				return err
			}
		case <-tick.C:
			waited = true
			if l.Usage != nil {
				host.addSample(l.Usage(), d.numRunning)
			}
			if l.Jobs == 0 && host.shouldShedRun(d.numRunning) {
				d.shedRun.Store(true)
			}
			d.updateActivity()
		}
	}
}

// startNextJob starts the search's next job, and reports whether there was one.
func (d *searchDriver) startNextJob(ctx context.Context) bool {
	if !d.hasTime(ctx) || d.draining.Load() || d.hasFinalFinding(d.findings) {
		return false
	}
	job := d.search.Next(d.numRunning)
	if job == nil {
		return false
	}
	if job.Trials != nil {
		d.allowShedding(job.Trials)
	}
	d.numRunning++
	d.findings.Started = append(d.findings.Started,
		StartedRun{Run: filepath.Base(job.Dir), Case: job.Case, Seed: job.Seed})
	d.search.Store()
	ctx, cancel := d.withDeadline(ctx)
	go func() {
		defer cancel()
		if job.Optional && d.TimeLimit > 0 {
			defer time.AfterFunc(d.Left(), cancel).Stop()
		}
		played, err := d.RunRound(ctx, job.Round)
		d.endedJobs <- endedJob{job, played, err, context.Cause(ctx)}
	}()
	return true
}

// allowShedding makes a run skip its remaining trials if the host needs relief.
func (d *searchDriver) allowShedding(trials *plan.Trials) {
	begin := trials.Begin
	retired := false
	trials.Begin = func(trial int) bool {
		retired = retired || (trials.Hurry && trial >= minTrialsBeforeShedding && d.shedRun.Swap(false))
		return !retired && begin(trial)
	}
}

// hasFinalFinding reports whether the search has a finding and, without [Options.ContinueAfterFinding], must end.
func (l *Lab) hasFinalFinding(all *Findings) bool {
	return !l.ContinueAfterFinding && len(all.Violations) > 0
}

// removeStarted removes a job from the report's list of runs in progress.
func (d *searchDriver) removeStarted(job *Job) {
	d.findings.Started = slices.DeleteFunc(d.findings.Started,
		func(s StartedRun) bool { return s.Run == filepath.Base(job.Dir) })
}

// finishJob passes an ended job to the search, and gives up after too many consecutive runs that tested nothing.
func (d *searchDriver) finishJob(e endedJob) error {
	d.removeStarted(e.Job)
	if e.err != nil {
		return e.err
	}
	if e.cancelCause != nil && e.result.Broken == "" && !e.result.Stuck {
		if errors.Is(e.cancelCause, errDeadline) { // The store may hang, so the search must not pass.
			d.stopErr = d.newUnfinishedRunError(e.Label)
		}
		return os.RemoveAll(e.Dir)
	}
	d.notePermitted(e)
	tested, err := e.RecordResult(e.result)
	d.search.Store()
	d.untestedRuns++
	if tested {
		d.untestedRuns = 0
	}
	// Raise the limit by the number of runs in progress, because one disturbance of the host can spoil all parallel
	// runs.
	if d.untestedRuns >= MaxInconclusiveRuns+d.numRunning && d.stopErr == nil {
		d.stopErr = untestedRunsError(e.result.Outcome)
	}
	return err
}

// notePermitted counts a run that showed only what the store's guarantees permit, and mentions the first one.
func (d *searchDriver) notePermitted(e endedJob) {
	if e.result.Broken == Safety || e.result.Guarantee.Verdict != run.GuaranteeNotPromised {
		return
	}

	if d.findings.PermittedRuns == 0 {
		d.findings.Permitted = e.result.Guarantee.Text
		d.Logf("%s: an anomaly that is no finding: %s", e.Label, d.findings.Permitted)
	}
	d.findings.PermittedRuns++
}

// untestedRunsError returns the error that ends a search whose runs test nothing. last is the last run's outcome.
func untestedRunsError(last Outcome) error {
	if last.HasVerdict() && !last.Kept {
		return fmt.Errorf("%d consecutive runs failed before they tested anything new; the last: %s",
			MaxInconclusiveRuns, last.Why)
	}
	return NewInconclusiveRunsError(cmp.Or(last.Why, "it injected no fault"))
}

// updateActivity describes the coverage, the runs in progress and the remaining time for the progress messages.
func (d *searchDriver) updateActivity() {
	line, done := d.search.Progress()
	line += "; " + quantity.Plural(d.numRunning, "cluster")
	switch {
	case !d.CanStartTrial(0):
		line += "; finishing"
	case d.TimeLimit > 0:
		line += fmt.Sprintf("; %s left", FormatSeconds(int64(d.Left())))
	case done > 0.1:
		// Estimate the remaining time only now, because the first runs only start clusters and record file operations.
		line += fmt.Sprintf("; about %s left", FormatSeconds(int64(float64(d.SearchTime())*(1-done)/done)))
	}
	d.setActivity(line)
}
