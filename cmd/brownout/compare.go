package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"brownout/internal/campaign/compare"
	"brownout/internal/campaign/pairs"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/scenarios"
)

type compareOptions struct {
	pairs.Options
	output, out, target string
	nodes               int
	seed                uint64
	limit               time.Duration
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
			opt.Version = version
			if cmd.Flags().Changed("seed") {
				opt.Seed = &opt.seed
			}
			if opt.target != "" {
				opt.Set = append(opt.Set, "target.kind="+opt.target)
			}
			if cmd.Flags().Changed("nodes") {
				opt.Set = append(opt.Set, fmt.Sprint("target.nodes=", opt.nodes))
			}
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
	f := cmd.Flags()
	f.StringArrayVar(&opt.A, "a", nil, "what is different in a: PATH=VALUE, as for run --set; may be repeated")
	f.StringArrayVar(&opt.B, "b", nil, "what is different in b")
	f.StringArrayVar(&opt.Gates, "gate", nil, "limit of a change from a to b, e.g. 'p50(put) during f1 < +10%'; may be repeated")
	f.DurationVar(&opt.limit, "for", 3*time.Minute, "how long to go on at most; it ends sooner if it can tell")
	f.IntVar(&opt.Pairs, "pairs", 0, "how many pairs of runs to make at most, instead of --for")
	f.StringVar(&opt.Within, "within", "10%", "differences below it do not matter; for questions without a gate")
	f.StringVar(&opt.Risk, "risk", "0.2%", "how many comparisons may give a false answer")
	f.DurationVar(&opt.Slice, "slice", 500*time.Millisecond, "length of a turn")
	f.StringArrayVar(&opt.Set, "set", nil, "override a field for both: PATH=VALUE")
	f.StringVar(&opt.target, "target", "", "kind of target, overrides target.kind")
	f.IntVar(&opt.nodes, "nodes", 0, "number of nodes, overrides target.nodes")
	f.Uint64Var(&opt.seed, "seed", 0, "seed of the first pair's plan; the others have the next ones")
	f.StringVar(&opt.out, "out", "", "folder of the runs; default runs/ID")
	f.StringVarP(&opt.output, "output", "o", "text", "text or json")
	return cmd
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
	if opt.limit <= 0 {
		return nil, "", &usageError{errors.New("--for must be above 0")}
	}
	if e, err = opt.Experiment(scenario); err != nil {
		return nil, "", &usageError{err}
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
		p, err := opt.Run(ctx, talk, e, scenario, folder)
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
		done = e.Look() || violated || nothing || opt.Pairs == 0 && took > opt.limit
	}
	return e, folder, nil
}
