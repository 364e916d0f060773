package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/livecluster"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/session"
	"brownout/internal/undo/outputdir"
	"brownout/scenarios"
)

// runTry implements "brownout try". It starts the cluster of the scenario in file, prints each step and stops the
// cluster.
func runTry(ctx context.Context, o *console.Output, file string, opt UpOptions) (err error) {
	opt.SendsLoad = true
	p, source, err := LoadClusterPlan(file, opt)
	if err == nil {
		err = checkAsRun(file, opt, p)
	}
	if err != nil {
		return &console.UsageError{Err: err}
	}
	if err := runner.RequireClusterPrivileges(); err != nil {
		return err
	}
	id := runner.NewID("try")
	dir := opt.OutDir
	if dir == "" && opt.Keep {
		dir = filepath.Join(run.StoreDir, id)
		defer fmt.Fprintln(o.ErrOut, "logs and data in", dir)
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
	console.OnlyKeepingNodesUp.Store(true)
	so := livecluster.StartOptions{
		Plan: p, Dir: dir, Short: runner.ShortID(id), Exe: selfExe, Progress: o.WrappedErrOut(),
	}
	showsStepsLive := !o.JSON && console.IsTerminal(os.Stderr)
	rehearsal := session.NewRehearsal(session.Options{Plan: p, Dir: dir, Short: so.Short, Exe: selfExe})
	tried, err := livecluster.TryScenario(ctx, so, rehearsal, func(s livecluster.Step) {
		if showsStepsLive {
			printStep(o.ErrOut, s, o.ErrOutWidth)
		}
	})
	if err := outputdir.ChownOutputDir(dir); err != nil {
		fmt.Fprintln(o.WrappedErrOut(), "brownout: warning:", err)
	}
	if o.JSON {
		if err := o.PrintJSON(tried); err != nil {
			return err
		}
	}
	steps := tried.Steps // the steps that are still to be printed
	if o.JSON || (showsStepsLive && console.IsTerminal(os.Stdout)) {
		steps = nil
	}
	if ctx.Err() != nil || (err != nil && (len(tried.Steps) == 0 || errors.Is(err, errors.ErrUnsupported))) {
		for _, s := range steps { // there is no result, but the steps show how far the command got
			printStep(o.Out, s, o.Term.Width)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return scenarios.Locate(err, p, source)
	}
	if showsStepsLive {
		fmt.Fprintln(o.ErrOut)
	}
	if o.JSON {
		printTryResult(o.ErrOut, tried, steps, o.ErrOutWidth)
	} else {
		printTryResult(o.Out, tried, steps, o.Term.Width)
	}
	if err != nil {
		return &console.SilentError{Code: run.Inconclusive.ExitCode()}
	}
	if !o.JSON {
		printNextSteps(o.Out, file, opt.AllOverrides(), p, tried)
	}
	return nil
}

// checkAsRun returns the errors for which a run would refuse the file. A file may still lack its client, because an
// author first gets the nodes to start.
func checkAsRun(file string, opt UpOptions, p *plan.Plan) error {
	if program := p.Target.ReplicaProgram(); program != nil && len(program.Client) == 0 {
		return nil
	}
	if _, _, err := scenarios.LoadForSearch(file, opt.OverridesWithSeed()); !errors.Is(err, plan.ErrSteered) {
		return err
	}
	return nil
}
