package faults

import (
	"context"

	"brownout/faults/internal/trials"
	"brownout/internal/plan"
)

// PlayWhatIf runs the time slices of a plan's whatif experiment, if it has one, concurrently with [Nemesis.Play]. It
// returns when every change has been reverted.
func PlayWhatIf(ctx context.Context, n *Nemesis, w *plan.WhatIf) error {
	if w == nil {
		return nil
	}
	return trials.Play(ctx, n, w)
}
