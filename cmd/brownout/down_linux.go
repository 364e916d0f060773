package main

import (
	"context"

	"brownout/internal/livecluster"
)

// runDown implements "brownout down", which stops the named cluster.
func runDown(ctx context.Context, name string) error {
	r, err := livecluster.Connect(name)
	if err != nil {
		return &usageError{err}
	}
	return r.Down(ctx)
}
