package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"brownout/scenarios"
)

func listCommand() *cobra.Command {
	var format string
	var bugs bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the built-in scenarios",
		Args:  usageArgs(cobra.NoArgs),
		RunE: func(*cobra.Command, []string) error {
			o, err := newOutput(format)
			if err != nil {
				return err
			}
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
		},
	}
	cmd.Flags().StringVarP(&format, "output", "o", "text", "text or json")
	cmd.Flags().BoolVar(&bugs, "bugs", false, "those that find a bug planted in kvserver, instead")
	return cmd
}
