package main

import "github.com/spf13/cobra"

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
