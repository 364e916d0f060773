package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
)

func demoCommand() *cobra.Command {
	var opt runOptions
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "A first run with explanations: what to expect, what happened, what to do next (root)",
		Args:  usageArgs(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			opt.given(cmd)
			return demo(cmd.Context(), opt)
		},
	}
	runFlags(cmd, &opt)
	return cmd
}

// demo is a run with a guide: what to expect before, what to do next after.
func demo(ctx context.Context, opt runOptions) error {
	o, err := newOutput(opt.output)
	if err != nil {
		return err
	}
	if !opt.dryRun {
		fmt.Fprint(o.talk, demoIntro)
	}
	err = runScenarios(ctx, []string{"quickstart"}, opt)
	if s, judged := errors.AsType[*silent](err); !opt.dryRun && (err == nil || judged && s.code != exitUnsupported) {
		fmt.Fprint(o.talk, demoNext)
	}
	return err
}

const demoIntro = `This run starts a key-value store of three nodes, replicated by Raft, and sends it
a steady load. Then it makes the disk of a follower slow, and after that the disk of
the leader. The first fault should change next to nothing, because two of the three
disks are enough to commit a write. The second should slow every write down, because
in this store no write commits without the leader's disk.

`

const demoNext = `
Next       brownout list                         list the other scenarios
           sudo brownout doctor                  show which faults this host can inject
           sudo brownout up                      start a cluster to try faults by hand
`
