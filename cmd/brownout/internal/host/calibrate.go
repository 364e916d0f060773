package host

import "github.com/spf13/cobra"

func NewCalibrateCommand() *cobra.Command {
	var format string
	cmd := &cobra.Command{
		Use:   "calibrate [FAMILY...|all]",
		Short: "Measure how accurately this host injects each fault (root)",
		Long: `Inject each fault at several intensities into a temporary cluster, and print the
requested and the measured values. One fault family takes up to four minutes,
all of them about ten. "brownout doctor" is a ten-second version. -o md prints
a Markdown page.`,
		Example: "  sudo brownout calibrate disk net\n  sudo brownout calibrate all -o md",
		RunE:    func(cmd *cobra.Command, args []string) error { return runCalibrate(cmd.Context(), args, format) },
	}
	cmd.Flags().StringVarP(&format, "output", "o", "text", "output format: text, json or md")
	return cmd
}
