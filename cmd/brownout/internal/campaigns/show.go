package campaigns

import (
	"context"
	_ "embed"
	"errors"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/run"
	"brownout/scenarios"
)

func NewShowCommand() *cobra.Command {
	var details bool
	cmd := &cobra.Command{
		Use:   "show [RUN|DIR]",
		Short: "Print a stored result: of a run, hunt, sweep or suite",
		Long: `Print the stored result of a run. RUN is "latest" (the default), "latest~1", a
run id or a prefix of one, a run directory, or a scenario file for its latest
run. If RUN names a built-in scenario and no run, show prints that scenario.

DIR is the output directory of hunt, crashtest, sweep, compare, whatif, profile,
merge or test, or any directory of runs. show prints its result again and
changes no file.`,
		Example: "  brownout show\n  brownout show latest~1 --details\n  brownout show latest -o json\n" +
			"  brownout show hunts/nightly",
		Args: usage.WithHint(cobra.MaximumNArgs(1)),
	}
	console.AddDetailsFlag(cmd, &details)
	return console.WithOutputFlag(cmd, "(the full result)",
		func(ctx context.Context, o *console.Output, args []string) error {
			name := append(args, "latest")[0]
			if _, builtin := scenarios.Get(name); builtin && !namesStoredResult(name) {
				return execute.PrintBuiltinScenario(o, name)
			}
			kind, dir, err := findDirectory(name)
			if err != nil {
				return &console.UsageError{Err: err}
			}
			o.Term.Details = details
			err = kind.show(ctx, o, dir)
			if _, isVerdict := errors.AsType[*console.SilentError](err); err == nil || isVerdict {
				return nil // show succeeds whatever the stored verdict is
			}
			return &console.UsageError{Err: err}
		})
}

// namesStoredResult reports whether name is the id of a run, or the path of a directory that brownout wrote.
func namesStoredResult(name string) bool {
	_, err := run.Find(run.StoreDir, name)
	_, isKnown := kindOfDirectory(name)
	return err == nil || isKnown
}
