package progress

import (
	"fmt"
	"net/http"
	"slices"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// This file judges a partition by each part of the load, since one part could hide the failures of another. The parts
// are the shards, or the requests of an HTTP load: a POST that only searches does not show that orders succeed.

func hasVerify(r plan.HTTPRequest) bool { return len(r.Verify) > 0 }

func mayWrite(r plan.HTTPRequest) bool {
	return hasVerify(r) || (r.Method != http.MethodGet && r.Method != http.MethodHead)
}

// judgeEachRequest returns the worst outcome among the requests of a period whose writes together show progress.
func judgeEachRequest(rec *record.Record, all *partitionPeriod, others []run.Fault) run.Partition {
	worst := all.Partition
	load := rec.Plan.Load.HTTP
	if load == nil || all.Outcome != run.MajorityProgressed {
		return worst
	}

	lacksVerifiedWrite := slices.ContainsFunc(load.Requests, hasVerify)
	for _, r := range load.Requests {
		if !mayWrite(r) {
			continue
		}
		p := judgePart(rec, *all, func(o *history.Op) bool { return string(o.Kind) == r.Name }, others)
		if hasVerify(r) && p.Writes > 0 {
			lacksVerifiedWrite = false
		}
		if slices.Index(OutcomeOrder, p.Outcome) > slices.Index(OutcomeOrder, worst.Outcome) {
			worst = p
			worst.Why = "request " + r.Name + ": " + p.Why
		}
	}

	if worst.Outcome == run.MajorityProgressed && lacksVerifiedWrite {
		worst.Outcome = run.ProgressUnknown
		worst.Reason = run.TooLittleData
		worst.Why = "no request with verify was sent to the connected majority; raise its weight"
	}
	return worst
}

// judgeEachShard returns the worst outcome among the shards of a period whose writes together show progress.
func judgeEachShard(rec *record.Record, all *partitionPeriod, others []run.Fault) run.Partition {
	worst := all.Partition
	target := &rec.Plan.Target
	if target.Shards() == 1 || rec.Plan.Load.HTTP != nil || all.Outcome != run.MajorityProgressed {
		return worst
	}

	for shard := range target.Shards() {
		own := *all
		own.Leaders = rec.Testbed.Leaders.Reigns(shard, all.Span)
		isWriteToShard := func(o *history.Op) bool { return !o.Kind.IsRead() && record.ShardOf(target, o.Key) == shard }

		p := judgePart(rec, own, isWriteToShard, others)
		if slices.Index(OutcomeOrder, p.Outcome) > slices.Index(OutcomeOrder, worst.Outcome) {
			worst = p
			worst.Why = fmt.Sprintf("shard %d: %s", shard, p.Why)
		}
	}
	return worst
}

// judgePart judges a period with progress again, by some of its writes. The gaps of rare writes are long without any
// stall, so only their failures can change the outcome.
func judgePart(rec *record.Record, p partitionPeriod, counts func(*history.Op) bool, others []run.Fault) run.Partition {
	p.counts = counts
	p.Writes = 0
	p.LongestGap = 0
	measureMajorityWrites(rec, &p)

	failures, failing := findFinalFailures(rec, &p)
	if failures == 0 {
		return p.Partition
	}

	decidePartition(rec, &p, others)
	keptFailing := failures >= MinHangAttempts && failing.Length() >= failoverTime(rec)
	if p.Outcome == run.MajorityStalled && !keptFailing {
		p.Outcome = run.ProgressUnknown
		p.Reason = run.TooLittleData
		p.Why = fmt.Sprintf("%s in %s cannot show a stall; send more of these writes, or lengthen the partition",
			quantity.Plural(failures, "failure"), quantity.Time(failing.Length()))
	}
	return p.Partition
}

// findFinalFailures counts the writes that the majority failed or kept waiting in a period's final gap, and returns the
// part of the gap from the first to the last of them.
func findFinalFailures(rec *record.Record, p *partitionPeriod) (n int, failing run.Span) {
	gap := p.finalGap()
	failing = run.Span{Start: gap.End, End: gap.Start}
	for o := range rec.OpsDuring(gap.Start, gap.End) {
		wasSent := gap.Contains(o.Call) && !opstats.IsUnsent(o)
		if !wasSent || !isWrite(rec, p, o) || p.isCutOff(o.Node) {
			continue
		}

		until := min(o.Return, gap.End)
		if o.Outcome != history.OK || until-o.Call >= finalGapLimit(rec, p) {
			n++
			failing = run.Span{Start: min(failing.Start, o.Call), End: max(failing.End, until)}
		}
	}
	return n, failing
}
