package progress

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/analysis/judge/internal/experiment"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// These are the thresholds for a hang. Even a healthy cluster needs some time for an election, and clients need time to
// find the leader. A period without acknowledged writes is a hang only if it lasts at least HangThreshold.
const (
	HangThreshold   = 5 * time.Second
	MinHangAttempts = 3 // minimum number of attempted writes for a hang
)

// severities lists the verdicts on progress, the worst one last.
var severities = []string{run.NotChecked, findings.OK, findings.Stalled, findings.Unknown, findings.Hang}

// AssessProgress finds the longest period in which writes were attempted and none was acknowledged. If it lasted
// HangThreshold while the store had to serve, it is a hang. So is such a period without an answered read. Each shard is
// examined separately, because one shard may hang while the others work.
func AssessProgress(rec *record.Record, faults []run.Fault) run.Progress {
	switch source := rec.Plan.Load.Source(); {
	case !source.Adjustable:
		return ToolProgress(rec, faults)
	case !source.Keyed:
		return httpProgress(rec, faults)
	}

	periods := servicePeriods(rec, faults)
	writes := assessRequests(rec, periods, false)
	reads := assessRequests(rec, periods, true)

	// While writes stall too, their rules decide: a backlog or an election holds up both.
	stallOfWrites := run.Span{Start: writes.Start, End: writes.End}
	isOwnGap := 2*stallOfWrites.Overlap(run.Span{Start: reads.Start, End: reads.End}) < reads.End-reads.Start
	isWorse := slices.Index(severities, reads.Verdict) > slices.Index(severities, writes.Verdict)
	if isWorse && (isOwnGap || writes.Verdict == findings.OK) && reads.Verdict != findings.OK {
		return reads
	}
	return writes
}

// assessRequests returns the worst progress of the reads or of the writes among the shards.
func assessRequests(rec *record.Record, periods []servicePeriod, ofReads bool) run.Progress {
	untilLoadEnd := run.Span{Start: record.AllTime.Start, End: rec.LoadEnd()}
	wholeRun := gapsByShard(rec, servicePeriod{Span: untilLoadEnd}, ofReads)
	owedGaps := make([][]GapTracker, len(wholeRun)) // the gaps in each of the periods, by shard
	hasLongGap := slices.ContainsFunc(wholeRun, func(s GapTracker) bool {
		return s.Longest.End-s.Longest.Start >= int64(HangThreshold)
	})
	for _, period := range periods {
		if period.Length() < int64(HangThreshold) || !hasLongGap {
			continue // this period cannot contain a hang
		}
		for shard, s := range gapsByShard(rec, period, ofReads) {
			owedGaps[shard] = append(owedGaps[shard], s)
		}
	}

	worst := run.Progress{Verdict: run.NotChecked, Why: "no write was attempted"}
	for shard, s := range wholeRun {
		if !s.anyAttempt && (ofReads || findWriteAtLoadEnd(rec, shard, isAttemptedWrite) == nil) {
			continue
		}
		s.AnyAck = s.AnyAck || ofReads || findWriteAtLoadEnd(rec, shard, record.IsAcknowledgedWrite) != nil

		p := ShardProgress(rec, s, owedGaps[shard], describeLack(rec, ofReads, shard))
		order := cmp.Or(slices.Index(severities, p.Verdict)-slices.Index(severities, worst.Verdict),
			cmp.Compare(p.End-p.Start, worst.End-worst.Start))
		if order > 0 {
			worst = p
		}
	}
	return worst
}

// describeLack returns a phrase such as "no write to shard 1 was acknowledged".
func describeLack(rec *record.Record, ofReads bool, shard int) string {
	switch {
	case rec.Plan.Target.Shards() == 1:
		return run.Progress{OfReads: ofReads}.Lack()
	case ofReads:
		return fmt.Sprintf("no read of shard %d was answered", shard)
	}
	return fmt.Sprintf("no write to shard %d was acknowledged", shard)
}

// isOfGap reports whether an operation is of the class whose gap p describes.
func isOfGap(p run.Progress, o *history.Op) bool { return o.Kind.IsRead() == p.OfReads }

// isAttemptedWrite reports whether an operation is a write that was sent.
func isAttemptedWrite(o *history.Op) bool { return !o.Kind.IsRead() && wasSent(o) }

func wasSent(o *history.Op) bool { return o.Error == "" || o.Return > o.Call }

// findWriteAtLoadEnd returns the first matching write to a shard that was still unfinished when the load ended.
func findWriteAtLoadEnd(rec *record.Record, shard int, match func(*history.Op) bool) *history.Op {
	return rec.FindOp(run.Span{Start: rec.LoadEnd(), End: record.AllTime.End}, func(o *history.Op) bool {
		return match(o) && record.ShardOf(&rec.Plan.Target, o.Key) == shard
	})
}

// ShardProgress judges the progress of one shard by its gaps, both in the whole run and in the periods in which the
// store had to serve. lack begins the messages; see [describeLack].
func ShardProgress(rec *record.Record, wholeRun GapTracker, owedGaps []GapTracker, lack string) run.Progress {
	var longest, excused, drained run.Progress
	for _, s := range owedGaps {
		p := s.Longest
		gapLength := p.End - p.Start
		if gapLength < int64(HangThreshold) || p.Tried < MinHangAttempts || wasAtLimit(rec, p) {
			continue
		}
		if wasTimelyElection(rec, p) || wasBackingOff(rec, p) {
			continue
		}
		if wasDrainingBacklog(rec, p) {
			drained = p
			continue
		}
		if ClientFailedMostWrites(rec, p) {
			excused = p
			excused.Verdict = findings.Unknown
			gap := run.Span{Start: p.Start, End: p.End}
			excused.Why = "the client failed on most requests " + findings.SpanText(gap)
			continue
		}
		if cause := ExplainGap(rec, run.Span{Start: p.Start, End: p.End}, int64(HangThreshold)); cause.Why != "" {
			p.Verdict = findings.Unknown
			p.Reason = cause.Reason
			p.Why = fmt.Sprintf("%s for %s starting at %s, but %s", lack,
				quantity.Time(gapLength), quantity.TimeOffset(p.Start), cause.Why)
			if gapLength > excused.End-excused.Start {
				excused = p
			}
			continue
		}
		if gapLength > longest.End-longest.Start {
			longest = p
		}
	}
	switch {
	case longest.End > longest.Start:
		longest.Verdict = findings.Hang
		situation := "with no fault active and a quorum up"
		if longest.FollowerAway != "" {
			situation = "while only the follower " + longest.FollowerAway + " was away"
		}
		longest.Why = fmt.Sprintf("hang: %s for %s starting at %s (%d attempted), %s", lack,
			quantity.Time(longest.End-longest.Start), quantity.TimeOffset(longest.Start), longest.Tried, situation)
		return longest
	case excused.End > excused.Start:
		return excused
	case drained.End > drained.Start && drained.End == wholeRun.Longest.End:
		drained.Verdict = findings.Stalled
		drained.Why = lack + " " +
			findings.SpanText(run.Span{Start: drained.Start, End: drained.End}) +
			", while a backlog drained"
		return drained
	}
	longest = wholeRun.Longest
	longest.Verdict = findings.OK
	if (longest.End-longest.Start >= int64(HangThreshold) && longest.Tried >= MinHangAttempts) || !wholeRun.AnyAck {
		longest.Verdict = findings.Stalled
		longest.Why = fmt.Sprintf("%s for %s starting at %s", lack,
			quantity.Time(longest.End-longest.Start), quantity.TimeOffset(longest.Start))
	}
	return longest
}

// wasTimelyElection reports whether a gap in the writes ended with a new leader, within the time that the store's own
// timeouts allow. A follower that rejoins can cause such an election after its fault has healed.
func wasTimelyElection(rec *record.Record, gap run.Progress) bool {
	writesResumed := gap.End < rec.LoadEnd()
	isTimely := gap.End-gap.Start <= rec.Manifest.Target.FailoverTime

	// What remains of the gap after the election must be too short for a hang. The clients may also find the leader
	// before the observer does.
	const observerDelay = int64(time.Second)
	aroundEnd := run.Span{Start: gap.End - int64(HangThreshold), End: gap.End + observerDelay}
	isAroundEnd := func(election run.LeaderEvent) bool { return aroundEnd.Contains(election.At) }
	return writesResumed && isTimely && slices.ContainsFunc(rec.Testbed.Leaders.Elections(), isAroundEnd)
}

// wasBackingOff reports whether a gap began with TCP's backoff after a fault, and is too short for a hang without it.
func wasBackingOff(rec *record.Record, gap run.Progress) bool {
	backoff := experiment.FindBackoff(rec, gap.Shard, gap.Start)
	if gap.End-backoff.End >= int64(HangThreshold) {
		return false
	}

	// A success since the heal shows that the store already had the connections that it needs.
	sinceHeal := run.Span{Start: backoff.Start, End: gap.Start}
	isSuccess := func(o *history.Op) bool {
		isOfShard := record.ShardOf(&rec.Plan.Target, o.Key) == gap.Shard
		return isOfGap(gap, o) && isOfShard && o.Served() && sinceHeal.Contains(o.Return)
	}
	return rec.FindOp(sinceHeal, isSuccess) == nil
}

// A GapTracker tracks the longest time without an acknowledged write, or without an answered read, on one shard in a
// period.
type GapTracker struct {
	// Longest is the longest gap so far. A gap lasts from a call to the next success, or to the end of the period.
	Longest            run.Progress
	anyAttempt, AnyAck bool
}

func (t *GapTracker) addGap(gap opstats.Outage) {
	if gap.Length() > t.Longest.End-t.Longest.Start {
		t.Longest.Start, t.Longest.End = gap.Start, gap.End
		t.Longest.Tried = gap.Requests
	}
}

// gapsByShard returns the gaps of each shard in a period. Only the requests that reached the store can show a hang, so
// a gap begins with a call.
func gapsByShard(rec *record.Record, period servicePeriod, ofReads bool) []GapTracker {
	class := run.Progress{OfReads: ofReads, FollowerAway: period.followerAway}
	out := slices.Repeat([]GapTracker{{Longest: class}}, rec.Plan.Target.Shards())
	finders := make([]opstats.OutageFinder, len(out))
	for shard := range finders {
		out[shard].Longest.Shard = shard
		finders[shard].Found = out[shard].addGap
	}

	for part := range rec.SplitForSorting(period.Span) {
		for o := range rec.OpsDuring(part.Start, part.End) {
			if !isOfGap(class, o) {
				continue
			}

			shard := record.ShardOf(&rec.Plan.Target, o.Key)
			hasSucceeded := record.IsAcknowledgedWrite(o) || (ofReads && o.Served())
			if hasSucceeded && part.Contains(o.Return) {
				finders[shard].AddSuccess(o.Return)
				out[shard].AnyAck = true
			}
			if part.Contains(o.Call) && wasSent(o) && period.isOwedBy(o.Node) {
				finders[shard].AddRequest(run.Span{Start: o.Call, End: o.Call})
				out[shard].anyAttempt = true
			}
		}
		for shard := range finders {
			finders[shard].Advance(part.End)
		}
	}

	for shard := range finders {
		finders[shard].Finish(period.End)
	}
	return out
}

// CompareReplicas compares the digests that the nodes reported for their states.
func CompareReplicas(rec *record.Record) run.Replicas {
	out := run.Replicas{Verdict: findings.OK, States: []run.Replica{}}
	var missing []string
	for _, r := range rec.Testbed.Replicas {
		if r.SHA256 == "" {
			missing = append(missing, r.Node+": "+r.Why)
			continue
		}
		out.States = append(out.States,
			run.Replica{Node: r.Node, Shard: record.ValueOrZero(r.Shard), Applied: int64(r.Applied), SHA256: r.SHA256})
	}
	sets := map[string]string{} // replica set by node name
	for _, n := range rec.Nodes {
		sets[n.Name] = n.Set
	}
	compared := 0
	wanted := 0
	for i, a := range out.States {
		peers := 0 // number of earlier states of the same shard and replica set
		for _, b := range out.States[:i] {
			if a.Shard != b.Shard || sets[a.Node] != sets[b.Node] {
				continue
			}
			peers++
			if a.Applied != b.Applied {
				continue
			}
			compared++
			if a.SHA256 != b.SHA256 {
				shardText := ShardSuffix(rec, a.Shard)
				if shardText != "" {
					shardText = " of" + shardText
				}
				out.Verdict = findings.Diverged
				out.Why = fmt.Sprintf("replicas differ: %s and %s both applied the log%s up to %d, "+
					"but their states differ (sha256 %.12s… and %.12s…)",
					b.Node, a.Node, shardText, a.Applied, b.SHA256, a.SHA256)
				if odd := OddNodes(out.States); len(odd) == 1 {
					out.Why += "; the odd node is " + odd[0]
				}
				return out
			}
		}
		wanted += min(peers, 1)
	}
	switch {
	case len(missing) > 0:
		out.Verdict = findings.Unknown
		out.Why = "state digest unavailable: " + strings.Join(missing, "; ")
	case compared < wanted:
		out.Verdict = findings.Unknown
		out.Why = "the nodes were at different applied log indexes when their digests were read"
	case len(out.States) == 0:
		out.Verdict = findings.Unknown // no digests were requested
	}
	return out
}

// OddNodes returns the replicas whose state is not that of most replicas at their position.
func OddNodes(states []run.Replica) (odd []string) {
	for _, r := range states {
		votes := 0
		for _, other := range states {
			switch {
			case other.Shard != r.Shard || other.Applied != r.Applied:
			case other.SHA256 == r.SHA256:
				votes++
			default:
				votes--
			}
		}

		if votes <= 0 && !slices.Contains(odd, r.Node) {
			odd = append(odd, r.Node)
		}
	}
	return odd
}

// ShardSuffix returns " shard N" if the target has several shards, or else "".
func ShardSuffix(rec *record.Record, shard int) string {
	if rec.Plan.Target.Shards() == 1 {
		return ""
	}
	return fmt.Sprintf(" shard %d", shard)
}

// CountOpsOverlappingFaults counts the operations that were in flight while each fault was active.
func CountOpsOverlappingFaults(rec *record.Record, faults []run.Fault) {
	for i := range faults {
		f := &faults[i]
		if f.End == 0 && f.Start == 0 {
			continue
		}
		for o := range rec.OpsDuring(f.Start, f.End) {
			if o.Call <= f.End && o.Return >= f.Start {
				f.Overlap++
				if o.Outcome == history.OK && o.Return <= f.End {
					f.Answered++
				}
			}
		}
		if f.Overlap == 0 && WasToolActiveJustBefore(rec, f) {
			f.Overlap = 1
		}
	}
}
