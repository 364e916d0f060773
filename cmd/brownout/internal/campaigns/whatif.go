package campaigns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/campaign/suite"
	"brownout/internal/campaign/whatif"
	"brownout/internal/plan"
	htmlpage "brownout/internal/report/html"
	"brownout/internal/report/tui"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/scenarios"
)

type whatifOptions struct {
	execute.RunOptions
	whatif.Options
}

func NewWhatifCommand() *cobra.Command {
	opt := whatifOptions{RunOptions: execute.RunOptions{TimeLimit: whatif.DefaultLength}}
	cmd := &cobra.Command{
		Use:   "whatif SCENARIO | whatif RUN",
		Short: "Rank disks, CPUs and links by their share of the latency (root)",
		Long: `Run a scenario's load, and change one resource at a time in short time slices:
each node's disk and CPU, each class of link, and each limit. The response gives
the resource's share of the latency. With a closed loop, it gives the share of
the time that limits throughput.

The scenario's longest fault, and those active with it, last for the whole
experiment (see --during). With a stored run, compute the ranking again, for
example for another --metric.

Exit code: 3 if the run found a violation, 1 if the store failed, 4 if it may
have or no resource has a share clearly above 0, 0 otherwise.`,
		Example: `  sudo brownout whatif scenario.yaml
  sudo brownout whatif steady --target etcd --set network.delay=5ms
  brownout whatif latest --metric 'p50(get)' -o json`,
		Args: usage.WithHint(cobra.ExactArgs(1)),
	}
	execute.AddScenarioFlags(cmd, &opt.RunOptions, execute.FlagHelp{
		"for":     "approximate total length of the slices; there are at least 4 rounds",
		"dry-run": "print the experiment without starting anything",
	})
	f := cmd.Flags()
	f.StringVar(&opt.Metric, "metric", "",
		"a latency or throughput, as in expect (default: p50 of the most frequent write, or else p50; "+
			"closed loop: throughput)")
	f.StringVar(&opt.During, "during", "",
		"name, id or kind of the fault to examine, or baseline (default: the longest fault of constant intensity)")
	f.DurationVar(&opt.Slice, "slice", 0, "length of a time slice (default: 400ms, more for a slow or light load)")
	f.BoolVarP(&opt.Details, "details", "v", false, "print the measurements that verify each change")

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o, err := console.NewOutput(opt.Output)
		if err != nil {
			return err
		}
		opt.Length = opt.TimeLimit
		l, err := execute.LoadScenario(args[0], opt.RunOptions, 0)
		if err == nil {
			return opt.runExperiment(cmd.Context(), o, l)
		}

		dir, findErr := run.Find(run.StoreDir, args[0])
		if findErr != nil || !run.IsRunDir(run.FS(dir)) {
			return err
		}
		err = execute.RefuseFlags(cmd, "needs a scenario, and "+args[0]+" is a stored run",
			"during", "for", "slice", "set", "target", "nodes", "seed", "keep", "out", "dry-run")
		if err != nil {
			return err
		}
		return opt.showRanking(o, dir, false)
	}
	return cmd
}

// runExperiment runs a scenario while it changes one resource at a time, and prints the resources ranked by their share
// of the latency. It prints that ranking even after an interrupt.
func (opt whatifOptions) runExperiment(ctx context.Context, o *console.Output, l execute.LoadedScenario) (err error) {
	if opt.Length <= 0 || opt.Length > time.Hour {
		return &console.UsageError{Err: fmt.Errorf("--for %v: want more than 0, and at most 1h", opt.Length)}
	}
	if opt.Slice != 0 && (opt.Slice < 400*time.Millisecond || opt.Slice > time.Minute) {
		return &console.UsageError{Err: fmt.Errorf("--slice %v: want 400ms to 1m", opt.Slice)}
	}
	if l.Plan, err = whatif.Design(l.Plan, opt.Options); err != nil {
		return &console.UsageError{Err: err}
	}
	if opt.DryRun && o.JSON {
		_, err := o.Out.Write(plan.Encode(l.Plan))
		return err
	} else if opt.DryRun {
		return whatif.PrintPlan(o.WrappedOut(), l.Plan)
	}
	if err := runner.RequireClusterPrivileges(); err != nil {
		return err
	}
	console.SurviveClosedPipes() // a closed pipe must not kill the run
	w := l.Plan.WhatIf
	fmt.Fprintln(o.WrappedErrOut(), "whatif:", whatif.DescribeExperiment(w))
	id := runner.NewID(l.Plan.Scenario)
	dir := suite.RunDir(opt.OutDir, id)
	live := console.NewProgressPrinter(o, "")
	outcome := runner.Run(ctx, runner.Options{
		Plan: l.Plan, Source: l.Source, Dir: dir, ID: id, StoreDir: run.StoreDir, StopOnViolation: true, NoStacks: true,
		KeepData: opt.Keep, LocateError: scenarios.Locate, Status: live.ShowLoad,
		OnExecutionEnded: func() { live.StartBuffering(); live.StopBuffering() },
		Warn:             func(err error) { o.PrintError(console.QuoteLog(err.Error())) },
		Event:            func(e run.Event) { live.PrintEvent(tui.WithNames(whatif.ProgressEvent(w, e), l.Plan)) },
	})
	if outcome.Result.Schema == "" {
		return outcome.Err
	}
	shown := opt.showRanking(o, dir, true)
	if outcome.Err == nil && outcome.ExitCode == console.ExitUnsupported {
		return &console.SilentError{Code: outcome.ExitCode}
	}
	return cmp.Or(outcome.Err, shown)
}

// showRanking prints the resources of the run in dir, ranked by their share of the latency. It also saves the ranking
// in dir if store is true. It returns a nonzero exit code as an error.
func (opt whatifOptions) showRanking(o *console.Output, dir string, store bool) error {
	r, err := whatif.Analyze(run.FS(dir), opt.Metric)
	if err != nil {
		return &console.UsageError{Err: fmt.Errorf("%s: %w", dir, err)}
	}
	if store {
		err = run.WriteDocument(filepath.Join(dir, run.WhatIfFile), r)
		// The run wrote its report before the ranking existed.
		if pageErr := htmlpage.Write(dir, filepath.Join(dir, htmlpage.FileName)); pageErr != nil {
			o.PrintError("add the ranking to the report: " + pageErr.Error())
		}
	}
	r.Dir = dir
	if o.JSON {
		err = errors.Join(err, o.PrintJSON(r))
	} else {
		err = errors.Join(err, r.Text(o.WrappedOut(), opt.Details))
	}
	if err == nil && r.ExitCode != 0 {
		return &console.SilentError{Code: r.ExitCode}
	}
	return err
}
