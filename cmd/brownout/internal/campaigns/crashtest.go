package campaigns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/campaign/crashtest"
	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/scenarios"
)

func NewCrashtestCommand() *cobra.Command {
	opt := searchOptions{Options: search.Options{
		ConfirmTimeout: search.DefaultConfirmTimeout, ShrinkTimeout: 2 * time.Minute, Tries: 3,
	}}
	cmd := &cobra.Command{
		Use:   "crashtest [FILE|NAME]",
		Short: "Crash a store at each kind of its file operations (root)",
		Long: `Record the kinds of file operation that a store performs under a scenario's load
and actions, at start-up and in recovery. Then cut the power, or fail or hang
the call, at each kind in turn, restart the nodes and check the store's
guarantees. Report the coverage, and write each failure as a short scenario that
reproduces it. The scenario's faults and expectations are ignored, except an
isolation level. Run the command again with the same --out to resume.

Exit code: 3 if a guarantee was violated or a node crashed, 1 if the store did
not recover, 4 if a failure did not reproduce or the crashtest could not
continue, 0 otherwise.`,
		Example: `  sudo brownout crashtest my-store.yaml
  sudo brownout crashtest --target etcd --nodes 1 --for 10m --out etcd-1
  sudo brownout crashtest bug-short-snapshot`,
		Args: usage.WithHint(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			opt.readFlags(cmd)
			if opt.RunOptions.TimeLimit <= 0 && cmd.Flags().Changed("for") {
				return &console.UsageError{Err: fmt.Errorf("--for %v: want more than 0", opt.RunOptions.TimeLimit)}
			}
			return runCrashtest(cmd.Context(), append(args, scenarios.Hunted)[0], opt)
		},
	}
	addSearchFlags(cmd, &opt, execute.FlagHelp{
		"for": "search time; runs are cancelled at most --confirm plus --shrink later " +
			"(default: until each crash point was tried once)",
		"dry-run": "print the scenario of the recording run and exit",
	})
	return cmd
}

// runCrashtest implements "brownout crashtest" for the scenario in file.
func runCrashtest(ctx context.Context, file string, opt searchOptions) error {
	o, err := console.NewOutput(opt.Output)
	if err != nil {
		return err
	}
	s, err := newFaultSearch(ctx, o, "crashtest", file, opt)
	if err != nil {
		return err
	}
	store := s.baseScenario.Target
	s.Like.Settings = crashtest.SettingsFor(store.Kind, store.Config, file == scenarios.Hunted)
	if !s.isValidTimeline(nil) { // the scenario's other settings rule these out
		s.Like.Settings = nil
	}
	t := &crashtest.Tester{Lab: s.Lab, Seed: opt.Seed, HasSetup: len(store.Setup) > 0}
	t.SkipDetailedShrinking = true
	if t.Report, err = search.ReadForResume(s.Dir, s.Campaign, crashtest.Read); err != nil {
		return &console.UsageError{Err: err}
	}
	if !opt.SeedSet {
		t.Seed = cmp.Or(t.Report.Seed, s.baseScenario.Seed)
	}
	if fresh, ok := s.restartIfOutdated(t.Report.Campaign, t.Report.Findings); ok {
		t.Report = crashtest.Report{Findings: fresh}
	}
	s.addKnownFindings(&t.Report.Findings)
	t.Campaign.Seed = &t.Seed
	if !opt.noActions {
		if t.Actions, err = s.operatorActions(); err != nil {
			return &console.UsageError{Err: fmt.Errorf("%s: %w", file, err)}
		}
	}
	if _, err := s.Testbed.Source(t.Recording()); err != nil {
		return &console.UsageError{Err: fmt.Errorf("crashtest cuts the nodes' power, which this scenario rules out: %w",
			err)}
	}
	if !t.UseVariants(s.supportsFault, !opt.noStrictNames) {
		return fmt.Errorf("crashtest needs power.loss with file triggers, which need FUSE; run brownout doctor to "+
			"see what is missing: %w", errors.ErrUnsupported)
	}
	if opt.DryRun {
		return s.printScenario(o, t.Recording())
	}
	return s.execute(ctx, o, func() (searchReport, int, error) {
		s.printStart(o, t.Seed, t.Report.Runs, t.Report.Findings)
		r, err := t.Run(ctx)
		return r, r.Runs, err
	})
}

// operatorActions returns the scenario's operator actions, shifted so that the first starts at 0s. If the scenario has
// none, it returns the maintenance actions that the store supports.
func (s *faultSearch) operatorActions() (all []search.Fault, err error) {
	params, err := scenarios.ActionParams(s.baseScenario, s.source)
	if len(params) == 0 {
		return crashtest.DefaultMaintenanceActions(s.isValidTimeline), err
	}
	for i, a := range s.baseScenario.Timeline.Actions {
		all = append(all, search.Fault{
			At: a.At, For: cmp.Or(a.For, plan.DefaultActionDuration), Kind: a.Kind,
			Params: search.Params(params[i]),
		})
	}
	slices.SortStableFunc(all, func(a, b search.Fault) int { return cmp.Compare(a.At, b.At) })
	for i := range slices.Backward(all) {
		all[i].At -= all[0].At
	}
	return all, nil
}

func mergeCrashtests(o *console.Output, dirs []string, opt mergeOptions) error {
	if err := checkMergeOfSearches(opt.outDir, "crashtest"); err != nil {
		return err
	}
	set, err := gatherShards(o, dirs, opt.outDir, crashtest.Read)
	if err != nil {
		return err
	}
	r, err := crashtest.Merge(set, opt.outDir)
	if err != nil {
		return err
	}
	return concludeSearch(o, r, opt.outDir)
}
