package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"brownout/internal/analysis/diagnose"
	"brownout/internal/dev/blindtest"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/target"
	"brownout/internal/target/kind"
	"brownout/internal/target/program"
	"brownout/scenarios"
)

type blindOptions struct {
	cases, perRun int
	pairs         float64
	seed          uint64
	out           string
	run           int
	record        bool
	again         []string
	targets       []string
}

// blindtestCommand is what make blindtest calls: it is for work on the diagnosis.
func blindtestCommand() *cobra.Command {
	var opt blindOptions
	cmd := &cobra.Command{
		Use: "_blindtest", Short: "Draw faults, run them, and score the diagnosis that knows nothing of them (root)", Hidden: true, Args: usageArgs(cobra.ArbitraryArgs),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && len(opt.again) == 0 {
				return &usageError{fmt.Errorf("%s: only --again takes directories", args[0])}
			}
			opt.again = append(opt.again, args...)
			if !cmd.Flags().Changed("seed") {
				opt.seed = uint64(time.Now().UnixNano()) % 1e9
			}
			if opt.record || len(opt.again) == 0 {
				dirs, err := blindRecord(cmd.Context(), opt)
				if err != nil || opt.record {
					return err
				}
				opt.again = dirs
			}
			return blindtest.Again(stdout, opt.again, diagnoseRun)
		},
	}
	f := cmd.Flags()
	f.IntVar(&opt.cases, "cases", 250, "how many cases to draw")
	f.StringSliceVar(&opt.targets, "target", nil, "stores that take turns, as in etcd,redis (default kvserver)")
	f.IntVar(&opt.perRun, "per-run", 21, "cases in turn on one cluster")
	f.Float64Var(&opt.pairs, "pairs", blindtest.Pairs, "share of cases with two culprits at once")
	f.Uint64Var(&opt.seed, "seed", 0, "of what is drawn (default: another one each time)")
	f.StringVar(&opt.out, "out", "out/blindtest", "directory of the runs")
	f.IntVar(&opt.run, "run", 0, "make only this run of those that are drawn")
	f.BoolVar(&opt.record, "record", false, "make the runs and leave them for later")
	f.StringArrayVar(&opt.again, "again", nil, "diagnose and score this recorded run again; more may follow")
	return cmd
}

// diagnoseRun is what is tested.
func diagnoseRun(fsys fs.FS, blackbox bool) (run.Diagnosis, error) {
	return diagnose.Run(fsys, diagnose.Options{BlackBox: blackbox})
}

// blindRecord runs what is drawn and returns the directories.
func blindRecord(ctx context.Context, opt blindOptions) (dirs []string, err error) {
	var targets []kind.Kind
	for _, name := range opt.targets {
		k, ok := target.Named(name)
		if !ok || name == program.Kind.Name {
			return nil, &usageError{fmt.Errorf("--target %s: want a store that brownout knows by name, such as etcd", name)}
		}
		targets = append(targets, k)
	}
	if err := runner.NeedRoot("blindtest"); err != nil {
		return nil, err
	}
	o, err := newOutput("text")
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(o.out, "seed %d\n", opt.seed)
	var errs []error
	for i, s := range blindtest.Draw(opt.seed, opt.cases, opt.perRun, opt.pairs, targets...) {
		if opt.run != 0 && opt.run != i+1 {
			continue
		}
		dir := filepath.Join(opt.out, fmt.Sprintf("%d-%d", opt.seed, i+1))
		fmt.Fprintf(o.out, "run %d: %d nodes of %s, %.0f operations/s, %v, in %s\n", i+1, s.Scenario.Target.Nodes, cmp.Or(s.Scenario.Target.Kind, target.Default),
			s.Scenario.Workload.Load.Rate, s.Scenario.Target.Config, dir)
		if err := blindRun(ctx, o, s, dir); err != nil {
			errs = append(errs, err)
		} else {
			dirs = append(dirs, dir)
		}
		if ctx.Err() != nil {
			break
		}
	}
	return dirs, errors.Join(errs...)
}

func blindRun(ctx context.Context, o *output, s blindtest.Session, dir string) error {
	p, err := scenarios.Resolve(&s.Scenario, s.Scenario.Seed, version)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	stop, err := beBusy(s.Busy)
	if err != nil {
		return err
	}
	defer stop()
	live := newProgress(o, "")
	done := runner.Run(ctx, runner.Options{
		Plan: p, Dir: dir, ID: runner.NewID(p.Scenario), Event: live.event, Status: live.load,
		Ended: func() { stop(); live.done() },
		Warn:  func(err error) { fmt.Fprintln(o.talk, "brownout:", err) },
	})
	for _, name := range []string{"data", "*disk.img"} {
		found, _ := filepath.Glob(filepath.Join(dir, "nodes", "*", name))
		for _, path := range found {
			_ = os.RemoveAll(path) // large, and not needed to score the run
		}
	}
	return done.Err
}
