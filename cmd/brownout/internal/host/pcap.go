package host

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
)

type pcapOptions struct {
	cluster, file string
	duration      time.Duration
}

func NewPcapCommand() *cobra.Command {
	var opt pcapOptions
	cmd := &cobra.Command{
		Use:   "pcap NODE-NODE -o FILE",
		Short: "Capture the packets between two nodes (root)",
		Long: `Capture the frames between two nodes (n1, n2, ..., client) of a running cluster.
The pcapng file has one interface for each end of the link, so comparing the two
shows delay and loss. The capture ends with Ctrl-C or after --for. Frames longer
than the MTU are normal: the kernel splits them later (segmentation offload).`,
		Example: "  sudo brownout pcap n1-n2 -o x.pcapng --for 5s\n  sudo brownout pcap db-1,db-2 -o x.pcapng",
		Args:    usage.WithHint(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			a, b, ok := strings.Cut(args[0], ",") // a comma separates names that contain a hyphen
			if !ok {
				a, b, ok = strings.Cut(args[0], "-")
			}
			if !ok || a == "" || b == "" {
				return &console.UsageError{Err: fmt.Errorf("%q is not a pair of nodes, such as n1-n2", args[0])}
			}
			if opt.file == "" {
				return &console.UsageError{Err: errors.New("-o is required, as in -o x.pcapng")}
			}
			if opt.duration < 0 {
				return &console.UsageError{Err: fmt.Errorf("--for %v is negative", opt.duration)}
			}
			return runPcap(cmd.Context(), args[0], opt)
		},
	}
	AddClusterFlag(cmd, &opt.cluster)
	cmd.Flags().StringVarP(&opt.file, "output", "o", "", "output file; - for stdout")
	cmd.Flags().DurationVar(&opt.duration, "for", 0, "duration of the capture (default: until Ctrl-C)")
	return cmd
}
