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
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"brownout/internal/analysis/expect"
	"brownout/internal/campaign/compare"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/scenarios"
)

type compareOptions struct {
	runOptions
	a, b   []string
	gates  []string
	within string
	risk   string
	limit  time.Duration
	pairs  int
	slice  time.Duration
}

func compareCommand() *cobra.Command {
	var opt compareOptions
	cmd := &cobra.Command{
		Use:   "compare --a PATH=VALUE --b PATH=VALUE [SCENARIO] | compare RUN RUN | compare FOLDER",
		Short: "Say whether two targets differ, and how sure that is (root for a scenario)",
		Long: `Compare two targets, a and b, with a scenario, by default ` + scenarios.Steady + `, which hurts nothing. Pairs of runs
are made, one with each target, that share this host and take turns with their loads. There are three answers: the difference with
its interval, that there is none larger than so much, or that more pairs would be needed to tell.
One comparison in 500 gives a false alarm (--risk).

Two finished runs are shown beside each other; they are one pair, which decides nothing.
A folder is that of a comparison, which is shown again.`,
		Example: `  brownout compare --a target.config.codec=json --b target.config.codec=binary
  brownout compare --b target.config.log=bolt --gate 'p50(put) during f1 < +10%' --for 5m quickstart
  brownout compare latest~1 latest`,
		Args: usageArgs(cobra.MaximumNArgs(2)),
		RunE: func(cmd *cobra.Command, args []string) error {
			opt.given(cmd)
			opt.onViolation = "stop"
			o, err := newOutput(opt.output)
			if err != nil {
				return err
			}
			switch len(args) {
			case 0:
				args = []string{scenarios.Steady}
			case 2:
				return compareRuns(cmd.Context(), o, args, opt)
			}
			if _, err := os.Stat(filepath.Join(args[0], compare.File)); err == nil {
				e, err := compare.Read(os.DirFS(args[0]))
				if err != nil {
					return &usageError{fmt.Errorf("%s: %w", args[0], err)}
				}
				return o.comparison(e)
			}
			return compareTargets(cmd.Context(), o, args[0], opt)
		},
	}
	compareFlags(cmd, &opt)
	return cmd
}

func compareFlags(cmd *cobra.Command, opt *compareOptions) {
	f := cmd.Flags()
	f.StringArrayVar(&opt.a, "a", nil, "what is different in a: PATH=VALUE, as for run --set; may be repeated")
	f.StringArrayVar(&opt.b, "b", nil, "what is different in b")
	f.StringArrayVar(&opt.gates, "gate", nil, "limit of a change from a to b, e.g. 'p50(put) during f1 < +10%'; may be repeated")
	f.DurationVar(&opt.limit, "for", 3*time.Minute, "how long to go on at most; it ends sooner if it can tell")
	f.IntVar(&opt.pairs, "pairs", 0, "how many pairs of runs to make at most, instead of --for")
	f.StringVar(&opt.within, "within", "10%", "differences below it do not matter; for questions without a gate")
	f.StringVar(&opt.risk, "risk", "0.2%", "how many comparisons may give a false answer")
	f.DurationVar(&opt.slice, "slice", 500*time.Millisecond, "length of a turn")
	f.StringArrayVar(&opt.set, "set", nil, "override a field for both: PATH=VALUE")
	f.StringVar(&opt.target, "target", "", "kind of target, overrides target.kind")
	f.IntVar(&opt.nodes, "nodes", 0, "number of nodes, overrides target.nodes")
	f.Uint64Var(&opt.seed, "seed", 0, "seed of the first pair's plan; the others have the next ones")
	f.StringVar(&opt.out, "out", "", "folder of the runs; default runs/ID")
	f.StringVarP(&opt.output, "output", "o", "text", "text or json")
}

// comparison prints a comparison and carries its exit code.
func (o *output) comparison(e *compare.Experiment) error {
	err := error(nil)
	if o.json {
		err = o.print(e)
	} else {
		err = compare.Text(o.out, e)
	}
	if err == nil && e.ExitCode != 0 {
		err = &judged{e.Verdict}
	}
	return err
}

// arms returns the plans of a pair, which have one seed.
func (opt compareOptions) arms(scenario string, pair int) (arms [2]loaded, err error) {
	for i, set := range [][]string{opt.a, opt.b} {
		one := opt.runOptions
		one.set = append(append([]string{}, opt.set...), set...)
		if arms[i], err = load(scenario, one, pair); err != nil {
			return arms, setBy(err, set, [...]string{"--a", "--b"}[i])
		}
	}
	if a, b := arms[0].plan, arms[1].plan; a.HurtsDisks() != b.HurtsDisks() { // else one might do without the file system that the other needs
		a.Target.Disk, b.Target.Disk = cmp.Or(a.Target.Disk, plan.DiskSlowFS), cmp.Or(b.Target.Disk, plan.DiskSlowFS)
	}
	if err := compare.Alike(arms[0].plan, arms[1].plan); err != nil {
		return arms, &usageError{err}
	}
	return arms, nil
}

// setBy names the flag by which a field was set, in errors that know only of --set.
func setBy(err error, set []string, flag string) error {
	if errs, ok := errors.AsType[scenarios.Errors](err); ok {
		for _, e := range errs {
			if text, ok := strings.CutPrefix(e.File, "--set "); ok && slices.Contains(set, text) {
				e.File = flag + " " + text
			}
		}
	}
	return err
}

// experiment plans a comparison.
func (opt compareOptions) experiment(scenario string) (*compare.Experiment, error) {
	var gates []expect.Question
	for _, text := range opt.gates {
		q, err := expect.ParseGate(text)
		if err != nil {
			return nil, &usageError{fmt.Errorf("--gate: %w", err)}
		}
		gates = append(gates, q)
	}
	within, err := quantity.ParsePercent(opt.within)
	if err != nil || within <= 0 {
		return nil, &usageError{fmt.Errorf("--within %q: want a share above 0, as in 10%%", opt.within)}
	}
	risk, err := quantity.ParsePercent(opt.risk)
	if err != nil || risk <= 0 || risk >= 50 {
		return nil, &usageError{fmt.Errorf("--risk %q: want a share between 0 and 50%%, as in 0.2%%", opt.risk)}
	}
	if opt.pairs < 0 || opt.limit <= 0 {
		return nil, &usageError{errors.New("--pairs and --for must be above 0")}
	}
	if opt.slice < 200*time.Millisecond || opt.slice > 10*time.Second {
		return nil, &usageError{fmt.Errorf("--slice %v: want 200ms to 10s", opt.slice)}
	}
	arms, err := opt.arms(scenario, 0)
	if err != nil {
		return nil, err
	}
	for _, q := range gates {
		if err := compare.Askable(arms[0].plan, q); err != nil {
			return nil, &usageError{fmt.Errorf("--gate %q: %w", q, err)}
		}
	}
	e := compare.New(arms[0].plan, gates, risk/100, within)
	e.A, e.B = opt.a, opt.b
	if opt.pairs > 0 {
		e.Plan(opt.pairs)
	}
	return e, nil
}

func compareTargets(ctx context.Context, o *output, scenario string, opt compareOptions) error {
	e, folder, err := opt.compare(ctx, o.talk, scenario)
	if e == nil || len(e.Pairs) == 0 {
		return err
	}
	fmt.Fprintln(o.talk)
	said := o.comparison(e)
	if !o.json {
		fmt.Fprintf(o.out, "\nRuns       %s\nAgain      brownout compare %s   (no root)\n", folder, folder)
	}
	return cmp.Or(err, said)
}

// compare makes pairs of runs until they tell, or until the time is over. The experiment is
// in its folder, also if it ended early with an error.
func (opt compareOptions) compare(ctx context.Context, talk io.Writer, scenario string) (e *compare.Experiment, folder string, err error) {
	if e, err = opt.experiment(scenario); err != nil {
		return nil, "", err
	}
	if err := runner.NeedRoot("compare"); err != nil {
		return nil, "", err
	}
	folder = cmp.Or(opt.out, filepath.Join(run.StoreDir, runner.NewID("compare-"+e.Scenario)))
	if _, err := os.Stat(filepath.Join(folder, compare.File)); err == nil {
		return nil, "", &usageError{fmt.Errorf("--out %s: it holds another comparison", folder)}
	}
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return nil, "", &usageError{err}
	}
	defer func() {
		if len(e.Pairs) > 0 {
			e.End()
			err = errors.Join(err, e.Write(folder))
		}
	}()
	began := time.Now()
	for done := false; !done; {
		arms, err := opt.arms(scenario, len(e.Pairs))
		if err != nil {
			return e, folder, err
		}
		p, err := opt.pair(ctx, talk, e, arms, folder)
		if err != nil {
			return e, folder, err
		}
		e.Pairs = append(e.Pairs, p)
		took := time.Since(began)
		if e.Looks == nil {
			e.Plan(max(2, int(opt.limit/took))) // those to come take as long
		}
		fmt.Fprintf(talk, "%7.1fs  pair %d of %d at most  %s\n", took.Seconds(), len(e.Pairs), e.Looks[len(e.Looks)-1].Pairs, e.Latest())
		if err := e.Write(folder); err != nil {
			return e, folder, err
		}
		violated := p.A.Verdict == run.Violation || p.B.Verdict == run.Violation
		nothing := len(e.Pairs) == 1 && e.Latest() == "" // the next would end alike
		done = e.Look() || violated || nothing || opt.pairs == 0 && took > opt.limit
	}
	return e, folder, nil
}

// pair makes one run with each target. They change places with every pair.
func (opt compareOptions) pair(ctx context.Context, talk io.Writer, e *compare.Experiment, arms [2]loaded, folder string) (compare.Pair, error) {
	first := len(e.Pairs) % 2
	out := compare.Pair{First: [...]string{"a", "b"}[first]}
	together := scenarios.NewPair(arms[first].plan, arms[1-first].plan, opt.slice)
	var ran [2]text.Outcome
	var runs sync.WaitGroup
	for i, l := range arms {
		dir := filepath.Join(folder, fmt.Sprintf("%d-%c", len(e.Pairs)+1, 'a'+i))
		id := runner.NewID(l.plan.Scenario)
		runs.Go(func() {
			ran[i] = runner.Run(ctx, runner.Options{
				Plan: l.plan, Source: l.source, Dir: dir, ID: id, Pair: together, Watch: l.watch,
				Warn: func(err error) { fmt.Fprintf(talk, "brownout: %s: %v\n", filepath.Base(dir), err) },
			})
		})
	}
	runs.Wait()
	if cause := context.Cause(ctx); cause != nil {
		return out, cause
	}
	if err := cmp.Or(ran[0].Err, ran[1].Err); err != nil {
		return out, err
	}
	for i, arm := range []*compare.Arm{&out.A, &out.B} {
		arm.Dir, arm.Verdict, arm.Why = filepath.Base(ran[i].Dir), ran[i].Result.Verdict, strings.TrimSpace(ran[i].Result.Why)
		if err := e.Measure(ran[i].Dir, arm); err != nil {
			return out, fmt.Errorf("%s: %w", ran[i].Dir, err)
		}
	}
	return out, nil
}
