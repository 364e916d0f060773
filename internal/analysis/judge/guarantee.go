package judge

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"brownout/checker"
	"brownout/checker/txn"
	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// These guarantees have no declaration of their own, because they follow from the declared ones.
const (
	readsWrittenValues = "a read returns only values that were written"
	refusalHasNoEffect = "a write that it reports as not applied has no effect"
	appliesOnce        = "a write takes effect at most once"
	swapsOnlyOnMatch   = "a cas swaps only if the key holds the expected value"
	writesInOrder      = "the writes of a key take effect in one order, each on the result of the previous one"
	replicasAgree      = "replicas that have caught up hold the same data"
)

// assessGuarantees compares the run's violations with the guarantees that the store documents. It returns nil if the
// run did not record any guarantees. If there are several anomalies, one that breaks a guarantee takes precedence.
func (j *judgement) assessGuarantees() *run.Breach {
	g := j.rec.Manifest.Target.Guarantees
	if g == nil {
		return nil
	}
	// An application in front of the store may have lost the data itself, so the store's guarantees explain nothing.
	if t := j.rec.Plan.Target; j.rec.Plan.Load.HTTP != nil && (t.Program == nil || len(t.NodeGroups()) > 1) {
		return nil
	}
	var all []run.Breach
	for _, c := range j.res.Checks {
		claim := g.Of(j.rec.WorkloadName())
		// In the key-value workload, a violated c is the check of revision numbers. A lost write violates that check.
		if j.rec.Plan.Load.Kind == "" {
			claim = &g.Durability
		}
		at := int64(math.MaxInt64)
		if len(c.Violations) > 0 {
			at = c.Violations[0].At
		}
		switch {
		case c.Verdict != run.Violation:
		case j.rec.WorkloadName() == "txn":
			all = append(all, j.assessTxnViolation(g, c))
		case claim != nil:
			all = append(all, j.assessAgainstGuarantee(*claim, at))
		default:
			all = append(all, j.assessAgainstGuarantee(run.Claim{
				Promised: run.Undeclared, Text: "the target declares none for the workload " + j.rec.WorkloadName(),
			}, 0))
		}
	}
	for _, v := range j.res.Consistency.Violations {
		all = append(all, j.assessConflict(g, v))
	}
	if len(all) == 0 && j.res.Consistency.Verdict == string(checker.Illegal) {
		all = append(all, j.assessStaleRead(g, math.MaxInt64))
	}
	if len(j.res.Durability.Lost) > 0 {
		all = append(all, j.assessMissingWrite(g, run.Conflict{At: math.MaxInt64, Key: j.res.Durability.Lost[0].Key}))
	}
	if j.res.Replicas.Verdict == findings.Diverged {
		all = append(all, j.assessUnlessDataLost(g, replicasAgree, math.MaxInt64))
	}
	if len(all) == 0 {
		return nil
	}
	order := []string{run.GuaranteeBroken, run.GuaranteeUndeclared, run.GuaranteeUnknown, run.GuaranteeNotPromised}
	worst := slices.MinFunc(all, func(a, b run.Breach) int {
		return slices.Index(order, a.Verdict) - slices.Index(order, b.Verdict)
	})
	return new(withStrictPowerLossCaveat(worst, faultsBeforeViolation(j.res)))
}

// assessConflict decides which guarantee a conflict of the key-value check concerns, and whether it breaks it.
func (j *judgement) assessConflict(g *run.Guarantees, v run.Conflict) run.Breach {
	b := j.assessByLabel(g, v)
	remedy := checkers.RemedyForErrorReplies(j.rec.Plan.Target.ReplicaProgram(), v)
	if remedy == "" {
		return b
	}

	// Whatever the conflict looks like, it comes from a write that took effect in spite of its error reply.
	if b.Verdict == run.GuaranteeBroken {
		b = j.assessBasicGuarantee(g, refusalHasNoEffect, v.At)
	}
	b.Remedy = cmp.Or(b.Remedy, remedy)
	return b
}

func (j *judgement) assessByLabel(g *run.Guarantees, v run.Conflict) run.Breach {
	switch v.Label {
	case "stale read", "non-monotonic read", "cas refused a match", "not linearizable":
		return j.assessStaleRead(g, v.At)
	case "lost acknowledged write", "lost append", "missing append", "resurrected value":
		return j.assessMissingWrite(g, v)
	case checker.LabelDiverged:
		return j.assessUnlessDataLost(g, replicasAgree, v.At)
	case "phantom value", "read from the future":
		return j.assessBasicGuarantee(g, readsWrittenValues, v.At)
	case checkers.LabelAbortedWrite:
		return j.assessBasicGuarantee(g, refusalHasNoEffect, v.At)
	case checkers.LabelDoubleApply:
		return j.assessBasicGuarantee(g, appliesOnce, v.At)
	case "cas ignored its expectation":
		return j.assessBasicGuarantee(g, swapsOnlyOnMatch, v.At)
	case "reordered appends": // No lost write can explain this order.
		if b := j.assessAgainstGuarantee(g.Consistency, v.At); b.Verdict == run.GuaranteeBroken {
			return b
		}
	}

	// This leaves "lost update", "diverging appends" and "append in two places".
	return j.assessUnlessDataLost(g, writesInOrder, v.At)
}

// assessStaleRead decides whether an anomaly that looks like a stale read breaks a guarantee. A lost write would look
// the same, so the anomaly breaks a guarantee only if the store guarantees both consistency and durability.
func (j *judgement) assessStaleRead(g *run.Guarantees, at int64) run.Breach {
	reads := j.assessAgainstGuarantee(g.Consistency, at)
	writes := j.assessAgainstGuarantee(g.Durability, at)
	if reads.Verdict != run.GuaranteeNotPromised && writes.Verdict == run.GuaranteeNotPromised {
		return writes
	}
	if reads.Verdict == run.GuaranteeBroken && writes.Verdict != run.GuaranteeBroken {
		return writes
	}
	reads.Remedy = expect.StaleReadsConflict(&j.rec.Plan)
	return reads
}

// assessMissingWrite decides whether a write that later reads did not find breaks a guarantee. If the store allows
// stale reads, the write is proven lost only if the final reads miss it after the nodes have caught up.
func (j *judgement) assessMissingWrite(g *run.Guarantees, v run.Conflict) run.Breach {
	writes := j.assessAgainstGuarantee(g.Durability, v.At)
	if writes.Verdict != run.GuaranteeBroken ||
		j.assessAgainstGuarantee(g.Consistency, v.At).Verdict == run.GuaranteeBroken {
		return writes
	}
	final := slices.ContainsFunc(j.res.Durability.Lost, func(l run.LostWrite) bool { return l.Key == v.Key })
	switch {
	case !final:
		return j.assessStaleRead(g, v.At)
	case j.rec.Testbed.StoreFailure != nil && j.rec.Testbed.StoreFailure.Stage != run.StageWrites:
		return run.Breach{Verdict: run.GuaranteeUnknown, Text: "this may violate a guarantee: " + g.Durability.Text +
			", but the nodes had not caught up, so the final reads may be stale"}
	}
	return writes
}

// assessBasicGuarantee decides whether an anomaly that neither a stale read nor a lost write can cause breaks a
// guarantee. Even the weakest declaration implies the given one.
func (j *judgement) assessBasicGuarantee(g *run.Guarantees, guarantee string, at int64) run.Breach {
	if declaresNeitherReadsNorWrites(g) {
		return j.assessAgainstGuarantee(g.Consistency, at)
	}
	return j.assessAgainstGuarantee(run.Claim{Promised: run.PromisedYes, Text: guarantee}, at)
}

// assessUnlessDataLost decides whether an anomaly breaks the given guarantee, which holds only while the store loses no
// write. If the store may have lost one, the result says so instead.
func (j *judgement) assessUnlessDataLost(g *run.Guarantees, guarantee string, at int64) run.Breach {
	writes := j.assessAgainstGuarantee(g.Durability, at)
	if writes.Verdict == run.GuaranteeBroken || declaresNeitherReadsNorWrites(g) {
		return j.assessBasicGuarantee(g, guarantee, at)
	}
	return writes
}

func declaresNeitherReadsNorWrites(g *run.Guarantees) bool {
	return g.Consistency.Promised == run.Undeclared && g.Durability.Promised == run.Undeclared
}

// assessAgainstGuarantee decides whether an anomaly at the given time breaks the documented guarantee c, and explains
// why.
func (j *judgement) assessAgainstGuarantee(c run.Claim, at int64) run.Breach {
	switch c.Promised {
	case run.PromisedNo:
		return run.Breach{Verdict: run.GuaranteeNotPromised, Text: "not guaranteed by the store: " + c.Text}
	case run.PromisedYes:
		if by := describeGuaranteeVoidingEvent(j.rec, c, at); by != "" {
			return run.Breach{Verdict: run.GuaranteeNotPromised, Text: "not guaranteed by the store after " + by}
		}
		return run.Breach{Verdict: run.GuaranteeBroken, Text: "the store violated its guarantee: " + c.Text}
	}
	return run.Breach{Verdict: run.GuaranteeUndeclared, Text: "no guarantee declared: " + c.Text}
}

// isWipeBeforeLoad reports whether t precedes the first request, and all nodes exited and lost their data before that
// request. The load then runs against a new cluster, to which all guarantees apply.
func isWipeBeforeLoad(rec *record.Record, t int64) bool {
	first := rec.FirstMeasuredOp()
	warmsUp := func(p plan.Phase) bool { return !interference.IsJudged(p.Name) && p.End > p.Start }
	if first == nil || t >= first.Due || rec.Plan.Load.Preload || slices.ContainsFunc(rec.Plan.Phases, warmsUp) {
		return false
	}
	emptied := map[string]bool{}
	exited := map[string]bool{}
	for _, e := range rec.Index().SortedEvents {
		for _, node := range e.Nodes {
			emptied[node] = emptied[node] || (e.Type == run.FaultFired && record.EmptiesDisk(e) && e.T < first.Due)
		}
		if e.Type == run.NodeExited && e.T < first.Due {
			exited[e.Node] = true
		}
	}
	maps.DeleteFunc(exited, func(node string, _ bool) bool { return !emptied[node] })
	return len(exited) >= rec.Plan.Target.Nodes
}

// describeGuaranteeVoidingEvent describes the first event, up to the time at, after which the guarantee c does not
// apply, and gives the reason. It returns "" if there is no such event.
func describeGuaranteeVoidingEvent(rec *record.Record, c run.Claim, at int64) string {
	for _, e := range rec.Index().SortedEvents {
		name := cmp.Or(e.Fix, e.Fault) + " " + e.Kind
		switch {
		case e.T-record.FaultTimeSlackNanos > at:
			return ""
		case e.Type == run.NodeExited && slices.Contains(c.Except, run.AnyExit):
			return fmt.Sprintf("the exit of %s: %s", e.Node, c.Text)
		case e.Type != run.FaultFired && e.Type != run.FixApplied && e.Type != run.ActionStarted:
		case c.Excepts(e.Kind):
			return name + ": " + c.Text
		case record.EmptiesDisk(e) && isWipeBeforeLoad(rec, e.T):
		case record.EffectsOfEvent(e).Any(plan.DamagesData | plan.LosesSyncedData):
			return name + ": its guarantees assume that a disk returns what was synced to it"
		case e.Kind == plan.NodeRestart && e.Requested["reads"] != nil:
			return name + ": the guarantees apply to the earlier settings"
		}
	}
	return ""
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

// permitViolations turns the violations into unclaimed observations, if the scenario stays within the store's
// guarantees and those permit all of them. The run's other failures then decide the verdict.
func (j *judgement) permitViolations() {
	if !j.rec.Plan.WithinGuarantees || j.firstViolation().Why == "" {
		return
	}

	res := j.res
	isIllegal := res.Consistency.Verdict == string(checker.Illegal)
	hasLostWrites := len(res.Durability.Lost) > 0
	isClaimed := (isIllegal && expects(j.rec, expect.Linearizable)) || (hasLostWrites && expects(j.rec, expect.Durable))
	breach := j.assessGuarantees()
	if isClaimed || breach == nil || breach.Verdict != run.GuaranteeNotPromised {
		return
	}

	res.Guarantee = breach
	for i, c := range j.checks {
		if c.Verdict != run.Violation {
			continue
		}

		permitted := run.Check{Name: c.Name, Verdict: run.NotChecked, Why: permittedWhy}
		j.checks[i] = permitted
		if shown := slices.IndexFunc(res.Checks, func(own run.Check) bool { return own.Name == c.Name }); shown >= 0 {
			res.Checks[shown] = permitted
		}
		seen := run.Unclaimed{Check: c.Name, Count: j.countAnomalies(c), Text: findings.OneLine(c.Why)}
		res.Unclaimed = append(res.Unclaimed, seen)
	}

	if c := &res.Consistency; isIllegal {
		*c = run.Consistency{Model: c.Model, Engine: c.Engine, Ops: c.Ops, Keys: c.Keys, Violations: []run.Conflict{}}
		c.Verdict = run.NotChecked
		c.Why = permittedWhy
	}
	if hasLostWrites {
		res.Durability = run.Durability{Verdict: run.NotChecked, Why: permittedWhy, Lost: []run.LostWrite{}}
	}
	if res.Replicas.Verdict == findings.Diverged {
		res.Replicas.Verdict = findings.Unknown
	}
}

const permittedWhy = "the store's guarantees permit the anomalies that were seen"

func (j *judgement) countAnomalies(c run.Check) int {
	switch c.Name {
	case run.LinearizableCheck:
		return j.res.Consistency.Conflicts
	case run.DurableCheck:
		return len(j.res.Durability.Lost) + j.res.Durability.Unlisted
	}
	return max(len(c.Violations), 1)
}
