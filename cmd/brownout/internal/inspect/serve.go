package inspect

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/report/serve"
	"brownout/internal/run"
)

func NewServeCommand() *cobra.Command {
	var address string
	cmd := &cobra.Command{
		Use:   "serve [DIR]",
		Short: "Browse runs in a web browser",
		Long: `Serve the runs in a directory (default: ` + run.StoreDir + `) over HTTP and print the URL. The
site has a searchable list of runs, each run's report, and an overlay of several
runs aligned at their first fault. New runs appear automatically.

The URL has a random token, without which the server shows nothing. The server
writes nothing and reads nothing outside the directory.`,
		Example: "  brownout serve\n  brownout serve out --addr 127.0.0.1:8080",
		Args:    usage.WithHint(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return serveRuns(cmd.Context(), append(args, run.StoreDir)[0], address)
		},
	}
	cmd.Flags().StringVar(&address, "addr", "127.0.0.1:7777", "listen address; port 0 picks a free port")
	return cmd
}

func serveRuns(ctx context.Context, dir, address string) error {
	if run.IsRunDir(run.FS(dir)) {
		return &console.UsageError{Err: fmt.Errorf("%s is one run: want a directory of runs (for "+
			"its report: brownout report %[1]s)",
			dir)}
	}
	s, err := serve.New(dir, address)
	if errors.Is(err, fs.ErrNotExist) && dir == run.StoreDir {
		err = fmt.Errorf("no directory %s here yet: create a run with sudo brownout demo, or use brownout serve DIR",
			dir)
	}
	if err != nil {
		return &console.UsageError{Err: err}
	}
	defer s.Close()
	l, err := net.Listen("tcp", address)
	if err != nil {
		return &console.UsageError{Err: fmt.Errorf("%w (choose another address with --addr)", err)}
	}
	fmt.Fprintln(console.Stdout, s.URL(l))
	console.NothingToCleanUp.Store(true)
	return s.Serve(ctx, l)
}
