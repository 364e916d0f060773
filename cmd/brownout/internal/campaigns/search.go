package campaigns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/internal/campaign/inputs"
	"brownout/internal/campaign/search"
	"brownout/internal/campaign/shard"
	"brownout/internal/escape"
	"brownout/internal/plan"
	"brownout/internal/report/summary"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/run/owner"
	"brownout/internal/runner"
	"brownout/internal/target"
	"brownout/scenarios"
)

// searchOptions holds the flags that "brownout hunt" and "brownout crashtest" share.
type searchOptions struct {
	search.Options
	execute.RunOptions
	jobsSet        bool
	shard          string
	recoverTimeout time.Duration
	faults         []string // the kinds and families of faults that a hunt may inject; empty for all
	known          []string // the paths of earlier searches

	noStrictNames, noActions, noTriggers bool
}

// addSearchFlags adds the flags that "brownout hunt" and "brownout crashtest" share. The values in opt are the
// defaults.
func addSearchFlags(cmd *cobra.Command, opt *searchOptions, help execute.FlagHelp) {
	help["out"] = "output directory; an existing one is resumed (default " + cmd.Name() + "s/TIME)"
	help["no-stacks"] = "disable stack sampling and request tracing in the runs that reproduce a failure, too"
	execute.AddScenarioFlags(cmd, &opt.RunOptions, help)

	f := cmd.Flags()
	f.BoolVar(&opt.ContinueAfterFinding, "collect", false, "continue after a violation and report each distinct one")
	f.DurationVar(&opt.ConfirmTimeout, "confirm", opt.ConfirmTimeout, "time limit for reproducing a failure")
	f.DurationVar(&opt.ShrinkTimeout, "shrink", opt.ShrinkTimeout,
		"time limit for shrinking a plan; 0 disables shrinking")
	f.StringArrayVar(&opt.known, "known", nil,
		"`PATH` of an earlier search, whose findings are listed but change no exit code (repeatable)")
	f.BoolVar(&opt.CountsStrictNames, "strict-names", false,
		"count a failure that needs names: synced as a finding, and not as a note")
	f.BoolVar(&opt.noStrictNames, "no-strict-names", false,
		"inject power losses with the default model only, never with names: synced")
	f.BoolVar(&opt.noActions, "no-actions", false, "inject faults only, without operator actions")
	defaults := search.MinRecoveryTimeout.String()
	for _, d := range target.Defs {
		if d.RecoveryTimeout > search.MinRecoveryTimeout {
			defaults += fmt.Sprintf(", %s %v", d.Kind.Name, d.RecoveryTimeout)
		}
	}
	f.DurationVar(&opt.recoverTimeout, "recover", 0, "recovery timeout after each plan (default "+defaults+")")
	f.IntVar(&opt.Tries, "tries", opt.Tries, "number of runs that measure the failure rate of the minimal plan")
	f.IntVar(&opt.Jobs, "jobs", 0, "maximum number of parallel runs (default: by idle CPU time)")
	f.BoolVarP(&opt.Details, "details", "v", false, "print the full result, as show --details does")
	execute.AddShardFlag(cmd, &opt.shard)
}

// readFlags completes the options after the flags have been parsed.
func (opt *searchOptions) readFlags(cmd *cobra.Command) {
	opt.Dir = opt.OutDir
	opt.Options.TimeLimit = opt.RunOptions.TimeLimit
	opt.jobsSet = cmd.Flags().Changed("jobs")
}

// A faultSearch is a prepared invocation of "brownout hunt" or "brownout crashtest". Both commands search for failures
// by running one scenario many times with generated faults.
type faultSearch struct {
	plan *plan.Plan // the plan of the original scenario, before the search replaces its timeline
	search.Lab
	baseScenario *scenarios.Scenario
	source       []byte
	series       runner.Series
	hostSupports func(kind string) bool // reports whether this host can inject a kind of fault
	faultFilter  []string               // the value of --fault
	noStacks     bool                   // the value of --no-stacks
	validEntries map[search.Fault]bool  // see [faultSearch.isValidEntry]
	known        []search.Findings      // the findings of --known
	outdated     *search.EarlierSearch  // the results in the directory, if they must be set aside
}

// newFaultSearch validates the flags and the scenario, and prepares to probe which faults the host supports.
func newFaultSearch(
	ctx context.Context, o *console.Output, command, file string, opt searchOptions,
) (*faultSearch, error) {
	if opt.Tries < 1 {
		return nil, &console.UsageError{Err: fmt.Errorf("--tries %d: want more than 0", opt.Tries)}
	}
	if opt.ConfirmTimeout <= 0 {
		return nil, &console.UsageError{Err: fmt.Errorf("--confirm %v: want more than 0", opt.ConfirmTimeout)}
	}
	if opt.Jobs < 1 && opt.jobsSet {
		return nil, &console.UsageError{Err: fmt.Errorf("--jobs %d: want more than 0", opt.Jobs)}
	}
	if opt.recoverTimeout != 0 && opt.recoverTimeout < search.MinRecoveryTimeout {
		err := fmt.Errorf("--recover %v: want at least %v", opt.recoverTimeout, search.MinRecoveryTimeout)
		return nil, &console.UsageError{Err: err}
	}
	if opt.CountsStrictNames && opt.noStrictNames {
		return nil, &console.UsageError{Err: errors.New("--strict-names contradicts --no-strict-names; remove one")}
	}
	part, err := execute.ResolveShard(opt.shard)
	if err != nil {
		return nil, err
	}
	known, err := readKnownFindings(opt.known)
	if err != nil {
		return nil, err
	}

	opt.NodesSet = opt.Nodes != 0 // in a search, --nodes 0 keeps the scenario's number
	opt.Overrides = opt.AllOverrides()
	base, source, err := scenarios.LoadForSearch(file, opt.Overrides)
	if err != nil && file == scenarios.Hunted { // the default scenario's expectations do not suit every workload
		base, source, err = scenarios.LoadForSearch(file, append(slices.Clip(opt.Overrides), "expect=[]"))
	}
	if err != nil {
		return nil, &console.UsageError{Err: err}
	}
	p, err := scenarios.ResolveBrief(base, base.Seed, console.Version)
	if err != nil {
		return nil, &console.UsageError{Err: err}
	}
	console.WarnOnce(p.Warnings)
	warnOfUnknownLeader(p)
	o.Term.Details = opt.Details
	live := console.NewProgressPrinter(o, "")
	s := &faultSearch{
		baseScenario: base, plan: p, source: source, faultFilter: opt.faults, known: known,
		hostSupports: func(string) bool { return true },
		noStacks:     opt.NoStacks,
		validEntries: map[search.Fault]bool{},
		Lab: search.Lab{
			Options: opt.Options, Command: command, From: filepath.Dir(file),
			Campaign: shard.Identity{
				Name: base.Name, Hash: shard.Hash(string(source)), Version: console.Version,
				Shard: part,
			},
			Like: search.NewBaseCase(p, opt.recoverTimeout), UncheckedNote: search.DescribeUnchecked(p),
			Status: func(elapsed time.Duration, line string) {
				if line != "" {
					line = formatSearchProgress(elapsed, line)
				}
				live.DrawStatus(line)
			},
			Usage: newHostUsageSampler(), MaxClusters: maxClusters(p),
			Log: func(elapsed time.Duration, line string) {
				live.ClearStatus()
				fmt.Fprintln(o.ErrOut, text.Wrap(formatSearchProgress(elapsed, line), cmp.Or(o.ErrOutWidth, 80), 12))
			},
		},
	}
	s.Testbed = searchTestbed{o, file, opt.Overrides, &s.series, opt.NoStacks}
	if err := s.validateTimeline(nil); err != nil {
		return nil, &console.UsageError{Err: fmt.Errorf("%s replaces the timeline, which this scenario needs: %w",
			command, err)}
	}
	if opt.SeedSet {
		s.Campaign.Seed = &opt.Seed
	}
	s.Dir = cmp.Or(s.Dir, part.Dir(filepath.Join(command+"s", time.Now().UTC().Format("2006-01-02T15-04-05"))))
	if opt.DryRun {
		return s, nil
	}
	if err := runner.RequireClusterPrivileges(); err != nil {
		return nil, err
	}
	used, err := inputs.Of(p)
	if err != nil {
		return nil, &console.UsageError{Err: scenarios.Locate(err, p, source)}
	}
	s.Inputs = used
	s.Campaign.Inputs = used.ReadOnlyHashes()
	s.hostSupports, err = execute.NewFaultSupportCheck(ctx)
	return s, err
}

// formatSearchProgress returns a progress message of a search after its clock.
func formatSearchProgress(elapsed time.Duration, line string) string {
	return fmt.Sprintf("%8v  %s", elapsed.Round(time.Second), line)
}

// isValidTimeline reports whether the scenario is valid with these faults and actions as its timeline.
func (s *faultSearch) isValidTimeline(entries []search.Fault) bool {
	return s.validateTimeline(entries) == nil
}

func (s *faultSearch) validateTimeline(entries []search.Fault) error {
	c := s.Like
	c.Before = time.Second
	c.Faults = entries
	_, err := s.Testbed.Source(c)
	return err
}

// supportsFault reports whether both the host and the target support a fault.
func (s *faultSearch) supportsFault(f search.Fault) bool {
	return s.isValidEntry(f) && s.hostSupports(f.Kind)
}

// isValidEntry is like isValidTimeline for one entry. It remembers the result, because a hunt asks about the same
// examples for each plan, and each question parses the scenario.
func (s *faultSearch) isValidEntry(f search.Fault) bool {
	isValid, isKnown := s.validEntries[f]
	if !isKnown {
		isValid = s.isValidTimeline([]search.Fault{f})
		s.validEntries[f] = isValid
	}
	return isValid
}

// printScenario prints the scenario of the generated run c, for --dry-run.
func (s *faultSearch) printScenario(o *console.Output, c search.Case) error {
	source, err := s.Testbed.Source(c)
	if err == nil {
		_, err = o.Out.Write(source)
	}
	return err
}

// A searchReport is the result of "brownout hunt" or "brownout crashtest".
type searchReport interface {
	Verdict() run.Verdict
	Summary() summary.Summary
}

// restartIfOutdated reports whether the inputs have changed since the search in the directory ran. It then returns the
// findings with which the new search begins.
func (s *faultSearch) restartIfOutdated(stored shard.Identity, found search.Findings) (search.Findings, bool) {
	changed := s.Campaign.ChangesSince(stored)
	if changed == nil || s.Campaign.Inputs == nil {
		return search.Findings{}, false
	}

	s.outdated = new(found.AsEarlierSearch(shard.NextEarlierDir(s.Dir), changed))
	return search.Findings{Earlier: append(found.Earlier, *s.outdated)}, true
}

// execute locks the output directory, calls find and prints the report. find returns the report and its number of
// runs.
func (s *faultSearch) execute(ctx context.Context, o *console.Output, find func() (searchReport, int, error)) error {
	if err := cmp.Or(owner.MkdirAll(s.Dir, 0o755), s.checkOutputDir()); err != nil {
		return &console.UsageError{Err: err}
	}
	lock, err := shard.Lock(s.Dir)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	defer lock.Close()

	// A search keeps little, but judges one run after another. The CPU time is worth more than that memory.
	defer debug.SetGCPercent(debug.SetGCPercent(300))

	s.series.Dir = s.Dir
	s.series.Logf = func(format string, a ...any) {
		fmt.Fprintln(o.WrappedErrOut(), run.FirstLine(fmt.Sprintf(format, a...)))
	}
	// remove the copies of the nodes' initial disks that a killed search may have left
	if err := s.series.Close(); err != nil {
		return &console.UsageError{Err: err}
	}
	if s.outdated != nil {
		if err := s.outdated.SetAside(s.Dir, searchFiles(s.Command)); err != nil {
			return &console.UsageError{Err: err}
		}
		fmt.Fprintf(o.WrappedErrOut(), "starting again: %s\n", escape.SingleLine(s.outdated.Describe()))
	}
	s.removeEarlierReports()
	r, runs, stopped := find()
	if err := s.series.Close(); err != nil {
		fmt.Fprintln(o.WrappedErrOut(), "brownout: warning:", err)
	}
	if runs == 0 {
		_ = os.Remove(lock.Name())
		_ = os.Remove(s.Dir) // succeeds only if the directory is empty
		if errors.Is(stopped, errors.ErrUnsupported) {
			return stopped
		}
	}
	if stopped != nil {
		fmt.Fprintf(o.WrappedErrOut(), "brownout: the %s ended early: %v\n", s.Command, stopped)
	}
	err = concludeSearch(o, r, s.Dir)
	if _, verdict := errors.AsType[*console.SilentError](err); ctx.Err() != nil && (err == nil || verdict) {
		return context.Cause(ctx)
	}
	return err
}

// removeEarlierReports removes the page and the JUnit file of a search that resumes. If the search were killed, they
// would still show the earlier verdict.
func (s *faultSearch) removeEarlierReports() {
	if !console.IsFile(filepath.Join(s.Dir, s.Command+".json")) {
		return
	}
	for _, name := range []string{execute.SummaryPageFile(s.Command), run.JUnitFile} {
		_ = os.Remove(filepath.Join(s.Dir, name)) // most searches have no JUnit file
	}
}

// checkOutputDir rejects an output directory that holds another command's results, or unrelated files that the search
// would overwrite.
func (s *faultSearch) checkOutputDir() error {
	for _, kind := range mergeableKinds() {
		if kind.command != s.Command && owner.Matching(s.Dir, kind.markerFile) != nil {
			return fmt.Errorf("%s holds a %s; choose another directory with --out", s.Dir, kind.command)
		}
	}
	if owner.Matching(s.Dir, s.Command+".json", run.CampaignLockFile) != nil {
		return nil
	}
	return owner.CheckUnused(s.Dir, searchFiles(s.Command)...)
}

// searchReportMark is a key of every search's JSON file.
const searchReportMark = `"unjudged":`

// searchFiles returns patterns for the names of what a search writes into its directory. Its JSON file comes last.
func searchFiles(command string) (patterns []string) {
	const allSeries = "run failovers races calls graphs code try found unconfirmed stuck stall note"
	for series := range strings.FieldsSeq(allSeries) {
		patterns = append(patterns, series+"-[0-9]*")
	}
	return append(patterns, run.JUnitFile, execute.SummaryPageFile(command), command+".json")
}

// concludeSearch writes the page of the search in dir, and prints its report. It returns a nonzero exit code as an
// error.
func concludeSearch(o *console.Output, r searchReport, dir string) error {
	s := r.Summary()
	if console.IsFile(filepath.Join(dir, s.Command+".json")) { // a search that could not start leaves no files
		if err := s.WritePage(filepath.Join(dir, execute.SummaryPageFile(s.Command))); err != nil {
			warn(o, "page not written: "+err.Error())
		}
		if err := writeHoldsAsJUnit(r, dir); err != nil {
			warn(o, "JUnit XML not written: "+err.Error())
		}
	}
	if err := printSearchReport(o, r, dir); err != nil {
		return err
	}
	return console.ExitWith(r.Verdict())
}

// printSearchReport prints the report of the search in dir.
func printSearchReport(o *console.Output, r searchReport, dir string) error {
	if o.JSON {
		return o.PrintJSON(r)
	}
	return printSummary(o, r.Summary(), dir)
}

// printStart prints the search's seed, directory and time limits. For a resumed search, it also prints the number of
// earlier runs, and whether those runs have already found a failure.
func (s *faultSearch) printStart(o *console.Output, seed uint64, runs int, before search.Findings) {
	fmt.Fprintf(o.WrappedErrOut(), "seed %d, output in %s\n", seed, s.Dir)
	fmt.Fprintln(o.WrappedErrOut(), s.DescribeLimits())
	if runs > 0 {
		fmt.Fprintf(o.ErrOut, "resuming after run %d\n", runs)
	}
	if len(before.Violations) > 0 && !s.ContinueAfterFinding {
		fmt.Fprintf(o.WrappedErrOut(), "%s already has a finding; add --collect to continue\n", s.Dir)
	}
}

// warnOfUnknownLeader tells the author of a replicated store whose file needs no leader that none will be used.
func warnOfUnknownLeader(p *plan.Plan) {
	if p.HasOwnKeyValueCluster() && !p.Target.Layout().HasLeader() && p.Target.ReplicaProgram().Leaders == "" {
		console.WarnOnce([]string{"no fault will select a leader, because the file names none; set target.leader, " +
			"or target.leaders: one if only the leader accepts writes, or target.leaders: none"})
	}
}
