package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"brownout/internal/livecluster"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/scenarios"
)

type runOptions struct {
	output     string
	seed       uint64
	seedSet    bool
	set        []string
	out        string
	target     string
	nodes      int
	nodesSet   bool
	dryRun     bool
	repeat     int
	varySeed   bool
	keep       bool
	noStacks   bool
	plain      bool // print plain lines instead of the live view
	fullScreen bool // whether the command may show the full-screen live view

	onViolation string // stop or continue
	outputSet   bool
	details     bool
	epilogue    string // printed before the verdict of a run that completed
}

// noteFlags records which flags the user has set, for the flags whose value alone does not show that.
func (opt *runOptions) noteFlags(cmd *cobra.Command) {
	opt.seedSet = cmd.Flags().Changed("seed")
	opt.outputSet = cmd.Flags().Changed("output")
	opt.nodesSet = cmd.Flags().Changed("nodes")
}

func runCommand() *cobra.Command {
	var opt runOptions
	cmd := &cobra.Command{
		Use:   "run FILE|NAME...",
		Short: "Run scenario files or built-in scenarios (root)",
		Long: `Run scenarios: start the cluster, send the load, inject and verify the faults,
check the results and print the verdict. NAME is a built-in scenario (see
"brownout list"); "brownout init" writes a FILE to start from.

Each run is recorded in runs/ID, with report.html, result.json and junit.xml.
Results go to stdout, progress and errors to stderr.`,
		Example: `  brownout run scenario.yaml --dry-run
  sudo brownout run scenario.yaml
  sudo brownout run quickstart --target etcd --set workload.load.rate=200/s
  sudo brownout run kill-leader --repeat 5 --vary-seed`,
		Args: usageArgs(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			opt.noteFlags(cmd)
			opt.fullScreen = !opt.plain
			return runScenarios(cmd.Context(), args, opt)
		},
	}
	runFlags(cmd, &opt)
	cmd.Flags().BoolVar(&opt.noStacks, "no-stacks", false,
		"disable stack sampling and request tracing: less overhead, less diagnostic evidence")
	cmd.Flags().BoolVar(&opt.plain, "plain", false, "print one line per event instead of the live view")
	return cmd
}

func runFlags(cmd *cobra.Command, opt *runOptions) {
	f := cmd.Flags()
	f.StringVarP(&opt.output, "output", "o", "text", "output format: text or json (the result)")
	f.Uint64Var(&opt.seed, "seed", 0, "random seed (default: the scenario's)")
	f.StringVar(&opt.out, "out", "", "run directory, or the parent directory of several runs (default: runs/ID)")
	overrideFlags(cmd, opt)
	detailsFlag(cmd, &opt.details)
	f.BoolVarP(&opt.dryRun, "dry-run", "n", false,
		"print the plan and exit (no root): as text on a terminal or with -o text, else as JSON")
	f.IntVar(&opt.repeat, "repeat", 1, "number of runs per scenario")
	f.BoolVar(&opt.varySeed, "vary-seed", false, "with --repeat: increment the seed for each run")
	f.StringVar(&opt.onViolation, "on-violation", "stop",
		"action on a violation detected during the run: stop or continue")
	f.BoolVar(&opt.keep, "keep", false, "keep the nodes' data even if the run passes; if it does not, and on a "+
		"terminal, keep the nodes running until Ctrl-C or brownout down")
}

// overrideFlags adds the flags that change fields of a scenario.
func overrideFlags(cmd *cobra.Command, opt *runOptions) {
	f := cmd.Flags()
	f.StringArrayVar(&opt.set, "set", nil, "field override as `PATH=VALUE`, such as workload.load.rate=500/s")
	f.StringVar(&opt.target, "target", "", "target kind; overrides target.kind")
	f.IntVar(&opt.nodes, "nodes", 0, "number of nodes; overrides target.nodes")
}

// A loadedScenario is a resolved plan together with the source text of its scenario.
type loadedScenario struct {
	plan            *plan.Plan
	source          []byte
	stopOnViolation bool // whether to stop the run at the first violation

	noStacks bool
}

// loadScenario reads one scenario, applies the overrides and resolves it. seedOffset is added to its seed.
func loadScenario(arg string, opt runOptions, seedOffset int) (loadedScenario, error) {
	set := opt.set
	if opt.target != "" {
		set = append(set, "target.kind="+opt.target)
	}
	if opt.nodesSet {
		set = append(set, fmt.Sprintf("target.nodes=%d", opt.nodes))
	}
	sc, source, err := scenarios.Load(arg, set)
	if err != nil {
		return loadedScenario{}, &usageError{err}
	}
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
	return loadedScenario{p, source, opt.onViolation == "stop", opt.noStacks}, nil
}

func runScenarios(ctx context.Context, args []string, opt runOptions) error {
	o, err := newOutput(opt.output)
	if err != nil {
		return err
	}
	o.term.Details = opt.details
	if opt.plain {
		o.tty = false
	}
	if opt.fullScreen {
		o.allowFullScreen()
	}
	if opt.onViolation != "stop" && opt.onViolation != "continue" {
		return &usageError{fmt.Errorf("--on-violation %q: want stop or continue", opt.onViolation)}
	}
	if opt.repeat < 1 {
		return &usageError{fmt.Errorf("--repeat %d: want 1 or more", opt.repeat)}
	}
	all, err := loadAll(args, opt) // validate all scenarios before any of them starts
	if err != nil {
		return err
	}
	if opt.dryRun {
		if !opt.varySeed {
			all = all[:len(args)]
		}
		return dryRun(o, all, opt.outputSet)
	}
	if opt.keep && !isInteractive() {
		fmt.Fprintln(o.diag, "brownout: --keep: no terminal, so the nodes stop with the run; their data is kept")
	}
	begin := func(t job) runner.Options {
		label := ""
		if len(all) > 1 {
			label = t.plan.Scenario
			if opt.repeat > 1 || t.number > 1 {
				label = fmt.Sprintf("%s %d", label, t.number)
			}
			fmt.Fprintf(o.diag, "\nRun %d of %d: %s, seed %d, in %s\n", t.index+1, len(all), label, t.plan.Seed, t.dir)
		}
		return runnerOptions(o, t.loadedScenario, t.dir, t.id, label, opt.keep)
	}
	done, missing := runAll(ctx, all, opt, len(all) > 1, begin, func(outcome *text.Outcome) nextAction {
		if outcome.Err != nil {
			exitCode(outcome.Err) // prints the error
		}
		if res := outcome.Result; res.Schema != "" {
			if outcome.Code != exitInterrupted && outcome.Code != exitUnsupported {
				fmt.Fprint(o.diag, opt.epilogue)
			}
			res.ExitCode = outcome.Code
			_ = o.printVerdict(res) // stdoutFile records write errors
		}
		return continueRuns
	})
	err = overallError(done, missing)
	if len(all) > 1 {
		summarizeRuns(o, done, missing, opt.out, exitCode(err))
	}
	return err
}

// summarizeRuns writes the combined reports of several runs to dir if it is set, and prints the overall verdict.
// missing is the number of runs that were not started.
func summarizeRuns(o *output, done []text.Outcome, missing int, dir string, code int) {
	if dir != "" {
		if err := text.Folder(dir, done); err != nil {
			fmt.Fprintln(o.diag, "brownout: write the combined reports:", err)
		}
	}
	w := o.out
	term := o.term
	if o.json {
		// Keep stdout for the JSON result of each run.
		w = o.diag
		term = text.Terminal{}
	}
	_ = term.Overall(w, done, missing, code) // stdoutFile records write errors
}

// A job is one of the runs that a command starts.
type job struct {
	loadedScenario
	index   int // position in the run order, from 0
	number  int // ordinal among the runs of this scenario
	dir, id string
}

// A nextAction tells runAll what to do after a run.
type nextAction int

const (
	continueRuns nextAction = iota // start the next run
	retryRun                       // repeat this run
	abortRuns                      // start no more runs
)

// runAll executes runs in sequence. It returns their outcomes and the number of runs that were not started. begin
// returns the options of a run, and ended receives its outcome. If several is true, each run gets its own directory in
// --out.
func runAll(ctx context.Context, all []loadedScenario, opt runOptions, several bool,
	begin func(job) runner.Options, ended func(*text.Outcome) nextAction,
) (done []text.Outcome, missing int) {
	surviveClosedPipes()           // "| head" must not kill a run
	runsByName := map[string]int{} // counts runs by scenario name, which two files may share
	for i := 0; i < len(all); {
		t := job{loadedScenario: all[i], index: i}
		runsByName[t.plan.Scenario]++
		t.number = runsByName[t.plan.Scenario]
		t.dir, t.id = runDir(t.plan, opt, several, t.number)
		began := time.Now()
		outcome := runner.Run(ctx, begin(t))
		outcome.File = t.plan.File
		outcome.Number = t.number
		outcome.Took = time.Since(began)
		next := ended(&outcome)
		done = append(done, outcome)
		if next != retryRun {
			i++
		}
		// later runs would end the same way
		if next == abortRuns || outcome.Code == exitUsage || outcome.Code == exitInterrupted || ctx.Err() != nil {
			return done, len(all) - i
		}
	}
	return done, 0
}

// overallError returns the combined exit code of several runs as an error, or nil if all passed. A run that was not
// started counts as inconclusive.
func overallError(done []text.Outcome, missing int) error {
	var codes []int
	if missing > 0 {
		codes = append(codes, run.Inconclusive.ExitCode())
	}
	for _, outcome := range done {
		if !outcome.Again {
			codes = append(codes, outcome.Code)
		}
	}
	if code := worstCode(codes...); code != 0 {
		return &silentError{code}
	}
	return nil
}

// loadAll loads the scenarios and returns one entry for each run, including repeats, in run order.
func loadAll(args []string, opt runOptions) ([]loadedScenario, error) {
	var all []loadedScenario
	var errs []error
	for repetition := range opt.repeat {
		if repetition > 0 && !opt.varySeed {
			all = append(all, all[:len(args)]...)
			continue
		}
		for _, arg := range args {
			l, err := loadScenario(arg, opt, repetition)
			errs = append(errs, err)
			all = append(all, l)
		}
		if err := errors.Join(errs...); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// runDir returns the directory and the id for the nth run of a scenario.
func runDir(p *plan.Plan, opt runOptions, several bool, n int) (dir, id string) {
	id = runner.NewID(p.Scenario)
	switch {
	case opt.out == "":
		return filepath.Join(run.StoreDir, id), id
	case several:
		return filepath.Join(opt.out, fmt.Sprintf("%s-%d", p.Scenario, n)), id
	}
	return filepath.Clean(opt.out), id // clean the path as the run does: x/../y means y, even if x does not exist
}

// runnerOptions returns the options of one run. Their callbacks print the run's progress, its findings and, if the
// nodes are kept, the commands to inspect them. label identifies the run if the command makes several.
func runnerOptions(o *output, l loadedScenario, dir, id, label string, keep bool) runner.Options {
	lines := newProgress(o, label)
	var printed *run.Result
	opt := runner.Options{
		Plan: l.plan, Source: l.source, Dir: dir, ID: id, Store: run.StoreDir, Watch: l.stopOnViolation, KeepData: keep,
		NoStacks: l.noStacks,
		Event:    lines.event, Status: lines.load, Locate: scenarios.Locate,
		Ended: func() {
			keepingNodes.Store(false)
			lines.done()
		},
		Judged: func(res run.Result) error {
			if printed != nil { // the findings were printed before the nodes were kept; report only leftovers
				for _, left := range res.Cleanup.Residue {
					fmt.Fprintln(o.diag, "brownout: cleanup not confirmed:", left)
				}
				return nil
			}
			printed = &res
			return ignoreClosedPipe(o.printFindings(res, dir))
		},
		Warn: func(err error) { fmt.Fprintln(o.diag, "brownout:", quoteLog(err.Error())) },
	}
	if o.fullScreen {
		newView(l.plan, label, lines, os.Stdin, os.Stderr).attach(&opt)
	}
	if keep && isInteractive() {
		opt.Hold = func(info livecluster.Info) bool {
			keepingNodes.Store(true)
			printKeptNodesHelp(o, info)
			if printed != nil {
				_ = o.printVerdict(*printed) // stdoutFile records write errors
			}
			return true
		}
	}
	return opt
}
