package host

import (
	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/usage"
)

func NewDoctorCommand() *cobra.Command {
	var format string
	measure := true
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Show which faults this host can inject (root)",
		Long: `Show which faults this host can inject, and how noisy the host is. For each
fault, doctor prints the provider (mechanism) that a run would use and the
alternatives. For an unavailable fault it prints the reason and the remedy.

As a self-test, doctor injects and measures one fault per mechanism in a small
temporary cluster, which takes ten seconds. ~ marks a fault that was measured
outside its tolerance. "brownout calibrate" measures all faults.`,
		Example: "  sudo brownout doctor\n  brownout doctor --measure=false -o json",
		Args:    usage.WithHint(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return runDoctor(cmd.Context(), format, measure) },
	}
	cmd.Flags().BoolVar(&measure, "measure", true, "run the self-test; --measure=false only checks availability")
	cmd.Flags().StringVarP(&format, "output", "o", "text", "output format: text or json")
	return cmd
}
