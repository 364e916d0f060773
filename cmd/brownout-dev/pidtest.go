package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"brownout/internal/dev/pidtest"
)

// newPidtestCommand returns the command that scores "brownout diagnose --pid" and "--cgroup" against known causes of
// slowness.
func newPidtestCommand() *cobra.Command {
	opt := pidtest.Options{Out: stdout}
	cmd := &cobra.Command{
		Use:   "pidtest",
		Short: "Score diagnose --pid and --cgroup against known causes (root)",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := pidtest.Run(cmd.Context(), opt)
			fmt.Fprintf(stdout, "right: %d of %d; healthy servers accused: %d of %d; not verified: %d\n",
				s.Correct, s.Faulty, s.FalsePositives, s.Healthy, s.Unverified)
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&opt.BinaryPath, "brownout", "bin/brownout", "binary to score")
	f.StringSliceVar(&opt.Suites, "suites", pidtest.Suites, "servers to score")
	f.Uint64Var(&opt.Seed, "seed", 1, "random seed of the intensities and nodes")
	f.DurationVar(&opt.ObserveFor, "for", 5*time.Second, "observation time of each diagnosis")
	f.StringVar(&opt.SaveDir, "keep", "", "existing directory for the diagnoses as JSON")
	return cmd
}
