package campaigns

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/analysis/judge"
	"brownout/internal/campaign/hunt"
	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/sys/nospace"
	"brownout/internal/target"
	"brownout/scenarios"
)

func NewHuntCommand() *cobra.Command {
	opt := searchOptions{Options: search.Options{
		ConfirmTimeout: 10 * time.Minute, ShrinkTimeout: 10 * time.Minute, Tries: 10,
	}}
	cmd := &cobra.Command{
		Use:   "hunt [FILE|NAME]",
		Short: "Search for violations with random faults, then shrink (root)",
		Long: `Inject random plans of overlapping faults and operator actions, with recovery
time between plans, until the store violates a guarantee. Then reproduce the
failure, measure its rate, and shrink the plan to a minimal scenario file. The
scenario supplies the target and the workload; it needs no timeline, and its
expectations are ignored, except an isolation level. An anomaly that the
store's guarantees permit is no finding, and a failure that needs a power loss
with names: synced is only a note. Run the command again with the same --out to
continue a hunt.

If the store has a leader, most plans of the first two minutes take it down
several times in a row, each time for longer than a failover takes. Later
plans also replace it during a burst of writes, after failed transfers, while
its followers' replies are late, or while one of its functions is held.

With an HTTP load, the hunt first learns the calls between the services from a
fault-free run, and tries errors, delays and lost replies on each call.

With three or more replicas, the hunt also injects partial partitions (link
graphs), and reports each in which a connected majority stalls. A stall does
not change the exit code. --fault graphs injects nothing else.

--fault code takes functions from the stacks of a fault-free run, and holds
each on the leader and on a follower. It reports a stall where requests keep
failing for longer than a failover may take. It needs a program in Go, C, C++
or Rust.

Exit code: 3 if a guarantee was violated or the store hung after a plan that it
must survive, 1 if a node did not recover after another plan, 4 if a
failure did not reproduce, no outage of the leader led to a failover or the
hunt could not continue, 0 otherwise.`,
		Example: `  sudo brownout hunt --for 30m
  sudo brownout hunt --for 5m \
    --set target.config.bug=dirty-read --set target.config.allow_bugs=true
  sudo brownout hunt --target etcd --fault code --for 20m
  sudo brownout hunt my-store.yaml --for 8h --collect`,
		Args: usage.WithHint(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			opt.readFlags(cmd)
			return runHunt(cmd.Context(), append(args, scenarios.Hunted)[0], opt)
		},
	}
	opt.RunOptions.TimeLimit = 30 * time.Minute
	addSearchFlags(cmd, &opt, execute.FlagHelp{
		"for":     "search time, without the time for --confirm and --shrink",
		"seed":    "random seed (default: random, or that of the hunt in --out)",
		"dry-run": "print the scenario of the first random plans and exit",
	})
	f := cmd.Flags()
	f.BoolVar(&opt.noTriggers, "no-triggers", false, "inject faults at fixed times only, and on all files and calls")
	f.StringSliceVar(&opt.faults, "fault", nil,
		"faults or families to inject, such as http,net.delay,graphs,code (default: those that suit the scenario)")
	return cmd
}

// runHunt implements "brownout hunt", which injects random faults into the store of the scenario in file until the
// store violates a guarantee.
func runHunt(ctx context.Context, file string, opt searchOptions) error {
	o, err := console.NewOutput(opt.Output)
	if err != nil {
		return err
	}
	if opt.RunOptions.TimeLimit <= 0 {
		return &console.UsageError{Err: fmt.Errorf("--for %v: want more than 0", opt.RunOptions.TimeLimit)}
	}
	if err := validateFaultFilter(opt.faults); err != nil {
		return &console.UsageError{Err: err}
	}
	s, err := newFaultSearch(ctx, o, "hunt", file, opt)
	if err != nil {
		return err
	}
	h := &hunt.Hunter{Lab: s.Lab}
	h.UncheckedNote = cmp.Or(h.UncheckedNote, s.describeSkippedFaults())
	if h.Report, err = search.ReadForResume(s.Dir, s.Campaign, hunt.Read); err != nil {
		return &console.UsageError{Err: err}
	}
	if !opt.SeedSet {
		h.Campaign.Seed = h.Report.Campaign.Seed
		opt.Seed = h.Report.Seed
		if h.Report.Runs == 0 && !h.Report.HasRunsOrFailures() {
			opt.Seed = uint64(time.Now().UnixNano()) % 1e6
		}
	}
	if fresh, ok := s.restartIfOutdated(h.Report.Campaign, h.Report.Findings); ok {
		h.Report = hunt.Report{Findings: fresh}
	}
	s.addKnownFindings(&h.Report.Findings)
	if file == scenarios.Hunted {
		h.Variation = s.variation(opt)
	}
	h.Generator = s.newFaultGenerator(opt.Seed)
	if !opt.noActions {
		h.Generator.UseActions(s.isValidTimeline)
	}
	// Triggers start a fault at a file operation. They need the FUSE file system slowfs, which the host has if it
	// supports the fault power.loss.
	if !opt.noTriggers && s.hostSupports("power.loss") {
		h.Generator.UseTriggers()
	}
	h.Generator.NoStrictNames = opt.noStrictNames
	if s.shouldLearnCalls() {
		h.UseCalls(s.plan.Load, s.maySelectFault)
	}
	h.UseFailovers()
	h.UseGraphs(s.selectGraphs(), target.FailoverTime(s.plan.Target))
	if filterSelects(opt.faults, plan.CodeDelay) {
		h.UseCode(s.codeOptions(file, opt.Overrides))
	}
	if !h.HasFaults() && len(opt.faults) > 0 {
		return &console.UsageError{Err: fmt.Errorf("--fault %s: %s", strings.Join(opt.faults, ","),
			s.whyFilterSelectsNothing())}
	}
	if !h.HasFaults() {
		return fmt.Errorf("this host supports no fault for this target; run brownout doctor to see what "+
			"is missing: %w", errors.ErrUnsupported)
	}
	if opt.DryRun {
		for _, note := range []string{h.DescribeGraphs(), h.DescribeCode()} {
			if note != "" {
				fmt.Fprintln(o.WrappedErrOut(), note)
			}
		}
		return s.printScenario(o, h.FirstCase())
	}
	return s.execute(ctx, o, func() (searchReport, int, error) {
		s.printStart(o, opt.Seed, h.Report.Runs, h.Report.Findings)
		r, err := h.Run(ctx)
		return r, r.Runs, err
	})
}

// writeHoldsAsJUnit writes the JUnit file of a hunt that holds functions. Other searches have none.
func writeHoldsAsJUnit(r searchReport, dir string) error {
	report, isHunt := r.(hunt.Report)
	if !isHunt || report.Code == nil {
		return nil
	}

	var xml bytes.Buffer
	if err := report.WriteJUnit(&xml); err != nil {
		return err
	}
	return run.WriteFile(filepath.Join(dir, run.JUnitFile), xml.Bytes())
}

// variation returns what may differ between the clusters of a hunt without a scenario file: all that no flag has set.
func (s *faultSearch) variation(opt searchOptions) hunt.Variation {
	sets := func(prefixes ...string) bool {
		return slices.ContainsFunc(opt.Overrides, func(override string) bool {
			return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(override, prefix) })
		})
	}

	v := hunt.Variation{
		TargetKind: s.baseScenario.Target.Kind,
		Features:   !sets("workload"),
		Size:       !opt.NodesSet && !sets("target.nodes=", "target=") && s.Like.Nodes.Groups() == nil,
	}
	if s.Like.Load.Keyed && !sets("workload.kind=", "workload.mix", "workload=") {
		def, _ := target.Lookup(v.TargetKind)
		v.Workloads = def.Kind.Workloads
	}
	return v
}

// A searchTestbed executes the runs of "brownout hunt" or "brownout crashtest", based on a scenario file and the user's
// overrides.
type searchTestbed struct {
	o            *console.Output
	scenarioFile string
	overrides    []string
	series       *runner.Series
	noStacks     bool
}

// Source returns the text of the scenario for c, with the additional overrides in more.
func (t searchTestbed) Source(c search.Case, more ...string) ([]byte, error) {
	_, source, err := scenarios.LoadForSearch(t.scenarioFile, append(c.Set(t.overrides), more...))
	return source, err
}

// load returns the scenario of a run, and its text.
func (t searchTestbed) load(r search.Round) (*scenarios.Scenario, []byte, error) {
	set := append(r.Set(t.overrides), fmt.Sprint("seed=", r.Seed))
	if r.File != "" {
		return scenarios.LoadCopy(r.File, t.scenarioFile, set)
	}
	return scenarios.LoadForSearch(t.scenarioFile, set)
}

// Run executes one run of the search and returns its result.
func (t searchTestbed) Run(ctx context.Context, r search.Round) (run.Result, error) {
	sc, source, err := t.load(r)
	if err != nil {
		return run.Result{}, err
	}
	p, err := scenarios.ResolveBrief(sc, r.Seed, console.Version)
	if err != nil {
		return run.Result{}, err
	}
	p.Search = r.Limits()
	p.RecordCalls = r.RecordCalls
	opt := runner.Options{
		Plan: p, Source: source, LocateError: scenarios.Locate, Dir: r.Dir,
		ID: runner.NewID(p.Scenario),
	}
	opt.StopOnViolation = !r.RunsToEnd
	opt.MinimalTelemetry = !r.Again && !r.RecordStacks
	opt.NoStacks = t.noStacks && !r.RecordStacks
	opt.InspectProcesses = r.InspectProcesses
	opt.Trials = r.Trials
	opt.RecordFileOps = r.FileOps
	opt.WillDiscard = func(res run.Result) bool { return r.Again || isRunDirDisposable(r, res) }
	full := false
	opt.Warn = func(err error) {
		full = full || nospace.Is(err)
		if !r.Again { // a run that reproduces a failure would print the same warning again
			t.o.PrintError(run.FirstLine(run.ErrorSummary(err)))
		}
	}
	var done text.Outcome
	if r.Again {
		done = runner.Run(ctx, opt)
	} else {
		done = t.series.Run(ctx, opt)
	}
	_, unjudged := errors.AsType[*runner.NothingToJudgeError](done.Err)
	switch res := done.Result; {
	case res.Verdict == run.Pass, res.Verdict == run.Violation:
	case full, isDiskFull(r.Dir): // a store that exits or hangs on a full host disk has violated no guarantee
		return res, fmt.Errorf("the disk of %s is full; free some space, or choose another directory with --out", r.Dir)
	case unjudged:
		return run.Result{Why: done.Err.Error()}, nil
	case ctx.Err() == nil:
		return res, done.Err
	}
	return done.Result, nil
}

// Judge recomputes the result of the run in dir, without diagnosing slowdowns.
func (searchTestbed) Judge(ctx context.Context, dir string) (run.Result, error) {
	return runner.Judge(ctx, dir, judge.Options{SkipDiagnosis: func(run.Result) bool { return true }})
}

// isRunDirDisposable reports whether the search will remove the directory of a run with this result.
func isRunDirDisposable(r search.Round, res run.Result) bool {
	events, err := run.ReadEvents(run.FS(r.Dir))
	o := r.OutcomeOf(res, events)
	hasStall := slices.ContainsFunc(res.Partitions, func(p run.Partition) bool {
		return p.Outcome == run.MajorityStalled
	})
	mayBeEvidence := hasStall || r.NeedsReport
	return err == nil && !mayBeEvidence && (o.Kept || (res.Interrupted && !o.HasVerdict()))
}
