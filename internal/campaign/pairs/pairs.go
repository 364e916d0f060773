// Package pairs runs a scenario on two targets at the same time, one pair of runs after another. Package compare
// evaluates the results.
package pairs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/metric"
	"brownout/internal/campaign/compare"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/session"
	"brownout/scenarios"
)

// Options holds the settings of a comparison, as given on the command line.
type Options struct {
	// PATH=VALUE overrides of the scenario: for both targets, for target a only, and for target b only
	Set, A, B []string
	// Gates holds the --gate conditions, each of which limits the change of one metric.
	Gates        []string
	Margin, Risk string // equivalence margin and allowed probability of a wrong conclusion, as percentages
	Pairs        int    // maximum number of pairs of runs; 0 if a time limit determines the number
	// Slice is how long one target is under load before the load switches to the other.
	Slice   time.Duration
	Seed    *uint64 // seed of the first pair of runs; nil to use the scenario's seed
	Version string  // brownout's version

	KeepData, NoStacks bool // as in [runner.Options]
}

// runnerOptions returns the run options of targets a and b for the pair with the given index. Both use the same seed.
func (opt Options) runnerOptions(scenario string, pair int) (arms [2]runner.Options, err error) {
	for i, set := range [][]string{opt.A, opt.B} {
		sc, source, err := scenarios.Load(scenario, slices.Concat(opt.Set, set))
		if err == nil {
			arms[i].Plan, err = scenarios.Resolve(sc, *cmp.Or(opt.Seed, &sc.Seed)+uint64(pair), opt.Version)
		}
		if err != nil {
			return arms, attributeToFlag(err, set, [...]string{"--a", "--b"}[i])
		}
		if sc.Timeline.Steered {
			return arms, plan.ErrSteered
		}
		arms[i].Source = source
		arms[i].KeepData = opt.KeepData
		arms[i].NoStacks = opt.NoStacks
		arms[i].LocateError = scenarios.Locate
	}
	opt.shareSetup(arms[0].Plan, arms[1].Plan)
	return arms, compare.CheckPlans(arms[0].Plan, arms[1].Plan)
}

// shareSetup gives both runs the disk and the CPUs that either needs, so that the testbed slows both alike.
func (opt Options) shareSetup(a, b *plan.Plan) {
	gates, _ := opt.parseGates(a, b) // an invalid gate is reported before the first pair
	measuresDisk := slices.ContainsFunc(gates, func(g metric.Gate) bool { return g.Series.IsOfDisk() })
	needsSlowFS := func(p *plan.Plan) bool {
		return p.HurtsDisks() || p.HasFileTriggers() || expect.UsesSource(p, run.DiskSource, run.DeviceSource)
	}
	if measuresDisk || needsSlowFS(a) || needsSlowFS(b) {
		a.Target.Disk, b.Target.Disk = cmp.Or(a.Target.Disk, plan.DiskSlowFS), cmp.Or(b.Target.Disk, plan.DiskSlowFS)
	}
	a.ComparedFaults, b.ComparedFaults = faultsToShare(b, a), faultsToShare(a, b)
}

// faultsToShare returns the faults of from, unless the user has chosen different disks or providers for the two runs.
func faultsToShare(from, to *plan.Plan) []plan.Fault {
	namesProvider := func(f plan.Fault) bool { return f.Provider != "" }
	comparesProviders := to.HurtsDisks() && slices.ContainsFunc(slices.Concat(from.Faults, to.Faults), namesProvider)
	if from.Target.Disk != to.Target.Disk || comparesProviders {
		return nil
	}
	return from.Faults
}

// attributeToFlag corrects the errors about the overrides in set. The scenario loader attributes them to --set, and
// this function makes them name flag instead.
func attributeToFlag(err error, set []string, flag string) error {
	if errs, ok := errors.AsType[scenarios.Errors](err); ok {
		for _, e := range errs {
			if text, ok := strings.CutPrefix(e.File, "--set "); ok && slices.Contains(set, text) {
				e.File = flag + " " + text
			}
		}
	}
	return err
}

// NewExperiment validates the options and returns a new comparison of the scenario.
func (opt Options) NewExperiment(scenario string) (*compare.Experiment, error) {
	margin, err := quantity.ParsePercent(opt.Margin)
	if err != nil || margin <= 0 {
		return nil, fmt.Errorf("--within %q: want a percentage above 0, such as 10%%", opt.Margin)
	}
	risk, err := quantity.ParsePercent(opt.Risk)
	if err != nil || risk <= 0 || risk >= 50 {
		return nil, fmt.Errorf("--risk %q: want a percentage between 0 and 50%%, such as 0.2%%", opt.Risk)
	}
	if opt.Pairs < 0 {
		return nil, errors.New("--pairs must be above 0")
	}
	if opt.Slice < 200*time.Millisecond || opt.Slice > 10*time.Second {
		return nil, fmt.Errorf("--slice %v: want 200ms to 10s", opt.Slice)
	}
	arms, err := opt.runnerOptions(scenario, 0)
	if err != nil {
		return nil, err
	}
	gates, err := opt.parseGates(arms[0].Plan, arms[1].Plan)
	if err != nil {
		return nil, err
	}
	e := compare.New(arms[0].Plan, gates, risk/100, margin)
	e.A, e.B = opt.A, opt.B
	if opt.Pairs > 0 {
		e.SetMaxPairs(opt.Pairs)
	}
	return e, nil
}

// downtimeSlice is the time slice of a comparison of downtime. A target has no load for up to two slices, in which the
// start or the end of an outage goes unnoticed.
const downtimeSlice = 20 * time.Millisecond

// sliceFor returns the length of the time slices in which two plans take turns.
func (opt Options) sliceFor(a, b *plan.Plan) time.Duration {
	gates, _ := opt.parseGates(a, b) // [Options.NewExperiment] has reported an error
	if slices.ContainsFunc(gates, func(g metric.Gate) bool { return g.Name == metric.Downtime }) {
		return downtimeSlice
	}
	return opt.Slice
}

// parseGates parses the --gate conditions. It returns an error unless both plans can measure each of them.
func (opt Options) parseGates(a, b *plan.Plan) (gates []metric.Gate, err error) {
	for _, text := range opt.Gates {
		g, err := metric.ParseGate(text, metric.OpNames(a.Load)...)
		if err != nil {
			return nil, fmt.Errorf("--gate: %w", err)
		}
		gates = append(gates, g)
	}
	for _, g := range gates {
		if err := g.CheckUsable(metric.ForGate, a); err != nil {
			return nil, fmt.Errorf("--gate %q: %w", g, err)
		}
		if err := g.CheckUsable(metric.ForGate, b); err != nil {
			return nil, fmt.Errorf("--gate %q: in b, %w", g, err)
		}
	}
	return gates, nil
}

// Preview returns a description of a comparison that has not run yet.
func (opt Options) Preview(e *compare.Experiment, scenario string) (compare.Preview, error) {
	arms, err := opt.runnerOptions(scenario, 0)
	if err != nil {
		return compare.Preview{}, err
	}
	return e.Preview(arms[0].Plan, arms[1].Plan), nil
}

// Warnings returns a warning for each unused field, and for each gate or default metric for which the runs will have
// too little data.
func (opt Options) Warnings(e *compare.Experiment, scenario string) []string {
	arms, err := opt.runnerOptions(scenario, 0)
	if err != nil {
		return nil // [Options.NewExperiment] has reported this error
	}
	var plans []*plan.Plan
	for _, arm := range arms {
		for _, second := range []bool{false, true} { // the order of the two loads alternates from pair to pair
			p := *arm.Plan
			p.Load.Turns = &plan.Turns{Slice: opt.sliceFor(arms[0].Plan, arms[1].Plan), Second: second}
			plans = append(plans, &p)
		}
	}
	return slices.Concat(arms[0].Plan.Warnings, arms[1].Plan.Warnings, e.Warnings(opt.Gates, plans...))
}

// Run executes the next pair of runs. The target whose load starts first alternates from pair to pair.
func (opt Options) Run(ctx context.Context, progress io.Writer, e *compare.Experiment, scenario,
	dir string,
) (compare.Pair, error) {
	arms, err := opt.runnerOptions(scenario, len(e.Pairs))
	if err != nil {
		return compare.Pair{}, err
	}
	first := len(e.Pairs) % 2
	out := compare.Pair{First: [...]string{"a", "b"}[first]}
	pairSession := session.NewPair(arms[first].Plan, arms[1-first].Plan, opt.sliceFor(arms[0].Plan, arms[1].Plan))
	var outcomes [2]text.Outcome
	var runs sync.WaitGroup
	for i, arm := range arms {
		name := fmt.Sprintf("%d-%c", len(e.Pairs)+1, 'a'+i)
		arm.Dir = filepath.Join(dir, name)
		arm.ID = runner.NewID(arm.Plan.Scenario)
		arm.Pair = pairSession
		arm.StopOnViolation = true
		arm.Warn = func(err error) { fmt.Fprintf(progress, "brownout: %s: %v\n", name, err) }
		runs.Go(func() { outcomes[i] = runner.Run(ctx, arm) })
	}
	runs.Wait()
	if cause := context.Cause(ctx); cause != nil {
		return out, cause
	}
	if err := cmp.Or(outcomes[0].Err, outcomes[1].Err); err != nil {
		return out, err
	}
	for i, arm := range []*compare.TargetRun{&out.A, &out.B} {
		arm.Dir = filepath.Base(outcomes[i].Dir)
		arm.Verdict = outcomes[i].Result.Verdict
		arm.Reason = outcomes[i].Result.Reason
		arm.StoreVerdict, arm.StoreFailure = outcomes[i].Result.StoreVerdict()
		arm.Why = strings.TrimSpace(outcomes[i].Result.Why)
		arm.Notes = text.VerdictNotes(outcomes[i].Result)
		if err := e.Measure(outcomes[i].Dir, arm); err != nil {
			return out, fmt.Errorf("%s: %w", outcomes[i].Dir, err)
		}
	}
	return out, nil
}
