// Command brownout injects faults into a replicated store, checks its guarantees and diagnoses slowdowns.
package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/spf13/cobra"

	"brownout/internal/escape/secret"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/testbed"
	"brownout/scenarios"
)

// version is set by the Makefile.
var version = "dev"

// goPackageFiles is what "brownout init --go-package" copies. Only this directory can embed it.
//
//go:embed brownouttest/*.go
var goPackageFiles embed.FS

// These exit codes do not come from a verdict. [run.Verdict] defines the other codes, and exitCodesHelp lists them all.
const (
	exitUsage       = runner.ExitUsage
	exitUnsupported = runner.ExitUnsupported
	exitInterrupted = runner.ExitInterrupted
)

func main() {
	if code, ok := runner.RunHelperProcess(os.Args, scenarios.Entries{}); ok { // helper processes re-execute this binary
		os.Exit(code)
	}
	runner.HandleCrashes()
	os.Exit(runCLI(interruptibleContext(), os.Args[1:]))
}

// runCLI executes a command line and returns its exit code.
func runCLI(ctx context.Context, args []string) int {
	if len(args) == 1 && args[0] == goTestSubcommand {
		return exitCode(runGoTestJob(ctx, os.Stdin))
	}

	cobra.EnableCommandSorting = false // help lists commands in the order in which they are typically used
	root := newRootCommand()
	args = normalizeFlags(root, args)
	root.SetArgs(args)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return rewordFlagError(cmd, args, err) })
	cmd, err := root.ExecuteContextC(ctx)
	err = withNextStepHint(cmd, args, err)
	if err == nil && !errors.Is(trackedStdout.err, syscall.EPIPE) {
		err = trackedStdout.err
	}
	return exitCode(err)
}

func newRootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "brownout",
		Short:         "Inject faults into a replicated store, check guarantees, diagnose slowdowns",
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       version,
	}
	root.PersistentPreRun = limitDryRun
	addCommands(root)
	addFlagAliases(root)
	root.InitDefaultCompletionCmd()
	for _, group := range root.Commands() { // without this, an unknown subcommand would print help and exit with 0
		if group.HasSubCommands() && group.RunE == nil {
			group.Args = withUsageHint(cobra.NoArgs)
			group.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		}
	}
	return root
}

// usageError is a mistake in the command line or in a file the user wrote.
type usageError struct{ err error }

func (u *usageError) Error() string { return u.err.Error() }
func (u *usageError) Unwrap() error { return u.err }

// A verdictError carries a verdict other than pass, which determines the exit code.
type verdictError struct{ verdict run.Verdict }

func (e *verdictError) Error() string { return string(e.verdict) }

// A silentError carries an exit code whose reason has already been printed.
type silentError struct{ code int }

func (s *silentError) Error() string { return fmt.Sprintf("exit %d", s.code) }

// exitCode maps an error to the documented exit code. It also prints the error, so commands do not print their own.
func exitCode(err error) int {
	if err == nil {
		return 0
	}
	if s, ok := errors.AsType[*silentError](err); ok {
		return s.code
	}
	if j, ok := errors.AsType[*verdictError](err); ok {
		return j.verdict.ExitCode()
	}
	if u, ok := errors.AsType[*runner.NothingToJudgeError](err); ok {
		printError(quoteLog(u.Error()))
		return run.Inconclusive.ExitCode()
	}
	if i, ok := errors.AsType[*interruptError](err); ok {
		printError(fmt.Sprintf("interrupted: %v (exit %d, regardless of the verdict)", i, exitInterrupted))
		return exitInterrupted
	}
	if _, ok := errors.AsType[*scenarios.Error](err); ok {
		fmt.Fprintln(stderr, "brownout:", wrapScenarioErrors(err, secret.Mask(plainErrorMessage(err))))
	} else {
		printError(plainErrorMessage(err))
	}
	if _, ok := err.(*testbed.DirError); ok {
		fmt.Fprintln(stderr, "Repeat the command with: --out NEW-DIRECTORY")
	}
	if errors.Is(err, errors.ErrUnsupported) {
		return exitUnsupported
	}
	return exitUsage
}
