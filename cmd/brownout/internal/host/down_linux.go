package host

import (
	"context"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/livecluster"
)

// runDown implements "brownout down", which stops the named cluster.
func runDown(ctx context.Context, name string) error {
	r, err := livecluster.Connect(name)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	return r.Down(ctx)
}
