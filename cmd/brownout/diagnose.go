package main

import (
	_ "embed"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"brownout/internal/analysis/diagnose"
	"brownout/internal/run"
	"brownout/internal/runner"
)

// liveOptions are those of a diagnosis of a running cluster.
type liveOptions struct {
	output         string
	blackbox, once bool
	length         time.Duration
}

func diagnoseCommand() *cobra.Command {
	var (
		opt     liveOptions
		live    bool
		cluster string
	)
	cmd := &cobra.Command{
		Use:   "diagnose [RUN]",
		Short: "Find the cause of a slowdown, with the node and the evidence",
		Long: `Find what slowed the clients of a run: the cause, the node and its role, the
onset, the evidence, and the causes that were ruled out.

The diagnosis uses only what an operator could see: kernel and node metrics, and
client latency. It never reads the scenario or the injected faults.

--live diagnoses a cluster that "brownout up" started, and prints a line (with
-o json, an object) whenever the diagnosis changes, until Ctrl-C. Client impact
is measured with brownout's own probe requests, and compared with the fault-free
periods since the cluster started.`,
		Example: `  brownout diagnose latest
  brownout diagnose latest --blackbox -o json
  brownout diagnose --live`,
		Args: usageArgs(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if live {
				if len(args) > 0 {
					return &usageError{errors.New("--live diagnoses a running cluster: remove RUN, or name the cluster with -c")}
				}
				if opt.length < 0 || opt.length == 0 && cmd.Flags().Changed("for") {
					return &usageError{fmt.Errorf("--for %v: want a positive duration, such as 10s", opt.length)}
				}
				return diagnoseLive(cmd.Context(), cluster, opt)
			}
			for _, name := range []string{"once", "for", "cluster"} {
				if cmd.Flags().Changed(name) {
					return &usageError{fmt.Errorf("--%s is for a running cluster: add --live", name)}
				}
			}
			o, err := newOutput(opt.output)
			if err != nil {
				return err
			}
			dir, err := run.Find(run.StoreDir, append(args, "latest")[0])
			if err != nil {
				return &usageError{err}
			}
			record, done, err := runner.Record(dir)
			if err != nil {
				return &usageError{fmt.Errorf("%s: %w", dir, err)}
			}
			defer done()
			d, err := diagnose.Run(record, diagnose.Options{BlackBox: opt.blackbox})
			if errors.Is(err, os.ErrNotExist) {
				err = errors.New("the run has no history, so client impact is unknown")
			}
			if err != nil {
				return &usageError{fmt.Errorf("%s: %w", dir, err)}
			}
			if o.json {
				return o.print(d)
			}
			return o.term.Diagnosis(o.out, d)
		},
	}
	f := cmd.Flags()
	clusterFlag(cmd, &cluster)
	f.StringVarP(&opt.output, "output", "o", "text", "output format: text or json")
	f.BoolVar(&opt.blackbox, "blackbox", false, "ignore the target's own metrics and traces")
	f.BoolVar(&live, "live", false, "diagnose a running cluster continuously (root)")
	f.BoolVar(&opt.once, "once", false, "with --live: exit after the first diagnosis")
	f.DurationVar(&opt.length, "for", 0, "with --live: time after which to exit")
	return cmd
}
