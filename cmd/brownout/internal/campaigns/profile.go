package campaigns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/campaign/profile"
	profilereport "brownout/internal/campaign/profile/report"
	"brownout/internal/campaign/sweep"
	"brownout/internal/escape"
	"brownout/internal/run"
	"brownout/internal/run/owner"
	"brownout/internal/runner"
	"brownout/scenarios"
)

type profileOptions struct {
	profile.Options
	execute.RunOptions
	shard string
}

func NewProfileCommand() *cobra.Command {
	var opt profileOptions
	cmd := &cobra.Command{
		Use:   "profile [FILE|NAME | DIR DIR…]",
		Short: "Measure how slow a node may get before clients notice (root)",
		Long: `Measure a store's degradation profile. Under an open load at a share of the
store's capacity, vary link delay, bandwidth, fsync latency, CPU quota, GC
pauses, packet loss and one long pause, on the leader and on a follower. Draw
latency, goodput and downtime against each. Find the intensity that clients
tolerate, the one that halves goodput, and the one from which the store rescues
itself. The scenario supplies the target and the workload; it needs no timeline.
Run the same command again to resume, or with a longer --for to add trials.

With the directories of stored profiles, show them side by side (no root).

Exit code: 3 if the store violated a guarantee, 1 if it crashed or did not
recover, 4 if it may have or a cell has no valid trial, 0 otherwise.`,
		Example: `  sudo brownout profile --target etcd --quick
  sudo brownout profile my-store.yaml --limit 'p99(put) < 20ms' --load 50%
  brownout profile profiles/before profiles/after`,
		Args: usage.WithHint(cobra.ArbitraryArgs),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := console.NewOutput(opt.Output)
			if err != nil {
				return err
			}
			if len(args) > 1 || (len(args) == 1 && IsProfileDir(args[0])) {
				return showStoredProfiles(cmd, o, args, opt.OutDir)
			}

			opt.Options.TimeLimit = opt.RunOptions.TimeLimit
			if cmd.Flags().Changed("for") && opt.RunOptions.TimeLimit <= 0 {
				return &console.UsageError{Err: fmt.Errorf("--for %v: want more than 0", opt.RunOptions.TimeLimit)}
			}
			if cmd.Flags().Changed("hold") && opt.Hold <= 0 {
				return &console.UsageError{Err: fmt.Errorf("--hold %v: want more than 0", opt.Hold)}
			}
			opt.Scenario = append(args, scenarios.Profiled)[0]
			return runProfile(cmd.Context(), o, opt)
		},
	}
	execute.AddScenarioFlags(cmd, &opt.RunOptions, execute.FlagHelp{
		"for":     "time limit, including the time before a resume (default 20m, and more if --hold is above 5s)",
		"out":     "output directory; an existing one is resumed (default profiles/NAME)",
		"dry-run": "print the cells and the estimated duration, and exit",
	})
	f := cmd.Flags()
	f.StringVar(&opt.Limit, "limit", profile.DefaultLimit,
		"condition that clients must meet during a fault, such as 'p99 < 3x baseline' or 'errors < 1%'")
	f.StringVar(&opt.Load, "load", "", "offered load: a percentage of the measured capacity, or a rate such as 500/s "+
		"(default: 25%, capped at a rate that --dry-run prints)")
	f.DurationVar(&opt.Hold, "hold", 0,
		"length of each fault; a failover that takes longer is not seen "+
			"(default 5s; etcd, zookeeper 3s; nats 10s)")
	f.BoolVar(&opt.Quick, "quick", false,
		"finish within 6 minutes (more if --hold is above 5s, or the store starts slowly), with few points")
	f.StringSliceVar(&opt.Faults, "fault", nil,
		"faults or families to vary: "+profileFaultKinds()+" (default: all but the last two)")
	f.StringSliceVar(&opt.Roles, "role", nil,
		"roles to degrade in a store with one leader and followers: leader or follower (default: both)")
	f.BoolVar(&opt.AllowBusyHost, "busy-host", false,
		"keep trials that lost half of their time to a busy host")
	execute.AddShardFlag(cmd, &opt.shard)
	return cmd
}

// newDesign validates the flags and the scenario. Unless it is a dry run, it also probes what the host supports.
func (opt *profileOptions) newDesign(ctx context.Context) (_ *profile.Design, err error) {
	if opt.Shard, err = execute.ResolveShard(opt.shard); err != nil {
		return nil, err
	}
	if opt.Faults, err = selectProfileFaults(opt.Faults); err != nil {
		return nil, &console.UsageError{Err: err}
	}
	opt.Options.Overrides = opt.OverridesWithSeed()
	opt.HostSupports = func(string) bool { return true }
	d, err := profile.New(opt.Options)
	if err != nil {
		return nil, &console.UsageError{Err: err}
	}
	console.WarnOnce(d.Scenario.Warnings.Lines())
	if p, err := scenarios.ResolveBrief(d.Scenario, 0, console.Version); err == nil { // The design has validated it.
		warnOfUnknownLeader(p)
	}
	if opt.DryRun {
		return d, nil
	}
	if err := runner.RequireClusterPrivileges(); err != nil {
		return nil, err
	}
	if opt.HostSupports, err = execute.NewFaultSupportCheck(ctx); err != nil {
		return nil, err
	}
	opt.FsyncNeedsSlowFS = !canDelayFsyncOnPlainDisk(ctx)
	return profile.New(opt.Options)
}

// runProfile implements "brownout profile" for a scenario.
func runProfile(ctx context.Context, o *console.Output, opt profileOptions) error {
	d, err := opt.newDesign(ctx)
	if err != nil {
		return err
	}
	dir := cmp.Or(opt.OutDir, opt.Shard.Dir(filepath.Join("profiles", d.Name)))
	state, err := d.State(console.Version)
	if err != nil {
		return err
	}
	inputs, err := d.Inputs()
	if err == nil {
		state.Inputs = inputs.Hashes()
	}
	if opt.DryRun { // The store need not be installed.
		return printProfileOutline(o, d, state, dir)
	}
	if err != nil {
		return &console.UsageError{Err: err}
	}
	store, err := profile.Open(dir, state, d.Source)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	defer store.Close()
	watchInputs(o, store, inputs)
	outline, err := outlineProfile(d, state, dir)
	if err != nil {
		return err
	}
	fmt.Fprintf(o.WrappedErrOut(), "%s; output in %s\n", profilereport.RemainingWork(outline), dir)
	measurer := &profileMeasurer{o: o, design: d, flags: opt.RunOptions}
	trials, err := store.Run(ctx, d, measurer.measure, console.Version)
	if failed, ok := errors.AsType[*profile.StoreError](err); ok {
		o.PrintError(failed.Error() + "\n  " +
			usage.SuggestedCommand("show", filepath.Join(dir, sweep.RunsDir, failed.Run)))
		return &console.SilentError{Code: cmp.Or(failed.Verdict.ExitCode(), run.Inconclusive.ExitCode())}
	}
	if err != nil && !errors.Is(err, errNoValidTrials) {
		page := filepath.Join(dir, profilereport.PageFile)
		saveUnfinished(o, err, trials, dir, func() error { return writeProfilePage(dir, page) })
		return err
	}
	if err != nil {
		o.PrintError(err.Error())
	}
	if err := writeProfileScenarios(d, filepath.Dir(opt.Scenario), dir); err != nil {
		return err
	}
	if verdictErr := concludeProfile(o, dir); verdictErr != nil || err == nil {
		return verdictErr
	}
	return &console.SilentError{Code: run.Inconclusive.ExitCode()}
}

// outlineProfile returns the work that is left, counting the trials in dir if it holds the same profile.
func outlineProfile(d *profile.Design, want sweep.State, dir string) (profile.Outline, error) {
	have, err := profile.DirFormat.ReadState(dir)
	if err != nil || have.Identity().Mismatch(want.Identity()) != "" {
		return d.Outline(nil)
	}
	done, err := sweep.ReadTrials(dir)
	if err != nil {
		return profile.Outline{}, err
	}
	return d.Outline(done)
}

func printProfileOutline(o *console.Output, d *profile.Design, state sweep.State, dir string) error {
	outline, err := outlineProfile(d, state, dir)
	if err != nil {
		return err
	}
	if o.JSON {
		return o.PrintJSON(outline)
	}
	_, err = fmt.Fprint(o.Out, profilereport.OutlineText(outline, o.Term.Width))
	return err
}

// A profile gives up after a series of runs without a valid trial: once it has minInvalidProfileRuns and has taken a
// quarter of the time limit, or once it has maxInvalidProfileRuns. A busy host often calms down within minutes.
const (
	minInvalidProfileRuns = 3
	maxInvalidProfileRuns = 40
)

var errNoValidTrials = errors.New("the profile ended early, because its trials keep being invalid")

// A profileMeasurer executes the runs of a profile.
type profileMeasurer struct {
	o      *console.Output
	design *profile.Design
	flags  execute.RunOptions

	// The runs since the last trial that told the search anything, their duration, and why their last trial is invalid.
	invalidRuns   int
	invalidTime   time.Duration
	lastExclusion string
}

// measure implements [sweep.Runner].
func (m *profileMeasurer) measure(ctx context.Context, job sweep.Job, dir string) ([]sweep.Trial, error) {
	if m.invalidRuns >= maxInvalidProfileRuns ||
		(m.invalidRuns >= minInvalidProfileRuns && m.invalidTime >= m.design.TimeLimit/4) {
		return nil, fmt.Errorf("%w: %s. On a busy host, try again later or add --busy-host. If the limit is missed "+
			"without a fault, loosen --limit, lower --load or lengthen timeline.warmup", errNoValidTrials, m.lastExclusion)
	}
	began := time.Now()
	trials, err := measureJob(ctx, &m.flags, m.o, job, dir, m.design.Line)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(trials, func(t sweep.Trial) bool { return t.Excluded == "" || t.FaultUnverified }) {
		m.invalidRuns = 0
		m.invalidTime = 0
		return trials, nil
	}
	m.invalidRuns++
	m.invalidTime += time.Since(began)
	m.lastExclusion = trials[len(trials)-1].Excluded
	return trials, nil
}

// writeProfileScenarios writes a scenario for each measured cell of the profile in dir. The relative paths of the
// user's scenario refer to scenarioDir.
func writeProfileScenarios(d *profile.Design, scenarioDir, dir string) error {
	results, err := profile.Read(dir)
	if err != nil {
		return err
	}
	outDir := filepath.Join(dir, profile.ScenariosDir)
	if err := cmp.Or(run.CheckInsideDir(dir, profile.ScenariosDir), owner.MkdirAll(outDir, 0o755)); err != nil {
		return err
	}
	for _, cell := range results.Cells {
		if cell.NotMeasured != "" {
			continue
		}
		source, err := d.ScenarioOf(cell)
		if err != nil {
			return err
		}
		comment := escape.SingleLine(profilereport.DescribeExample(results, cell))
		if source, err = scenarios.Copy(source, scenarioDir, outDir, comment); err != nil {
			return err
		}
		if err := run.WriteFile(filepath.Join(dir, cell.ScenarioFile()), source); err != nil {
			return err
		}
	}
	return nil
}
