package judge

import (
	"fmt"
	"math"
	"slices"

	"brownout/checker"
	"brownout/checker/txn"
	"brownout/internal/analysis/expect"
	"brownout/internal/run"
)

// newTxnChecker returns a checker for the isolation levels that the expectations name, or else for the default level.
func newTxnChecker(r CheckerInput) checker.Checker {
	levels := expect.IsolationLevels(r.Plan)
	if levels == nil {
		levels = []txn.Level{defaultIsolationLevel(r)}
	}
	return txn.New(txn.Options{Levels: levels, Durability: true, NeedOverlap: true})
}

// defaultIsolationLevel returns the isolation level that the store documents, or else the weakest level that the
// requested SQL level can mean.
func defaultIsolationLevel(r CheckerInput) txn.Level {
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

// assessTxnViolation decides whether a violated check of the transaction workload breaks one of the store's
// guarantees. A lost commit also looks like an isolation anomaly, so if commits were lost, only the durability
// guarantee is considered.
func (j *judgement) assessTxnViolation(g *run.Guarantees, c run.Check) run.Breach {
	switch {
	case slices.ContainsFunc(j.checks, func(c run.Check) bool { return c.Reason == run.WriteLost }):
		return j.assessAgainstGuarantee(g.Durability, math.MaxInt64)
	case g.Txn == nil:
		const add = "to declare a level, add one such as target.guarantees: {isolation: serializable}"
		return j.assessAgainstGuarantee(run.Claim{Promised: run.Undeclared, Text: add}, 0)
	case txn.Implies(txn.Level(c.Strongest), txn.Level(g.Isolation)):
		return j.assessAgainstGuarantee(run.Claim{
			Promised: run.PromisedNo,
			Text:     fmt.Sprintf("%s, which held", g.Txn.Text),
		}, 0)
	}
	return j.assessAgainstGuarantee(*g.Txn, c.Violations[0].At)
}
