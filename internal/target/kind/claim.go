package kind

import "brownout/internal/run"

// PowerCuts are the faults that lose what a node has not synced.
var PowerCuts = []string{"power.loss", "disk.torn"}

// Promised is a property that a store documents, except after some faults.
func Promised(text string, except ...string) run.Claim {
	return run.Claim{Promised: run.PromisedYes, Text: text, Except: except}
}

// NotPromised is a property that a store's documentation denies.
func NotPromised(text string) run.Claim { return run.Claim{Promised: run.PromisedNo, Text: text} }

// Undeclared is a property of which brownout does not know whether the store promises it.
func Undeclared(text string) run.Claim { return run.Claim{Promised: run.Undeclared, Text: text} }
