package checkers

import (
	"brownout/checker"
	"brownout/checker/txn"
	"brownout/internal/analysis/expect"
)

// newTxnChecker returns a checker for the isolation levels that the expectations name, or else for the default level.
func newTxnChecker(r Input) checker.Checker {
	levels := expect.IsolationLevels(r.Plan)
	if levels == nil {
		levels = []txn.Level{defaultIsolationLevel(r)}
	}
	return txn.New(txn.Options{Levels: levels, Durability: true, NeedOverlap: true})
}

// defaultIsolationLevel returns the isolation level that the store documents, or else the weakest level that the
// requested SQL level can mean.
func defaultIsolationLevel(r Input) txn.Level {
	if g := r.Manifest.Target.Guarantees; g != nil && g.Isolation != "" {
		return txn.Level(g.Isolation)
	}
	switch r.Plan.Load.Settings["isolation"] {
	case "read uncommitted":
		return txn.ReadUncommitted
	case "read committed", "repeatable read":
		return txn.ReadCommitted
	}
	return txn.Serializable
}
