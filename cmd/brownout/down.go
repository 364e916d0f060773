package main

import "github.com/spf13/cobra"

func newDownCommand() *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Stop a cluster that \"brownout up\" started (root)",
		Args:  withUsageHint(cobra.NoArgs),
		RunE:  func(cmd *cobra.Command, _ []string) error { return runDown(cmd.Context(), name) },
	}
	addClusterFlag(cmd, &name)
	return cmd
}
