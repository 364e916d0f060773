package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"brownout/internal/campaign/sweep"
	"brownout/internal/escape"
)

type mergeOptions struct {
	output, out string
	relative    bool
}

func mergeCommand() *cobra.Command {
	var opt mergeOptions
	cmd := &cobra.Command{
		Use:   "merge DIR...",
		Short: "Merge the shards of a sweep that ran on several machines",
		Long: `Merge the shards of a sweep that ran on several machines. DIR is a shard or a directory of shards.
Shards of another sweep or version are skipped with a warning. Results from different hosts can
be merged only if the metrics are relative to each host's baseline.`,
		Example: "  brownout merge sweeps/disk-* --out sweeps/disk",
		Args:    usageArgs(cobra.MinimumNArgs(1)),
		RunE:    func(_ *cobra.Command, args []string) error { return mergeSweeps(args, opt) },
	}
	f := cmd.Flags()
	f.StringVarP(&opt.output, "output", "o", "text", "output format: text or json")
	f.StringVar(&opt.out, "out", "", "output directory (required)")
	f.BoolVar(&opt.relative, "relative", false, "report the metric relative to each run's baseline")
	return cmd
}

func mergeSweeps(dirs []string, opt mergeOptions) error {
	o, err := newOutput(opt.output)
	if err != nil {
		return err
	}
	if opt.out == "" {
		return &usageError{errors.New("--out is missing: name the output directory")}
	}
	d, trials, notes, err := sweep.Merge(dirs)
	if err != nil {
		return &usageError{err}
	}
	for _, n := range notes {
		fmt.Fprintln(o.talk, "brownout:", escape.Line(n))
	}
	d.Metric.Relative = d.Metric.Relative || opt.relative
	how, err := d.Mixed(trials)
	if err != nil {
		return &usageError{err}
	}
	if how != "" {
		fmt.Fprintln(o.talk, how)
	}
	return concludeSweep(o, d, trials, opt.out)
}
