package main

import (
	"context"
	_ "embed"
	"fmt"

	"github.com/spf13/cobra"

	"brownout/internal/runner"
)

func newDemoCommand() *cobra.Command {
	var opt runOptions
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a guided first scenario (root)",
		Args:  withUsageHint(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			opt.recordChangedFlags(cmd)
			return runDemo(cmd.Context(), opt)
		},
	}
	addRunFlags(cmd, &opt)
	return cmd
}

// runDemo implements "brownout demo", which runs the quickstart scenario. It prints an introduction before the run, and
// suggests the next commands after it.
func runDemo(ctx context.Context, opt runOptions) error {
	o, err := newOutput(opt.output)
	if err != nil {
		return err
	}
	if !opt.dryRun {
		if err := runner.RequireClusterPrivileges(); err != nil {
			return err
		}
		fmt.Fprint(o.errOut, demoIntro)
	}
	opt.epilogue = "\nTry next   " + commandLine("init") + "    write your own scenario\n" +
		"           " + commandLine("list") + "    list the built-in scenarios\n"
	return runScenarios(ctx, []string{"quickstart"}, opt)
}

const demoIntro = `This run starts a three-node Raft key-value store under constant load. It adds
20 ms to every fsync, first on a follower (f1), then on the leader (f2).
f1 should have almost no client impact: two of three disks can commit a write.
f2 should slow every write: in this store, each commit needs the leader's disk.

`
