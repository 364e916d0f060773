package main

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

	htmlpage "brownout/internal/report/html"
)

func newReportCommand() *cobra.Command {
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
		Args: withUsageHint(cobra.ArbitraryArgs),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				args = []string{"latest"}
			}
			if out != "" && len(args) > 1 {
				return &usageError{fmt.Errorf(
					"--out takes one run, not %d: without it, each report goes to its run's directory", len(args))}
			}
			if cmd.Flags().Changed("out") && out == "" {
				return &usageError{errors.New("--out is empty: want a file name")}
			}
			for _, word := range args {
				kind, dir, err := findDirectory(word)
				if err != nil {
					return &usageError{err}
				}
				path, err := writeReport(kind, dir, out)
				if err != nil {
					return &usageError{err}
				}
				fmt.Fprintln(stdout, path)
				if !open {
					continue
				}
				if err := openInBrowser(path); err != nil {
					return usageErrorWithHint("--open: "+err.Error(), serveCommandLine(dir))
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
		return "", usageErrorWithHint("--out "+out+" is a directory", suggestedCommand("report", dir, "--out", file))
	}
	err := kind.writePage(dir, path)
	e, ok := errors.AsType[*fs.PathError](err)
	if !ok || !isWriteError(e) {
		return path, err
	}
	problem := fmt.Sprintf("cannot write to %s: %v", filepath.Dir(path), e.Err)
	elsewhere := suggestedCommand("report", dir, "--out", kind.pageFile)
	readOnly := errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
	if out != "" || !readOnly || !isFile(path) {
		return "", usageErrorWithHint(problem, elsewhere)
	}
	printError(problem + "; this is the existing report. For a new one: " + elsewhere)
	return path, nil
}

// isWriteError reports whether e concerns a temporary file of a report, and not a file that the report is made from.
func isWriteError(e *fs.PathError) bool {
	name := filepath.Base(e.Path)
	return strings.HasPrefix(name, "."+htmlpage.FileName) || strings.HasSuffix(name, ".tmp")
}
