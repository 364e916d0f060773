package main

import "github.com/spf13/cobra"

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
