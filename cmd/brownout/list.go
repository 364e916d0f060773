package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"brownout/scenarios"
)

func listCommand() *cobra.Command {
	var bugs bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the built-in scenarios",
		Args:  usageArgs(cobra.NoArgs),
	}
	cmd.Flags().BoolVar(&bugs, "bugs", false, "list the scenarios that find bugs planted in kvserver")
	return withOutput(cmd, "", func(_ context.Context, o *output, _ []string) error {
		all := append(scenarios.List(), scenarios.ListLessons()...)
		if bugs {
			all = scenarios.ListBugs()
		}
		if o.json {
			return o.print(all)
		}
		for _, s := range all {
			fmt.Fprintf(o.out, "%-29s  %s\n", s.Name, s.Summary)
		}
		return nil
	})
}
