package campaigns

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	htmlpage "brownout/internal/report/html"
	"brownout/internal/report/theme"
	"brownout/internal/run/owner"
)

func NewReportCommand() *cobra.Command {
	var out string
	var open bool
	cmd := &cobra.Command{
		Use:   "report [RUN|DIR…]",
		Short: "Regenerate the HTML report of a result and print its path",
		Long: `Regenerate the HTML report of a run (default: latest) and print its path. Every
run already has a ` + htmlpage.FileName + `. This command also works on runs of older
versions, on interrupted runs and on run directories with a damaged file.

DIR is the output directory of hunt, crashtest, sweep, profile, compare, whatif
or test, or any directory of runs.

The report is one self-contained file: you can mail it or keep it in CI.`,
		Example: `  brownout report --open
  brownout report latest~1 --out /tmp/yesterday.html
  brownout report hunts/nightly`,
		Args: usage.WithHint(cobra.ArbitraryArgs),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				args = []string{"latest"}
			}
			if out != "" && len(args) > 1 {
				return &console.UsageError{Err: fmt.Errorf(
					"--out takes one run, not %d: without it, each report goes to its run's directory", len(args))}
			}
			if cmd.Flags().Changed("out") && out == "" {
				return &console.UsageError{Err: errors.New("--out is empty: want a file name")}
			}
			for _, word := range args {
				kind, dir, err := findDirectory(word)
				if err != nil {
					return &console.UsageError{Err: err}
				}
				path, err := writeReport(kind, dir, out)
				if err != nil {
					return &console.UsageError{Err: err}
				}
				fmt.Fprintln(console.Stdout, path)
				if !open {
					continue
				}
				if err := console.OpenInBrowser(path); err != nil {
					return usage.ErrorWithHint("--open: "+err.Error(), console.ServeCommandLine(dir))
				}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "output file, for one result (default: in the result's directory)")
	cmd.Flags().BoolVar(&open, "open", false, "open the report in a browser ($BROWSER, or the desktop's default)")
	return cmd
}

// writeReport renders the report of the results in dir, to out if that is set, and returns its path. If dir is
// read-only, it returns the existing report.
func writeReport(kind directoryKind, dir, out string) (string, error) {
	path := cmp.Or(out, filepath.Join(dir, kind.pageFile))
	if st, err := os.Stat(out); err == nil && st.IsDir() {
		file := filepath.Join(out, kind.pageFile)
		return "", usage.ErrorWithHint("--out "+out+" is a directory",
			usage.SuggestedCommand("report", dir, "--out", file))
	}
	if out != "" || kind.pageFile == execute.SummaryPageFile("test") { // any directory of runs may get a suite's page
		if err := owner.CheckReplaceable(path, theme.PageMark); err != nil {
			return "", err
		}
	}

	err := kind.writePage(dir, path)
	e, ok := errors.AsType[*fs.PathError](err)
	if !ok || !isWriteError(e) {
		return path, err
	}
	problem := fmt.Sprintf("cannot write to %s: %v", filepath.Dir(path), e.Err)
	elsewhere := usage.SuggestedCommand("report", dir, "--out", kind.pageFile)
	readOnly := errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
	if out != "" || !readOnly || !console.IsFile(path) {
		return "", usage.ErrorWithHint(problem, elsewhere)
	}
	console.PrintError(problem + "; this is the existing report. For a new one: " + elsewhere)
	return path, nil
}

// isWriteError reports whether e concerns a temporary file of a report, and not a file that the report is made from.
func isWriteError(e *fs.PathError) bool {
	return strings.HasSuffix(e.Path, owner.TemporarySuffix)
}
