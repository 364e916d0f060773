package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"brownout/internal/report/text"
	"brownout/internal/run"
)

func showCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "show RUN",
		Short: "Print the stored result of a run",
		Args:  usageArgs(cobra.ExactArgs(1)),
	}
	return withOutput(cmd, "(the full result)", func(_ context.Context, o *output, args []string) error {
		dir, err := run.Find(run.StoreDir, args[0])
		if err != nil {
			return &usageError{err}
		}
		res, err := run.ReadResult(os.DirFS(dir))
		if err != nil {
			if errors.Is(err, os.ErrNotExist) {
				err = fmt.Errorf("%s has no result; compute it with: brownout check %s", dir, args[0])
			}
			return &usageError{err}
		}
		if o.json {
			return o.print(res)
		}
		return text.Text(o.out, res, o.colour)
	})
}
