package judge

import (
	"cmp"
	"fmt"
	"io/fs"
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/nodemetrics"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/opstats"
	"brownout/internal/analysis/recovery"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// classifyRecovery sets res.Recovery from the period after the last fault, load entry or action. It also reclassifies a
// hang that overload explains.
func classifyRecovery(rec *record.Record, res *run.Result) {
	faultPhase, hasFaultPhase := record.FindPhase(res.Phases, "fault")
	after, ok := record.FindPhase(res.Phases, "recovery")
	if !hasFaultPhase || !ok || after.End <= after.Start {
		return
	}
	if why := rec.Testbed.Tool.UnreliableCounts(); why != "" {
		res.Recovery = &run.Recovery{Class: run.RecoveryUnknown, Why: why, Start: after.Start, End: after.End}
		return
	}
	base, hasBaseline := record.FindPhase(res.Phases, "baseline")
	if !hasBaseline {
		base = run.Phase{Start: faultPhase.Start, End: firstTimelineEntryStart(res, faultPhase.End)}
	}
	load := rec.Plan.Load
	meter := recovery.NewTrafficCounter(load.Timeout, after.End)
	for o := range rec.MeasuredOps.All() {
		if !o.DroppedByTool() {
			meter.Add(o)
		}
	}
	covered := loadmetrics.CoveredSpan(rec, run.Span{Start: base.Start, End: base.End})
	r := recovery.RunInfo{
		Baseline: [2]int64{covered.Start, covered.End}, Start: after.Start, End: after.End,
		ClosedLoop: !load.Source().Scheduled, Clients: poolSize(rec), Queue: newStoreQueueLengthFunc(rec.Fsys, after),
		Busy: progress.TimeToFirstFinalRead(rec), Lead: timeLostToLateHeals(rec, after),
	}
	var beforeFix *run.Recovery
	for _, f := range slices.SortedFunc(slices.Values(res.Fixes),
		func(a, b run.Fix) int { return cmp.Compare(a.At, b.At) }) {
		if f.At <= after.Start || f.At >= after.End {
			continue
		}
		if beforeFix == nil {
			until := r
			until.End = f.At
			until.Busy = 0
			beforeFix = markUnknownIfHostBusy(rec, meter.Classify(until), base)
		}
		r.Start, r.Lead = f.At, 0
	}
	if _, failed := rec.LastEvent(run.StoreFailed); failed || rec.Testbed.StoreFailure != nil ||
		rec.FailedNodes != nil {
		r.StuckReason = "it was not serving when the run ended"
	}
	_, r.Leaderless = leaderlessSince(rec, run.Span{Start: (r.Start + r.End) / 2, End: r.End})
	res.Recovery = markUnknownIfHostBusy(rec, meter.Classify(r), base)
	res.Recovery.BeforeFix = beforeFix
	if res.Recovery.Class == run.Unavailable {
		res.Recovery.Why += explainOutage(rec, r, r.Start+res.Recovery.Time)
	}
	if failed := nodemetrics.DescribeUnrecoveredNodes(rec); failed != "" && res.Recovery.Class == run.Recovered {
		res.Recovery.Why += ", but " + failed
	}
	crashed := func(o *history.Op) bool { return o.ClientFailure().Certain() }
	if res.Recovery.Class != run.Recovered &&
		rec.FindOp(run.Span{Start: (r.Start + r.End) / 2, End: r.End}, crashed) != nil {
		res.Recovery = &run.Recovery{
			Class: run.RecoveryUnknown, Why: "the client kept failing", Start: r.Start, End: r.End,
		}
	}
	if p := &res.Progress; p.Verdict == findings.Hang && res.Recovery.Class == run.Recovered && p.End > after.Start {
		r.Start, r.End = after.Start, p.End
		if meter.Classify(r).Class == run.Draining {
			p.Verdict = findings.Stalled
			p.Why = p.Lack() + " " + findings.SpanText(run.Span{Start: p.Start, End: p.End}) +
				", while a backlog drained"
		}
	}
	reclassifyHang(rec, res)
}

// explainOutage returns a message suffix for an outage that lasted at least to the time until. It gives the clients'
// most common error, and the time at which the outage ended.
func explainOutage(rec *record.Record, r recovery.RunInfo, until int64) (why string) {
	secondHalf := run.Span{Start: (r.Start + until) / 2, End: until}
	var tally record.ErrorTally
	for o := range rec.OpsDuring(secondHalf.Start, secondHalf.End) {
		if !opstats.IsUnsent(o) {
			tally.Add(o)
		}
	}
	if common := tally.MostCommon(); len(common) > 0 {
		why += fmt.Sprintf(" (commonest error: %.200s)", run.FirstLine(common[0].Text))
	}
	if since, leaderless := leaderlessSince(rec, run.Span{Start: secondHalf.Start, End: secondHalf.Start}); leaderless {
		why += "; it had no leader since " + quantity.TimeOffset(since)
	}
	servedAt := record.AllTime.End
	if r.Busy > 0 {
		servedAt = r.End + r.Busy
	}
	for o := range rec.OpsDuring(until, record.AllTime.End) {
		if o.Outcome == history.OK && o.Return >= until {
			servedAt = min(servedAt, o.Return)
		}
	}
	if servedAt == record.AllTime.End {
		return why + "; lengthen timeline.recovery"
	}
	return why + fmt.Sprintf("; it served again %s after the trigger ended: lengthen timeline.recovery",
		quantity.Time(servedAt-r.Start))
}

// leaderlessSince reports whether a store with one shard had no leader during all of s, and returns the time at which
// it lost its leader.
func leaderlessSince(rec *record.Record, s run.Span) (since int64, leaderless bool) {
	seen := rec.Testbed.Leaders.SeenAt(0, s.End)
	isLeaderless := seen.Node == "" && seen.AllLeaders == nil
	return seen.At, isLeaderless && 0 < seen.At && seen.At <= s.Start && rec.Testbed.NumShards == 1
}

// firstTimelineEntryStart returns the start of the first fault, load entry or action, but no later than the time
// latest.
func firstTimelineEntryStart(res *run.Result, latest int64) int64 {
	for _, f := range res.Faults {
		latest = min(latest, f.Start)
	}
	for _, e := range res.LoadEntries {
		latest = min(latest, e.Start)
	}
	for _, a := range res.Actions {
		latest = min(latest, a.Start)
	}
	return latest
}

// markUnknownIfHostBusy changes the class of r to unknown if a busy host may explain it. That is the case if r blames a
// loss of the store's capacity, and the host had less CPU time available than in the baseline.
func markUnknownIfHostBusy(rec *record.Record, r run.Recovery, base run.Phase) *run.Recovery {
	if r.SustainedBy != run.SustainedByLostCapacity {
		return &r
	}
	host := rec.Interference().Only(
		interference.OtherPrograms, interference.Steal, interference.Quota, interference.Disk)
	secondHalf := run.Span{Start: (r.Start + r.End) / 2, End: r.End}
	if host.IsNoisier([]run.Span{secondHalf}, []run.Span{{Start: base.Start, End: base.End}}) {
		r.Class = run.RecoveryUnknown
		r.SustainedBy = ""
		r.Why = run.WithCaveat(r.Why, host.Describe(secondHalf))
	}
	return &r
}

// reclassifyHang revises the verdict on a period without acknowledged writes after the faults ended. An overloaded
// store does not count as hung, but a metastable failure still fails the run unless a fix ended it or the scenario
// expects it.
func reclassifyHang(rec *record.Record, res *run.Result) {
	p := &res.Progress
	r := res.Recovery
	fixed := r.BeforeFix != nil && r.Class == run.Recovered && p.Start < r.Start
	if fixed {
		r = r.BeforeFix
	}
	if p.Verdict == findings.Hang && (r.Class == run.Overloaded || r.Class == run.Unavailable) {
		p.Why += "; " + r.Why
	}
	if p.Verdict == findings.Hang && r.Abandoned > 0 && p.End >= r.End &&
		2*progress.CountTimedOutRequests(rec, run.Span{Start: p.Start, End: p.End}) > p.Tried {
		p.Verdict = findings.Unknown
		p.Why = p.Lack() + " " + findings.SpanText(run.Span{Start: p.Start, End: p.End}) + ": " + r.Why
		if fixed {
			p.Verdict = findings.Stalled
		} else {
			p.Reason = run.TooLittleData
		}
	}
	if (p.Verdict != findings.Hang && p.Verdict != findings.Unknown) || p.End <= r.Start ||
		(r.Class != run.Metastable && r.Class != run.Draining && !(fixed && r.Class == run.Unavailable)) {
		return
	}
	expected := slices.ContainsFunc(rec.Expectations, func(e record.Expectation) bool {
		return e.Kind == expect.Recovery && e.Class == run.Metastable
	})
	why := p.Lack() + " " + findings.SpanText(run.Span{Start: p.Start, End: p.End}) +
		": the recovery is " +
		string(r.Class)
	switch {
	case fixed || expected || r.Class == run.Draining:
		p.Verdict = findings.Stalled
		p.Why = why
	case p.Verdict == findings.Hang && r.SustainedBy == run.SustainedByRetries:
		p.Why = why + ": " + r.Why
	}
}

// newStoreQueueLengthFunc returns a function that gives the mean length of the store's longest internal queue in a part
// of phase p. The function reads the telemetry on its first call, since few runs need it.
func newStoreQueueLengthFunc(fsys fs.FS, p run.Phase) func(start, end int64) (float64, bool) {
	const step = int64(100e6)
	type sum struct{ total, n float64 }
	var series []map[int64]sum
	subscribe := func(s run.Series) run.Sink {
		if s.Source != run.RuntimeSource || (s.Name != run.KVQueuedWrites && s.Name != run.EtcdProposalsPending) {
			return nil
		}
		steps := map[int64]sum{}
		series = append(series, steps)
		return func(t int64, v float64) {
			if t >= p.Start && t < p.End {
				steps[t/step] = sum{steps[t/step].total + v, steps[t/step].n + 1}
			}
		}
	}
	read := false
	return func(start, end int64) (longest float64, known bool) {
		if !read && run.ReadSeries(fsys, subscribe) != nil { // the diagnosis reports corrupt telemetry separately
			series = nil
		}
		read = true
		for _, steps := range series {
			var s sum
			for i := start / step; i < end/step; i++ {
				s = sum{s.total + steps[i].total, s.n + steps[i].n}
			}
			if s.n == 0 { // a node that stopped reporting may hold the longest queue
				return 0, false
			}
			longest = max(longest, s.total/s.n)
		}
		return longest, len(series) > 0
	}
}

// failRecoveryIfNodeFailed fails a met "recovers" if a node did not recover. The other nodes may serve the clients well.
func (j *judgement) failRecoveryIfNodeFailed(p record.Expectation, e *run.Expectation) {
	claimsRecovery := p.RecoveryClaim == expect.RecoveryClaim{Class: run.Recovered}
	if failed := nodemetrics.DescribeUnrecoveredNodes(j.rec); claimsRecovery && e.Verdict == run.Pass && failed != "" {
		e.Verdict = run.Fail
		e.Reason = run.NotRecovered
		e.Why = "the clients recovered, but " + failed
	}
}

// withholdRecoveryIfRequestFails makes a met "recovers" inconclusive if one request of an HTTP load was still failing
// at the end. A rare request hardly changes the goodput.
func (j *judgement) withholdRecoveryIfRequestFails(p record.Expectation, e *run.Expectation) {
	claimsRecovery := p.RecoveryClaim == expect.RecoveryClaim{Class: run.Recovered}
	if f := j.stalledLoadFinding(); claimsRecovery && e.Verdict == run.Pass && f.Reason == run.RequestFailing {
		markInconclusive(e, f)
	}
}
