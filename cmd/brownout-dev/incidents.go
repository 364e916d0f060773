package main

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"brownout/internal/dev/incidents"
)

// newIncidentsCommand returns the command that scores the diagnosis on incidents in applications and databases.
func newIncidentsCommand() *cobra.Command {
	opt := incidents.Options{Out: stdout}
	var outDir, againDir string
	cmd := &cobra.Command{
		Use:   "incidents",
		Short: "Score the diagnosis on incidents in Go, Java, Node.js, Python and PostgreSQL (root)",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			opt.Again = againDir != ""
			opt.Dir = cmp.Or(againDir, outDir, fmt.Sprintf("runs/incidents-%d", time.Now().Unix()))
			score, err := incidents.Run(cmd.Context(), opt)
			if score.Incidents > 0 {
				fmt.Fprintf(stdout, "\n%vruns: %s\n", score, opt.Dir)
			}
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&opt.BinaryPath, "brownout", "bin/brownout", "binary to score")
	f.StringVar(&outDir, "out", "", "new directory for the runs (default runs/incidents-TIME)")
	f.StringVar(&againDir, "again", "", "directory of recorded runs to score, instead of new runs")
	f.StringVar(&opt.Set, "set", "", "stock for the incidents in unmodified programs")
	f.StringSliceVar(&opt.Only, "only", nil, "names of the incidents to score (default all)")
	f.BoolVar(&opt.ByPID, "pid", false, "score diagnose --pid during each run, instead of the run's diagnosis")
	cmd.MarkFlagsMutuallyExclusive("out", "again")
	return cmd
}
