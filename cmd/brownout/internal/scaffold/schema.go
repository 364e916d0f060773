package scaffold

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
	"brownout/scenarios"
)

func NewSchemaCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON schema of scenario and sweep files",
		Args:  usage.WithHint(cobra.NoArgs),
		RunE: func(*cobra.Command, []string) error {
			b, err := scenarios.Schema()
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(console.Stdout, strings.TrimRight(string(b), "\n"))
			return err
		},
	}
}
