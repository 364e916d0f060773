package judge

import (
	"slices"

	"brownout/checker"
	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/run"
)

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
