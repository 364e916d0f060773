package host

import (
	"strings"
	"time"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/target"
)

type UpOptions struct {
	execute.RunOptions
	foreground       bool
	readyTimeout     time.Duration
	collectTelemetry bool

	SendsLoad bool // whether the workload's operations will be sent, which only "brownout try" does
}

func NewUpCommand() *cobra.Command {
	var opt UpOptions
	cmd := &cobra.Command{
		Use:   "up [FILE|NAME]",
		Short: "Start a cluster and leave it running (root)",
		Long: `Start the cluster of a scenario, or three kvserver nodes, without a workload.
The file needs no timeline: only its target, network, workload and seed are
used. The cluster runs in the background until "brownout down".

For "brownout diagnose --live", brownout samples the nodes and sends 40 small
requests per second with the workload's operations, on the keys bo-probe-1 to
bo-probe-4 (k0 to k3 for workloads other than kv). Without a client, it watches
your own requests from "brownout enter client" instead. --measure=false turns
all of this off.`,
		Example: `  sudo brownout up
  sudo brownout up --target etcd --nodes 5
  sudo brownout enter n1                              # a shell on a node
  sudo brownout enter client -- redis-cli -h n1       # a command as a client
  sudo brownout fault add disk.delay on=n1 add=20ms   # inject a fault
  sudo brownout diagnose --live                       # causes of slowdowns`,
		Args: usage.WithHint(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			file := ""
			if len(args) == 1 {
				file = args[0]
			}
			return runUp(cmd.Context(), file, opt)
		},
	}
	execute.AddScenarioFlags(cmd, &opt.RunOptions, execute.FlagHelp{
		"target": "target kind: " + strings.Join(target.Names(), ", ") + " (default: the scenario's, or kvserver)",
		"nodes":  "number of nodes (default 3, or the scenario's)",
		"out":    "directory for logs and data (default runs/ID)",
	})
	f := cmd.Flags()
	f.BoolVar(&opt.foreground, "foreground", false, "stay in the foreground until Ctrl-C")
	f.DurationVar(&opt.readyTimeout, "wait", 0, "timeout for the nodes to become ready (default: target.start_timeout)")
	f.BoolVar(&opt.collectTelemetry, "measure", true, "collect telemetry and send probe requests, for \"diagnose --live\"")
	return cmd
}

// AddClusterFlag adds the --cluster flag, which selects one of several running clusters.
func AddClusterFlag(cmd *cobra.Command, name *string) {
	cmd.Flags().StringVarP(name, "cluster", "c", "", "cluster id (required only if several are up)")
}
