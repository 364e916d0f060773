package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"brownout/internal/livecluster"
	"brownout/internal/run"
	"brownout/internal/run/owner"
	"brownout/internal/runner"
	"brownout/scenarios"
)

// runTry implements "brownout try". It starts the cluster of the scenario in file, prints each step and stops the
// cluster.
func runTry(ctx context.Context, o *output, file string, opt upOptions) (err error) {
	opt.sendsLoad = true
	p, source, err := loadClusterPlan(file, opt)
	if err != nil {
		return &usageError{err}
	}
	if err := runner.RequireClusterPrivileges(); err != nil {
		return err
	}
	id := runner.NewID("try")
	dir := opt.outDir
	if dir == "" && opt.keep {
		dir = filepath.Join(run.StoreDir, id)
		defer fmt.Fprintln(o.errOut, "logs and data in", dir)
	}
	if dir == "" { // use a directory below ./runs, so that "brownout clean" finds the cleanup journal after kill -9
		dir = filepath.Join(run.StoreDir, id)
		if _, err := os.Stat(run.StoreDir); err != nil {
			defer os.Remove(run.StoreDir) // succeeds only if no run has used the directory in the meantime
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	onlyKeepingNodesUp.Store(true)
	so := livecluster.StartOptions{
		Plan: p, Dir: dir, Short: runner.ShortID(id), Exe: selfExe, Progress: o.wrappedErrOut(),
	}
	showsStepsLive := !o.json && isTerminal(os.Stderr)
	tried, err := livecluster.TryScenario(ctx, so, func(s livecluster.Step) {
		if showsStepsLive {
			printStep(o.errOut, s, o.errOutWidth)
		}
	})
	if err := owner.ChownOutputDir(dir); err != nil {
		fmt.Fprintln(o.wrappedErrOut(), "brownout: warning:", err)
	}
	if o.json {
		if err := o.printJSON(tried); err != nil {
			return err
		}
	}
	steps := tried.Steps // the steps that are still to be printed
	if o.json || (showsStepsLive && isTerminal(os.Stdout)) {
		steps = nil
	}
	if ctx.Err() != nil || (err != nil && (len(tried.Steps) == 0 || errors.Is(err, errors.ErrUnsupported))) {
		for _, s := range steps { // there is no result, but the steps show how far the command got
			printStep(o.out, s, o.term.Width)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return scenarios.Locate(err, p, source)
	}
	if showsStepsLive {
		fmt.Fprintln(o.errOut)
	}
	if o.json {
		printTryResult(o.errOut, tried, steps, o.errOutWidth)
	} else {
		printTryResult(o.out, tried, steps, o.term.Width)
	}
	if err != nil {
		return &silentError{run.Inconclusive.ExitCode()}
	}
	return nil
}
