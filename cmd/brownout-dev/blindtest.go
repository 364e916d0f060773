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
	"brownout/internal/report/tui"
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

func blindtestCommand() *cobra.Command {
	var opt blindOptions
	cmd := &cobra.Command{
		Use: "blindtest", Short: "Inject random faults and score a diagnosis that cannot see them (root)",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && len(opt.again) == 0 {
				return fmt.Errorf("%s: only --again takes directories", args[0])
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
	f.IntVar(&opt.cases, "cases", 250, "number of cases")
	f.StringSliceVar(&opt.targets, "target", nil, "targets to alternate between, such as etcd,redis (default kvserver)")
	f.IntVar(&opt.perRun, "per-run", 21, "number of cases per cluster")
	f.Float64Var(&opt.pairs, "pairs", blindtest.Pairs, "share of cases with two culprits at once")
	f.Uint64Var(&opt.seed, "seed", 0, "random seed (default: random)")
	f.StringVar(&opt.out, "out", "out/blindtest", "directory of the runs")
	f.IntVar(&opt.run, "run", 0, "number of the only run to execute")
	f.BoolVar(&opt.record, "record", false, "record the runs without scoring them")
	f.StringArrayVar(&opt.again, "again", nil, "recorded run to diagnose and score again; more may follow")
	return cmd
}

// diagnoseRun is the diagnosis under test.
func diagnoseRun(fsys fs.FS, blackbox bool) (run.Diagnosis, error) {
	return diagnose.Run(fsys, diagnose.Options{BlackBox: blackbox})
}

// blindRecord runs the generated cases and returns the run directories.
func blindRecord(ctx context.Context, opt blindOptions) (dirs []string, err error) {
	var targets []kind.Kind
	for _, name := range opt.targets {
		k, ok := target.Named(name)
		if !ok || name == program.Kind.Name {
			return nil, fmt.Errorf("--target %s: want a built-in target, such as etcd", name)
		}
		targets = append(targets, k)
	}
	if err := runner.NeedRoot("blindtest"); err != nil {
		return nil, err
	}
	fmt.Fprintf(stdout, "seed %d\n", opt.seed)
	var errs []error
	for i, s := range blindtest.Draw(opt.seed, opt.cases, opt.perRun, opt.pairs, targets...) {
		if opt.run != 0 && opt.run != i+1 {
			continue
		}
		dir := filepath.Join(opt.out, fmt.Sprintf("%d-%d", opt.seed, i+1))
		fmt.Fprintf(stdout, "run %d: %d nodes of %s, %.0f operations/s, %v, in %s\n",
			i+1, s.Scenario.Target.Nodes, cmp.Or(s.Scenario.Target.Kind, target.Default),
			s.Scenario.Workload.Load.Rate, s.Scenario.Target.Config, dir)
		if err := blindRun(ctx, s, dir); err != nil {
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

func blindRun(ctx context.Context, s blindtest.Session, dir string) error {
	p, err := scenarios.Resolve(&s.Scenario, s.Scenario.Seed, version)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	stop, err := startBusy(s.Busy)
	if err != nil {
		return err
	}
	defer stop()
	done := runner.Run(ctx, runner.Options{
		Plan: p, Dir: dir, ID: runner.NewID(p.Scenario), Ended: stop,
		Event: func(e run.Event) {
			if line := tui.Line(e); line != "" {
				fmt.Fprintln(stderr, line)
			}
		},
		Warn: func(err error) { fmt.Fprintln(stderr, "brownout:", err) },
	})
	for _, name := range []string{"data", "*disk.img"} {
		found, _ := filepath.Glob(filepath.Join(dir, "nodes", "*", name))
		for _, path := range found {
			_ = os.RemoveAll(path) // large, and not needed to score the run
		}
	}
	return done.Err
}
