package campaigns

// This file has the functions of the table in directory_kinds.go that print a stored result and write its page.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/analysis/judge"
	"brownout/internal/campaign/compare"
	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/suite"
	"brownout/internal/campaign/sweep"
	sweeppage "brownout/internal/campaign/sweep/page"
	"brownout/internal/report/summary"
	"brownout/internal/run"
)

func showRun(ctx context.Context, o *console.Output, dir string) error {
	res, err := run.ReadResult(run.FS(dir))
	if errors.Is(err, os.ErrNotExist) {
		err = fmt.Errorf("%s has no result; compute it with: %s", dir, usage.SuggestedCommand("check", dir))
	}
	if err != nil {
		return err
	}
	// If the history cannot be read, the latency table of an older run shows reads and writes together.
	_ = judge.AddReadWriteLatency(ctx, run.FS(dir), &res)
	judge.AddStory(run.FS(dir), &res)
	return o.PrintResult(res, dir)
}

// showWhatif prints the ranking of an experiment, and with --details also the result of its run. With -o json it prints
// the run's result, as for any other run.
func showWhatif(ctx context.Context, o *console.Output, dir string) error {
	if o.JSON {
		return showRun(ctx, o, dir)
	}
	var opt whatifOptions
	opt.Details = o.Term.Details
	err := opt.showRanking(o, dir, false)
	if !o.Term.Details {
		return err
	}
	fmt.Fprintln(o.Out)
	if runErr := showRun(ctx, o, dir); runErr != nil {
		return runErr
	}
	return err
}

// searchKind returns the kind of directory of a hunt or a crashtest, whose report is read by read.
func searchKind[R searchReport](
	command, reportFile string, read func(dir string) (R, shard.Identity, error),
	merge func(*console.Output, []string, mergeOptions) error,
) directoryKind {
	return directoryKind{
		command: command, markerFile: reportFile, pageFile: execute.SummaryPageFile(command), merge: merge,
		show: func(_ context.Context, o *console.Output, dir string) error {
			r, _, err := read(dir)
			if err != nil {
				return err
			}
			return printSearchReport(o, r, dir)
		},
		writePage: func(dir, path string) error {
			r, _, err := read(dir)
			if err != nil {
				return err
			}
			return r.Summary().WritePage(path)
		},
	}
}

// readSweep reads the sweep in dir, or the shards that were merged into dir. notes lists what is missing.
func readSweep(dir string) (d *sweep.Design, trials []sweep.Trial, notes []string, err error) {
	record, isMerged := execute.ReadMergeRecord(dir, "sweep")
	if !isMerged {
		record.Shards = []string{dir}
	}
	if d, trials, notes, err = sweep.Merge(record.Shards); err == nil {
		d.IsUnfinished = d.IsUnfinished || (isMerged && d.LacksShards) // One shard by itself can be finished.
		d.Metric.Relative = d.Metric.Relative || record.Relative
	}
	return d, trials, notes, err
}

func showSweep(_ context.Context, o *console.Output, dir string) error {
	d, trials, notes, err := readSweep(dir)
	if err != nil {
		return err
	}
	warn(o, notes...)
	return printSweep(o, d, trials, dir)
}

// writeSweepPage renews the page, the figures and the tables in a sweep's directory, and copies the page to path.
func writeSweepPage(dir, path string) error {
	d, trials, _, err := readSweep(dir)
	if err != nil {
		return err
	}
	return copyRenewedReport(dir, sweeppage.File, path, sweeppage.Write(dir, d, trials))
}

// copyRenewedReport is [copyReport] after an attempt to renew the report. A read-only directory still has its old one.
func copyRenewedReport(dir, name, path string, renewErr error) error {
	canUseOld := path != filepath.Join(dir, name) && errors.Is(renewErr, fs.ErrPermission)
	if renewErr != nil && !canUseOld {
		return renewErr
	}
	return copyReport(dir, name, path)
}

// copyReport copies the named report of dir to path, unless path is that report.
func copyReport(dir, name, path string) error {
	if path == filepath.Join(dir, name) {
		return nil
	}
	report, err := fs.ReadFile(run.FS(dir), name)
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	return run.WriteFile(path, report)
}

func showComparison(_ context.Context, o *console.Output, dir string) error {
	e, err := compare.Read(run.FS(dir))
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	if o.JSON {
		return o.PrintJSON(e)
	}
	var footer []string
	if page := filepath.Join(dir, compare.PageFile); console.IsFile(page) {
		footer = append(footer, "Page       "+page)
	}
	return e.Report(dir).Text(o.WrappedOut(), footer...)
}

func writeComparisonPage(dir, path string) error {
	e, err := compare.Read(run.FS(dir))
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	var page bytes.Buffer
	if err := e.Report(dir).HTML(&page, filepath.Dir(path)); err != nil {
		return err
	}
	return run.WriteFile(path, page.Bytes())
}

// showSuite prints the verdicts of the runs in dir. With -o json it prints each run's result, like "brownout test".
func showSuite(_ context.Context, o *console.Output, dir string) error {
	all, err := execute.ReadSuite(dir)
	if err != nil {
		return err
	}
	if !o.JSON {
		return printSummary(o, suite.Summary(dir, all), dir)
	}
	for _, outcome := range all {
		if outcome.Result.Schema != "" {
			err = errors.Join(err, o.PrintJSON(outcome.Result))
		}
	}
	return err
}

// reportOnlyKind returns the kind of a directory that holds a finished report, but not the data to make it again.
func reportOnlyKind(command, reportFile string) directoryKind {
	return directoryKind{
		command: command, markerFile: reportFile, pageFile: reportFile,
		show: func(_ context.Context, o *console.Output, dir string) error {
			path := filepath.Join(dir, reportFile)
			if o.JSON {
				return fmt.Errorf("%s holds only %s; repeat brownout %s with -o json", dir, reportFile, command)
			}
			fmt.Fprintf(o.Out, "Report     %s\n", path)
			fmt.Fprintf(o.WrappedOut(), "Only the report is stored here. To print the result, repeat brownout %s.\n",
				command)
			return nil
		},
		writePage: func(dir, path string) error { return copyReport(dir, reportFile, path) },
	}
}

// printSummary prints the result screen of the hunt, crashtest or suite in dir, and the location of its page.
func printSummary(o *console.Output, s summary.Summary, dir string) error {
	var location []summary.Row
	if page := filepath.Join(dir, execute.SummaryPageFile(s.Command)); console.IsFile(page) {
		location = append(location, summary.Row{Label: "Report", Text: page})
	} else if _, isStored := kindOfDirectory(dir); isStored {
		location = append(location, summary.Row{Label: "Report", Command: []string{"report", dir}})
	}
	if location != nil && s.HasDetails() && !o.Term.Details {
		location = append(location, summary.Row{Label: "Details", Command: []string{"show", "--details", dir}})
	}
	s.Footer = location
	screen := summary.Screen{Terminal: o.Term, CommandLine: func(args []string, needsRoot bool) string {
		if needsRoot {
			return console.SudoCommandLine(args...)
		}
		return console.CommandLine(args...)
	}}
	return screen.Print(o.Out, s)
}
