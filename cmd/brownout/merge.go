package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"brownout/internal/campaign/hunt"
	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/suite"
	"brownout/internal/campaign/sweep"
	"brownout/internal/escape"
	"brownout/internal/run/owner"
)

type mergeOptions struct {
	output, outDir string
	relative       bool
}

func newMergeCommand() *cobra.Command {
	var opt mergeOptions
	cmd := &cobra.Command{
		Use:   "merge DIR...",
		Short: "Merge the shards of a sweep, profile, hunt, crashtest or test",
		Long: `Merge the shards of a sweep, profile, hunt, crashtest or test that ran on
several machines. DIR is a shard or a directory of shards. Duplicates and shards
of another campaign or version are skipped with a warning. A sweep's results
from different hosts can be merged only if the metrics are relative to each
host's baseline.

The exit code is that of the sharded command. With a missing shard, a profile,
hunt, crashtest or test is at best inconclusive (4).`,
		Example: "  brownout merge sweeps/disk-* --out sweeps/disk\n  brownout merge shards --out all",
		Args:    withUsageHint(cobra.MinimumNArgs(1)),
		RunE:    func(_ *cobra.Command, args []string) error { return runMerge(args, opt) },
	}
	f := cmd.Flags()
	f.StringVarP(&opt.output, "output", "o", "text", "output format: text or json")
	f.StringVar(&opt.outDir, "out", "", "output directory (required)")
	f.BoolVar(&opt.relative, "relative", false, "report a sweep's metric relative to each run's baseline")
	return cmd
}

// addShardFlag adds the flag --shard, which selects the part of a command's work that this machine runs.
func addShardFlag(cmd *cobra.Command, value *string) {
	cmd.Flags().StringVar(value, "shard", "",
		"shard to run, such as 2/4 (default: from the job scheduler's environment)")
}

// resolveShard returns the part of the work that this machine runs. The --shard flag selects it or, by default, the job
// scheduler's environment does.
func resolveShard(flag string) (shard.Shard, error) {
	s, err := shard.FromFlagOrEnv(flag, os.Getenv)
	if err != nil {
		return s, &usageError{err}
	}
	return s, nil
}

// runMerge implements "brownout merge". It determines which command wrote most of the results in dirs, and merges the
// results of that command.
func runMerge(dirs []string, opt mergeOptions) error {
	o, err := newOutput(opt.output)
	if err != nil {
		return err
	}
	if opt.outDir == "" {
		return &usageError{errors.New("--out is missing: name the output directory")}
	}
	kinds := mergeableKinds()
	found := make([][]string, len(kinds))
	best := 0
	empty := dirs
	for i, m := range kinds {
		var none []string
		if found[i], none, err = shard.FindDirs(dirs, m.markerFile); err != nil {
			return &usageError{err}
		}
		empty = slices.DeleteFunc(none, func(dir string) bool { return !slices.Contains(empty, dir) })
		if at := slices.IndexFunc(found[i], matchesDir(opt.outDir)); at >= 0 && m.command != "sweep" {
			if slices.ContainsFunc(dirs, matchesDir(opt.outDir)) {
				return &usageError{fmt.Errorf("--out %s is one of the shards: name another directory", opt.outDir)}
			}
			found[i] = slices.Delete(found[i], at, at+1) // --out holds the result of an earlier merge, not a shard
		}
		if len(found[i]) > len(found[best]) {
			best = i
		}
	}
	if len(empty) > 0 || len(found[best]) == 0 {
		return &usageError{fmt.Errorf("%s: not a sweep, profile, hunt, crashtest or test: neither it nor a "+
			"subdirectory is the --out directory of one", slices.Concat(empty, dirs)[0])}
	}
	for i, m := range kinds {
		if i != best && len(found[i]) > 0 {
			o.warn(fmt.Sprintf("skipped %s: a %s, not a %s",
				strings.Join(found[i], ", "), m.command, kinds[best].command))
		}
	}
	return kinds[best].merge(o, found[best], opt)
}

// matchesDir returns a predicate that reports whether a path refers to dir.
func matchesDir(dir string) func(string) bool {
	want, err := os.Stat(dir)
	return func(path string) bool {
		have, statErr := os.Stat(filepath.Clean(path))
		return err == nil && statErr == nil && os.SameFile(want, have)
	}
}

// warn prints each line as a warning.
func (o *output) warn(lines ...string) {
	for _, line := range lines {
		fmt.Fprintln(o.wrappedErrOut(), "brownout:", escape.SingleLine(line))
	}
}

// gatherShards reads the partial results (shards) in dirs, warns about skipped and missing shards, and creates the
// output directory.
func gatherShards[T any](
	o *output, dirs []string, out string, read func(string) (T, shard.Identity, error),
) (shard.Set[T], error) {
	set, err := shard.Gather(dirs, read)
	if err == nil {
		err = owner.MkdirAll(out, 0o755)
	}
	if err != nil {
		return set, &usageError{err}
	}
	o.warn(slices.Concat(set.Skipped, set.Missing)...)
	return set, nil
}

func mergeSweeps(o *output, dirs []string, opt mergeOptions) error {
	d, trials, notes, err := sweep.Merge(dirs)
	if err != nil {
		return &usageError{err}
	}
	o.warn(notes...)
	d.Metric.Relative = d.Metric.Relative || opt.relative
	how, err := d.CheckHostsComparable(trials)
	if err != nil {
		return &usageError{err}
	}
	if how != "" {
		fmt.Fprintln(o.wrappedErrOut(), how)
	}
	record := mergeRecord{Command: "sweep", Shards: dirs, Relative: opt.relative}
	if err := cmp.Or(owner.MkdirAll(opt.outDir, 0o755), record.write(opt.outDir)); err != nil {
		return &usageError{err}
	}
	return concludeSweep(o, d, trials, opt.outDir)
}

func mergeHunts(o *output, dirs []string, opt mergeOptions) error {
	set, err := gatherShards(o, dirs, opt.outDir, hunt.Read)
	if err != nil {
		return err
	}
	r, err := hunt.Merge(set, opt.outDir)
	if err != nil {
		return err
	}
	return o.concludeSearch(r, opt.outDir)
}

func mergeTests(o *output, dirs []string, opt mergeOptions) error {
	set, err := gatherShards(o, dirs, opt.outDir, suite.Read)
	if err != nil {
		return err
	}
	if err := (mergeRecord{Command: "test", Shards: dirs}).write(opt.outDir); err != nil {
		return &usageError{err}
	}
	t := &suiteReporter{o: o, opt: testOptions{runOptions: runOptions{outDir: opt.outDir}}, out: o.out}
	if o.json {
		t.out = o.errOut
	}
	all := suite.Merge(set)
	took := time.Duration(0)
	for _, outcome := range all {
		t.nameWidth = max(t.nameWidth, len(outcome.Scenario))
		took += outcome.WallTime
	}
	for _, outcome := range all {
		if o.json && outcome.Result.Schema != "" {
			if err := o.printJSON(outcome.Result); err != nil {
				return err
			}
		}
	}
	return t.conclude(all, 0, took)
}
