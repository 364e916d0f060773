package execute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/campaign/inputs"
	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/suite"
	"brownout/internal/escape"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/run/owner"
	"brownout/internal/runner"
	"brownout/internal/seed"
	"brownout/internal/target"
	"brownout/scenarios"
)

type SuiteOptions struct {
	RunOptions
	runPattern, skipPattern string
	shuffle                 string
	junit                   string
	retries                 int
	Github                  bool
	shard                   string
}

func NewTestCommand() *cobra.Command {
	var opt SuiteOptions
	cmd := &cobra.Command{
		Use:   "test [PATTERN...]",
		Short: "Run a suite of scenarios, like go test (root)",
		Long: `Run all matching scenarios in sequence and report one overall result.

A PATTERN is a file, a directory, a directory tree (./..., the default), the
name of a built-in scenario, or a glob of files or names. As in go test, flags
may have one dash.

Progress goes to stderr. The result begins and ends with the totals, and has a
line for each run, worst first: VIOLATION (of consistency or durability), FAIL
(an expectation was missed), ERROR or INTERRUPTED, INCONCLUSIVE, UNSUPPORTED (on
this host) and ok. The exit code is that of the worst run.`,
		Example: `  brownout test --dry-run
  sudo brownout test ./... --run 'leader$' --repeat 3 --failfast
  sudo brownout test 'net-*' --shuffle on --junit junit.xml
  sudo brownout test ./... --shard 2/4 --out shard-2`,
		Args: usage.WithHint(cobra.ArbitraryArgs),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("github") {
				opt.Github = os.Getenv("GITHUB_ACTIONS") == "true"
			}
			return testScenarios(cmd.Context(), args, opt)
		},
	}
	AddScenarioFlags(cmd, &opt.RunOptions, FlagHelp{
		"output":  "output format: text or json (each run's result)",
		"out":     "directory for the runs and the combined reports (default: runs, without combined reports)",
		"dry-run": "validate every scenario of the suite and exit (no root)",
	})
	addSuiteFlags(cmd, &opt.RunOptions)

	f := cmd.Flags()
	f.Lookup("details").Usage = "print each run's events and full result"
	f.StringVar(&opt.runPattern, "run", "", "regular expression for the names of the scenarios to run")
	f.StringVar(&opt.skipPattern, "skip", "", "regular expression for the names of the scenarios to skip")
	f.StringVar(&opt.shuffle, "shuffle", "off", "random run order: off, on, or the seed that an earlier run printed")
	f.StringVar(&opt.junit, "junit", "", "JUnit XML file to write for all runs")
	f.IntVar(&opt.retries, "retry-inconclusive", 0, "maximum number of retries of an inconclusive run")
	f.BoolVar(&opt.Github, "github", false,
		"write GitHub annotations and a step summary (default: on in GitHub Actions)")
	AddShardFlag(cmd, &opt.shard)
	return cmd
}

func testScenarios(ctx context.Context, patterns []string, opt SuiteOptions) error {
	o, err := opt.newSuiteOutput()
	if err != nil {
		return err
	}
	all, err := opt.selectScenarios(patterns)
	if err != nil {
		return err
	}
	part, err := ResolveShard(opt.shard)
	if err != nil {
		return err
	}
	id := suiteIdentity(all, part)
	total := len(all)
	if part.Count > 1 {
		id.Inputs = suiteInputs(all)
		all = runsOfShard(all, part)
		opt.OutDir = cmp.Or(opt.OutDir, part.Dir(run.StoreDir))
		fmt.Fprintf(o.WrappedErrOut(), "shard %s: %d of %d runs, output in %s\n", part, len(all), total, opt.OutDir)
	}
	if opt.DryRun {
		return opt.printValidScenarios(o, all)
	}
	t := &SuiteReporter{
		Output: o, Opt: opt, Out: o.Out, scenarios: all, shard: part,
		keeper: newNodeKeeper(o, opt.Keep),
		files:  suiteFiles{dir: opt.OutDir, id: id, junit: opt.junit, hasPage: true},
	}
	if o.JSON {
		t.Out = o.ErrOut // keep stdout for the JSON result of each run
	}
	if opt.shuffle != "off" {
		order, err := parseShuffleSeed(opt.shuffle)
		if err != nil {
			return err
		}
		t.shuffleFlag = fmt.Sprint("-shuffle ", order)
		fmt.Fprintln(o.ErrOut, t.shuffleFlag)
		shuffleRuns(all, order)
	}

	ctx, cancel := opt.WithTimeLimit(ctx)
	defer cancel()
	for _, l := range all {
		t.NameWidth = max(t.NameWidth, len(l.Plan.Scenario))
	}
	began := time.Now()
	runs := suite.Runner{
		OutDir: opt.OutDir, Subdirs: true, Retries: opt.retries, FailFast: opt.failfast, OptionsFor: t.beginRun,
		OnRunEnd: t.reportProgress, OnProgress: t.files.saveProgress,
	}
	if err := t.files.begin(runs.Unfinished(nil, plansOf(all))); err != nil {
		return &console.UsageError{Err: err}
	}

	console.SurviveClosedPipes() // piping the output into "head" must not kill a run
	done, missing := runs.Run(ctx, plansOf(all))
	return t.Conclude(done, missing, time.Since(began))
}

// printValidScenarios prints the result of a dry run: a line for each scenario or, with -o json, its execution plan.
func (opt SuiteOptions) printValidScenarios(o *console.Output, all []LoadedScenario) error {
	if _, err := parseShuffleSeed(opt.shuffle); err != nil && opt.shuffle != "off" {
		return err
	}
	var distinct []LoadedScenario
	for _, l := range all {
		if !slices.ContainsFunc(distinct, func(d LoadedScenario) bool { return d.Plan == l.Plan }) {
			distinct = append(distinct, l)
		}
	}
	if o.JSON {
		return printPlans(o, distinct, true)
	}
	for _, l := range distinct {
		fmt.Fprintf(o.ListOut(), "valid  %s  %s\n", l.Plan.Scenario, escape.SingleLine(l.Plan.File))
		if err := target.CheckInstalled(l.Plan.Target.Kind); err != nil {
			console.WarnOnce([]string{err.Error()})
		}
	}
	fmt.Fprintf(o.WrappedErrOut(), "%d valid; nothing was run\n", len(distinct))
	return nil
}

// suiteIdentity identifies a suite by its scenarios, in their order before -shuffle.
func suiteIdentity(all []LoadedScenario, part shard.Shard) shard.Identity {
	var parts []any
	for _, l := range all {
		parts = append(parts, l.Plan.Scenario, string(l.Source))
		if l.flags.SeedSet || l.flags.varySeed { // otherwise the source determines the seed
			parts = append(parts, l.Plan.Seed)
		}
	}
	return shard.Identity{Name: "test", Hash: shard.Hash(parts...), Version: console.Version, Shard: part}
}

// suiteInputs returns the programs and files of a suite, so that merge can tell the shards of two builds apart.
func suiteInputs(all []LoadedScenario) inputs.Hashes {
	used, err := inputs.Of(plansOf(all)...)
	if err != nil {
		return nil // The run that needs the missing program reports it.
	}
	return used.ReadOnlyHashes()
}

// runsOfShard returns the runs that belong to part, which is this machine's share of the suite.
func runsOfShard(all []LoadedScenario, part shard.Shard) (own []LoadedScenario) {
	for i, l := range all {
		if part.Has(i) {
			own = append(own, l)
		}
	}
	return own
}

// selectScenarios loads the scenarios that match patterns, -run and -skip. It returns one entry for each run, in run
// order.
func (opt SuiteOptions) selectScenarios(patterns []string) ([]LoadedScenario, error) {
	only, err := regexp.Compile(opt.runPattern)
	if err != nil {
		return nil, &console.UsageError{Err: fmt.Errorf("-run: %w", err)}
	}
	without, err := regexp.Compile(opt.skipPattern)
	if err != nil {
		return nil, &console.UsageError{Err: fmt.Errorf("-skip: %w", err)}
	}
	if len(patterns) == 0 {
		patterns = []string{"./..."}
	}
	found, err := suite.Match(patterns)
	if err != nil {
		return nil, &console.UsageError{Err: err}
	}
	if opt.DryRun {
		watchDryRun(patterns, len(found))
	}
	var chosen []string
	var errs []error
	for _, file := range found {
		sc, _, err := scenarios.Load(file, nil) // load without --set, which need not be valid for skipped scenarios
		if err != nil {
			errs = append(errs, err)
		} else if only.MatchString(sc.Name) && (opt.skipPattern == "" || !without.MatchString(sc.Name)) {
			chosen = append(chosen, file)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, &console.UsageError{Err: err}
	}
	if len(chosen) == 0 {
		return nil, &console.UsageError{Err: fmt.Errorf("no scenario to run: -run and -skip exclude all %d",
			len(found))}
	}
	return loadAllScenarios(chosen, opt.RunOptions)
}

// parseShuffleSeed returns the seed for a value of -shuffle. For "on", it returns a different seed each time.
func parseShuffleSeed(word string) (uint64, error) {
	if word == "on" {
		return uint64(time.Now().UnixNano()), nil
	}
	order, err := strconv.ParseUint(word, 10, 64)
	if err != nil {
		return 0, &console.UsageError{Err: fmt.Errorf("-shuffle %q: want on, off, or the seed that an "+
			"earlier run printed", word)}
	}
	return order, nil
}

// shuffleRuns reorders runs in a random order that depends only on the seed.
func shuffleRuns(all []LoadedScenario, shuffleSeed uint64) {
	seed.Stream(shuffleSeed, "order of runs").Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
}

// A SuiteReporter reports the runs of "brownout test" in the style of go test.
type SuiteReporter struct {
	scenarios []LoadedScenario // the scenario of each run, in run order
	Output    *console.Output
	Opt       SuiteOptions
	shard     shard.Shard
	keeper    nodeKeeper
	Out       io.Writer // receives one line per run, and the totals
	NameWidth int       // length of the longest scenario name
	files     suiteFiles

	shuffleFlag string // the flag that repeats the order of the runs; empty if the order is not random
	runsEnded   int    // number of runs that have ended, not counting those that are retried
}

// beginRun returns the options for a run that is about to start.
func (r *SuiteReporter) beginRun(job suite.Job) runner.Options {
	l := r.scenarios[job.Index]
	opt := newRunnerOptions(r.Output, l, job.Dir, job.ID, l.Plan.Scenario)
	r.keeper.attach(&opt)
	if !r.Opt.Details {
		opt.Event = nil
	}
	return opt
}

// reportProgress prints a progress line for a run that has just ended and, with -v, the run's full result.
func (r *SuiteReporter) reportProgress(outcome text.Outcome) {
	if res := outcome.Result; r.Opt.Details && res.Schema != "" && !r.keeper.hasKept {
		res.ExitCode = outcome.ExitCode
		r.Output.PrintResultAfterProgress(res, outcome.Dir)
	}
	line := fmt.Sprintf("run %d of %d  %s: %s", r.runsEnded+1, len(r.scenarios), escape.SingleLine(outcome.Scenario),
		StatusWord(outcome.ExitCode))
	if outcome.Again {
		line += " (will be retried)"
	} else {
		r.runsEnded++
	}
	if outcome.ExitCode != 0 && outcome.Result.Schema != "" {
		line += ", brownout show " + escape.SingleLine(outcome.Dir)
	}
	fmt.Fprintln(r.Output.WrappedErrOut(), line)
}

// ReportOutcome prints a run's line of the result, and its GitHub annotations.
func (r *SuiteReporter) ReportOutcome(outcome text.Outcome) {
	fmt.Fprint(r.Out, console.WrapRows(formatOutcome(outcome, r.NameWidth), r.Output.Term.Width))
	if r.Opt.Github && !outcome.Again {
		// TrackedStdout records write errors
		_ = text.WriteGitHubAnnotations(r.Out, outcome, os.Getenv("GITHUB_WORKSPACE"))
	}
}

// StatusWord returns the word that starts the output line of a run with this exit code.
func StatusWord(code int) string {
	switch code {
	case 0:
		return "ok"
	case run.Fail.ExitCode():
		return "FAIL"
	case run.Violation.ExitCode():
		return "VIOLATION"
	case run.Inconclusive.ExitCode():
		return "INCONCLUSIVE"
	case console.ExitUnsupported:
		return "UNSUPPORTED"
	case console.ExitInterrupted:
		return "INTERRUPTED"
	}
	return "ERROR"
}

// formatOutcome formats a run's outcome. width is the length of the longest scenario name. If the run did not pass,
// another line gives the source positions of the unmet expectations, and the run's directory.
func formatOutcome(o text.Outcome, width int) string {
	why := o.Reason()
	if o.Again {
		why = "(was retried) " + why
	}
	lines := fmt.Sprintf("%-12s  %-*s  %6.1fs  %s\n",
		StatusWord(o.ExitCode), width, o.Scenario, o.WallTime.Seconds(), escape.SingleLine(why))
	for _, note := range slices.Concat(o.RestOfError(), text.VerdictNotes(o.Result)) {
		lines += "    " + escape.SingleLine(note) + "\n"
	}
	if o.ExitCode == 0 || o.Result.Schema == "" {
		return lines
	}
	var places []string
	for _, r := range text.Remarks(o) {
		if r.Line > 0 {
			places = append(places, r.Place())
		}
	}
	return lines + "    " + escape.SingleLine(strings.Join(append(places, "brownout show "+o.Dir), ", ")) + "\n"
}

// printResult prints the totals, a line for each run with the worst run first, and the totals again. The last line is
// for scripts, and for a terminal on which the first line has scrolled away.
func (r *SuiteReporter) printResult(totals string, done []text.Outcome) {
	if r.runsEnded > 0 {
		fmt.Fprintln(r.Output.ErrOut) // separate the result from the progress lines
	}
	totals = console.WrapRows(totals, r.Output.Term.Width)
	fmt.Fprintln(r.Out, totals)
	if len(done) == 0 {
		return
	}
	if r.shuffleFlag != "" {
		fmt.Fprintln(r.Out, r.shuffleFlag)
	}
	fmt.Fprintln(r.Out)
	for _, outcome := range text.WorstFirst(done) {
		r.ReportOutcome(outcome)
	}
	fmt.Fprintf(r.Out, "\n%s\n", totals)
}

// Conclude prints the result, writes the combined reports, and returns an error with the exit code.
func (r *SuiteReporter) Conclude(done []text.Outcome, missing int, took time.Duration) error {
	err := overallError(done, missing)
	code := 0
	if s, ok := errors.AsType[*console.SilentError](err); ok {
		code = s.Code
	}
	text := text.FormatVerdictCounts(done)
	if missing > 0 {
		text += fmt.Sprintf("; not started: %d", missing)
	}
	if r.shard.Count > 1 {
		text += fmt.Sprintf("; only shard %s", r.shard)
	}
	total := fmt.Sprintf("%-12s  %s, in %v", StatusWord(code), text, took.Round(100*time.Millisecond))
	r.printResult(total, done)
	// the command must not exit with 0 if a report is missing, even if all runs passed
	if reportErr := r.writeReports(done); reportErr != nil {
		r.Output.PrintError("write the combined reports: " + reportErr.Error())
		return cmp.Or(err, error(&console.SilentError{Code: console.ExitUsage}))
	}
	return err
}

// writeReports writes the requested combined reports of all runs.
func (r *SuiteReporter) writeReports(done []text.Outcome) error {
	all := slices.Concat(done, r.files.unfinished)
	errs := []error{r.files.stateErr}
	if r.Opt.OutDir != "" {
		errs = append(errs, text.WriteCombinedReports(r.Opt.OutDir, all))
		errs = append(errs, WriteSuitePage(r.Opt.OutDir, filepath.Join(r.Opt.OutDir, SummaryPageFile("test"))))
	}
	if r.Opt.junit != "" {
		errs = append(errs, writeJUnit(r.Opt.junit, all))
	}
	if page := os.Getenv("GITHUB_STEP_SUMMARY"); r.Opt.Github && page != "" {
		errs = append(errs, WriteFile(page, os.O_APPEND,
			func(w io.Writer, before int64) error { return text.WriteGitHubStepSummary(w, all, before) }))
	}
	return errors.Join(errs...)
}

// WriteFile opens or creates a file with the additional open flags, and calls write with the file and its size in
// bytes.
func WriteFile(name string, openFlags int, write func(w io.Writer, size int64) error) error {
	f, err := owner.OpenFile(name, os.O_WRONLY|os.O_CREATE|openFlags, 0o644)
	if err != nil {
		return err
	}
	st, err := f.Stat()
	if err == nil {
		err = write(f, st.Size())
	}
	return errors.Join(err, f.Close())
}

// SummaryPageFile returns the name of the page of a hunt, a crashtest or a suite.
func SummaryPageFile(command string) string { return command + ".html" }

func WriteSuitePage(dir, path string) error {
	all, err := ReadSuite(dir)
	if err != nil {
		return err
	}
	return suite.Summary(dir, all).WritePage(path)
}

// ReadSuite returns the runs of the suite in dir, or of the shards that were merged into dir.
func ReadSuite(dir string) ([]text.Outcome, error) {
	record, isMerged := ReadMergeRecord(dir, "test")
	if !isMerged {
		return suite.ReadOutcomes(dir)
	}
	set, err := shard.Gather(record.Shards, suite.Read)
	return suite.Merge(set), err
}
