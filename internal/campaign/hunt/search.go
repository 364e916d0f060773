package hunt

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"
)

// A Search is a hunt or a crashtest. [Lab.Drive] calls its methods, and [Job.Take], from one goroutine.
type Search interface {
	// Next returns the next run to start, or nil if none is available yet. running is the number of runs in progress.
	Next(running int) *Job
	// Progress describes the coverage, and estimates the completed share of the search. done is 0 for a search without
	// an end.
	Progress() (coverage string, done float64)
	// Dismiss withdraws the failure at a [Finding.Point], because no ordinary run has confirmed it.
	Dismiss(point string)
	// Store saves the report.
	Store()
}

// A Job is a run of a search.
type Job struct {
	Round
	// Optional is set for a run that only prepares others. It is discarded at the time limit.
	Optional bool
	// Take adds the run to the report, and reports whether it tested anything.
	Take func(Played) (tested bool, err error)
}

const (
	// defaultJobs is the number of parallel runs of a hunt and of a reproduction, without [Options.Jobs].
	defaultJobs = 3
	// admitInterval is how often the search checks whether the host has capacity for another run.
	admitEvery = 100 * time.Millisecond
	// minTrials is the number of trials that a run completes before it can be shed, so that every run tests something.
	leastTrials = 3
	// logInterval is the minimum time between two progress messages.
	logEvery = 10 * time.Second
)

func (l *Lab) jobs() int { return cmp.Or(l.Jobs, defaultJobs) }

// capClusters returns clusters, limited to the number of clusters that the host can hold at a time.
func (l *Lab) fitting(clusters int) int { return min(clusters, cmp.Or(l.MaxClusters, clusters)) }

// Continues reports whether a run may begin a trial of the given length. It is safe for concurrent use.
func (l *Lab) Continues(length time.Duration) bool {
	return !l.draining.Load() && (l.For == 0 || l.Left() > length)
}

// A driver runs the jobs of one search.
type driver struct {
	*Lab
	all      *Findings
	ended    chan endedJob
	running  int
	untested int   // number of consecutive runs that tested nothing
	gaveUp   error // set after too many consecutive untested runs; ends the search
	logged   time.Time
	shed     atomic.Bool // the host is overloaded: the next run with Trials.Hurry that finishes a trial must end
}

type endedJob struct {
	*Job
	played Played
	err    error
	cut    bool // whether the run's context was cancelled
}

// Drive runs at most limit jobs at a time, until the search has none left or has a finding. Without [Options.Jobs], it
// adds a run only while the host has spare capacity. Failures are examined when no run is active.
func (l *Lab) Drive(ctx context.Context, s Search, all *Findings, limit int) error {
	l.search = s
	if err := l.judgeUnfinished(ctx, all); err != nil {
		return err
	}
	if fit := l.fitting(l.Jobs); fit < l.Jobs {
		l.Logf("the limit of open files (ulimit -n) allows only %s at a time", Counted(fit, "cluster"))
	}
	limit = l.fitting(limit)
	d := &driver{Lab: l, all: all, ended: make(chan endedJob), logged: time.Now()}
	ctx, abort := context.WithCancel(ctx)
	defer func() {
		abort()
		l.awaitEarly()
		for ; d.running > 0; d.running-- {
			e := <-d.ended
			d.forget(e.Job)
			_ = os.RemoveAll(e.Dir) // ignore the error: the search has already failed
		}
		l.status("")
	}()
	tick := time.NewTicker(admitEvery)
	defer tick.Stop()
	var host room
	for waited := false; ; {
		if d.running == 0 {
			l.status("")
			if err := l.examine(ctx, all); err != nil {
				return err
			}
		}
		l.draining.Store(d.gaveUp != nil || l.mustExamine(all))
		if d.running < limit && (d.running == 0 || l.Jobs > 0 || waited && host.fits(d.running+1)) && d.launch(ctx) {
			waited = false
			continue
		}
		if d.running == 0 {
			return d.gaveUp
		}
		if withEarly := limit + l.earlyJobs(); l.fitting(withEarly) == withEarly {
			l.tryEarly(ctx, all)
		}
		select {
		case e := <-d.ended:
			d.running--
			if err := d.take(e); err != nil {
				return err
			}
		case <-tick.C:
			waited = true
			if l.Usage != nil {
				host.add(l.Usage(), d.running)
			}
			if l.Jobs == 0 && host.overloaded(d.running) {
				d.shed.Store(true)
			}
			d.showProgress()
		}
	}
}

// launch starts the next job, if there is one.
func (d *driver) launch(ctx context.Context) bool {
	if ctx.Err() != nil || d.draining.Load() || d.done(d.all) {
		return false
	}
	job := d.search.Next(d.running)
	if job == nil {
		return false
	}
	begin := job.Trials.Begin
	retired := false
	job.Trials.Begin = func(trial int) bool {
		retired = retired || job.Trials.Hurry && trial >= leastTrials && d.shed.Swap(false)
		return !retired && begin(trial)
	}
	d.running++
	d.all.Started = append(d.all.Started, Started{Run: filepath.Base(job.Dir), Case: job.Case, Seed: job.Seed})
	d.search.Store()
	go func() {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		if job.Optional && d.For > 0 {
			defer time.AfterFunc(d.Left(), cancel).Stop()
		}
		played, err := d.Play(ctx, job.Round)
		d.ended <- endedJob{job, played, err, ctx.Err() != nil}
	}()
	return true
}

// hasFinalFinding reports whether the search has a finding and, without [Options.Collect], must end.
func (l *Lab) done(all *Findings) bool { return !l.Collect && len(all.Found) > 0 }

// removeStarted removes a job from the report's list of runs in progress.
func (d *driver) forget(job *Job) {
	d.all.Started = slices.DeleteFunc(d.all.Started, func(s Started) bool { return s.Run == filepath.Base(job.Dir) })
}

// finishJob passes an ended job to the search, and gives up after too many consecutive runs that tested nothing.
func (d *driver) take(e endedJob) error {
	d.forget(e.Job)
	if e.err != nil {
		return e.err
	}
	if e.cut && e.played.Broken == "" {
		return os.RemoveAll(e.Dir)
	}
	tested, err := e.Take(e.played)
	d.search.Store()
	d.untested++
	if tested {
		d.untested = 0
	}
	// one disturbance of the host can affect all parallel runs
	if d.untested >= MaxUnjudged+d.running && d.gaveUp == nil {
		d.gaveUp = ErrUnjudged(cmp.Or(e.played.Why, "it injected no fault"))
	}
	return err
}

// showProgress redraws the status line, and logs it periodically.
func (d *driver) showProgress() {
	line, done := d.search.Progress()
	line += "; " + Counted(d.running, "cluster")
	switch {
	case !d.Continues(0):
		line += "; finishing"
	case d.For > 0:
		line += fmt.Sprintf("; %s left", Seconds(int64(d.Left())))
	case done > 0.1: // an earlier estimate would be poor: the first runs only start and record
		line += fmt.Sprintf("; about %s left", Seconds(int64(float64(d.Took())*(1-done)/done)))
	}
	if time.Since(d.logged) >= max(logEvery, time.Since(d.began)/20) {
		d.logged = time.Now()
		d.Logf("%s", line)
	}
	d.status(line)
}

func (l *Lab) status(line string) {
	if l.Status != nil {
		l.Status(line)
	}
}
