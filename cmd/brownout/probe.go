package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
)

type probeOptions struct {
	cluster, output string
	length, goodput time.Duration
	pace            int
}

func probeCommand() *cobra.Command {
	var opt probeOptions
	cmd := &cobra.Command{
		Use:   "probe PLACE PLACE",
		Short: "Measure the link between two nodes of a running cluster, in both directions (root)",
		Long: `Measure the link between two places of a running cluster, in both directions.
A place is a node (n1, n2, ...), client, or cache if the cluster has one.

First, UDP probes with the kernel's time stamps measure one-way delay, loss,
duplicates and reordering. Then one TCP connection sends as fast as it can, in one
direction after the other, which fills the link for that time.`,
		Example: "  brownout probe n1 n2\n  brownout probe client n1 --goodput 0s -o json",
		Args:    usageArgs(cobra.ExactArgs(2)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if opt.length < 0 || opt.goodput < 0 || opt.length > time.Hour || opt.goodput > time.Hour {
				return &usageError{errors.New("--for and --goodput are times from 0s to 1h")}
			}
			if opt.pace < 1 || opt.pace > 10_000 {
				return &usageError{fmt.Errorf("--pace %d: 1 to 10000 probes a second", opt.pace)}
			}
			return probePath(cmd.Context(), args[0], args[1], opt)
		},
	}
	f := cmd.Flags()
	clusterFlag(cmd, &opt.cluster)
	f.StringVarP(&opt.output, "output", "o", "text", "text or json")
	f.DurationVar(&opt.length, "for", 2*time.Second, "how long to send probes")
	f.DurationVar(&opt.goodput, "goodput", time.Second, "how long to send by TCP in each direction; 0s for no TCP")
	f.IntVar(&opt.pace, "pace", 200, "probes a second in each direction")
	return cmd
}
