package main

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

	"brownout/internal/campaign/compare"
	"brownout/internal/campaign/pairs"
	"brownout/internal/run"
	"brownout/internal/run/owner"
	"brownout/internal/runner"
	"brownout/scenarios"
)

type compareOptions struct {
	pairs.Options
	runOptions
	github bool
}

func newCompareCommand() *cobra.Command {
	opt := compareOptions{runOptions: runOptions{timeLimit: 3 * time.Minute}}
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

Exit code: 1 if a gate or only b's store failed, 3 if a run found a violation,
4 if the result is inconclusive, 0 otherwise.`,
		Example: `  sudo brownout compare --a target.config.codec=json \
    --b target.config.codec=binary
  sudo brownout compare --b target.config.log=bolt --gate 'p50(put) < +10%'
  brownout compare latest~1 latest`,
		Args: withUsageHint(cobra.MaximumNArgs(2)),
		RunE: func(cmd *cobra.Command, args []string) error {
			opt.Version = version
			if !cmd.Flags().Changed("github") {
				opt.github = os.Getenv("GITHUB_ACTIONS") == "true"
			}
			if opt.seedSet {
				opt.Seed = &opt.seed
			}
			opt.Set = opt.allOverrides()
			opt.KeepData = opt.keep
			opt.NoStacks = opt.noStacks

			o, err := newOutput(opt.output)
			if err != nil {
				return err
			}
			if err := checkCompareOutputDir(opt.outDir, args); err != nil {
				return &usageError{err}
			}
			if len(args) == 2 || (len(args) == 1 && isComparisonDir(args[0])) {
				const why = "needs a scenario; comparing stored results starts nothing"
				if err := refuseFlags(cmd, why, "dry-run", "keep", "no-stacks"); err != nil {
					return err
				}
			}

			switch len(args) {
			case 0:
				if cmd.Flags().NFlag() == 0 {
					return &usageError{errors.New(noDifferenceMessage + "; name the change with --b PATH=VALUE, as in: " +
						"sudo brownout compare --b target.config.log=bolt")}
				}
				args = []string{scenarios.Steady}
			case 2:
				if slices.ContainsFunc(args, isProfileDir) {
					return showStoredProfiles(cmd, o, args, opt.outDir)
				}
				return compareRuns(cmd.Context(), o, args, opt)
			}
			if isComparisonDir(args[0]) {
				e, err := compare.Read(run.FS(args[0]))
				if err != nil {
					return &usageError{fmt.Errorf("%s: %w", args[0], err)}
				}
				return opt.printComparison(o, e, args[0])
			}
			return compareTargets(cmd.Context(), o, args[0], opt)
		},
	}
	addScenarioFlags(cmd, &opt.runOptions, flagHelp{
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
func compareTargets(ctx context.Context, o *output, scenario string, opt compareOptions) error {
	if opt.timeLimit <= 0 {
		return &usageError{errors.New("--for must be above 0")}
	}
	e, err := opt.NewExperiment(scenario)
	if err != nil {
		return &usageError{err}
	}
	outline, err := opt.Preview(e, scenario)
	if err != nil {
		return &usageError{err}
	}
	if outline.SamePlans {
		fmt.Fprintf(o.wrappedErrOut(), "brownout: %s, so this measures only noise; name a change with --b PATH=VALUE\n",
			noDifferenceMessage)
	}
	warnOnce(opt.Warnings(e, scenario))
	if opt.dryRun && o.json {
		return o.printJSON(outline)
	}
	if opt.dryRun {
		return outline.Text(o.wrappedOut())
	}
	dir, err := opt.runPairs(ctx, o.wrappedErrOut(), e, scenario)
	if len(e.Pairs) == 0 {
		return err
	}
	fmt.Fprintln(o.errOut)
	return cmp.Or(err, opt.printComparison(o, e, dir))
}

// printComparison prints the comparison that is stored in dir. It returns a verdict other than pass as an error.
func (opt compareOptions) printComparison(o *output, e *compare.Experiment, dir string) error {
	if err := opt.printReport(o, e, e.Report(dir), dir); err != nil || e.ExitCode == 0 {
		return err
	}
	return &verdictError{e.Verdict}
}

// printReport prints the report r, or prints doc instead if the output is JSON. It also writes the report's files into
// the --out directory or, by default, into dir. If dir is not writable, it only prints a warning, because users without
// root can view stored results.
func (opt compareOptions) printReport(o *output, doc any, r *compare.Report, dir string) error {
	dir = cmp.Or(opt.outDir, dir)
	footer := []string{
		"Page       " + filepath.Join(dir, compare.PageFile),
		"JUnit      " + filepath.Join(dir, compare.JUnitFile),
	}
	writeErr := r.WriteFiles(dir)
	if writeErr != nil {
		footer = nil
		if opt.outDir == "" {
			fmt.Fprintf(o.wrappedErrOut(), "brownout: page and JUnit XML not written: %v; choose a directory with --out\n",
				writeErr)
			writeErr = nil
		}
	}
	if opt.github {
		annotations := o.out
		if o.json {
			annotations = o.errOut
		}
		writeErr = errors.Join(writeErr, r.GitHub(annotations))
		if file := os.Getenv("GITHUB_STEP_SUMMARY"); file != "" {
			writeErr = errors.Join(writeErr, writeFile(file, os.O_APPEND, r.StepSummary))
		}
	}
	if o.json {
		return errors.Join(o.printJSON(doc), writeErr)
	}
	return errors.Join(r.Text(o.wrappedOut(), footer...), writeErr)
}

// runPairs runs the scenario on both configurations, one pair of runs at a time, until the result is conclusive or the
// time is up. It stores the results even after an error, and returns their directory.
func (opt compareOptions) runPairs(
	ctx context.Context, diag io.Writer, e *compare.Experiment, scenario string,
) (dir string, err error) {
	if err := runner.RequireClusterPrivileges(); err != nil {
		return "", err
	}
	dir = cmp.Or(opt.outDir, filepath.Join(run.StoreDir, runner.NewID("compare-"+e.Scenario)))
	if err := owner.MkdirAll(dir, 0o755); err != nil {
		return "", &usageError{err}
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
			e.SetMaxPairs(max(2, int(opt.timeLimit/took))) // assume that later pairs of runs take as long as the first pair
		}
		fmt.Fprintf(diag, "%7.1fs  pair %d of at most %d  %s\n",
			took.Seconds(), len(e.Pairs), e.InterimAnalyses[len(e.InterimAnalyses)-1].Pairs, e.LatestPairSummary())
		if err := e.Write(dir); err != nil {
			return dir, err
		}
		violated := p.A.Verdict == run.Violation || p.B.Verdict == run.Violation
		// the first pair of runs produced no metrics, so further pairs would produce none either
		noMeasurements := len(e.Pairs) == 1 && e.LatestPairSummary() == ""
		done = e.AnalyzeIfDue() || violated || noMeasurements || (opt.Pairs == 0 && took > opt.timeLimit)
	}
	return dir, nil
}
