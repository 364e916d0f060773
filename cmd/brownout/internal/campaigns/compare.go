package campaigns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/campaign/compare"
	"brownout/internal/campaign/pairs"
	"brownout/internal/run"
	"brownout/internal/run/owner"
	"brownout/internal/runner"
	"brownout/scenarios"
)

type compareOptions struct {
	pairs.Options
	execute.RunOptions
	github bool
}

func NewCompareCommand() *cobra.Command {
	opt := compareOptions{RunOptions: execute.RunOptions{TimeLimit: 3 * time.Minute}}
	cmd := &cobra.Command{
		Use:   "compare [SCENARIO | RUN RUN | DIR]",
		Short: "Compare two configurations (root) or stored runs for regressions",
		Long: `Compare two targets, a and b, on a scenario. --a and --b name the settings that
differ. The default scenario is ` + scenarios.Steady + `, which has no faults. The two runs of a
pair share this host and alternate their load. For each metric the result is a
change with its confidence interval, no significant difference, or inconclusive.
One comparison in 500 gives a false result (--risk).

With two stored runs, show them side by side; one pair cannot show significance.
Two stored profiles are shown side by side too. With the directory of a
comparison, show it again.

Exit code: 1 if a gate or b's store failed, 3 if a run found a violation, 4 if
the result is inconclusive or a's store failed, 0 otherwise.`,
		Example: `  sudo brownout compare --a target.config.codec=json \
    --b target.config.codec=binary
  sudo brownout compare --b target.config.log=bolt --gate 'p50(put) < +10%'
  brownout compare latest~1 latest`,
		Args: usage.WithHint(cobra.MaximumNArgs(2)),
		RunE: func(cmd *cobra.Command, args []string) error {
			opt.Version = console.Version
			if !cmd.Flags().Changed("github") {
				opt.github = os.Getenv("GITHUB_ACTIONS") == "true"
			}
			if opt.SeedSet {
				opt.Options.Seed = &opt.RunOptions.Seed
			}
			opt.Set = opt.AllOverrides()
			opt.KeepData = opt.Keep
			opt.Options.NoStacks = opt.RunOptions.NoStacks

			o, err := console.NewOutput(opt.Output)
			if err != nil {
				return err
			}
			if err := checkCompareOutputDir(opt.OutDir, args); err != nil {
				return &console.UsageError{Err: err}
			}
			if len(args) == 2 || (len(args) == 1 && isComparisonDir(args[0])) {
				const why = "needs a scenario; comparing stored results starts nothing"
				if err := execute.RefuseFlags(cmd, why, "dry-run", "keep", "no-stacks"); err != nil {
					return err
				}
			}

			switch len(args) {
			case 0:
				if cmd.Flags().NFlag() == 0 {
					return &console.UsageError{Err: errors.New(noDifferenceMessage + "; name the change with --b " +
						"PATH=VALUE, as in: sudo brownout compare --b target.config.log=bolt")}
				}
				args = []string{scenarios.Steady}
			case 2:
				if slices.ContainsFunc(args, IsProfileDir) {
					return showStoredProfiles(cmd, o, args, opt.OutDir)
				}
				return compareRuns(cmd.Context(), o, args, opt)
			}
			if isComparisonDir(args[0]) {
				e, err := compare.Read(run.FS(args[0]))
				if err != nil {
					return &console.UsageError{Err: fmt.Errorf("%s: %w", args[0], err)}
				}
				return opt.printComparison(o, e, args[0])
			}
			return compareTargets(cmd.Context(), o, args[0], opt)
		},
	}
	execute.AddScenarioFlags(cmd, &opt.RunOptions, execute.FlagHelp{
		"for":     "approximate time limit; the comparison ends early once it is conclusive",
		"set":     "override for both targets as `PATH=VALUE`; repeatable",
		"seed":    "seed of the first pair; each later pair adds 1",
		"out":     "directory for the runs, compare.html and junit.xml (default: below runs)",
		"dry-run": "validate and print the comparison without starting anything",
	})
	f := cmd.Flags()
	f.StringArrayVar(&opt.A, "a", nil, "override for target a: PATH=VALUE, as for run --set; repeatable")
	f.StringArrayVar(&opt.B, "b", nil, "override for target b: PATH=VALUE; repeatable")
	f.StringArrayVar(&opt.Gates, "gate", nil,
		"limit on the change from a to b, such as 'p50(put) < +10%' or 'max(memory) < +50MiB'; repeatable")
	f.IntVar(&opt.Pairs, "pairs", 0, "maximum number of pairs of runs, instead of --for")
	f.StringVar(&opt.Margin, "within", "10%", "largest change that counts as no difference, for metrics without a gate")
	f.StringVar(&opt.Risk, "risk", "0.2%", "allowed error rate of a comparison")
	f.DurationVar(&opt.Slice, "slice", 500*time.Millisecond, "length of the time slices in which a and b alternate")
	f.BoolVar(&opt.github, "github", false,
		"write GitHub annotations and a step summary (default: on in GitHub Actions)")
	return cmd
}

// checkCompareOutputDir rejects an output directory whose files a comparison would overwrite.
func checkCompareOutputDir(out string, args []string) error {
	if out == "" || (len(args) == 1 && filepath.Clean(args[0]) == filepath.Clean(out) && isComparisonDir(out)) {
		return nil
	}
	switch {
	case isComparisonDir(out):
		return fmt.Errorf("--out %s: the directory already holds a comparison; choose another one", out)
	case run.IsRunDir(run.FS(out)):
		return fmt.Errorf("--out %s: the directory holds a run; choose another one", out)
	}
	return nil
}

// isComparisonDir reports whether dir holds the stored results of "brownout compare".
func isComparisonDir(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, compare.File))
	return err == nil
}

const noDifferenceMessage = "nothing differs between a and b"

// compareTargets runs a scenario on the two configurations a and b, and prints the comparison.
func compareTargets(ctx context.Context, o *console.Output, scenario string, opt compareOptions) error {
	if opt.TimeLimit <= 0 {
		return &console.UsageError{Err: errors.New("--for must be above 0")}
	}
	e, err := opt.NewExperiment(scenario)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	outline, err := opt.Preview(e, scenario)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	if outline.SamePlans {
		fmt.Fprintf(o.WrappedErrOut(), "brownout: %s, so this measures only noise; name a change with --b PATH=VALUE\n",
			noDifferenceMessage)
	}
	console.WarnOnce(opt.Warnings(e, scenario))
	if opt.DryRun && o.JSON {
		return o.PrintJSON(outline)
	}
	if opt.DryRun {
		return outline.Text(o.WrappedOut())
	}
	dir, err := opt.runPairs(ctx, o.WrappedErrOut(), e, scenario)
	if len(e.Pairs) == 0 {
		return err
	}
	fmt.Fprintln(o.ErrOut)
	return cmp.Or(err, opt.printComparison(o, e, dir))
}

// printComparison prints the comparison that is stored in dir. It returns a verdict other than pass as an error.
func (opt compareOptions) printComparison(o *console.Output, e *compare.Experiment, dir string) error {
	if err := opt.printReport(o, e, e.Report(dir), dir); err != nil || e.ExitCode == 0 {
		return err
	}
	return &console.VerdictError{Verdict: e.Verdict}
}

// printReport prints the report r, or prints doc instead if the output is JSON. It also writes the report's files into
// the --out directory or, by default, into dir. If dir is not writable, it only prints a warning, because users without
// root can view stored results.
func (opt compareOptions) printReport(o *console.Output, doc any, r *compare.Report, dir string) error {
	dir = cmp.Or(opt.OutDir, dir)
	footer := []string{
		"Page       " + filepath.Join(dir, compare.PageFile),
		"JUnit      " + filepath.Join(dir, compare.JUnitFile),
	}
	writeErr := r.WriteFiles(dir)
	if writeErr != nil {
		footer = nil
		if opt.OutDir == "" {
			fmt.Fprintf(o.WrappedErrOut(),
				"brownout: page and JUnit XML not written: %v; choose a directory with --out\n",
				writeErr)
			writeErr = nil
		}
	}
	if opt.github {
		annotations := o.Out
		if o.JSON {
			annotations = o.ErrOut
		}
		writeErr = errors.Join(writeErr, r.GitHub(annotations))
		if file := os.Getenv("GITHUB_STEP_SUMMARY"); file != "" {
			writeErr = errors.Join(writeErr, execute.WriteFile(file, os.O_APPEND, r.StepSummary))
		}
	}
	if o.JSON {
		return errors.Join(o.PrintJSON(doc), writeErr)
	}
	return errors.Join(r.Text(o.WrappedOut(), footer...), writeErr)
}

// runPairs runs the scenario on both configurations, one pair of runs at a time, until the result is conclusive or the
// time is up. It stores the results even after an error, and returns their directory.
func (opt compareOptions) runPairs(
	ctx context.Context, diag io.Writer, e *compare.Experiment, scenario string,
) (dir string, err error) {
	if err := runner.RequireClusterPrivileges(); err != nil {
		return "", err
	}
	dir = cmp.Or(opt.OutDir, filepath.Join(run.StoreDir, runner.NewID("compare-"+e.Scenario)))
	if err := cmp.Or(compare.CheckDir(dir), owner.MkdirAll(dir, 0o755)); err != nil {
		return "", &console.UsageError{Err: err}
	}
	defer func() {
		if len(e.Pairs) > 0 {
			e.End()
			err = errors.Join(err, e.Write(dir))
		}
	}()
	began := time.Now()
	for done := false; !done; {
		p, err := opt.Run(ctx, diag, e, scenario, dir)
		if err != nil {
			return dir, err
		}
		e.Pairs = append(e.Pairs, p)
		took := time.Since(began)
		if e.InterimAnalyses == nil {
			// assume that later pairs of runs take as long as the first pair
			e.SetMaxPairs(max(2, int(opt.TimeLimit/took)))
		}
		fmt.Fprintf(diag, "%7.1fs  pair %d of at most %d  %s\n",
			took.Seconds(), len(e.Pairs), e.InterimAnalyses[len(e.InterimAnalyses)-1].Pairs, e.LatestPairSummary())
		interim := e.Unfinished()
		if err := errors.Join(interim.Write(dir), interim.Report(dir).WriteFiles(dir)); err != nil {
			return dir, err
		}
		violated := p.A.Verdict == run.Violation || p.B.Verdict == run.Violation
		// the first pair of runs produced no metrics, so further pairs would produce none either
		noMeasurements := len(e.Pairs) == 1 && e.LatestPairSummary() == ""
		done = e.AnalyzeIfDue() || violated || noMeasurements || (opt.Pairs == 0 && took > opt.TimeLimit)
	}
	return dir, nil
}
