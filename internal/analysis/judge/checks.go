package judge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/readback"
	"brownout/internal/history"
	"brownout/internal/run"
)

// runChecks runs the checks of the plan's workload, and examines the replies that those leave out.
func runChecks(
	ctx context.Context, rec *record.Record, opt Options,
) (checks []run.Check, setAside setAsideReplies, err error) {
	if rec.History.UnknownKindErr != nil {
		return nil, setAside, rec.History.UnknownKindErr
	}
	describeReplicasTo(rec.Checker, rec)
	findings, err := rec.Checker.Findings(ctx, opt.CheckerOptions())
	if invalid, ok := errors.AsType[*checker.InvalidError](err); ok {
		invalid.Index = rec.History.LineOfChecked(invalid.Index) - 1
	}

	if err == nil && slices.ContainsFunc(findings, isViolated) {
		setAside.droppedCanaries, err = findDroppedCanaries(rec)
	}
	withoutDropped := func(o *history.Op) *history.Op {
		if setAside.droppedCanaries.Missing[o.Key] {
			return nil
		}
		return o
	}
	if err == nil && setAside.isCache() {
		rec.Checker.Close()
		rec.Checker, findings, err = checkAgain(ctx, rec, opt, withoutDropped)
	}

	if err == nil {
		err = cmp.Or(doubtUnfamiliarWrites(ctx, rec, opt, findings, withoutDropped), findWrongReplies(rec, &setAside))
	}
	if err != nil {
		return nil, setAside, err
	}

	if d, ok := rec.Checker.(checker.Deriver); ok {
		for o := range d.Derived {
			rec.BackgroundOps.Add(o)
		}
	}
	for _, f := range findings {
		f = withUntimedRequestNote(rec, f)
		if f.Name == checker.Durable {
			rec.DurabilityFinding = f
		}
		checks = append(checks, checkers.CheckFromFinding(f))
	}
	return checks, setAside, nil
}

func isViolated(f checker.Finding) bool { return f.Verdict == checker.Illegal }

// addChecks stores the checks in res. The key-value checks go to res.Consistency and res.Durability, and all others to
// res.Checks.
func addChecks(ctx context.Context, rec *record.Record, res *run.Result, checks []run.Check) {
	kv, ok := rec.Checker.(checkers.RegisterChecker)
	if !ok {
		why := fmt.Sprintf("workload %s has its own checks", rec.WorkloadName())
		if source := rec.Plan.Load.Source(); !source.Adjustable {
			why = "the keys and values of a load tool are unknown"
		} else if rec.Plan.Load.HTTP.ReadsBack() {
			why = "an HTTP load checks the effects of its requests, not their order"
		} else if !source.Keyed {
			why = "an HTTP load checks status codes, not data; add verify to a request to check its effect"
		}
		res.Checks = checks
		res.Consistency = run.Consistency{
			Verdict: run.NotChecked, Why: why, Ops: rec.History.NumOps,
			Violations: []run.Conflict{},
		}
		res.Durability = run.Durability{Verdict: run.NotChecked, Why: why, Lost: []run.LostWrite{}}
		if readBacks, ok := rec.Checker.(*readback.Checker); ok {
			addDurability(rec, res, readBacks.Durability(), checks)
			res.Durability.Attempts = readBacks.Attempts()
			res.Checks = slices.DeleteFunc(slices.Clone(checks), func(c run.Check) bool { return c.Name == checker.Durable })
		}
		return
	}
	c, durability := kv.Consistency(), kv.Durability()
	res.Consistency = checkers.ConvertConsistency(c)
	addDurability(rec, res, durability, checks)
	if c.Verdict == checker.Illegal {
		res.Consistency.Levels = checkers.ConvertConsistencyLevels(kv.Levels(ctx, newReadModeLabeler(rec)))
	}
	for i := range c.Conflicts {
		explainConflict(rec, &res.Consistency.Violations[i], &c.Conflicts[i], res.Faults)
	}
	for _, check := range checks {
		switch check.Name {
		case checker.Linearizable:
			checkers.AddEvidence(&res.Consistency, check)
		case checker.Durable:
		default:
			res.Checks = append(res.Checks, check)
		}
	}
}

// addDurability stores in res the result d of the durability check, with the evidence from that check in checks.
func addDurability(rec *record.Record, res *run.Result, d checker.DurabilityResult, checks []run.Check) {
	res.Durability = convertDurability(d)
	res.Durability.Losses = lossesByNode(rec, res.Durability.Lost)
	i := slices.IndexFunc(checks, func(c run.Check) bool { return c.Name == checker.Durable })
	if i < 0 {
		return
	}
	check := checks[i]
	res.Durability.Evidence = check.Evidence
	if check.Verdict == run.Pass {
		res.Durability.Brief = fmt.Sprintf("%d read back", res.Durability.Kept)
		res.Durability.Why = rec.DurabilityFinding.WithNote(res.Durability.Brief)
		res.Durability.Caveat = rec.DurabilityFinding.Caveat
	}
	if check.Reason == run.Undecided && d.Verdict == checker.OK {
		res.Durability.Verdict = findings.Unknown
		res.Durability.Why = check.Why
	}
	if check.Reason == run.NothingObserved {
		res.Durability.Verdict = run.NotChecked
		res.Durability.Why = rec.DurabilityFinding.Missing
	}
}

// findDisagreement returns a finding if porcupine and the block engine gave opposite verdicts on a key.
func (j *judgement) findDisagreement() findings.Finding {
	if all := j.res.Consistency.Disagreements; len(all) > 0 {
		return findings.Finding{Reason: run.TestbedBroken, Why: all[0].Text}
	}
	return findings.Finding{}
}

// newReadModeLabeler returns a function that labels a read with the target's read mode and the role of the node that
// served it, such as "readindex by the leader".
func newReadModeLabeler(rec *record.Record) func(*history.Op) string {
	reads := cmp.Or(rec.Plan.Target.Config["reads"], rec.Manifest.Target.Config["reads"])
	if reads == "" && rec.Plan.Target.Kind == "kvserver" {
		reads = "readindex" // This is kvserver's default read mode, which older manifests do not record.
	}
	label := func(role string) string { return strings.TrimSpace(reads + " by " + role) }
	if len(rec.Testbed.Leaders.Known()) == 0 {
		return func(*history.Op) string { return label("any node") }
	}
	return func(o *history.Op) string {
		if rec.Testbed.Leaders.LeaderAt(record.ShardOf(&rec.Plan.Target, o.Key), o.Return).Leads(o.Node) {
			return label("the leader")
		}
		return label("others")
	}
}

func convertDurability(d checker.DurabilityResult) run.Durability {
	out := run.Durability{Verdict: string(d.Verdict), Acknowledged: d.Acknowledged, Lost: []run.LostWrite{}, Why: d.Why}
	out.Kept = d.Kept
	out.Unlisted = d.Unlisted
	out.MayBeStale = d.MayBeStale
	for _, l := range d.Lost {
		out.Lost = append(out.Lost, run.LostWrite{Op: l.Op, Key: l.Key, Text: l.Text})
	}
	if len(d.Lost) > 0 {
		out.Lost[0].Brief = d.Lost[0].Brief
		out.Lost[0].Read = d.Lost[0].Read
	}
	return out
}

// doubtUnfamiliarWrites makes durability unknown if the key-value history is correct only because writes with a reply of
// another form count as unacknowledged.
func doubtUnfamiliarWrites(
	ctx context.Context, rec *record.Record, opt Options, findings []checker.Finding, view opView,
) error {
	reply := rec.History.UnfamiliarReplies.DoubtfulWrite
	if reply == "" || slices.ContainsFunc(findings, isViolated) || rec.WorkloadName() != "kv" {
		return nil
	}

	strict, ifAcknowledged, err := checkAgain(ctx, rec, opt, func(recorded *history.Op) *history.Op {
		op := *recorded
		if op.MayBeAcknowledged() {
			op.Outcome, op.Error = history.OK, ""
			op.Swapped, op.Result = op.Kind == history.CAS, op.Expect
		}
		return view(&op)
	})
	strict.Close()

	if slices.ContainsFunc(ifAcknowledged, isViolated) {
		durable := &findings[slices.IndexFunc(findings, func(f checker.Finding) bool { return f.Name == checker.Durable })]
		durable.Verdict = checker.Unknown
		durable.Why = "a write is missing that got a " + reply + "; set the request's success in target.client"
	}
	return err
}
