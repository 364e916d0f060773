package campaigns

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/campaign/hunt"
	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/suite"
	"brownout/internal/campaign/sweep"
	"brownout/internal/escape"
	"brownout/internal/run"
	"brownout/internal/run/owner"
)

type mergeOptions struct {
	output, outDir string
	relative       bool
}

func NewMergeCommand() *cobra.Command {
	var opt mergeOptions
	cmd := &cobra.Command{
		Use:   "merge DIR...",
		Short: "Merge the shards of a sweep, profile, hunt, crashtest or test",
		Long: `Merge the shards of a sweep, profile, hunt, crashtest or test that ran on
several machines. DIR is a shard or a directory of shards. A duplicate, or a
shard of another campaign or build, is refused. A sweep's results from different
hosts can be merged only if the metrics are relative to each host's baseline.

The exit code is that of the sharded command. With a missing or unfinished
shard, it is at best inconclusive (4).`,
		Example: "  brownout merge sweeps/disk-* --out sweeps/disk\n  brownout merge shards --out all",
		Args:    usage.WithHint(cobra.MinimumNArgs(1)),
		RunE:    func(_ *cobra.Command, args []string) error { return runMerge(args, opt) },
	}
	f := cmd.Flags()
	f.StringVarP(&opt.output, "output", "o", "text", "output format: text or json")
	f.StringVar(&opt.outDir, "out", "", "output directory (required)")
	f.BoolVar(&opt.relative, "relative", false, "report a sweep's metric relative to each run's baseline")
	return cmd
}

// runMerge implements "brownout merge". It determines which command wrote most of the results in dirs, and merges the
// results of that command.
func runMerge(dirs []string, opt mergeOptions) error {
	o, err := console.NewOutput(opt.output)
	if err != nil {
		return err
	}
	if opt.outDir == "" {
		return &console.UsageError{Err: errors.New("--out is missing: name the output directory")}
	}
	kinds := mergeableKinds()
	found := make([][]string, len(kinds))
	best := 0
	empty := dirs
	for i, m := range kinds {
		var none []string
		if found[i], none, err = shard.FindDirs(dirs, m.markerFile); err != nil {
			return &console.UsageError{Err: err}
		}
		empty = slices.DeleteFunc(none, func(dir string) bool { return !slices.Contains(empty, dir) })
		if at := slices.IndexFunc(found[i], matchesDir(opt.outDir)); at >= 0 && m.command != "sweep" {
			if slices.ContainsFunc(dirs, matchesDir(opt.outDir)) {
				return &console.UsageError{Err: fmt.Errorf("--out %s is one of the shards: name another directory",
					opt.outDir)}
			}
			found[i] = slices.Delete(found[i], at, at+1) // --out holds the result of an earlier merge, not a shard
		}
		if len(found[i]) > len(found[best]) {
			best = i
		}
	}
	if len(empty) > 0 || len(found[best]) == 0 {
		return &console.UsageError{Err: fmt.Errorf("%s: not a sweep, profile, hunt, crashtest or test: neither it "+
			"nor a subdirectory is the --out directory of one", slices.Concat(empty, dirs)[0])}
	}
	for i, m := range kinds {
		if i != best && len(found[i]) > 0 {
			return &console.UsageError{Err: fmt.Errorf("%s cannot be merged: it is a %s, not a %s; "+
				"name only the shards of one campaign", found[i][0], m.command, kinds[best].command)}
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
func warn(o *console.Output, lines ...string) {
	for _, line := range lines {
		fmt.Fprintln(o.WrappedErrOut(), "brownout:", escape.SingleLine(line))
	}
}

// gatherShards reads the partial results (shards) in dirs, warns about missing shards, and creates the
// output directory.
func gatherShards[T any](
	o *console.Output, dirs []string, out string, read func(string) (T, shard.Identity, error),
) (shard.Set[T], error) {
	set, err := shard.Gather(dirs, read)
	if err == nil {
		err = owner.MkdirAll(out, 0o755)
	}
	if err != nil {
		return set, &console.UsageError{Err: err}
	}
	warn(o, set.Missing...)
	return set, nil
}

func mergeSweeps(o *console.Output, dirs []string, opt mergeOptions) error {
	d, trials, notes, err := sweep.Merge(dirs)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	warn(o, notes...)
	d.IsUnfinished = d.IsUnfinished || d.LacksShards
	d.Metric.Relative = d.Metric.Relative || opt.relative
	how, err := d.CheckHostsComparable(trials)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	if how != "" {
		fmt.Fprintln(o.WrappedErrOut(), how)
	}
	isShard := slices.ContainsFunc(dirs, matchesDir(opt.outDir))
	if err := execute.CheckMergeDir(opt.outDir, "sweep", sweep.Reports...); err != nil && !isShard {
		return &console.UsageError{Err: err}
	}
	record := execute.MergeRecord{Command: "sweep", Shards: dirs, Relative: opt.relative}
	if err := cmp.Or(owner.MkdirAll(opt.outDir, 0o755), record.Write(opt.outDir)); err != nil {
		return &console.UsageError{Err: err}
	}
	return concludeSweep(o, d, trials, opt.outDir)
}

// checkMergeOfSearches returns an error unless dir holds an earlier merge of the command, or no file that a search
// writes.
func checkMergeOfSearches(dir, command string) error {
	isEarlierMerge := owner.HasMark(filepath.Join(dir, command+".json"), searchReportMark) &&
		!console.IsFile(filepath.Join(dir, run.CampaignLockFile))
	if err := owner.CheckUnused(dir, searchFiles(command)...); err != nil && !isEarlierMerge {
		return &console.UsageError{Err: err}
	}
	return nil
}

func mergeHunts(o *console.Output, dirs []string, opt mergeOptions) error {
	if err := checkMergeOfSearches(opt.outDir, "hunt"); err != nil {
		return err
	}
	set, err := gatherShards(o, dirs, opt.outDir, hunt.Read)
	if err != nil {
		return err
	}
	r, err := hunt.Merge(set, opt.outDir)
	if err != nil {
		return err
	}
	return concludeSearch(o, r, opt.outDir)
}

func mergeTests(o *console.Output, dirs []string, opt mergeOptions) error {
	set, err := gatherShards(o, dirs, opt.outDir, suite.Read)
	if err != nil {
		return err
	}
	if err := cmp.Or(execute.CheckSuiteDir(opt.outDir), execute.CheckMergeDir(opt.outDir, "test")); err != nil {
		return &console.UsageError{Err: err}
	}
	if err := (execute.MergeRecord{Command: "test", Shards: dirs}).Write(opt.outDir); err != nil {
		return &console.UsageError{Err: err}
	}
	t := &execute.SuiteReporter{
		Output: o,
		Opt:    execute.SuiteOptions{RunOptions: execute.RunOptions{OutDir: opt.outDir}}, Out: o.Out,
	}
	if o.JSON {
		t.Out = o.ErrOut
	}
	all := suite.Merge(set)
	took := time.Duration(0)
	for _, outcome := range all {
		t.NameWidth = max(t.NameWidth, len(outcome.Scenario))
		took += outcome.WallTime
	}
	for _, outcome := range all {
		if o.JSON && outcome.Result.Schema != "" {
			if err := o.PrintJSON(outcome.Result); err != nil {
				return err
			}
		}
	}
	return t.Conclude(all, 0, took)
}
