package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"brownout/scenarios"
)

func newSchemaCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON schema of scenario and sweep files",
		Args:  withUsageHint(cobra.NoArgs),
		RunE: func(*cobra.Command, []string) error {
			b, err := scenarios.Schema()
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(stdout, strings.TrimRight(string(b), "\n"))
			return err
		},
	}
}
