package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"brownout/internal/run"
	"brownout/scenarios"
)

func newShowCommand() *cobra.Command {
	var details bool
	cmd := &cobra.Command{
		Use:   "show [RUN]",
		Short: "Print the stored result of a run",
		Long: `Print the stored result of a run. RUN is "latest" (the default), "latest~1", a
run id or a prefix of one, a run directory, or a scenario file for its latest
run. If RUN names a built-in scenario and no run, show prints that scenario.`,
		Example: "  brownout show\n  brownout show latest~1 --details\n  brownout show latest -o json",
		Args:    withUsageHint(cobra.MaximumNArgs(1)),
	}
	addDetailsFlag(cmd, &details)
	return withOutputFlag(cmd, "(the full result)", func(_ context.Context, o *output, args []string) error {
		name := append(args, "latest")[0]
		_, err := run.Find(run.StoreDir, name)
		if _, builtin := scenarios.Get(name); err != nil && builtin {
			return printBuiltinScenario(o, name)
		}
		dir, err := findRun(name)
		if err != nil {
			return &usageError{err}
		}
		res, err := run.ReadResult(run.FS(dir))
		if errors.Is(err, os.ErrNotExist) {
			err = fmt.Errorf("%s has no result; compute it with: brownout check %s", dir, name)
		}
		if err != nil {
			return &usageError{err}
		}
		o.term.Details = details
		return o.printResult(res, dir)
	})
}
