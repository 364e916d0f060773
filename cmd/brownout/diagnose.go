package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"brownout/internal/analysis/diagnose"
	"brownout/internal/report/text"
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
		Short: "Name what slowed the clients of a run down, on which node, and the evidence",
		Long: `Name what slowed the clients of a run down: the culprit, the node and its role, since
when, the numbers that point there, and what was ruled out.

The diagnosis reads only what an operator could have seen: what the kernel and the nodes
say of themselves, and what clients measured. It never reads the scenario or the faults.
With --blackbox it also ignores what the nodes' program says, and goes by the kernel and
the clients alone.

--live says what is slow now in a cluster that "brownout up" started, and again whenever
that changes, until Ctrl-C: a line each time, with -o json an object. What clients feel is
known there from small requests that brownout itself sends. The answer is a comparison with
the calm times since the cluster was up.`,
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
					return &usageError{fmt.Errorf("--for %v: want a time above 0, such as 10s", opt.length)}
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
			word := "latest"
			if len(args) > 0 {
				word = args[0]
			}
			dir, err := run.Find(run.StoreDir, word)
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
				err = errors.New("it holds no history: nothing is known of its clients")
			}
			if err != nil {
				return &usageError{fmt.Errorf("%s: %w", dir, err)}
			}
			if o.json {
				return o.print(d)
			}
			return text.Diagnosis(o.out, d)
		},
	}
	f := cmd.Flags()
	clusterFlag(cmd, &cluster)
	f.StringVarP(&opt.output, "output", "o", "text", "text or json")
	f.BoolVar(&opt.blackbox, "blackbox", false, "ignore what the nodes' program says of itself")
	f.BoolVar(&live, "live", false, "say what is slow now in a running cluster, until Ctrl-C (root)")
	f.BoolVar(&opt.once, "once", false, "with --live: end after the first answer")
	f.DurationVar(&opt.length, "for", 0, "with --live: end after this time")
	return cmd
}
