package main

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	htmlpage "brownout/internal/report/html"
	"brownout/internal/run"
)

func reportCommand() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "report [RUN…]",
		Short: "Regenerate a run's HTML report and print its path",
		Long: `Regenerate the HTML report of a run (default: latest) and print its path. Every
run already has a ` + htmlpage.File + `. This command also works on runs of older
versions, on interrupted runs and on run directories with a damaged file.

The report is one self-contained file: you can mail it or keep it in CI.`,
		Example: `  brownout report latest
  brownout report latest~1 --out /tmp/yesterday.html`,
		Args: usageArgs(cobra.ArbitraryArgs),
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
				dir, err := run.Find(run.StoreDir, word)
				if err != nil {
					return &usageError{err}
				}
				path := cmp.Or(out, filepath.Join(dir, htmlpage.File))
				if err := htmlpage.Write(dir, path); err != nil {
					return &usageError{err}
				}
				fmt.Fprintln(stdout, path)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "output file, for one run (default: in the run directory)")
	return cmd
}
