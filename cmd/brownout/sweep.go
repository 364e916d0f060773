package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"brownout/internal/campaign/sweep"
	sweeppage "brownout/internal/campaign/sweep/page"
	"brownout/internal/escape"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/scenarios"
)

type sweepOptions struct {
	runOptions
	maxRuns       int
	shard         string
	allowBusyHost bool
}

func newSweepCommand() *cobra.Command {
	var opt sweepOptions
	cmd := &cobra.Command{
		Use:   "sweep FILE",
		Short: "Run a scenario over a parameter range and plot a metric (root)",
		Long: `Run a scenario over a range of parameter values, repeat each setting until its
confidence interval is narrow enough, and write a table, an HTML page and a
chart for each metric. Run the same command again to resume an interrupted
sweep.

Exit code: 3 if a run found a violation, 4 if a setting has no valid trial or
the time limit expired, 0 otherwise.`,
		Example: `  brownout init disk.yaml --example sweep
  brownout sweep disk.yaml --dry-run
  sudo brownout sweep disk.yaml
  sudo brownout sweep disk.yaml --shard 2/4`,
		Args: withUsageHint(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("repeat") {
				opt.overrides = append(opt.overrides, fmt.Sprint("repeats=", opt.repeat))
			}
			return runSweep(cmd.Context(), args[0], opt)
		},
	}
	addScenarioFlags(cmd, &opt.runOptions, flagHelp{
		"out":     "output directory (default sweeps/NAME)",
		"set":     "override of a field that does not vary, as `PATH=VALUE`; repeatable",
		"for":     "time limit, after which the same command resumes the sweep",
		"dry-run": "print the planned runs and their estimated duration, and exit",
	})
	f := cmd.Flags()
	f.IntVar(&opt.repeat, "repeat", 0, "number of runs per setting; overrides repeats")
	f.IntVar(&opt.maxRuns, "max-runs", 1000, "maximum number of runs; a larger sweep is rejected")
	f.BoolVar(&opt.allowBusyHost, "busy-host", false,
		"keep trials that lost half of their time to a busy host")
	addShardFlag(cmd, &opt.shard)
	return cmd
}

// runSweep implements "brownout sweep", which runs the scenario in file over a range of parameter values.
func runSweep(ctx context.Context, file string, opt sweepOptions) error {
	o, err := newOutput(opt.output)
	if err != nil {
		return err
	}
	shard, err := resolveShard(opt.shard)
	if err != nil {
		return err
	}
	sw, err := scenarios.LoadSweepUpTo(file, opt.overridesWithSeed(), opt.maxRuns)
	if err != nil {
		return &usageError{err}
	}
	d, err := sweep.New(sw, shard, opt.maxRuns)
	if err != nil {
		return &usageError{err}
	}
	warnOnce(d.Warnings())
	dir := cmp.Or(opt.outDir, shard.Dir(filepath.Join("sweeps", sw.Name)))
	if opt.dryRun && o.json {
		return o.printJSON(d.RemainingWork(nil))
	}
	if opt.dryRun {
		return d.Describe(o.wrappedOut(), nil)
	}
	if err := runner.RequireClusterPrivileges(); err != nil {
		return err
	}
	state := sweep.State{Name: sw.Name, Hash: sw.Hash, Set: opt.overridesWithSeed(), Version: version, Shard: shard}
	store, err := sweep.Open(dir, state, sw.Source)
	if err != nil {
		return &usageError{err}
	}
	defer store.Close()
	before, err := sweep.ReadTrials(dir)
	if err != nil {
		return err
	}
	fmt.Fprintln(o.wrappedErrOut(), d.RemainingWorkText(before))

	ctx, cancel := opt.withTimeLimit(ctx)
	defer cancel()
	began := time.Now()
	n := 0
	trials, err := store.Run(ctx, d, func(ctx context.Context, j sweep.Job, dir string) ([]sweep.Trial, error) {
		n++
		j.Busy = opt.allowBusyHost
		return opt.measureJob(ctx, o, j, dir, d.Line)
	}, version)
	if err != nil {
		d.IsUnfinished = true
		saveUnfinished(o, trials, dir, func() error { return sweeppage.Write(dir, d, trials) })
	}
	if errors.Is(err, errTimeLimit) {
		o.printError(err.Error())
		return cmp.Or(reportSweepViolation(o, trials), error(&silentError{run.Inconclusive.ExitCode()}))
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(o.wrappedErrOut(), "%d runs in %v\n", n, time.Since(began).Round(time.Second))
	return concludeSweep(o, d, trials, dir)
}

// concludeSweep writes the tables and the HTML page of a parameter sweep into dir, and prints a summary. It returns a
// nonzero exit code as an error.
func concludeSweep(o *output, d *sweep.Design, trials []sweep.Trial, dir string) error {
	if err := sweeppage.Write(dir, d, trials); err != nil {
		return err
	}
	return printSweep(o, d, trials, dir)
}

// printSweep prints the summary of the parameter sweep in dir. It returns a nonzero exit code as an error.
func printSweep(o *output, d *sweep.Design, trials []sweep.Trial, dir string) error {
	r := d.Results(trials, dir)
	if o.json {
		if err := o.printJSON(r); err != nil {
			return err
		}
	} else {
		for _, z := range sweeppage.DescribeThresholds(d, r) {
			fmt.Fprintf(o.wrappedOut(), "%s\n", escape.SingleLine(z))
		}
		fmt.Fprintf(o.wrappedOut(), "%s: %s, %d of %d trials valid\n", r.Name, r.Metric, r.Counted, r.Trials)
		printSweepSettings(o, r)
		for _, l := range r.LeftOut {
			fmt.Fprintf(o.wrappedOut(), "excluded %d: %s\n", l.N, escape.SingleLine(l.Why))
		}
		fmt.Fprintln(o.out)
		printPageAndPoints(o, dir, sweeppage.File)
	}
	switch {
	case len(r.Violations) > 0:
		return reportSweepViolation(o, trials)
	case len(r.Missing) > 0:
		fmt.Fprintf(o.wrappedErrOut(), "brownout: no valid trial for: %s\n", escape.SingleLine(strings.Join(r.Missing, "; ")))
		return &silentError{run.Inconclusive.ExitCode()}
	}
	return nil
}

// reportSweepViolation names the first trial that found a violation, and returns its exit code as an error. It returns
// nil if there is none.
func reportSweepViolation(o *output, trials []sweep.Trial) error {
	first := slices.IndexFunc(trials, func(v sweep.Trial) bool { return v.Verdict == run.Violation })
	if first < 0 {
		return nil
	}
	fmt.Fprintf(o.wrappedErrOut(), "brownout: the store violated a guarantee: brownout show %s\n",
		escape.SingleLine(trials[first].Dir()))
	return &silentError{run.Violation.ExitCode()}
}

// printSweepSettings prints a row for each setting, with the mean and the confidence interval of the metric. If the
// rows would be too wide, each setting gets a line of its own above its numbers.
func printSweepSettings(o *output, r sweep.Results) {
	var names, numbers []string
	nameWidth, numbersWidth := 0, 0
	for i, m := range r.Settings {
		names = append(names, escape.SingleLine(m.Setting))
		spread := strings.TrimPrefix(fmt.Sprintf("%s, n=%d", m.Spread(r.Unit), m.N), ", ")
		row := fmt.Sprintf("%9s  (%s)  %s", m.FormatMean(r.Unit), spread, m.Remarks())
		numbers = append(numbers, strings.TrimRight(row, " "))
		nameWidth = max(nameWidth, utf8.RuneCountInString(names[i]))
		numbersWidth = max(numbersWidth, utf8.RuneCountInString(numbers[i]))
	}
	separator := " "
	if o.term.Width > 0 && 2+nameWidth+len(separator)+numbersWidth > o.term.Width {
		nameWidth = 0
		separator = "\n    "
	}
	for i, name := range names {
		fmt.Fprintf(o.wrappedOut(), "  %-*s%s%s\n", nameWidth, name, separator, numbers[i])
	}
}
