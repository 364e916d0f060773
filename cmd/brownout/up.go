package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
)

type upOptions struct {
	output     string
	nodes      int
	nodesSet   bool
	set        []string
	out        string
	foreground bool
	wait       time.Duration
	measure    bool
}

func upCommand() *cobra.Command {
	var opt upOptions
	cmd := &cobra.Command{
		Use:   "up [FILE|NAME]",
		Short: "Start a cluster and leave it running (root)",
		Long: `Start the cluster of a scenario, or three nodes of kvserver, without a workload.
The cluster runs in the background until "brownout down". While it is up:

  brownout enter n1                             a shell on a node
  brownout enter client -- redis-cli -h n1      a command from the clients' network
  brownout fault add disk.delay on=n1 add=20ms   inject a fault
  brownout diagnose --live                       what is slow now, and where

For the last of them, brownout measures the nodes and sends 40 small requests a second
to keys of its own, bo-probe-1 to bo-probe-4. --measure=false does without.`,
		Args: usageArgs(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			file := ""
			opt.nodesSet = cmd.Flags().Changed("nodes")
			if len(args) == 1 {
				file = args[0]
			}
			return up(cmd.Context(), file, opt)
		},
	}
	f := cmd.Flags()
	f.StringVarP(&opt.output, "output", "o", "text", "text or json")
	f.IntVar(&opt.nodes, "nodes", 0, "number of nodes (default 3, or the scenario's)")
	f.StringArrayVar(&opt.set, "set", nil, "override a field of the scenario: PATH=VALUE")
	f.StringVar(&opt.out, "out", "", "directory for logs and data; default runs/ID")
	f.BoolVar(&opt.foreground, "foreground", false, "stay in the foreground until Ctrl-C")
	f.DurationVar(&opt.wait, "wait", 30*time.Second, "how long the nodes may take to become ready")
	f.BoolVar(&opt.measure, "measure", true, "measure the cluster and send it requests, for \"diagnose --live\"")
	return cmd
}

// clusterFlag names one of several running clusters.
func clusterFlag(cmd *cobra.Command, name *string) {
	cmd.Flags().StringVarP(name, "cluster", "c", "", "run id of the cluster (needed only if several are up)")
}

func downCommand() *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Stop a cluster that \"brownout up\" started (root)",
		Args:  usageArgs(cobra.NoArgs),
		RunE:  func(cmd *cobra.Command, _ []string) error { return down(cmd.Context(), name) },
	}
	clusterFlag(cmd, &name)
	return cmd
}

func enterCommand() *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use:   "enter NODE|client [-- COMMAND...]",
		Short: "Run a shell or a command inside a node's namespaces (root)",
		Long: `Run a shell or a command inside a node's namespaces. NODE is n1, n2, ... or
"client", the network namespace from which clients talk to the cluster.
The command's exit code is passed on.`,
		Example: "  brownout enter client -- redis-cli -h n1 set k v\n  brownout enter n2 -- ss -ti",
		Args:    usageArgs(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return enter(cmd.Context(), name, args[0], args[1:])
		},
	}
	clusterFlag(cmd, &name)
	return cmd
}

func faultCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "fault", Short: "Add, list and remove faults of a running cluster (root)"}
	var name, format string
	add := &cobra.Command{
		Use:   "add KIND NAME=VALUE...",
		Short: "Apply a fault until it is removed, or for=TIME",
		Example: `  brownout fault add net.delay from=leader to=followers add=5ms
  brownout fault add disk.delay on=n2 op=fsync add=20ms for=30s`,
		Args: usageArgs(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return faultAdd(cmd.Context(), name, args[0], args[1:])
		},
	}
	ls := &cobra.Command{
		Use: "ls", Short: "List the faults in force", Args: usageArgs(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return faultList(cmd.Context(), name, format) },
	}
	ls.Flags().StringVarP(&format, "output", "o", "text", "text or json")
	rm := &cobra.Command{
		Use: "rm ID", Short: "Heal a fault", Args: usageArgs(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error { return faultRemove(cmd.Context(), name, args[0]) },
	}
	for _, sub := range []*cobra.Command{add, ls, rm} {
		clusterFlag(sub, &name)
		cmd.AddCommand(sub)
	}
	return cmd
}

func cleanCommand() *cobra.Command {
	var format string
	var dry, all bool
	cmd := &cobra.Command{
		Use:   "clean",
		Short: "Remove what a killed run left behind on this host (root)",
		Args:  usageArgs(cobra.NoArgs),
		RunE:  func(cmd *cobra.Command, _ []string) error { return clean(cmd.Context(), format, dry, all) },
	}
	cmd.Flags().StringVarP(&format, "output", "o", "text", "text or json")
	cmd.Flags().BoolVarP(&dry, "dry-run", "n", false, "only list what would be removed")
	cmd.Flags().BoolVar(&all, "all", false, "also remove what belongs to runs that are still going on")
	return cmd
}

func doctorCommand() *cobra.Command {
	var format string
	measure := true
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Show which faults this host can inject, and how to enable the others",
		Long: `Show which faults this host can inject. For each fault, doctor names the provider
(mechanism) that a run would use and the others that work. For a fault that is not
available it says why, and what to do about it. It also shows how noisy the host is.

As a test, doctor injects and measures one fault of each mechanism on a small cluster
of its own, which takes ten seconds; "brownout calibrate" does so for all faults, each
at several doses. ~ marks a fault whose measured dose was off by more than its tolerance.`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return doctor(cmd.Context(), format, measure) },
	}
	cmd.Flags().BoolVar(&measure, "measure", true, "inject and measure some faults; --measure=false only checks what is available")
	cmd.Flags().StringVarP(&format, "output", "o", "text", "text or json")
	return cmd
}

func calibrateCommand() *cobra.Command {
	var format string
	cmd := &cobra.Command{
		Use:   "calibrate [FAMILY...|all]",
		Short: "Inject each fault at several doses, and compare the measured with the requested dose (root)",
		Long: `Inject each fault at several doses on a cluster of its own, and print the requested
and the measured dose of each. One family of faults takes up to four minutes, all of
them some ten. "brownout doctor" does a quick test in ten seconds. -o md writes the
table of docs/measurements/calibration.md.`,
		RunE: func(cmd *cobra.Command, args []string) error { return calibrate(cmd.Context(), args, format) },
	}
	cmd.Flags().StringVarP(&format, "output", "o", "text", "text, json or md")
	return cmd
}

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
