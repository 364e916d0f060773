package faults

import (
	"context"

	"brownout/faults/internal/trials"
	"brownout/internal/plan"
)

// PlayWhatIf runs a plan's whatif experiment w, which applies and reverts changes to the cluster in time slices. It
// does nothing if w is nil. Call it concurrently with [Nemesis.Play]. It returns when every change has been reverted.
func PlayWhatIf(ctx context.Context, n *Nemesis, w *plan.WhatIf) error {
	if w == nil {
		return nil
	}
	return trials.RunTimeSlices(ctx, n, w)
}
