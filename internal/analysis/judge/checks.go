package judge

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"brownout/checker"
	"brownout/internal/analysis/readback"
	"brownout/internal/history"
	"brownout/internal/run"
)

// runChecks runs the checks of the plan's workload.
func (rec *record) runChecks(ctx context.Context, opt Options) (checks []run.Check, _ error) {
	if rec.history.unknownKindErr != nil {
		return nil, rec.history.unknownKindErr
	}
	findings, err := rec.checker.Findings(ctx, opt.checkerOptions())
	if err != nil {
		return nil, err
	}
	if err := rec.doubtUnfamiliarWrites(ctx, opt, findings); err != nil {
		return nil, err
	}
	if d, ok := rec.checker.(checker.Deriver); ok {
		for o := range d.Derived {
			rec.backgroundOps.Add(o)
		}
	}
	for _, f := range findings {
		if f.Name == checker.Durable {
			rec.durabilityFinding = f
		}
		checks = append(checks, checkFromFinding(f))
	}
	return checks, nil
}

// addChecks stores the checks in res. The key-value checks go to res.Consistency and res.Durability, and all others to
// res.Checks.
func (rec *record) addChecks(ctx context.Context, res *run.Result, checks []run.Check) {
	kv, ok := rec.checker.(registerChecker)
	if !ok {
		why := fmt.Sprintf("workload %s has its own checks", rec.workloadName())
		if source := rec.plan.Load.Source(); !source.Adjustable {
			why = "the keys and values of a load tool are unknown"
		} else if rec.plan.Load.HTTP.ReadsBack() {
			why = "an HTTP load checks the effects of its requests, not their order"
		} else if !source.Keyed {
			why = "an HTTP load checks status codes, not data; add verify to a request to check its effect"
		}
		res.Checks = checks
		res.Consistency = run.Consistency{
			Verdict: run.NotChecked, Why: why, Ops: rec.history.numOps,
			Violations: []run.Conflict{},
		}
		res.Durability = run.Durability{Verdict: run.NotChecked, Why: why, Lost: []run.LostWrite{}}
		if readBacks, ok := rec.checker.(*readback.Checker); ok {
			rec.addDurability(res, readBacks.Durability(), checks)
			res.Durability.Attempts = readBacks.Attempts()
			res.Checks = slices.DeleteFunc(slices.Clone(checks), func(c run.Check) bool { return c.Name == checker.Durable })
		}
		return
	}
	c := kv.Consistency()
	res.Consistency = convertConsistency(c)
	rec.addDurability(res, kv.Durability(), checks)
	if c.Verdict == checker.Illegal {
		res.Consistency.Levels = convertConsistencyLevels(kv.Levels(ctx, rec.newReadModeLabeler()))
	}
	for i := range c.Conflicts {
		rec.explainConflict(&res.Consistency.Violations[i], &c.Conflicts[i], res.Faults)
	}
	for _, check := range checks {
		switch check.Name {
		case checker.Linearizable:
			addEvidence(&res.Consistency, check)
		case checker.Durable:
		default:
			res.Checks = append(res.Checks, check)
		}
	}
}

// addDurability stores in res the result d of the durability check, with the evidence from that check in checks.
func (rec *record) addDurability(res *run.Result, d checker.DurabilityResult, checks []run.Check) {
	res.Durability = convertDurability(d)
	res.Durability.Losses = rec.lossesByNode(res.Durability.Lost)
	i := slices.IndexFunc(checks, func(c run.Check) bool { return c.Name == checker.Durable })
	if i < 0 {
		return
	}
	check := checks[i]
	res.Durability.Evidence = check.Evidence
	if check.Verdict == run.Pass {
		res.Durability.Brief = fmt.Sprintf("%d read back", res.Durability.Kept)
		res.Durability.Why = rec.durabilityFinding.WithNote(res.Durability.Brief)
		res.Durability.Caveat = rec.durabilityFinding.Caveat
	}
	if check.Reason == run.Undecided && d.Verdict == checker.OK {
		res.Durability.Verdict = verdictUnknown
		res.Durability.Why = check.Why
	}
	if check.Reason == run.NothingObserved {
		res.Durability.Verdict = run.NotChecked
		res.Durability.Why = rec.durabilityFinding.Missing
	}
}

// addEvidence copies to c the amount of data that the linearizability check examined. If the check examined nothing, it
// marks c as not checked.
func addEvidence(c *run.Consistency, check run.Check) {
	c.Evidence = check.Evidence
	if check.Reason == run.NothingObserved {
		c.Verdict = run.NotChecked
		c.Why = check.Why
	}
}

func convertConsistency(c checker.Result) run.Consistency {
	out := run.Consistency{
		Model: c.Model, Verdict: string(c.Verdict), Engine: c.Engine, Ops: c.Ops, Keys: c.Keys, CPU: int64(c.CPU),
		Why: c.Why, Violations: []run.Conflict{},
		Counts: run.Counts{
			Reads: c.Counts.Reads, Writes: c.Counts.Writes, Unknown: c.Counts.Unknown,
			Failed: c.Counts.Failed,
		},
	}
	if c.Counts.Writes > 0 {
		out.Counts.ReadsPerWrite = float64(c.Counts.Reads) / float64(c.Counts.Writes)
	}
	if c.Ops > 0 {
		out.Counts.UnknownShare = float64(c.Counts.Unknown) / float64(c.Ops)
	}
	if c.Verdict == checker.Illegal {
		out.Conflicts = c.Found
		out.IllegalKeys = c.Illegal
		out.Why = fmt.Sprintf("%d of %d keys are not linearizable, %d conflicts", c.Illegal, c.Keys, c.Found)
	}
	for _, v := range c.Conflicts {
		c := run.Conflict{
			Key: v.Key, Label: v.Label, Ops: v.Ops, Text: v.Summary(), At: v.At,
			Arrows: v.Arrows, Brief: v.Brief(),
		}
		// Brief is empty for a history imported from another tool, which keeps that tool's terminology.
		if c.Brief != "" {
			c.Overtaken = (*run.Overtaken)(v.Overtaken)
		}
		c.Core = encodeOps(v.Core)
		c.Excerpt = encodeOps(v.Excerpt)
		out.Violations = append(out.Violations, c)
	}

	if c.Keys > 0 {
		out.CheckedBy = new(run.CheckedBy(c.CheckedBy))
	}
	for _, d := range c.Disagreements {
		out.Disagreements = append(out.Disagreements, run.Disagreement{
			Key:       d.Key,
			Porcupine: string(d.Porcupine),
			Blocks:    string(d.Blocks),
			Text:      d.String(),
			History:   encodeOps(d.Ops),
		})
	}
	return out
}

func encodeOps(ops []history.Op) (lines []json.RawMessage) {
	for i := range ops {
		lines = append(lines, history.AppendJSON(nil, &ops[i]))
	}
	return lines
}

// findDisagreement returns a finding if porcupine and the block engine gave opposite verdicts on a key.
func (j *judgement) findDisagreement() finding {
	if all := j.res.Consistency.Disagreements; len(all) > 0 {
		return finding{run.TestbedBroken, all[0].Text}
	}
	return finding{}
}

// convertConsistencyLevels converts the checker's results for the weaker consistency levels. It returns nil if err is
// set.
func convertConsistencyLevels(all []checker.Level, err error) (out []run.Level) {
	convert := func(g checker.Guarantee) run.Guarantee {
		v := verdictUnknown
		switch {
		case g.Broken > 0:
			v = "no"
		case g.Checked > 0:
			v = "ok"
		}
		return run.Guarantee{Verdict: v, Checked: g.Checked, Broken: g.Broken, First: g.First}
	}
	if err != nil {
		return nil
	}
	for _, l := range all {
		out = append(out, run.Level{
			Mode: l.Mode, Reads: l.Reads, Stale: l.Stale, StaleMax: l.StaleMax, StaleP99: l.StaleP99,
			VersionsMax:    l.VersionsMax,
			ReadYourWrites: convert(l.ReadYourWrites), MonotonicReads: convert(l.MonotonicReads),
			MonotonicWrites: convert(l.MonotonicWrites), WritesFollowReads: convert(l.WritesFollowReads),
		})
	}
	return out
}

// newReadModeLabeler returns a function that labels a read with the target's read mode and the role of the node that
// served it, such as "readindex by the leader".
func (rec *record) newReadModeLabeler() func(*history.Op) string {
	reads := cmp.Or(rec.plan.Target.Config["reads"], rec.manifest.Target.Config["reads"])
	if reads == "" && rec.plan.Target.Kind == "kvserver" {
		reads = "readindex" // This is kvserver's default read mode, which older manifests do not record.
	}
	label := func(role string) string { return strings.TrimSpace(reads + " by " + role) }
	hasLeader := false
	all := make([][]leaderTerm, rec.plan.Target.Shards())
	for shard := range all {
		all[shard] = rec.leaderTerms(shard)
		hasLeader = hasLeader || len(all[shard]) > 0
	}
	if !hasLeader {
		return func(*history.Op) string { return label("any node") }
	}
	return func(o *history.Op) string {
		leaderTerms := all[shardOf(&rec.plan.Target, o.Key)]
		n, _ := slices.BinarySearchFunc(leaderTerms, o.Return+1,
			func(r leaderTerm, t int64) int { return cmp.Compare(r.since, t) })
		if n > 0 && leaderTerms[n-1].node == o.Node {
			return label("the leader")
		}
		return label("others")
	}
}

func convertDurability(d checker.DurabilityResult) run.Durability {
	out := run.Durability{Verdict: string(d.Verdict), Acknowledged: d.Acknowledged, Lost: []run.LostWrite{}, Why: d.Why}
	out.Kept = d.Kept
	out.Unlisted = d.Unlisted
	for _, l := range d.Lost {
		out.Lost = append(out.Lost, run.LostWrite{Op: l.Op, Key: l.Key, Text: l.Text})
	}
	if len(d.Lost) > 0 {
		out.Lost[0].Brief = d.Lost[0].Brief
	}
	return out
}
