package progress

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/analysis/interference"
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

// AssessProgress finds the longest period in which writes were attempted and none was acknowledged. If it lasted
// HangThreshold while no fault was active and all nodes were up, it is a hang. Each shard is examined separately,
// because one shard may hang while the others work.
func AssessProgress(rec *record.Record, faults []run.Fault) run.Progress {
	switch source := rec.Plan.Load.Source(); {
	case !source.Adjustable:
		return ToolProgress(rec, faults)
	case !source.Keyed:
		return httpProgress(rec, faults)
	}
	worst := run.Progress{Verdict: run.NotChecked, Why: "no write was attempted"}
	severity := []string{findings.OK, findings.Stalled, findings.Unknown, findings.Hang}
	found := false
	wholeRun := writeGapsByShard(rec, run.Span{Start: record.AllTime.Start, End: rec.LoadEnd()})
	faultFreeGaps := make([][]WriteGapTracker, len(wholeRun)) // the write gaps in each fault-free period, by shard
	hasLongGap := slices.ContainsFunc(wholeRun, func(s WriteGapTracker) bool {
		return s.Longest.End-s.Longest.Start >= int64(HangThreshold)
	})
	for _, period := range faultFreeSpans(rec, faults) {
		if period.End-period.Start < int64(HangThreshold) || !hasLongGap {
			continue // this period cannot contain a hang
		}
		for shard, s := range writeGapsByShard(rec, period) {
			faultFreeGaps[shard] = append(faultFreeGaps[shard], s)
		}
	}
	for shard, s := range wholeRun {
		if !s.anyAttempt && findWriteAtLoadEnd(rec, shard, isAttemptedWrite) == nil {
			continue
		}
		s.AnyAck = s.AnyAck || findWriteAtLoadEnd(rec, shard, record.IsAcknowledgedWrite) != nil
		noWrite := "no write"
		if rec.Plan.Target.Shards() > 1 {
			noWrite = fmt.Sprint("no write to shard ", shard)
		}
		p := ShardProgress(rec, s, faultFreeGaps[shard], noWrite)
		p.Shard = shard
		order := cmp.Or(slices.Index(severity, p.Verdict)-slices.Index(severity, worst.Verdict),
			int(p.End-p.Start-(worst.End-worst.Start)))
		if !found || order > 0 {
			worst = p
			found = true
		}
	}
	return worst
}

// isAttemptedWrite reports whether an operation is a write that was sent.
func isAttemptedWrite(o *history.Op) bool {
	return !o.Kind.IsRead() && (o.Error == "" || o.Return > o.Call)
}

// findWriteAtLoadEnd returns the first matching write to a shard that was still unfinished when the load ended.
func findWriteAtLoadEnd(rec *record.Record, shard int, match func(*history.Op) bool) *history.Op {
	return rec.FindOp(run.Span{Start: rec.LoadEnd(), End: record.AllTime.End}, func(o *history.Op) bool {
		return match(o) && record.ShardOf(&rec.Plan.Target, o.Key) == shard
	})
}

// ShardProgress judges the progress of one shard by its periods without acknowledged writes, both in the whole run and
// in the fault-free periods. noWrite is the phrase that begins the messages, such as "no write to shard 1".
func ShardProgress(
	rec *record.Record, wholeRun WriteGapTracker, faultFreeGaps []WriteGapTracker, noWrite string,
) run.Progress {
	var longest, excused, drained run.Progress
	for _, s := range faultFreeGaps {
		p := s.Longest
		gapLength := p.End - p.Start
		if gapLength < int64(HangThreshold) || p.Tried < MinHangAttempts || storeRanOutOfSpace(rec, s) {
			continue
		}
		if wasTimelyElection(rec, p) {
			continue
		}
		if wasDrainingBacklog(rec, p) {
			drained = p
			continue
		}
		if ClientFailedMostWrites(rec, p) {
			excused = p
			excused.Verdict = findings.Unknown
			excused.Why = "the client failed on most writes " + findings.SpanText(run.Span{Start: p.Start, End: p.End})
			continue
		}
		if cause := ExplainGap(rec, run.Span{Start: p.Start, End: p.End}, int64(HangThreshold)); cause.Why != "" {
			p.Verdict = findings.Unknown
			p.Reason = cause.Reason
			p.Why = fmt.Sprintf("%s was acknowledged for %s starting at %s, but %s", noWrite,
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
		longest.Why = fmt.Sprintf("hang: %s was acknowledged for %s starting at %s (%d attempted), "+
			"with no fault active and a quorum up", noWrite,
			quantity.Time(longest.End-longest.Start), quantity.TimeOffset(longest.Start), longest.Tried)
		return longest
	case excused.End > excused.Start:
		return excused
	case drained.End > drained.Start && drained.End == wholeRun.Longest.End:
		drained.Verdict = findings.Stalled
		drained.Why = noWrite + " was acknowledged " +
			findings.SpanText(run.Span{Start: drained.Start, End: drained.End}) +
			", while a backlog drained"
		return drained
	}
	longest = wholeRun.Longest
	longest.Verdict = findings.OK
	if (longest.End-longest.Start >= int64(HangThreshold) && longest.Tried >= MinHangAttempts) || !wholeRun.AnyAck {
		longest.Verdict = findings.Stalled
		longest.Why = fmt.Sprintf("%s was acknowledged for %s starting at %s", noWrite,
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
	return writesResumed && isTimely && slices.ContainsFunc(run.Elections(rec.Testbed.Leaders), isAroundEnd)
}

// A WriteGapTracker tracks the longest time without an acknowledged write on one shard in a period.
type WriteGapTracker struct {
	// Longest is the longest gap so far. A gap lasts from a write's call to the next acknowledgement, or to the end of
	// the period.
	Longest            run.Progress
	anyAttempt, AnyAck bool
	firstAck           int64
}

func (t *WriteGapTracker) addGap(gap opstats.Outage) {
	if gap.Length() > t.Longest.End-t.Longest.Start {
		t.Longest = run.Progress{Start: gap.Start, End: gap.End, Tried: gap.Requests}
	}
}

func (t *WriteGapTracker) noteAck(at int64) {
	if !t.AnyAck || at < t.firstAck {
		t.AnyAck, t.firstAck = true, at
	}
}

// writeGapsByShard returns the write gaps of each shard in a period. Only the writes that reached the store can show a
// hang, so a gap begins with a call.
func writeGapsByShard(rec *record.Record, period run.Span) []WriteGapTracker {
	out := make([]WriteGapTracker, rec.Plan.Target.Shards())
	finders := make([]opstats.OutageFinder, len(out))
	for shard := range finders {
		finders[shard].Found = out[shard].addGap
	}

	for part := range rec.SplitForSorting(period) {
		for o := range rec.OpsDuring(part.Start, part.End) {
			shard := record.ShardOf(&rec.Plan.Target, o.Key)
			if part.Contains(o.Return) && record.IsAcknowledgedWrite(o) {
				finders[shard].AddSuccess(o.Return)
				out[shard].noteAck(o.Return)
			}
			if part.Contains(o.Call) && isAttemptedWrite(o) {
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

// faultFreeSpans returns the periods of the load in which no fault was active, and every node was up and not stalled.
func faultFreeSpans(rec *record.Record, faults []run.Fault) []run.Span {
	end := rec.LoadEnd()
	busy := []run.Span{}
	for _, f := range faults {
		if f.End > 0 {
			until := f.End
			// A restart is over when its nodes are ready again, which unavailablePeriods accounts for.
			_, restarts := f.Requested["restart_ns"]
			if f.Healed != run.HealedYes && !restarts {
				until = end // the fault may have lasted until the end
			}
			busy = append(busy, run.Span{Start: f.Start, End: until})
		}
	}
	for _, stall := range rec.Interference().Only(interference.Nodes).Losses {
		busy = append(busy, stall.Span)
	}
	busy = append(busy, unavailablePeriods(rec, end)...)
	slices.SortFunc(busy, func(a, b run.Span) int { return cmp.Compare(a.Start, b.Start) })
	var out []run.Span
	at := int64(0)
	for _, b := range busy {
		if until := min(b.Start, end); until > at {
			out = append(out, run.Span{Start: at, End: until})
		}
		at = max(at, b.End)
	}
	if at < end {
		out = append(out, run.Span{Start: at, End: end})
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

// unavailablePeriods returns the periods up to end in which the store may stall without a fault: a node is down, an
// action is running, or the membership is unknown. A removed node counts as down only until its removal.
func unavailablePeriods(rec *record.Record, end int64) (busy []run.Span) {
	since := map[string]int64{}
	removed := map[string]bool{}
	begin := func(key string, t int64) {
		if _, already := since[key]; !already {
			since[key] = t
		}
	}
	finish := func(key string, t int64) {
		if from, ok := since[key]; ok {
			busy = append(busy, run.Span{Start: from, End: t})
			delete(since, key)
		}
	}
	for _, e := range rec.Index().SortedEvents {
		switch {
		case e.Type == run.NodeExited && !removed[e.Node]:
			begin("down "+e.Node, e.T)
		case e.Type == run.NodeReady:
			finish("down "+e.Node, e.T)
		case e.Type == run.ActionStarted:
			begin("action "+e.Fix, e.T)
		case e.Type == run.ActionEnded:
			finish("action "+e.Fix, e.T)
		case e.Type != run.MemberChanged:
		case e.Kind == run.MemberJoining || e.Kind == run.MemberLeaving:
			begin("member "+e.Node, e.T)
			removed[e.Node] = false
		default:
			finish("member "+e.Node, e.T)
			removed[e.Node] = e.Kind == run.MemberRemoved
			if removed[e.Node] {
				finish("down "+e.Node, e.T)
			}
		}
	}
	for _, t := range since {
		busy = append(busy, run.Span{Start: t, End: end})
	}
	return slices.DeleteFunc(busy, func(s run.Span) bool { return s.Start >= end })
}
