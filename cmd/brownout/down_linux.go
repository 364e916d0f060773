package main

import (
	"context"

	"brownout/internal/livecluster"
)

func down(ctx context.Context, name string) error {
	r, err := livecluster.Connect(name)
	if err != nil {
		return &usageError{err}
	}
	return r.Down(ctx)
}
