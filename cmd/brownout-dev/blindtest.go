package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"brownout/internal/analysis/diagnose"
	"brownout/internal/dev/blindtest"
	"brownout/internal/report/tui"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/target"
	"brownout/internal/target/program"
	"brownout/scenarios"
)

type blindtestOptions struct {
	blindtest.Options
	outDir      string
	runNumbers  []int
	recordOnly  bool
	rescoreDirs []string
}

// newBlindtestCommand returns the command that scores brownout's diagnosis on runs with random causes of slowness,
// which the diagnosis is not told.
func newBlindtestCommand() *cobra.Command {
	var opt blindtestOptions
	cmd := &cobra.Command{
		Use: "blindtest", Short: "Score the diagnosis on random faults and other causes (root)",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && len(opt.rescoreDirs) == 0 {
				return fmt.Errorf("%s: only --again takes directories", args[0])
			}
			opt.rescoreDirs = append(opt.rescoreDirs, args...)
			if !cmd.Flags().Changed("seed") {
				opt.Seed = uint64(time.Now().UnixNano()) % 1e9
			}
			if opt.recordOnly || len(opt.rescoreDirs) == 0 {
				dirs, err := recordBlindRuns(cmd.Context(), opt)
				if len(dirs) == 0 || opt.recordOnly {
					return err
				}
				return errors.Join(err, blindtest.DiagnoseAndScore(stdout, dirs, diagnoseRun))
			}
			return blindtest.DiagnoseAndScore(stdout, opt.rescoreDirs, diagnoseRun)
		},
	}
	f := cmd.Flags()
	f.IntVar(&opt.Faults, "cases", 72, "number of cases with injected faults")
	f.IntVar(&opt.Causes, "causes", 20, "number of cases with other causes")
	f.StringSliceVar(&opt.Targets, "target", blindtest.DefaultTargets,
		"targets to alternate between; postgresql is an exec target")
	f.IntVar(&opt.MaxFaultsPerRun, "per-run", 1, "number of injected cases per cluster")
	f.Float64Var(&opt.PairShare, "pairs", 0.1, "share of cases with two culprits at once")
	f.Uint64Var(&opt.Seed, "seed", 0, "random seed (default: random)")
	f.StringVar(&opt.outDir, "out", "out/blindtest", "directory of the runs")
	f.IntSliceVar(&opt.runNumbers, "run", nil, "numbers of the only runs to execute")
	f.BoolVar(&opt.recordOnly, "record", false, "record the runs without scoring them")
	f.StringArrayVar(&opt.rescoreDirs, "again", nil, "recorded run to diagnose and score again; more may follow")
	return cmd
}

// diagnoseRun returns brownout's diagnosis of the run in fsys. This is the function whose accuracy the command scores.
func diagnoseRun(fsys fs.FS, blackbox bool) (run.Diagnosis, error) {
	return diagnose.Run(fsys, diagnose.Options{BlackBox: blackbox})
}

// recordBlindRuns generates scenarios with random causes of slowness, runs them, and returns the run directories.
func recordBlindRuns(ctx context.Context, opt blindtestOptions) (dirs []string, err error) {
	for _, name := range opt.Targets {
		if _, ok := target.Lookup(name); !slices.Contains(blindtest.DefaultTargets, name) &&
			(!ok || name == program.Kind.Name) {
			return nil, fmt.Errorf("--target %s: want postgresql or a built-in target, such as etcd", name)
		}
	}
	if err := runner.RequireClusterPrivileges(); err != nil {
		return nil, err
	}
	fmt.Fprintf(stdout, "seed %d\n", opt.Seed)
	var errs []error
	for i, s := range blindtest.Generate(opt.Options) {
		if opt.runNumbers != nil && !slices.Contains(opt.runNumbers, i+1) {
			continue
		}
		dir := filepath.Join(opt.outDir, fmt.Sprintf("%d-%d", opt.Seed, i+1))
		fmt.Fprintf(stdout, "run %d: %s, in %s\n", i+1, s.Target, dir)
		if err := recordBlindRun(ctx, s, dir); err != nil {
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

// recordBlindRun runs one generated scenario in dir. If the scenario's cause of slowness is not an injected fault, it
// also writes that cause into dir.
func recordBlindRun(ctx context.Context, s blindtest.GeneratedRun, dir string) error {
	scenario, err := scenarios.Parse(s.Source, filepath.Join(blindtest.ExampleDir, "blindtest.yaml"))
	if err != nil {
		return err
	}
	p, err := scenarios.Resolve(scenario, scenario.Seed, version)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	stop, err := startCPUBurner(s.Busy)
	if err != nil {
		return err
	}
	defer stop()
	done := runner.Run(ctx, runner.Options{
		Plan: p, Source: s.Source, Dir: dir, ID: runner.NewID(p.Scenario), OnExecutionEnded: stop,
		Event: func(e run.Event) {
			if line := tui.EventLine(e); line != "" {
				fmt.Fprintln(stderr, line)
			}
		},
		Warn: func(err error) { fmt.Fprintln(stderr, "brownout:", err) },
	})
	for _, name := range []string{"data", "*disk.img"} {
		found, _ := filepath.Glob(filepath.Join(dir, "nodes", "*", name))
		for _, path := range found {
			_ = os.RemoveAll(path) // the nodes' data is large, and is not needed to score the run
		}
	}
	if done.Err != nil || s.Cause == nil {
		return done.Err
	}
	cause, err := json.Marshal(s.Cause)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, blindtest.CauseFile), cause, 0o644)
}
