package host

import (
	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/usage"
)

func NewDownCommand() *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Stop a cluster that \"brownout up\" started (root)",
		Args:  usage.WithHint(cobra.NoArgs),
		RunE:  func(cmd *cobra.Command, _ []string) error { return runDown(cmd.Context(), name) },
	}
	AddClusterFlag(cmd, &name)
	return cmd
}
