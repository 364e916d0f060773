// Command brownout injects faults into a replicated store, checks its guarantees and diagnoses slowdowns.
package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"

	"github.com/spf13/cobra"

	"brownout/internal/escape/secret"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/testbed"
)

// version is set by the Makefile.
var version = "dev"

// Exit codes; the table of README.md. Those of verdicts are in run.Verdict.
const (
	exitUsage       = runner.ExitUsage
	exitUnsupported = runner.ExitUnsupported
	exitInterrupted = runner.ExitInterrupted
)

func main() {
	if code, ok := runner.Helper(os.Args); ok { // helper processes are this binary, started again
		os.Exit(code)
	}
	runner.GuardCrashes()
	os.Exit(start(os.Args[1:]))
}

func start(args []string) int {
	ctx, stop := interruptible()
	defer stop()
	cobra.EnableCommandSorting = false // help lists commands in the order of use
	root := rootCommand()
	args = goFlags(root, args)
	root.SetArgs(args)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return flagError(cmd, args, err) })
	cmd, err := root.ExecuteContextC(ctx)
	err = withNextStep(cmd, args, err)
	if err == nil && !errors.Is(stdoutFile.err, syscall.EPIPE) {
		err = stdoutFile.err
	}
	return exitCode(err)
}

// interruptible returns a context that the first SIGINT, SIGTERM or SIGHUP (a
// terminal that closes) cancels: everything heals, writes and ends. The second
// aborts at once; the kernel and the reaper then take down what is left.
func interruptible() (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	ch := make(chan os.Signal, 2)
	signal.Notify(ch, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // by nohup
		signal.Notify(ch, syscall.SIGHUP)
	}
	go func() {
		sig, ok := <-ch
		if !ok {
			return
		}
		doing := "healing faults and saving results"
		switch {
		case keeping.Load():
			doing = "stopping the nodes"
		case checking.Load():
			doing = "exiting without a verdict"
		case following.Load():
			doing = "exiting"
		}
		if v := showing.Load(); v != nil {
			v.close() // the terminal is to be as it was, also if the next signal aborts
		}
		fmt.Fprintf(stderr, "\nbrownout: %v: %s; press Ctrl-C again to abort\n", sig, doing)
		cancel(&interrupted{sig})
		for sig := range ch {
			if sig == syscall.SIGHUP {
				continue // shell and kernel may each send one, and nobody sits there to mean it
			}
			fmt.Fprintln(stderr, "brownout: aborted")
			runner.Abort()
		}
	}()
	return ctx, func() { signal.Stop(ch); close(ch); cancel(nil) }
}

// keeping is set while nothing is left to do but to hold the nodes of a run.
var keeping atomic.Bool

// checking is set by a command that only reads files: there is nothing to heal.
var checking atomic.Bool

// following is set by a command that only watches, until it is told to end.
var following atomic.Bool

// interrupted is the cause of a context that a signal cancelled.
type interrupted struct{ sig os.Signal }

func (i *interrupted) Error() string { return i.sig.String() }

func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "brownout",
		Short:         "Inject faults into a replicated store, check guarantees, diagnose slowdowns",
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       version,
	}
	root.PersistentPreRun = limitDryRun
	addCommands(root)
	root.InitDefaultCompletionCmd()
	for _, group := range root.Commands() { // else an unknown subcommand is a success with help
		if group.HasSubCommands() && group.RunE == nil {
			group.Args = usageArgs(cobra.NoArgs)
			group.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		}
	}
	return root
}

// usageError is a mistake in the command line or in a file the user wrote.
type usageError struct{ err error }

func (u *usageError) Error() string { return u.err.Error() }
func (u *usageError) Unwrap() error { return u.err }

// judged is an error that maps a verdict other than pass to its exit code.
type judged struct{ verdict run.Verdict }

func (j *judged) Error() string { return string(j.verdict) }

// silent is an error with an exit code whose reason was already printed.
type silent struct{ code int }

func (s *silent) Error() string { return fmt.Sprintf("exit %d", s.code) }

// exitCode maps an error to the documented exit code, and is the only place
// that prints one.
func exitCode(err error) int {
	if err == nil {
		return 0
	}
	if s, ok := errors.AsType[*silent](err); ok {
		return s.code
	}
	if j, ok := errors.AsType[*judged](err); ok {
		return j.verdict.ExitCode()
	}
	if u, ok := errors.AsType[*runner.UnjudgedError](err); ok {
		fmt.Fprintln(stderr, "brownout:", quoteLog(u.Error()))
		return run.Inconclusive.ExitCode()
	}
	if i, ok := errors.AsType[*interrupted](err); ok {
		fmt.Fprintf(stderr, "brownout: interrupted: %v (exit %d, regardless of the verdict)\n", i, exitInterrupted)
		return exitInterrupted
	}
	fmt.Fprintln(stderr, "brownout:", secret.Mask(plainly(err)))
	if _, ok := err.(*testbed.DirError); ok {
		fmt.Fprintln(stderr, "Repeat the command with: --out NEW-DIRECTORY")
	}
	if errors.Is(err, errors.ErrUnsupported) {
		return exitUnsupported
	}
	return exitUsage
}

// worstCode merges the exit codes of several runs: 3 > 1 > 4 > 5 > 0.
func worstCode(codes ...int) int {
	for _, c := range []int{exitInterrupted, exitUsage, 3, 1, 4, exitUnsupported} {
		for _, got := range codes {
			if got == c {
				return c
			}
		}
	}
	return 0
}
