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
		Short: "Put the parts of a sweep together that several machines have made",
		Long: `Put the parts of a sweep together that several machines have made.

A DIR is that of a part, or a folder of such. Parts of another sweep or of another
version are left out, and it is said why. Several hosts can be put together only where
figures are relative to a baseline of the same host.`,
		Example: "  brownout merge sweeps/disk-* --out sweeps/disk",
		Args:    usageArgs(cobra.MinimumNArgs(1)),
		RunE:    func(_ *cobra.Command, args []string) error { return mergeSweeps(args, opt) },
	}
	f := cmd.Flags()
	f.StringVarP(&opt.output, "output", "o", "text", "text or json (what was found)")
	f.StringVar(&opt.out, "out", "", "directory of the result")
	f.BoolVar(&opt.relative, "relative", false, "take the figure relative to the baseline of each run")
	return cmd
}

func mergeSweeps(dirs []string, opt mergeOptions) error {
	o, err := newOutput(opt.output)
	if err != nil {
		return err
	}
	if opt.out == "" {
		return &usageError{errors.New("--out is missing: the directory of the result")}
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
