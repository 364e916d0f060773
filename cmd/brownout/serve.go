package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"

	"github.com/spf13/cobra"

	"brownout/internal/report/serve"
	"brownout/internal/run"
)

func serveCommand() *cobra.Command {
	var address string
	cmd := &cobra.Command{
		Use:   "serve [DIR]",
		Short: "Show the runs in a folder to a browser",
		Long: `Show the runs in a folder (` + run.StoreDir + ` unless it is named) to a browser on this host, and print the
address: a list that can be searched and sorted, each run's page, and several runs on one time axis
that begins with the first fault. New runs appear by themselves.

Nothing is written, and nothing outside of the folder is read.`,
		Example: "  brownout serve\n  brownout serve out --addr 127.0.0.1:8080",
		Args:    usageArgs(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			folder := run.StoreDir
			if len(args) > 0 {
				folder = args[0]
			}
			return serveRuns(cmd.Context(), folder, address)
		},
	}
	cmd.Flags().StringVar(&address, "addr", "127.0.0.1:7777", "address to listen at; port 0 takes a free one")
	return cmd
}

func serveRuns(ctx context.Context, folder, address string) error {
	o, err := newOutput("text")
	if err != nil {
		return err
	}
	if run.Is(os.DirFS(folder)) {
		return &usageError{fmt.Errorf("%s is one run: want a folder of runs (brownout report %[1]s writes the page of this one)", folder)}
	}
	s, err := serve.New(folder, address)
	if errors.Is(err, fs.ErrNotExist) && folder == run.StoreDir {
		err = fmt.Errorf("there is no folder %s here yet: sudo brownout demo makes a run, and brownout serve DIR shows another folder", folder)
	}
	if err != nil {
		return &usageError{err}
	}
	defer s.Close()
	l, err := net.Listen("tcp", address)
	if err != nil {
		return &usageError{fmt.Errorf("%w (--addr names another address)", err)}
	}
	if !s.Loopback() {
		fmt.Fprintf(o.talk, "brownout: NOT ONLY THIS HOST: whoever reaches %s can read all runs in %s, without a password\n", l.Addr(), folder)
	}
	fmt.Fprintln(o.out, serve.Address(l))
	following.Store(true)
	return s.Serve(ctx, l)
}
