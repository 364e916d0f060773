package execute

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/analysis/expect"
	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/suite"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/report/tui"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/scenarios"
)

func NewRunCommand() *cobra.Command {
	var opt RunOptions
	cmd := &cobra.Command{
		Use:   "run FILE|NAME|RUN...",
		Short: "Run scenario files or built-in scenarios (root)",
		Long: `Run scenarios: start the cluster, send the load, inject and verify the faults,
check the results and print the verdict. NAME is a built-in scenario (see
"brownout list"); "brownout init" writes a FILE to start from. RUN is the
directory of an earlier run, whose plan is repeated with its seed and overrides.

Each run is recorded in runs/ID, with report.html, result.json and junit.xml.
Results go to stdout, progress and errors to stderr.`,
		Example: `  brownout run scenario.yaml --dry-run
  sudo brownout run scenario.yaml
  sudo brownout run quickstart --target etcd --set workload.load.rate=200/s
  sudo brownout run kill-leader --repeat 5 --vary-seed
  sudo brownout run runs/latest`,
		Args: usage.WithHint(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runScenarios(cmd.Context(), args, opt)
		},
	}
	addRunFlags(cmd, &opt)
	return cmd
}

func addRunFlags(cmd *cobra.Command, opt *RunOptions) {
	AddScenarioFlags(cmd, opt, FlagHelp{
		"out":    "run directory, or the parent directory of several runs (default: runs/ID)",
		"output": "output format: text or json (the result)",
	})
	addSuiteFlags(cmd, opt)
}

// A LoadedScenario is the execution plan of a scenario together with its source text and the user's flags.
type LoadedScenario struct {
	Plan   *plan.Plan
	Source []byte
	flags  RunOptions
}

// LoadScenario reads one scenario, applies the overrides from the flags and resolves it into an execution plan.
// seedOffset is added to its seed.
func LoadScenario(arg string, opt RunOptions, seedOffset int) (LoadedScenario, error) {
	sc, source, err := scenarios.Load(arg, opt.AllOverrides())
	if err != nil {
		return LoadedScenario{}, &console.UsageError{Err: err}
	}
	return resolveScenario(sc, source, opt, seedOffset)
}

// loadScenarioOrRun is like [LoadScenario], but arg may also be the directory of a run. That run's plan is returned as
// it was recorded, unless a flag or seedOffset changes it.
func loadScenarioOrRun(arg string, opt RunOptions, seedOffset int) (LoadedScenario, error) {
	if _, builtin := scenarios.Get(arg); builtin || !run.IsRunDir(run.FS(arg)) {
		return LoadScenario(arg, opt, seedOffset)
	}
	recorded, err := scenarios.OpenRecorded(arg, console.Version)
	if err != nil {
		return LoadedScenario{}, &console.UsageError{Err: err}
	}
	set := opt.AllOverrides()
	if len(set) == 0 && !opt.SeedSet && seedOffset == 0 {
		if err := recorded.Check(); err != nil {
			return LoadedScenario{}, &console.UsageError{Err: err}
		}
		console.WarnOnce(recorded.Plan.Warnings)
		return LoadedScenario{recorded.Plan, recorded.Source, opt}, nil
	}
	sc, source, err := recorded.Load(set)
	if err != nil {
		return LoadedScenario{}, &console.UsageError{Err: err}
	}
	return resolveScenario(sc, source, opt, seedOffset)
}

// resolveScenario turns a scenario into an execution plan. seedOffset is added to the seed of the flag or the scenario.
func resolveScenario(sc *scenarios.Scenario, source []byte, opt RunOptions, seedOffset int) (LoadedScenario, error) {
	s := sc.Seed
	if opt.SeedSet {
		s = opt.Seed
	}
	s += uint64(seedOffset)
	p, err := scenarios.Resolve(sc, s, console.Version)
	if err != nil {
		return LoadedScenario{}, &console.UsageError{Err: err}
	}
	console.WarnOnce(p.Warnings)
	console.WarnOnce(p.Target.Warnings)
	return LoadedScenario{p, source, opt}, nil
}

func runScenarios(ctx context.Context, args []string, opt RunOptions) error {
	o, err := opt.newSuiteOutput()
	if err != nil {
		return err
	}
	o.AllowFullScreen()
	if !opt.DryRun && !opt.NoStacks {
		runner.WarmUp()
	}

	all, err := loadAllScenarios(args, opt) // validate all scenarios before any of them starts
	if err != nil {
		return err
	}
	if opt.DryRun {
		if !opt.varySeed {
			all = all[:len(args)]
		}
		return printPlans(o, all, opt.outputSet)
	}

	ctx, cancel := opt.WithTimeLimit(ctx)
	defer cancel()
	keeper := newNodeKeeper(o, opt.Keep)
	runs := suite.Runner{OutDir: opt.OutDir, Subdirs: len(all) > 1, FailFast: opt.failfast}
	runs.OptionsFor = func(job suite.Job) runner.Options {
		l := all[job.Index]
		label := ""
		if len(all) > 1 {
			label = l.Plan.Scenario
			if opt.Repeat > 1 || job.Number > 1 {
				label = fmt.Sprintf("%s %d", label, job.Number)
			}
			fmt.Fprintf(o.WrappedErrOut(), "\nRun %d of %d: %s, seed %d, in %s\n", job.Index+1, len(all), label,
				l.Plan.Seed,
				job.Dir)
		}
		runOpt := newRunnerOptions(o, l, job.Dir, job.ID, label)
		keeper.attach(&runOpt)
		return runOpt
	}
	runs.OnRunEnd = func(outcome text.Outcome) { printRunEnd(o, outcome, keeper.hasKept, opt.epilogue) }

	files := suiteFiles{dir: opt.OutDir, id: suiteIdentity(all, shard.Shard{})}
	if len(all) > 1 {
		if err := files.begin(runs.Unfinished(nil, plansOf(all))); err != nil {
			return &console.UsageError{Err: err}
		}
		runs.OnProgress = files.saveProgress
	}

	console.SurviveClosedPipes() // piping the output into "head" must not kill a run
	done, missing := runs.Run(ctx, plansOf(all))
	err = overallError(done, missing)
	if len(all) > 1 {
		summarizeRuns(o, done, missing, files, console.ExitCode(err))
	}
	return err
}

// printRunEnd prints the error and the result of a run that has ended, and epilogue if the run completed. If --keep
// left the nodes running, the result has already been printed, and only its closing line is repeated.
func printRunEnd(o *console.Output, outcome text.Outcome, nodesWereKept bool, epilogue string) {
	if outcome.Err != nil {
		console.ExitCode(outcome.Err) // called only because it prints the error
	}
	res := outcome.Result
	if res.Schema == "" {
		return
	}
	res.ExitCode = outcome.ExitCode
	if !nodesWereKept {
		o.PrintResultAfterProgress(res, outcome.Dir)
	} else if !o.JSON {
		_ = o.Term.PrintClosingLineOf(o.Out, res) // see TrackedStdout
	}
	if outcome.ExitCode != console.ExitInterrupted && outcome.ExitCode != console.ExitUnsupported {
		fmt.Fprint(o.WrappedErrOut(), epilogue)
	}
}

// summarizeRuns completes the combined reports of several runs, and prints the overall verdict. missing is the number
// of runs that were not started.
func summarizeRuns(o *console.Output, done []text.Outcome, missing int, files suiteFiles, code int) {
	if files.dir != "" {
		err := errors.Join(files.stateErr, files.reportErr)
		if missing == 0 {
			// Without the state, "brownout show" lists every run in the directory, including those of earlier commands.
			err = errors.Join(err, os.Remove(filepath.Join(files.dir, suite.StateFile)))
		}
		if err != nil {
			fmt.Fprintln(o.WrappedErrOut(), "brownout: write the combined reports:", err)
		}
	}

	w := o.Out
	term := o.Term
	if o.JSON {
		// Keep stdout for the JSON result of each run.
		w = o.ErrOut
		term = text.Terminal{Width: o.ErrOutWidth}
	}
	_ = term.PrintOverallVerdict(w, done, missing, code) // TrackedStdout records write errors
}

// plansOf returns the plan of each scenario.
func plansOf(all []LoadedScenario) (plans []*plan.Plan) {
	for _, l := range all {
		plans = append(plans, l.Plan)
	}
	return plans
}

// overallError returns the combined exit code of several runs as an error, or nil if all passed.
func overallError(done []text.Outcome, missing int) error {
	if code := suite.ExitCode(done, missing); code != 0 {
		return &console.SilentError{Code: code}
	}
	return nil
}

// loadAllScenarios loads the scenarios and returns one entry for each run, including repeats, in run order.
func loadAllScenarios(args []string, opt RunOptions) ([]LoadedScenario, error) {
	var all []LoadedScenario
	var errs []error
	for repetition := range opt.Repeat {
		if repetition > 0 && !opt.varySeed {
			all = append(all, all[:len(args)]...)
			continue
		}
		for _, arg := range args {
			l, err := loadScenarioOrRun(arg, opt, repetition)
			errs = append(errs, err)
			all = append(all, l)
		}
		if err := errors.Join(errs...); err != nil {
			return nil, err
		}
	}
	for _, l := range all[:len(args)] {
		console.WarnOnce(expect.Warnings(l.Plan))
	}
	return all, nil
}

// newRunnerOptions returns the options of one run. Their callbacks print the run's progress and, with -o json, its
// result. The caller prints the text form, which needs the final exit code. label identifies the run if the command
// makes several.
func newRunnerOptions(o *console.Output, l LoadedScenario, dir, id, label string) runner.Options {
	lines := console.NewProgressPrinter(o, label)
	opt := runner.Options{
		Plan: l.Plan, Source: l.Source, Dir: dir, ID: id, StoreDir: run.StoreDir,
		StopOnViolation: l.flags.onViolation == "stop",
		Engine:          l.flags.engine,
		KeepData:        l.flags.Keep, NoStacks: l.flags.NoStacks, Statements: l.flags.statements,
		Event:  func(e run.Event) { lines.PrintEvent(tui.WithNames(e, l.Plan)) },
		Status: lines.ShowLoad, LocateError: scenarios.Locate, Entries: scenarios.Entries{},
		OnExecutionEnded: func() {
			console.OnlyKeepingNodesUp.Store(false)
			lines.ClearStatus()
		},
		OnSlowVerdict: func() { lines.PrintNote("checking the history and reading the logs") },
		OnResult: func(res run.Result) error {
			if !o.JSON {
				return nil
			}
			return console.IgnoreClosedPipe(o.PrintResult(res, dir))
		},
		Warn: func(err error) { o.PrintError(console.QuoteLog(err.Error())) },
	}
	if o.FullScreen {
		view := console.NewLiveView(l.Plan, label, lines, os.Stdin, os.Stderr)
		view.Caption = l.flags.caption
		view.Attach(&opt)
	}
	return opt
}
