// Command brownout-dev holds the tools that the Makefile uses to measure brownout's own accuracy and to generate
// documentation. It is not installed.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"brownout/internal/escape"
	"brownout/internal/runner"
	"brownout/scenarios"
)

// version is set by the Makefile.
var version = "dev"

var stdout, stderr = escape.NewWriter(os.Stdout), escape.NewWriter(os.Stderr)

func main() {
	if code, ok := runner.RunHelperProcess(os.Args, scenarios.Entries{}); ok {
		os.Exit(code)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal aborts
	root := &cobra.Command{Use: "brownout-dev", Short: "Tools for brownout's developers", SilenceUsage: true}
	root.AddCommand(newBlindtestCommand(), newComparetestCommand(), newIncidentsCommand(), newCPUBurnerCommand())
	root.SetErr(stderr)
	if root.ExecuteContext(ctx) != nil {
		os.Exit(runner.ExitUsage)
	}
}
