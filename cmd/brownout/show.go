package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"brownout/internal/report/text"
	"brownout/internal/run"
)

func showCommand() *cobra.Command {
	var format string
	cmd := &cobra.Command{
		Use:   "show RUN",
		Short: "Print the result of a run as it was judged",
		Args:  usageArgs(cobra.ExactArgs(1)),
		RunE: func(_ *cobra.Command, args []string) error {
			o, err := newOutput(format)
			if err != nil {
				return err
			}
			dir, err := run.Find(run.StoreDir, args[0])
			if err != nil {
				return &usageError{err}
			}
			res, err := run.ReadResult(os.DirFS(dir))
			if err != nil {
				if errors.Is(err, os.ErrNotExist) {
					err = fmt.Errorf("%s was never judged; brownout check %s does it now", dir, args[0])
				}
				return &usageError{err}
			}
			if o.json {
				return o.print(res)
			}
			return text.Text(o.out, res, o.colour)
		},
	}
	cmd.Flags().StringVarP(&format, "output", "o", "text", "text or json (the whole result)")
	return cmd
}
