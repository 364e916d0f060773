package main

import (
	"context"

	"brownout/scenarios"
)

func down(ctx context.Context, name string) error {
	r, err := scenarios.Connect(name)
	if err != nil {
		return &usageError{err}
	}
	return r.Down(ctx)
}
