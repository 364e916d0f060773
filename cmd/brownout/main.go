// Command brownout injects faults into a replicated store, checks its guarantees and diagnoses slowdowns.
//
// This package builds the tree of commands (help.go), and corrects unknown flags. The commands are below internal/,
// where each package imports only earlier ones:
//
//	console    output, progress, the live view, signals and exit codes
//	usage      errors that suggest a command line, and the help on faults and fields
//	execute    run, test, demo, learn, list, and the flags that all runs share
//	scaffold   init, schema
//	host       up, down, ls, enter, fault, pcap, probe, try, clean, doctor, calibrate, target
//	campaigns  compare, sweep, profile, hunt, crashtest, whatif, merge, show, report
//	inspect    check, diagnose, trace, export, serve
package main

import (
	"context"
	"embed"
	"errors"
	"os"
	"syscall"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/runner"
	"brownout/scenarios"
)

// version is set by the Makefile.
var version = "dev"

// goPackageFiles is what "brownout init --go-package" copies. Only this directory can embed it.
//
//go:embed brownouttest/*.go
var goPackageFiles embed.FS

func main() {
	console.Version = version
	if code, ok := runner.RunHelperProcess(os.Args, scenarios.Entries{}); ok { // helper processes re-execute this binary
		os.Exit(code)
	}
	runner.HandleCrashes()
	os.Exit(runCLI(console.InterruptibleContext(), os.Args[1:]))
}

// runCLI executes a command line and returns its exit code.
func runCLI(ctx context.Context, args []string) int {
	if len(args) == 1 && args[0] == execute.GoTestSubcommand {
		return console.ExitCode(execute.RunGoTestJob(ctx, os.Stdin))
	}

	cobra.EnableCommandSorting = false // help lists commands in the order in which they are typically used
	root := newRootCommand()
	args = usage.NormalizeFlags(root, args)
	root.SetArgs(args)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return rewordFlagError(cmd, args, err) })
	cmd, err := root.ExecuteContextC(ctx)
	err = usage.WithNextStepHint(cmd, args, err)
	if err == nil && !errors.Is(console.TrackedStdout.Err, syscall.EPIPE) {
		err = console.TrackedStdout.Err
	}
	return console.ExitCode(err)
}

func newRootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "brownout",
		Short:         "Inject faults into a replicated store, check guarantees, diagnose slowdowns",
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       console.Version,
	}
	root.PersistentPreRun = execute.LimitDryRun
	addCommands(root)
	usage.AddFlagAliases(root)
	root.InitDefaultCompletionCmd()
	for _, group := range root.Commands() { // without this, an unknown subcommand would print help and exit with 0
		if group.HasSubCommands() && group.RunE == nil {
			group.Args = usage.WithHint(cobra.NoArgs)
			group.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		}
	}
	return root
}
