package campaigns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/campaign/sweep"
	sweeppage "brownout/internal/campaign/sweep/page"
	"brownout/internal/escape"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/scenarios"
)

type sweepOptions struct {
	execute.RunOptions
	maxRuns       int
	shard         string
	allowBusyHost bool
}

func NewSweepCommand() *cobra.Command {
	var opt sweepOptions
	cmd := &cobra.Command{
		Use:   "sweep FILE",
		Short: "Run a scenario over a parameter range and plot a metric (root)",
		Long: `Run a scenario over a range of parameter values, repeat each setting until its
confidence interval is narrow enough, and write a table, an HTML page and a
chart for each metric. Run the same command again to resume an interrupted
sweep.

Exit code: 3 if a run found a violation, 1 if the store failed in a run, 4 if
it may have, a setting has no valid trial or the time limit expired, 0
otherwise.`,
		Example: `  brownout init disk.yaml --example sweep
  brownout sweep disk.yaml --dry-run
  sudo brownout sweep disk.yaml
  sudo brownout sweep disk.yaml --shard 2/4`,
		Args: usage.WithHint(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("repeat") {
				opt.Overrides = append(opt.Overrides, fmt.Sprint("repeats=", opt.Repeat))
			}
			return runSweep(cmd.Context(), args[0], opt)
		},
	}
	execute.AddScenarioFlags(cmd, &opt.RunOptions, execute.FlagHelp{
		"out":     "output directory (default sweeps/NAME)",
		"set":     "override of a field that does not vary, as `PATH=VALUE`; repeatable",
		"for":     "time limit, after which the same command resumes the sweep",
		"dry-run": "print the planned runs and their estimated duration, and exit",
	})
	f := cmd.Flags()
	f.IntVar(&opt.Repeat, "repeat", 0, "number of runs per setting; overrides repeats")
	f.IntVar(&opt.maxRuns, "max-runs", 1000, "maximum number of runs; a larger sweep is rejected")
	f.BoolVar(&opt.allowBusyHost, "busy-host", false,
		"keep trials that lost half of their time to a busy host")
	execute.AddShardFlag(cmd, &opt.shard)
	return cmd
}

// runSweep implements "brownout sweep", which runs the scenario in file over a range of parameter values.
func runSweep(ctx context.Context, file string, opt sweepOptions) error {
	o, err := console.NewOutput(opt.Output)
	if err != nil {
		return err
	}
	shard, err := execute.ResolveShard(opt.shard)
	if err != nil {
		return err
	}
	sw, err := scenarios.LoadSweepUpTo(file, opt.OverridesWithSeed(), opt.maxRuns)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	d, err := sweep.New(sw, shard, opt.maxRuns)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	console.WarnOnce(d.Warnings())
	dir := cmp.Or(opt.OutDir, shard.Dir(filepath.Join("sweeps", sw.Name)))
	if opt.DryRun && o.JSON {
		return o.PrintJSON(d.RemainingWork(nil))
	}
	if opt.DryRun {
		return d.Describe(o.WrappedOut(), nil)
	}
	if err := runner.RequireClusterPrivileges(); err != nil {
		return err
	}
	inputs, err := d.Inputs()
	if err != nil {
		return &console.UsageError{Err: err}
	}
	state := sweep.State{
		Name: sw.Name, Hash: sw.Hash, Set: opt.OverridesWithSeed(), Version: console.Version,
		Shard: shard, Inputs: inputs.Hashes(),
	}
	store, err := sweep.Open(dir, state, sw.Source)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	defer store.Close()
	watchInputs(o, store, inputs)
	before, err := sweep.ReadTrials(dir)
	if err != nil {
		return err
	}
	fmt.Fprintln(o.WrappedErrOut(), d.RemainingWorkText(before))

	ctx, cancel := opt.WithTimeLimit(ctx)
	defer cancel()
	began := time.Now()
	n := 0
	trials, err := store.Run(ctx, d, func(ctx context.Context, j sweep.Job, dir string) ([]sweep.Trial, error) {
		n++
		j.Busy = opt.allowBusyHost
		return measureJob(ctx, &opt.RunOptions, o, j, dir, d.Line)
	}, console.Version)
	if err != nil {
		d.IsUnfinished = true
		saveUnfinished(o, err, trials, dir, func() error { return sweeppage.Write(dir, d, trials) })
	}
	if errors.Is(err, execute.ErrTimeLimit) {
		o.PrintError(err.Error())
		return console.ExitWith(run.Worst(reportWorstRun(o, trials), run.Inconclusive))
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(o.WrappedErrOut(), "%d runs in %v\n", n, time.Since(began).Round(time.Second))
	return concludeSweep(o, d, trials, dir)
}

// concludeSweep writes the tables and the HTML page of a parameter sweep into dir, and prints a summary. It returns a
// nonzero exit code as an error.
func concludeSweep(o *console.Output, d *sweep.Design, trials []sweep.Trial, dir string) error {
	if err := sweeppage.Write(dir, d, trials); err != nil {
		return err
	}
	return printSweep(o, d, trials, dir)
}

// printSweep prints the summary of the parameter sweep in dir. It returns a nonzero exit code as an error.
func printSweep(o *console.Output, d *sweep.Design, trials []sweep.Trial, dir string) error {
	r := d.Results(trials, dir)
	if o.JSON {
		if err := o.PrintJSON(r); err != nil {
			return err
		}
	} else {
		for _, z := range sweeppage.DescribeThresholds(d, r) {
			fmt.Fprintf(o.WrappedOut(), "%s\n", escape.SingleLine(z))
		}
		fmt.Fprintf(o.WrappedOut(), "%s: %s, %d of %d trials valid\n", r.Name, r.Metric, r.Counted, r.Trials)
		printSweepSettings(o, r)
		for _, l := range r.LeftOut {
			fmt.Fprintf(o.WrappedOut(), "excluded %d: %s\n", l.N, escape.SingleLine(l.Why))
		}
		fmt.Fprintln(o.Out)
		printPageAndPoints(o, dir, sweeppage.File)
	}

	if len(r.Missing) > 0 {
		warn(o, "no valid trial for: "+strings.Join(r.Missing, "; "))
	}
	reportWorstRun(o, trials)
	return console.ExitWith(r.Verdict)
}

// reportWorstRun names the run in which the store did worst, unless it worked in all, and returns its store verdict.
func reportWorstRun(o *console.Output, trials []sweep.Trial) run.Verdict {
	outcomes := map[run.Verdict]string{
		run.Violation:    "violated a guarantee",
		run.Fail:         "failed",
		run.Inconclusive: "may have failed",
	}
	worst, verdict := sweep.WorstTrial(trials)
	if verdict != run.Pass {
		warn(o, "the store "+outcomes[verdict]+": brownout show "+worst.Dir())
	}
	return verdict
}

// printSweepSettings prints a row for each setting, with the mean and the confidence interval of the metric. If the
// rows would be too wide, each setting gets a line of its own above its numbers.
func printSweepSettings(o *console.Output, r sweep.Results) {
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
	if o.Term.Width > 0 && 2+nameWidth+len(separator)+numbersWidth > o.Term.Width {
		nameWidth = 0
		separator = "\n    "
	}
	for i, name := range names {
		fmt.Fprintf(o.WrappedOut(), "  %-*s%s%s\n", nameWidth, name, separator, numbers[i])
	}
}
