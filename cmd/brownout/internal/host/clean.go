package host

import (
	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/usage"
)

func NewCleanCommand() *cobra.Command {
	var format string
	var dry, all bool
	cmd := &cobra.Command{
		Use:   "clean",
		Short: "Remove what a killed run left behind on this host (root)",
		Args:  usage.WithHint(cobra.NoArgs),
		RunE:  func(cmd *cobra.Command, _ []string) error { return runClean(cmd.Context(), format, dry, all) },
	}
	cmd.Flags().StringVarP(&format, "output", "o", "text", "output format: text or json")
	cmd.Flags().BoolVarP(&dry, "dry-run", "n", false, "only list what would be removed")
	cmd.Flags().BoolVar(&all, "all", false, "also remove the resources of runs that are still active")
	return cmd
}
