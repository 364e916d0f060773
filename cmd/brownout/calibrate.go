package main

import "github.com/spf13/cobra"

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
