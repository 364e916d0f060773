package campaigns

// This file runs the trials of a sweep or a profile.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/internal/campaign/figure"
	"brownout/internal/campaign/inputs"
	"brownout/internal/campaign/sweep"
	"brownout/internal/escape"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/workload"
	"brownout/scenarios"
)

// measureJob executes one run of a sweep or a profile, and returns its measurements (trials). It prints each trial's
// progressLine.
func measureJob(
	ctx context.Context, opt *execute.RunOptions, o *console.Output, j sweep.Job, dir string,
	progressLine func(sweep.Trial) string,
) ([]sweep.Trial, error) {
	live := console.NewProgressPrinter(o, j.Name)
	began := time.Now()
	counter := &trialCounter{job: j, live: live, end: began.Add(j.Progress.TimeLeft)}
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(counter.end) {
		counter.end = deadline
	}
	counter.show(1, "")

	done := runner.Run(ctx, runner.Options{
		Plan: j.Plan, Source: j.Source, LocateError: scenarios.Locate, Entries: scenarios.Entries{},
		Dir: dir, ID: runner.NewID(j.Plan.Scenario),
		Trials: j.Schedule, NoStacks: j.NoStacks || opt.NoStacks, KeepData: opt.Keep,
		Status: counter.onLoad,
		Warn: func(err error) {
			live.ClearStatus()
			fmt.Fprintln(o.WrappedErrOut(), "brownout:", err)
		},
	})
	live.ClearStatus()

	// A run that ends with an error is repeated when the command resumes, which must not erase a failure of the store.
	if verdict, _ := done.Result.StoreVerdict(); verdict == run.Violation || verdict == run.Fail {
		done.Err = nil
	}
	if _, unjudged := errors.AsType[*runner.NothingToJudgeError](done.Err); done.Err != nil && !unjudged {
		return nil, done.Err
	}
	if endedOnFullDisk(done.Result, dir) {
		o.PrintError("the disk of " + dir + " is full; free some space, or choose another directory with --out")
		return nil, &console.SilentError{Code: run.Inconclusive.ExitCode()}
	}
	trials, err := j.Measure(run.FS(dir), done.Result, done.Err, time.Since(began))
	if err != nil {
		return nil, err
	}
	for _, v := range trials {
		fmt.Fprintln(o.WrappedErrOut(), escape.SingleLine(progressLine(v)))
	}
	return trials, nil
}

// endedOnFullDisk reports whether the run in dir has no verdict on the store because the host's disk is full. Every
// further run would end in the same way.
func endedOnFullDisk(res run.Result, dir string) bool {
	return res.Reason == run.DiskFull || (res.Verdict == "" && isDiskFull(dir))
}

// watchInputs makes a sweep or a profile stop if its inputs change. It says so if they had changed before.
func watchInputs(o *console.Output, store *sweep.Store, watched *inputs.Set) {
	store.Inputs = watched
	if store.Restart != "" {
		fmt.Fprintln(o.WrappedErrOut(), escape.SingleLine(store.Restart))
	}
}

// saveUnfinished writes the page and the tables of a sweep or a profile that cause has ended early, and says how to
// continue.
func saveUnfinished(o *console.Output, cause error, saved []sweep.Trial, dir string, write func() error) {
	if err := write(); err != nil {
		warn(o, "write the unfinished page: "+err.Error())
	}
	if _, isOutdated := errors.AsType[*inputs.ChangedError](cause); len(saved) > 0 && !isOutdated {
		fmt.Fprintf(o.WrappedErrOut(), "%s saved in %s; run the same command to resume\n",
			quantity.Plural(len(saved), "trial"), dir)
	}
}

// printPageAndPoints names the page and the table of points in dir, or the command that writes them.
func printPageAndPoints(o *console.Output, dir, pageFile string) {
	page, points := filepath.Join(dir, pageFile), filepath.Join(dir, figure.Table+".csv")
	if !console.IsFile(page) {
		page = console.CommandLine("report", dir)
	}
	fmt.Fprintf(o.Out, "Page       %s\n", escape.SingleLine(page))
	if console.IsFile(points) {
		fmt.Fprintf(o.Out, "Points     %s\n", escape.SingleLine(points))
	}
}

// A trialCounter shows the number of the current trial and the remaining time: in a terminal's status line, or else in
// a line for each trial.
type trialCounter struct {
	job  sweep.Job
	live *console.ProgressPrinter
	end  time.Time

	mu        sync.Mutex
	started   int // the number of the job's trials that have started
	loadStart time.Time
}

func (c *trialCounter) onLoad(l workload.Progress) {
	c.loadStart = cmp.Or(c.loadStart, time.Now())
	c.show(c.job.TrialsStartedBy(time.Since(c.loadStart)), fmt.Sprintf("  %.0f op/s", l.OKPerS))
}

func (c *trialCounter) show(started int, load string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	isNew := started > c.started
	c.started = max(c.started, started)

	p := c.job.Progress
	line := fmt.Sprintf("trial %d of %s %d, %s left", p.TrialsDone+c.started, p.Qualifier,
		p.TrialsDone+max(p.TrialsLeft, c.started), sweep.FormatDuration(float64(max(time.Until(c.end), 0))))
	if c.live.Output.CanRedraw {
		c.live.DrawStatus(line + load)
	} else if isNew {
		fmt.Fprintln(c.live.Output.ErrOut, line)
	}
}
