package main

import (
	"context"
	"fmt"

	"brownout/internal/standing"
)

func enter(ctx context.Context, name, node string, argv []string) error {
	if err := needRoot("enter"); err != nil {
		return err
	}
	r, err := standing.Connect(name)
	if err != nil {
		return &usageError{err}
	}
	info, err := r.Info(ctx)
	if err != nil {
		return err
	}
	code, err := standing.Enter(context.WithoutCancel(ctx), info, node, argv)
	if err != nil && code != 0 { // as shells do for a command that is not there
		fmt.Fprintln(stderr, "brownout:", err)
	}
	if code != 0 {
		return &silent{code}
	}
	return err
}
