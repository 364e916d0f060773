package main

import (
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
		Short: "Write a run's " + htmlpage.File + " anew and print its path",
		Long: `Write the page that shows what happened in a run, why, and what proves it, and print
its path. Every run has one beside its ` + run.ResultFile + `; this command makes it anew, also of runs of
older versions, of runs that were cut short, and of directories in which a file is damaged.

The page is one file that needs no network: it can be mailed, or kept by a CI system.`,
		Example: `  brownout report latest
  brownout report latest~1 --out /tmp/yesterday.html`,
		Args: usageArgs(cobra.ArbitraryArgs),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				args = []string{"latest"}
			}
			if out != "" && len(args) > 1 {
				return &usageError{fmt.Errorf("--out names one file, and there are %d runs: leave it out, and each run's page is written into its directory", len(args))}
			}
			if cmd.Flags().Changed("out") && out == "" {
				return &usageError{errors.New("--out is empty: want the name of a file")}
			}
			o, err := newOutput("text")
			if err != nil {
				return err
			}
			for _, word := range args {
				dir, err := run.Find(run.StoreDir, word)
				if err != nil {
					return &usageError{err}
				}
				path := out
				if path == "" {
					path = filepath.Join(dir, htmlpage.File)
				}
				if err := htmlpage.Write(dir, path); err != nil {
					return &usageError{err}
				}
				fmt.Fprintln(o.out, path)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "write the page of one run to this file")
	return cmd
}
