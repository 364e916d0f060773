package inspect

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/campaigns"
	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/analysis/judge"
	"brownout/internal/campaign/sweep"
	sweeppage "brownout/internal/campaign/sweep/page"
	"brownout/internal/report/export"
	"brownout/internal/run"
	"brownout/internal/runner"
)

func NewExportCommand() *cobra.Command {
	var format, outDir, key string
	cmd := &cobra.Command{
		Use:   "export RUN...",
		Short: "Export runs as tables, or in the formats of other tools",
		Long: `Export runs as tables, with one file per table for all runs.

The tables are runs (one row per phase), operations, stages, telemetry, events,
faults, load, actions and resources. Column names include the unit. RUN may also
be a directory of runs, of a sweep or of a profile. The other formats write one
file per run: openmetrics (telemetry, for Prometheus), hlog (latencies, for
HdrHistogram), edn (histories, for Jepsen and Knossos), and pprof and folded
(on-CPU and off-CPU stacks, for go tool pprof and flame graph tools).

The format porcupine is porcupine's visualization of one key, as an HTML page.`,
		Example: "  brownout export latest --out tables\n  brownout export runs --format csv --out tables\n" +
			"  brownout export latest --format edn --out histories\n  brownout export latest --format pprof --out profiles\n" +
			"  brownout export latest --format porcupine --key k7 --out pages",
		Args: usage.WithHint(cobra.MinimumNArgs(1)),
	}
	f := cmd.Flags()
	f.StringVar(&format, "format", string(export.Parquet),
		"file format: parquet, csv, openmetrics, hlog, edn, pprof, folded or porcupine")
	f.StringVar(&key, "key", "", "key that --format porcupine shows (default: that of the first violation)")
	f.StringVar(&outDir, "out", "", "output directory (required); only an earlier export in it is replaced")
	return console.WithOutputFlag(cmd, "(the list of files)",
		func(ctx context.Context, o *console.Output, args []string) error {
			if outDir == "" {
				return &console.UsageError{Err: errors.New("--out is required: the output directory")}
			}
			if err := export.Format(format).Check(); err != nil {
				return &console.UsageError{Err: err}
			}
			if key != "" && export.Format(format) != export.Porcupine {
				return &console.UsageError{Err: errors.New("--key selects the key of a visualization: " +
					"add --format porcupine")}
			}
			if isSweepDir(outDir) {
				return &console.UsageError{Err: fmt.Errorf("--out %s: the export would overwrite the sweep's table; "+
					"use %s", outDir, filepath.Join(outDir, "tables"))}
			}
			return exportRuns(ctx, o, args, export.Format(format), key, outDir)
		})
}

func exportRuns(
	ctx context.Context, o *console.Output, runRefs []string, format export.Format, key, outDir string,
) error {
	dirs, err := expandRunDirs(runRefs)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	seen := map[string]bool{} // skips duplicates: a run can have several names, such as "latest"
	written, err := export.Write(outDir, format, func(yield func(export.Run, error) bool) {
		for _, dir := range dirs {
			if err := context.Cause(ctx); err != nil {
				yield(export.Run{}, err)
				return
			}
			res, err := readOrJudgeResult(ctx, dir)
			if err == nil && seen[res.Run] {
				continue
			}
			seen[res.Run] = true
			files, done, recordErr := runner.OpenRunFiles(dir)
			more := yield(export.Run{Files: files, Result: res, Key: key}, errors.Join(err, recordErr))
			done()
			if !more {
				return
			}
		}
	})
	if errors.Is(err, fs.ErrExist) {
		return &console.UsageError{Err: err}
	}
	if err != nil {
		return err
	}
	if o.JSON {
		return o.PrintJSON(written)
	}
	for _, t := range written {
		fmt.Fprintf(o.Out, "%9d rows  %s\n", t.Rows, t.File)
	}
	return nil
}

// isSweepDir reports whether dir holds the results of "brownout sweep". It looks for the HTML page, which is written
// together with the table.
func isSweepDir(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, sweeppage.File))
	return err == nil
}

// expandRunDirs resolves arguments to run directories. The output directory of a sweep or a profile, or any other
// directory of runs, expands to all the runs in it.
func expandRunDirs(runRefs []string) (dirs []string, err error) {
	for _, ref := range runRefs {
		if campaigns.IsProfileDir(ref) {
			for _, shardDir := range campaigns.ProfileShards(ref) {
				dirs = append(dirs, campaigns.Subdirectories(filepath.Join(shardDir, sweep.RunsDir))...)
			}
			continue
		}
		sweepDirs, err := sweep.RunDirs(ref)
		if err != nil {
			return nil, err
		}
		dir, err := execute.FindRun(ref)
		if err == nil {
			dirs = append(dirs, dir)
			continue
		}
		ids := run.ListRunsInside(ref)
		if len(ids)+len(sweepDirs) == 0 {
			if isSweepDir(ref) {
				err = fmt.Errorf("%s has a merged sweep, but not its runs: name the directories that were merged", ref)
			}
			return nil, err
		}
		dirs = append(dirs, sweepDirs...)
		for _, id := range ids {
			dirs = append(dirs, filepath.Join(ref, id))
		}
	}
	return dirs, nil
}

// readOrJudgeResult reads a run's result. If the run has no result because it was killed, the result is computed from
// the run's other files.
func readOrJudgeResult(ctx context.Context, dir string) (run.Result, error) {
	res, err := run.ReadResult(run.FS(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return runner.Judge(ctx, dir, judge.Options{})
	}
	if err != nil {
		return res, fmt.Errorf("%s: %w", dir, err)
	}
	return res, nil
}
