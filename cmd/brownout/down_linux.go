package main

import (
	"context"

	"brownout/internal/standing"
)

func down(ctx context.Context, name string) error {
	r, err := standing.Connect(name)
	if err != nil {
		return &usageError{err}
	}
	return r.Down(ctx)
}
