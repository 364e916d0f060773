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

// This file judges a partition by each request of an HTTP load. A method does not prove a write, so a POST that only
// searches could otherwise hide failing orders.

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
		p := judgeRequest(rec, *all, r.Name, others)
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

// judgeRequest judges a period with progress again, by one request. The gaps of a rare request are long without any
// stall, so only its failures can change the outcome.
func judgeRequest(rec *record.Record, p partitionPeriod, name string, others []run.Fault) run.Partition {
	p.request = name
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
		p.Why = fmt.Sprintf("%s in %s cannot show a stall; raise its weight, or lengthen the partition",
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
