package host

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
)

type probeOptions struct {
	cluster, output          string
	udpDuration, tcpDuration time.Duration
	probesPerSecond          int
}

func NewProbeCommand() *cobra.Command {
	var opt probeOptions
	cmd := &cobra.Command{
		Use:   "probe NODE NODE",
		Short: "Measure the link between two nodes (root)",
		Long: `Measure the link between two nodes of a running cluster, in both directions.
NODE is n1, n2, ..., client, or cache if the cluster has one.

UDP probes with kernel timestamps measure one-way delay, loss, duplication and
reordering. Then one TCP connection measures goodput in each direction, which
saturates the link for that time.`,
		Example: "  sudo brownout probe n1 n2\n  sudo brownout probe client n1 --goodput 0s -o json",
		Args:    usage.WithHint(cobra.ExactArgs(2)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if opt.udpDuration < 0 || opt.tcpDuration < 0 || opt.udpDuration > time.Hour || opt.tcpDuration > time.Hour {
				return &console.UsageError{Err: errors.New("--for and --goodput must be between 0s and 1h")}
			}
			if opt.probesPerSecond < 1 || opt.probesPerSecond > 10_000 {
				return &console.UsageError{Err: fmt.Errorf("--pace %d: must be 1 to 10000 probes per second",
					opt.probesPerSecond)}
			}
			return runProbe(cmd.Context(), args[0], args[1], opt)
		},
	}
	f := cmd.Flags()
	AddClusterFlag(cmd, &opt.cluster)
	f.StringVarP(&opt.output, "output", "o", "text", "output format: text or json")
	f.DurationVar(&opt.udpDuration, "for", 2*time.Second, "duration of the UDP measurement")
	f.DurationVar(&opt.tcpDuration, "goodput", time.Second, "duration of the TCP measurement per direction; 0s skips it")
	f.IntVar(&opt.probesPerSecond, "pace", 200, "UDP probes per second and direction")
	return cmd
}
