package kind

import (
	"slices"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// PowerLossFaults lists the fault kinds that drop unsynced data.
var PowerLossFaults = func() []string {
	kinds := plan.KindsWith(plan.LosesUnsyncedData)
	slices.Reverse(kinds) // Stored results list power.loss first.
	return kinds
}()

// Promised returns a claim that the store documents a guarantee. except lists the faults after which the guarantee need
// not hold.
func Promised(text string, except ...string) run.Claim {
	return run.Claim{Promised: run.PromisedYes, Text: text, Except: except}
}

// NotPromised returns a claim that the store's documentation disclaims a guarantee.
func NotPromised(text string) run.Claim { return run.Claim{Promised: run.PromisedNo, Text: text} }

// Undeclared returns a claim for a property that the store is not known to either guarantee or disclaim.
func Undeclared(text string) run.Claim { return run.Claim{Promised: run.Undeclared, Text: text} }
