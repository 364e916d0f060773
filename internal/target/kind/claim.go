package kind

import "brownout/internal/run"

// PowerCuts are the faults that drop unsynced data.
var PowerCuts = []string{"power.loss", "disk.torn"}

// Promised returns a documented guarantee that holds except after the given faults.
func Promised(text string, except ...string) run.Claim {
	return run.Claim{Promised: run.PromisedYes, Text: text, Except: except}
}

// NotPromised returns a property that the store's documentation disclaims.
func NotPromised(text string) run.Claim { return run.Claim{Promised: run.PromisedNo, Text: text} }

// Undeclared returns a property for which the store's guarantee is unknown.
func Undeclared(text string) run.Claim { return run.Claim{Promised: run.Undeclared, Text: text} }
