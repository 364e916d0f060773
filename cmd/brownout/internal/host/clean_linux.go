package host

import (
	"context"
	"errors"
	"fmt"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/target/compose/image"
	"brownout/internal/undo"
)

// runClean implements "brownout clean". It removes the host resources that killed runs left behind, or only lists them
// if dry is set. If all is set, it includes the resources of runs that are still active.
func runClean(ctx context.Context, format string, dry, all bool) error {
	o, err := console.NewOutput(format)
	if err != nil {
		return err
	}
	if err := RequireRoot("clean"); err != nil {
		return err
	}
	found, err := undo.FindLeftovers(ctx, all)
	if err == nil && !dry {
		found, err = undo.RemoveLeftovers(ctx, all)
	}
	if !dry {
		removed, imageErr := removePartialImages()
		found = append(found, removed...)
		err = errors.Join(err, imageErr)
	}
	if o.JSON {
		return errors.Join(err, o.PrintJSON(found))
	}
	for _, r := range found {
		fmt.Fprintf(o.Out, "%s %s\n", r.Kind, r.Name)
	}
	if err != nil {
		return err
	}
	if len(found) == 0 {
		fmt.Fprintln(o.ErrOut, "nothing left behind on this host")
	}
	return nil
}

// removePartialImages removes the container images that a killed run left half unpacked.
func removePartialImages() (removed []undo.Record, err error) {
	cache, err := image.DefaultCache()
	if err != nil {
		return nil, err
	}
	paths, err := cache.Clean()
	for _, path := range paths {
		removed = append(removed, undo.Record{Kind: "partial-image", Name: path})
	}
	return removed, err
}
