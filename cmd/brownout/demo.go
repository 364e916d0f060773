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
		Long: `Run the built-in scenario quickstart, and explain what to expect. A terminal
shows the live view during the run; --plain prints one line per event instead.`,
		Example: "  sudo brownout demo\n  brownout demo --dry-run",
		Args:    withUsageHint(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runDemo(cmd.Context(), opt)
		},
	}
	addRunFlags(cmd, &opt)
	return cmd
}

// runDemo implements "brownout demo", which runs the quickstart scenario. It prints an introduction before the run,
// keeps it above the live view, and suggests the next commands at the end.
func runDemo(ctx context.Context, opt runOptions) error {
	o, err := opt.newSuiteOutput()
	if err != nil {
		return err
	}

	opt.caption = demoIntro
	if len(opt.allOverrides()) > 0 {
		opt.caption += "Your flags change this scenario, so the run may differ.\n"
	}
	if !opt.dryRun {
		if err := runner.RequireClusterPrivileges(); err != nil {
			return err
		}
		fmt.Fprintln(o.errOut, opt.caption)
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
