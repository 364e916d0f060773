package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"brownout/internal/analysis/expect"
	"brownout/internal/campaign/suite"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/report/tui"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/scenarios"
)

func newRunCommand() *cobra.Command {
	var opt runOptions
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
		Args: withUsageHint(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runScenarios(cmd.Context(), args, opt)
		},
	}
	addRunFlags(cmd, &opt)
	return cmd
}

func addRunFlags(cmd *cobra.Command, opt *runOptions) {
	addScenarioFlags(cmd, opt, flagHelp{
		"out":    "run directory, or the parent directory of several runs (default: runs/ID)",
		"output": "output format: text or json (the result)",
	})
	addSuiteFlags(cmd, opt)
}

// A loadedScenario is the execution plan of a scenario together with its source text and the user's flags.
type loadedScenario struct {
	plan   *plan.Plan
	source []byte
	flags  runOptions
}

// loadScenario reads one scenario, applies the overrides from the flags and resolves it into an execution plan.
// seedOffset is added to its seed.
func loadScenario(arg string, opt runOptions, seedOffset int) (loadedScenario, error) {
	sc, source, err := scenarios.Load(arg, opt.allOverrides())
	if err != nil {
		return loadedScenario{}, &usageError{err}
	}
	return resolveScenario(sc, source, opt, seedOffset)
}

// loadScenarioOrRun is like [loadScenario], but arg may also be the directory of a run. That run's plan is returned as
// it was recorded, unless a flag or seedOffset changes it.
func loadScenarioOrRun(arg string, opt runOptions, seedOffset int) (loadedScenario, error) {
	if _, builtin := scenarios.Get(arg); builtin || !run.IsRunDir(run.FS(arg)) {
		return loadScenario(arg, opt, seedOffset)
	}
	recorded, err := scenarios.OpenRecorded(arg, version)
	if err != nil {
		return loadedScenario{}, &usageError{err}
	}
	set := opt.allOverrides()
	if len(set) == 0 && !opt.seedSet && seedOffset == 0 {
		return loadedScenario{recorded.Plan, recorded.Source, opt}, nil
	}
	sc, source, err := recorded.Load(set)
	if err != nil {
		return loadedScenario{}, &usageError{err}
	}
	return resolveScenario(sc, source, opt, seedOffset)
}

// resolveScenario turns a scenario into an execution plan. seedOffset is added to the seed of the flag or the scenario.
func resolveScenario(sc *scenarios.Scenario, source []byte, opt runOptions, seedOffset int) (loadedScenario, error) {
	s := sc.Seed
	if opt.seedSet {
		s = opt.seed
	}
	s += uint64(seedOffset)
	p, err := scenarios.Resolve(sc, s, version)
	if err != nil {
		return loadedScenario{}, &usageError{err}
	}
	warnOnce(p.Target.Warnings)
	return loadedScenario{p, source, opt}, nil
}

func runScenarios(ctx context.Context, args []string, opt runOptions) error {
	o, err := opt.newSuiteOutput()
	if err != nil {
		return err
	}
	o.allowFullScreen()
	if !opt.dryRun && !opt.noStacks {
		runner.WarmUp()
	}

	all, err := loadAllScenarios(args, opt) // validate all scenarios before any of them starts
	if err != nil {
		return err
	}
	if opt.dryRun {
		if !opt.varySeed {
			all = all[:len(args)]
		}
		return printPlans(o, all, opt.outputSet)
	}

	ctx, cancel := opt.withTimeLimit(ctx)
	defer cancel()
	keeper := newNodeKeeper(o, opt.keep)
	runs := suite.Runner{OutDir: opt.outDir, Subdirs: len(all) > 1, FailFast: opt.failfast}
	runs.OptionsFor = func(job suite.Job) runner.Options {
		l := all[job.Index]
		label := ""
		if len(all) > 1 {
			label = l.plan.Scenario
			if opt.repeat > 1 || job.Number > 1 {
				label = fmt.Sprintf("%s %d", label, job.Number)
			}
			fmt.Fprintf(o.wrappedErrOut(), "\nRun %d of %d: %s, seed %d, in %s\n", job.Index+1, len(all), label, l.plan.Seed,
				job.Dir)
		}
		runOpt := newRunnerOptions(o, l, job.Dir, job.ID, label)
		keeper.attach(&runOpt)
		return runOpt
	}
	runs.OnRunEnd = func(outcome text.Outcome) { printRunEnd(o, outcome, keeper.hasKept, opt.epilogue) }

	surviveClosedPipes() // piping the output into "head" must not kill a run
	done, missing := runs.Run(ctx, plansOf(all))
	err = overallError(done, missing)
	if len(all) > 1 {
		summarizeRuns(o, done, missing, opt.outDir, exitCode(err))
	}
	return err
}

// printRunEnd prints the error and the result of a run that has ended, and epilogue if the run completed. If --keep
// left the nodes running, the result has already been printed, and only its closing line is repeated.
func printRunEnd(o *output, outcome text.Outcome, nodesWereKept bool, epilogue string) {
	if outcome.Err != nil {
		exitCode(outcome.Err) // called only because it prints the error
	}
	res := outcome.Result
	if res.Schema == "" {
		return
	}
	res.ExitCode = outcome.ExitCode
	if !nodesWereKept {
		o.printResultAfterProgress(res, outcome.Dir)
	} else if !o.json {
		_ = o.term.PrintClosingLine(o.out, string(res.Verdict), res.Scenario, res.ExitCode) // see trackedStdout
	}
	if outcome.ExitCode != exitInterrupted && outcome.ExitCode != exitUnsupported {
		fmt.Fprint(o.wrappedErrOut(), epilogue)
	}
}

// summarizeRuns writes the combined reports of several runs to dir if it is set, and prints the overall verdict.
// missing is the number of runs that were not started.
func summarizeRuns(o *output, done []text.Outcome, missing int, dir string, code int) {
	if dir != "" {
		if err := text.WriteCombinedReports(dir, done); err != nil {
			fmt.Fprintln(o.wrappedErrOut(), "brownout: write the combined reports:", err)
		}
	}
	w := o.out
	term := o.term
	if o.json {
		// Keep stdout for the JSON result of each run.
		w = o.errOut
		term = text.Terminal{Width: o.errOutWidth}
	}
	_ = term.PrintOverallVerdict(w, done, missing, code) // trackedStdout records write errors
}

// plansOf returns the plan of each scenario.
func plansOf(all []loadedScenario) (plans []*plan.Plan) {
	for _, l := range all {
		plans = append(plans, l.plan)
	}
	return plans
}

// overallError returns the combined exit code of several runs as an error, or nil if all passed.
func overallError(done []text.Outcome, missing int) error {
	if code := suite.ExitCode(done, missing); code != 0 {
		return &silentError{code}
	}
	return nil
}

// loadAllScenarios loads the scenarios and returns one entry for each run, including repeats, in run order.
func loadAllScenarios(args []string, opt runOptions) ([]loadedScenario, error) {
	var all []loadedScenario
	var errs []error
	for repetition := range opt.repeat {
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
		warnOnce(expect.Warnings(l.plan))
	}
	return all, nil
}

// newRunnerOptions returns the options of one run. Their callbacks print the run's progress and, with -o json, its
// result. The caller prints the text form, which needs the final exit code. label identifies the run if the command
// makes several.
func newRunnerOptions(o *output, l loadedScenario, dir, id, label string) runner.Options {
	lines := newProgressPrinter(o, label)
	opt := runner.Options{
		Plan: l.plan, Source: l.source, Dir: dir, ID: id, StoreDir: run.StoreDir,
		StopOnViolation: l.flags.onViolation == "stop",
		Engine:          l.flags.engine,
		KeepData:        l.flags.keep, NoStacks: l.flags.noStacks, Statements: l.flags.statements,
		Event:  func(e run.Event) { lines.printEvent(tui.WithNames(e, l.plan)) },
		Status: lines.showLoad, LocateError: scenarios.Locate, Entries: scenarios.Entries{},
		OnExecutionEnded: func() {
			onlyKeepingNodesUp.Store(false)
			lines.clearStatus()
		},
		OnResult: func(res run.Result) error {
			if !o.json {
				return nil
			}
			return ignoreClosedPipe(o.printResult(res, dir))
		},
		Warn: func(err error) { o.printError(quoteLog(err.Error())) },
	}
	if o.fullScreen {
		view := newLiveView(l.plan, label, lines, os.Stdin, os.Stderr)
		view.caption = l.flags.caption
		view.attach(&opt)
	}
	return opt
}
