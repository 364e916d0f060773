package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"brownout/internal/campaign/hunt"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/target"
	"brownout/scenarios"
)

type huntOptions struct {
	hunt.Options
	output  string
	seed    uint64
	set     []string
	target  string
	nodes   int
	dryRun  bool
	recover time.Duration

	noStrictNames, noActions bool
}

func huntCommand() *cobra.Command {
	var opt huntOptions
	cmd := &cobra.Command{
		Use:   "hunt [FILE|NAME]",
		Short: "Search for violations with random faults, then shrink (root)",
		Long: `Inject random plans of overlapping faults and operator actions, with recovery time between
plans, until the store violates a guarantee. Then reproduce the failure, measure its rate, and
shrink the plan to a minimal scenario file. The scenario supplies the target and the workload;
its timeline and expectations are ignored. A finding that involves a power loss with names: synced
is repeated with the default model, to show whether it is only a POSIX compliance gap.

Exit code: 3 if a guarantee was violated, 1 if a node did not recover from faults on a minority,
4 if the hunt could not continue, 0 otherwise.`,
		Example: `  sudo brownout hunt --for 30m
  sudo brownout hunt --for 5m --set target.config.bug=dirty-read --set target.config.allow_bugs=true
  sudo brownout hunt my-store.yaml --for 8h --collect`,
		Args: usageArgs(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("seed") {
				opt.seed = uint64(time.Now().UnixNano()) % 1e6
			}
			return runHunt(cmd.Context(), append(args, scenarios.Hunted)[0], opt)
		},
	}
	f := cmd.Flags()
	f.StringVarP(&opt.output, "output", "o", "text", "output format: text or json")
	f.DurationVar(&opt.For, "for", 30*time.Minute, "time limit of the search, not counting reproducing and shrinking")
	f.Uint64Var(&opt.seed, "seed", 0, "random seed (default: random)")
	f.StringArrayVar(&opt.set, "set", nil, "override a scenario field: PATH=VALUE")
	f.StringVar(&opt.target, "target", "", "target kind; overrides target.kind")
	f.IntVar(&opt.nodes, "nodes", 0, "number of nodes; overrides target.nodes")
	f.StringVar(&opt.Dir, "out", "", "output directory (default hunts/TIME)")
	f.BoolVar(&opt.Collect, "collect", false, "continue after a violation and report each distinct one")
	f.DurationVar(&opt.Shrink, "shrink", 10*time.Minute, "time limit for shrinking a plan; 0 disables shrinking")
	f.BoolVar(&opt.noStrictNames, "no-strict-names", false,
		"inject power losses with the default model only, never with names: synced")
	f.BoolVar(&opt.noActions, "no-actions", false, "inject faults only, without operator actions")
	usual := hunt.MinRecover.String()
	for _, d := range target.Defs {
		if d.RecoverWithin > hunt.MinRecover {
			usual += fmt.Sprintf(", %s %v", d.Kind.Name, d.RecoverWithin)
		}
	}
	f.DurationVar(&opt.recover, "recover", 0, "recovery timeout after each plan (default "+usual+")")
	f.IntVar(&opt.Tries, "tries", 10, "number of runs that measure the failure rate of the minimal plan")
	f.IntVar(&opt.Jobs, "jobs", 3, "number of parallel runs while reproducing and shrinking")
	f.BoolVarP(&opt.dryRun, "dry-run", "n", false, "print the scenario of the first run and exit")
	return cmd
}

func runHunt(ctx context.Context, file string, opt huntOptions) error {
	o, err := newOutput(opt.output)
	if err != nil {
		return err
	}
	h, err := newHunter(ctx, o, file, opt)
	if err != nil {
		return err
	}
	if opt.dryRun {
		source, err := h.Testbed.Source(h.First())
		if err == nil {
			_, err = o.out.Write(source)
		}
		return err
	}
	if err := os.MkdirAll(h.Dir, 0o755); err != nil {
		return &usageError{err}
	}
	fmt.Fprintf(o.talk, "seed %d, %d combinations of fault, node role and cluster state, output in %s\n",
		opt.seed, len(h.Generator.Cells()), h.Dir)
	r, stopped := h.Run(ctx)
	_ = os.Remove(h.Dir) // if nothing is in it
	if r.Runs == 0 && errors.Is(stopped, errors.ErrUnsupported) {
		return stopped
	}
	if stopped != nil {
		fmt.Fprintln(o.talk, "brownout: the hunt ended early:", stopped)
	}
	if !o.json {
		r.WriteText(o.out)
	} else if err := o.print(r); err != nil {
		return err
	}
	if ctx.Err() == nil && r.Verdict() != run.Pass {
		return &silent{r.Verdict().ExitCode()}
	}
	return context.Cause(ctx)
}

// newHunter checks what was asked for, and finds out which faults host and target can have.
func newHunter(ctx context.Context, o *output, file string, opt huntOptions) (*hunt.Hunter, error) {
	if opt.For <= 0 || opt.Tries < 1 {
		return nil, &usageError{fmt.Errorf("--for %v and --tries %d: want more than 0", opt.For, opt.Tries)}
	}
	if opt.Jobs < 1 {
		return nil, &usageError{fmt.Errorf("--jobs %d: want more than 0", opt.Jobs)}
	}
	if opt.recover != 0 && opt.recover < hunt.MinRecover {
		return nil, &usageError{fmt.Errorf("--recover %v: want at least %v", opt.recover, hunt.MinRecover)}
	}
	if opt.target != "" {
		opt.set = append(opt.set, "target.kind="+opt.target)
	}
	if opt.nodes > 0 {
		opt.set = append(opt.set, fmt.Sprint("target.nodes=", opt.nodes))
	}
	base, _, err := scenarios.Load(file, opt.set)
	if err != nil {
		return nil, &usageError{err}
	}
	if base.Target.Compose != nil || base.Workload.Tool != nil {
		return nil, &usageError{fmt.Errorf("%s: hunt supports neither kind: compose nor workload.command; "+
			"use kind: exec with a client, or write the faults into a scenario", file)}
	}
	h := &hunt.Hunter{
		Options: opt.Options, Testbed: huntTestbed{o, file, opt.set}, From: filepath.Dir(file),
		Like: hunt.Case{
			Nodes: base.Target.Nodes, Rate: int(base.Workload.Load.Rate),
			Recover: cmp.Or(opt.recover, hunt.DefaultRecover(base.Target.Kind)),
		},
		Log: func(after time.Duration, line string) {
			fmt.Fprintf(o.talk, "%8v  %s\n", after.Round(time.Second), line)
		},
	}
	if file == scenarios.Hunted {
		h.Vary = base.Target.Kind
	}
	if h.Dir == "" {
		h.Dir = filepath.Join("hunts", time.Now().UTC().Format("2006-01-02T15-04-05"))
	}
	able := func(string) bool { return true }
	if !opt.dryRun {
		if err := runner.NeedRoot("hunt"); err != nil {
			return nil, err
		}
		if able, err = hostFaults(ctx); err != nil {
			return nil, err
		}
	}
	valid := func(entries []hunt.Fault) bool {
		c := h.Like
		c.Before, c.Faults = time.Second, entries
		_, err := h.Testbed.Source(c)
		return err == nil
	}
	h.Generator = hunt.NewGenerator(opt.seed, h.Like.Nodes, func(f hunt.Fault) bool {
		return able(f.Kind) && valid([]hunt.Fault{f})
	})
	if !opt.noActions {
		h.Generator.UseActions(valid)
	}
	h.Generator.NoStrictNames = opt.noStrictNames
	if len(h.Generator.Cells()) == 0 {
		return nil, fmt.Errorf("this host supports no fault for this target; run brownout doctor to see what "+
			"is missing: %w", errors.ErrUnsupported)
	}
	return h, nil
}

// A huntTestbed makes the runs of a hunt, of a scenario with the user's overrides.
type huntTestbed struct {
	o    *output
	file string
	set  []string
}

func (b huntTestbed) Source(c hunt.Case, more ...string) ([]byte, error) {
	_, source, err := scenarios.Load(b.file, append(c.Set(b.set), more...))
	return source, err
}

func (b huntTestbed) Run(ctx context.Context, r hunt.Round) (run.Result, error) {
	sc, source, err := scenarios.Load(b.file, append(r.Set(b.set), fmt.Sprint("seed=", r.Seed)))
	if err != nil {
		return run.Result{}, err
	}
	p, err := scenarios.Resolve(sc, r.Seed, version)
	if err != nil {
		return run.Result{}, err
	}
	opt := runner.Options{Plan: p, Source: source, Locate: scenarios.Locate, Dir: r.Dir, ID: runner.NewID(p.Scenario)}
	opt.Watch, opt.Checkpoints = true, r.Checkpoints
	live := newProgress(b.o, r.Label)
	if r.Label != "" {
		opt.Status, opt.Ended = live.load, live.done
	}
	full := false
	opt.Warn = func(err error) {
		full = full || strings.Contains(err.Error(), syscall.ENOSPC.Error()) // helper processes send their errors as text
		if !r.Again {                                                        // else it was told the first time
			fmt.Fprintln(b.o.talk, "brownout:", hunt.Headline(err.Error()))
		}
	}
	done := runner.Run(ctx, opt)
	_, unjudged := errors.AsType[*runner.UnjudgedError](done.Err)
	switch res := done.Result; {
	case res.Verdict == run.Pass, res.Verdict == run.Violation:
	case full, diskFull(r.Dir): // a store that ends or hangs then has broken no promise
		return res, fmt.Errorf("the disk of %s is full; free some space, or choose another directory with --out", r.Dir)
	case unjudged:
		return run.Result{Why: done.Err.Error()}, nil
	case ctx.Err() == nil:
		return res, done.Err
	}
	return done.Result, nil
}
