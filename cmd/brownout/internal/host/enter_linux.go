package host

import (
	"context"
	"fmt"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/livecluster"
)

// runEnter implements "brownout enter". It runs argv in the namespaces of a node of the named cluster, and returns a
// nonzero exit code as an error.
func runEnter(ctx context.Context, name, node string, argv []string) error {
	if err := RequireRoot("enter"); err != nil {
		return err
	}
	info, inRun, err := livecluster.FindClusterToEnter(ctx, name, node)
	if err != nil {
		return err
	}
	if inRun {
		fmt.Fprintf(console.Stderr,
			"brownout: run %s is in progress; writes to its keys or heavy commands change its result\n",
			info.ID)
	}
	code, err := livecluster.Enter(context.WithoutCancel(ctx), info, node, argv)
	if err != nil && code != 0 { // the command could not be started: print the error and exit with 127, as shells do
		fmt.Fprintln(console.Stderr, "brownout:", err)
	}
	if code != 0 {
		return &console.SilentError{Code: code}
	}
	return err
}
