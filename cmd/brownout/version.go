package main

import (
	"context"
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
)

func newVersionCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  usage.WithHint(cobra.NoArgs),
	}
	return console.WithOutputFlag(cmd, "", func(_ context.Context, o *console.Output, _ []string) error {
		if o.JSON {
			return o.PrintJSON(map[string]string{
				"version": console.Version, "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH,
			})
		}
		_, err := fmt.Fprintf(o.Out, "brownout %s %s %s/%s\n", console.Version, runtime.Version(), runtime.GOOS,
			runtime.GOARCH)
		return err
	})
}
