package suite

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/runner"
)

// A Job is one run of a scenario within a suite.
type Job struct {
	Index   int // index of the run's plan among the suite's plans, from 0
	Number  int // ordinal of the run among the runs of the same scenario, from 1
	Dir, ID string
}

// A Runner executes plans in sequence.
type Runner struct {
	OutDir  string // output directory; "" for the default directory, run.StoreDir
	Subdirs bool   // whether each run gets its own directory in OutDir

	Retries  int  // maximum number of retries of an inconclusive run
	FailFast bool // whether to stop after the first failure or violation

	OptionsFor func(Job) runner.Options // returns the options of a run
	OnRunEnd   func(text.Outcome)       // receives the outcome of each run
	// OnProgress is called after each run, before OnRunEnd. unfinished has the runs that are still to come, as from
	// [Runner.Unfinished]. It may be nil.
	OnProgress func(done, unfinished []text.Outcome)

	execute func(context.Context, runner.Options) text.Outcome // replaces [runner.Run] in tests
}

// Run executes the plans. It returns the outcomes of their runs and the number of plans that were not started.
func (r Runner) Run(ctx context.Context, plans []*plan.Plan) (done []text.Outcome, notStarted int) {
	if r.execute == nil {
		r.execute = runner.Run
	}
	runsByName := map[string]int{} // Runs are counted by scenario name, because two files may have the same name.
	for i, p := range plans {
		for retries := 0; ; retries++ {
			runsByName[p.Scenario]++
			outcome := r.runOnce(ctx, p, Job{Index: i, Number: runsByName[p.Scenario]})
			outcome.Again = outcome.ExitCode == run.Inconclusive.ExitCode() && retries < r.Retries && ctx.Err() == nil
			done = append(done, outcome)

			remaining := plans[i+1:]
			if outcome.Again {
				remaining = plans[i:]
			}
			if r.OnProgress != nil {
				r.OnProgress(done, r.Unfinished(done, remaining))
			}
			r.OnRunEnd(outcome)

			if outcome.Again {
				continue
			}
			if r.stopsSuite(outcome.ExitCode) || ctx.Err() != nil {
				return done, len(plans) - i - 1
			}
			break
		}
	}
	return done, 0
}

// Unfinished returns an outcome with [text.ErrUnfinished] for each plan that remains after the runs in done.
func (r Runner) Unfinished(done []text.Outcome, remaining []*plan.Plan) (unfinished []text.Outcome) {
	numbers := map[string]int{}
	for _, o := range done {
		numbers[o.Scenario]++
	}

	for _, p := range remaining {
		numbers[p.Scenario]++
		unfinished = append(unfinished, text.Outcome{
			Scenario: p.Scenario,
			File:     p.File,
			Number:   numbers[p.Scenario],
			Seed:     p.Seed,
			Dir:      r.subdir(p, numbers[p.Scenario]),
			ExitCode: run.Inconclusive.ExitCode(),
			Err:      text.ErrUnfinished,
		})
	}
	return unfinished
}

// subdir returns the directory in [Runner.OutDir] for the run of p with the given number.
func (r Runner) subdir(p *plan.Plan, number int) string {
	return filepath.Join(r.OutDir, fmt.Sprintf("%s-%d", p.Scenario, number))
}

func (r Runner) runOnce(ctx context.Context, p *plan.Plan, job Job) text.Outcome {
	job.ID = runner.NewID(p.Scenario)
	job.Dir = RunDir(r.OutDir, job.ID)
	if r.OutDir != "" && r.Subdirs {
		job.Dir = r.subdir(p, job.Number)
	}
	began := time.Now()
	outcome := r.execute(ctx, r.OptionsFor(job))
	outcome.File = p.File
	outcome.Number = job.Number
	outcome.WallTime = time.Since(began)
	if outcome.ExitCode == runner.ExitInterrupted && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		outcome.ExitCode = run.Inconclusive.ExitCode()
		// The result may be complete, if the time limit expired while the run was being judged.
		if outcome.Result.Schema != "" {
			outcome.ExitCode = outcome.Result.ExitCode
		}
	}
	return outcome
}

// stopsSuite reports whether no more runs should start after a run with this exit code.
func (r Runner) stopsSuite(code int) bool {
	switch code {
	case runner.ExitUsage, runner.ExitInterrupted: // Later runs would end in the same way.
		return true
	case run.Fail.ExitCode(), run.Violation.ExitCode():
		return r.FailFast
	}
	return false
}

// RunDir returns the directory of a single run: out if it is set, and otherwise the directory named id in
// [run.StoreDir].
func RunDir(out, id string) string {
	if out == "" {
		return filepath.Join(run.StoreDir, id)
	}
	return filepath.Clean(out) // Clean the path as the runner does: x/../y means y, even if x does not exist.
}

// ExitCode returns the combined exit code of a suite. A plan that was not started counts as inconclusive, and a run
// that was retried does not count.
func ExitCode(done []text.Outcome, notStarted int) int {
	var codes []int
	if notStarted > 0 {
		codes = append(codes, run.Inconclusive.ExitCode())
	}
	for _, outcome := range done {
		if !outcome.Again {
			codes = append(codes, outcome.ExitCode)
		}
	}
	return WorstCode(codes...)
}

// WorstCode returns the exit code that takes precedence, or 0 if all are 0.
func WorstCode(codes ...int) int {
	for _, code := range []int{
		runner.ExitInterrupted, runner.ExitUsage, run.Violation.ExitCode(), run.Fail.ExitCode(),
		run.Inconclusive.ExitCode(), runner.ExitUnsupported,
	} {
		if slices.Contains(codes, code) {
			return code
		}
	}
	return 0
}
