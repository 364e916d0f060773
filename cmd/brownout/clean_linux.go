package main

import (
	"context"
	"errors"
	"fmt"

	"brownout/internal/undo"
)

func clean(ctx context.Context, format string, dry, all bool) error {
	o, err := newOutput(format)
	if err != nil {
		return err
	}
	if err := needRoot("clean"); err != nil {
		return err
	}
	found, err := undo.Find(ctx, all)
	if err == nil && !dry {
		found, err = undo.Sweep(ctx, all)
	}
	if o.json {
		return errors.Join(err, o.print(found))
	}
	for _, r := range found {
		fmt.Fprintf(o.out, "%s %s\n", r.Kind, r.Name)
	}
	if err != nil {
		return err
	}
	if len(found) == 0 {
		fmt.Fprintln(o.talk, "nothing left behind on this host")
	}
	return nil
}
