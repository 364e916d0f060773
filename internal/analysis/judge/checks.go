package judge

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/workload/catalog"
	"brownout/kvserver/slots"
)

// check runs the checks of the plan's workload. A check without a clear verdict is inconclusive.
func (rec *record) check(ctx context.Context, opt Options) (catalog.Report, error) {
	w := rec.workload
	if rec.history.stray != nil {
		return catalog.Report{}, rec.history.stray
	}
	report, err := rec.checker.Check(ctx, opt.checker())
	if len(report.Checks) == 0 && rec.plan.Load.Tool == nil {
		report.Checks = []run.Check{{Name: w.Name}}
	}
	if report.Derived != nil {
		for o := range report.Derived {
			rec.beside.Add(o)
		}
	}
	for i := range report.Checks {
		c := &report.Checks[i]
		switch c.Verdict {
		case run.Pass:
		case run.Violation:
			c.Reason = cmp.Or(c.Reason, run.CheckFailed)
		default:
			c.Verdict, c.Reason = run.Inconclusive, cmp.Or(c.Reason, run.Undecided)
		}
		c.Why = cmp.Or(c.Why, fmt.Sprintf("%s: %s", c.Name, c.Verdict))
	}
	return report, err
}

// addChecks puts a report into res: the key-value checks as consistency and durability, all others as a list.
func (rec *record) addChecks(ctx context.Context, res *run.Result, report catalog.Report) {
	if report.KeyValue == nil {
		why := fmt.Sprintf("workload %s has its own checks", rec.workload.Name)
		if rec.plan.Load.Tool != nil {
			why = "the keys and values of a load tool are unknown"
		}
		res.Checks = report.Checks
		res.Consistency = run.Consistency{
			Verdict: run.NotChecked, Why: why, Ops: rec.history.n,
			Violations: []run.Conflict{},
		}
		res.Durability = run.Durability{Verdict: run.NotChecked, Why: why, Lost: []run.LostWrite{}}
		return
	}
	res.Checks = append(res.Checks, report.Checks[2:]...)
	c := report.KeyValue.Consistency
	res.Consistency, res.Durability = consistencyOf(c), durabilityOf(report.KeyValue.Durability)
	if c.Verdict == checker.Illegal {
		res.Consistency.Levels = levelsOf(report.KeyValue.Levels(ctx, rec.readMode()))
	}
	for i := range c.Conflicts {
		rec.explain(&res.Consistency.Violations[i], &c.Conflicts[i], res.Faults)
	}
	if why := report.KeyValue.Unobserved; c.Verdict == checker.OK && why != "" {
		res.Consistency.Verdict, res.Consistency.Why = run.NotChecked, why
	}
}

func consistencyOf(c checker.Result) run.Consistency {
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
		out.Why = fmt.Sprintf("%d of %d keys are not linearizable, %d conflicts", c.Illegal, c.Keys, c.Found)
	}
	for _, v := range c.Conflicts {
		c := run.Conflict{
			Key: v.Key, Label: v.Label, Ops: v.Ops, Text: catalog.ConflictText(v), At: v.At,
			Arrows: v.Arrows,
		}
		for i := range v.Core {
			c.Core = append(c.Core, history.AppendJSON(nil, &v.Core[i]))
		}
		out.Violations = append(out.Violations, c)
	}
	return out
}

// levelsOf reports which weaker levels a history kept; none after an error.
func levelsOf(all []checker.Level, err error) (out []run.Level) {
	of := func(g checker.Guarantee) run.Guarantee {
		v := unknown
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
			ReadYourWrites: of(l.ReadYourWrites), MonotonicReads: of(l.MonotonicReads),
			MonotonicWrites: of(l.MonotonicWrites), WritesFollowReads: of(l.WritesFollowReads),
		})
	}
	return out
}

// readMode names reads by how the target answers them, and by whom.
func (rec *record) readMode() func(*history.Op) string {
	reads := cmp.Or(rec.plan.Target.Config["reads"], rec.manifest.Target.Config["reads"])
	if reads == "" && rec.plan.Target.Kind == "kvserver" {
		reads = "readindex" // the default, which older manifests do not record
	}
	by := func(who string) string { return strings.TrimSpace(reads + " by " + who) }
	led := false
	all := make([][]leaderTerm, rec.plan.Target.Shards())
	for shard := range all {
		all[shard] = rec.leaderTerms(shard)
		led = led || len(all[shard]) > 0
	}
	if !led {
		return func(*history.Op) string { return by("any node") }
	}
	return func(o *history.Op) string {
		leaderTerms := all[slots.ShardOf(o.Key, len(all))]
		n, _ := slices.BinarySearchFunc(leaderTerms, o.Return+1,
			func(r leaderTerm, t int64) int { return cmp.Compare(r.from, t) })
		if n > 0 && leaderTerms[n-1].node == o.Node {
			return by("the leader")
		}
		return by("others")
	}
}

func durabilityOf(d checker.DurabilityResult) run.Durability {
	out := run.Durability{Verdict: string(d.Verdict), Acknowledged: d.Acknowledged, Lost: []run.LostWrite{}, Why: d.Why}
	out.Unlisted = d.Unlisted
	for _, l := range d.Lost {
		out.Lost = append(out.Lost, run.LostWrite{Op: l.Op, Key: l.Key, Text: l.Text})
	}
	return out
}
