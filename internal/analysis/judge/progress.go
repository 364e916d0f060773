package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// These are the thresholds for a hang. Even a healthy cluster needs some time for an election, and clients need time to
// find the leader. A period without acknowledged writes is a hang only if it lasts at least hangThreshold.
const (
	hangThreshold   = 5 * time.Second
	minHangAttempts = 3 // minimum number of attempted writes for a hang
)

// Verdicts of run.Progress and run.Replicas.
const (
	verdictOK        = "ok"
	progressStalled  = "stalled"
	progressHang     = "hang"
	replicasDiverged = "diverged"
	verdictUnknown   = "unknown"
)

// assessProgress finds the longest period in which writes were attempted and none was acknowledged. If it lasted
// hangThreshold while no fault was active and all nodes were up, it is a hang. Each shard is examined separately,
// because one shard may hang while the others work.
func (rec *record) assessProgress(faults []run.Fault) run.Progress {
	switch source := rec.plan.Load.Source(); {
	case !source.Adjustable:
		return rec.toolProgress(faults)
	case !source.Keyed:
		return rec.httpProgress(faults)
	}
	worst := run.Progress{Verdict: run.NotChecked, Why: "no write was attempted"}
	severity := []string{verdictOK, progressStalled, verdictUnknown, progressHang}
	found := false
	wholeRun := rec.writeGapsByShard(run.Span{Start: allTime.Start, End: rec.loadEnd()})
	faultFreeGaps := make([][]writeGapTracker, len(wholeRun)) // the write gaps in each fault-free period, by shard
	hasLongGap := slices.ContainsFunc(wholeRun, func(s writeGapTracker) bool {
		return s.longest.End-s.longest.Start >= int64(hangThreshold)
	})
	for _, period := range rec.faultFreeSpans(faults) {
		if period.End-period.Start < int64(hangThreshold) || !hasLongGap {
			continue // this period cannot contain a hang
		}
		for shard, s := range rec.writeGapsByShard(period) {
			faultFreeGaps[shard] = append(faultFreeGaps[shard], s)
		}
	}
	for shard, s := range wholeRun {
		if !s.anyAttempt && rec.findWriteAtLoadEnd(shard, isAttemptedWrite) == nil {
			continue
		}
		s.anyAck = s.anyAck || rec.findWriteAtLoadEnd(shard, isAcknowledgedWrite) != nil
		noWrite := "no write"
		if rec.plan.Target.Shards() > 1 {
			noWrite = fmt.Sprint("no write to shard ", shard)
		}
		p := rec.shardProgress(s, faultFreeGaps[shard], noWrite)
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
func (rec *record) findWriteAtLoadEnd(shard int, match func(*history.Op) bool) *history.Op {
	return rec.findOp(run.Span{Start: rec.loadEnd(), End: allTime.End}, func(o *history.Op) bool {
		return match(o) && shardOf(&rec.plan.Target, o.Key) == shard
	})
}

// shardProgress judges the progress of one shard by its periods without acknowledged writes, both in the whole run and
// in the fault-free periods. noWrite is the phrase that begins the messages, such as "no write to shard 1".
func (rec *record) shardProgress(
	wholeRun writeGapTracker, faultFreeGaps []writeGapTracker, noWrite string,
) run.Progress {
	var longest, excused, drained run.Progress
	for _, s := range faultFreeGaps {
		p := s.longest
		gapLength := p.End - p.Start
		if gapLength < int64(hangThreshold) || p.Tried < minHangAttempts || rec.storeRanOutOfSpace(s) {
			continue
		}
		if rec.wasTimelyElection(p) {
			continue
		}
		if rec.wasDrainingBacklog(p) {
			drained = p
			continue
		}
		if rec.clientFailedMostWrites(p) {
			excused = p
			excused.Verdict = verdictUnknown
			excused.Why = "the client failed on most writes " + spanText(run.Span{Start: p.Start, End: p.End})
			continue
		}
		if cause := rec.explainGap(run.Span{Start: p.Start, End: p.End}, int64(hangThreshold)); cause.why != "" {
			p.Verdict = verdictUnknown
			p.Reason = cause.reason
			p.Why = fmt.Sprintf("%s was acknowledged for %s starting at %s, but %s", noWrite,
				quantity.Time(gapLength), quantity.TimeOffset(p.Start), cause.why)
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
		longest.Verdict = progressHang
		longest.Why = fmt.Sprintf("hang: %s was acknowledged for %s starting at %s (%d attempted), "+
			"with no fault active and a quorum up", noWrite,
			quantity.Time(longest.End-longest.Start), quantity.TimeOffset(longest.Start), longest.Tried)
		return longest
	case excused.End > excused.Start:
		return excused
	case drained.End > drained.Start && drained.End == wholeRun.longest.End:
		drained.Verdict = progressStalled
		drained.Why = noWrite + " was acknowledged " + spanText(run.Span{Start: drained.Start, End: drained.End}) +
			", while a backlog drained"
		return drained
	}
	longest = wholeRun.longest
	longest.Verdict = verdictOK
	if (longest.End-longest.Start >= int64(hangThreshold) && longest.Tried >= minHangAttempts) || !wholeRun.anyAck {
		longest.Verdict = progressStalled
		longest.Why = fmt.Sprintf("%s was acknowledged for %s starting at %s", noWrite,
			quantity.Time(longest.End-longest.Start), quantity.TimeOffset(longest.Start))
	}
	return longest
}

// wasTimelyElection reports whether a gap in the writes ended with a new leader, within the time that the store's own
// timeouts allow. A follower that rejoins can cause such an election after its fault has healed.
func (rec *record) wasTimelyElection(gap run.Progress) bool {
	writesResumed := gap.End < rec.loadEnd()
	isTimely := gap.End-gap.Start <= rec.manifest.Target.FailoverTime

	// What remains of the gap after the election must be too short for a hang. The clients may also find the leader
	// before the observer does.
	const observerDelay = int64(time.Second)
	aroundEnd := run.Span{Start: gap.End - int64(hangThreshold), End: gap.End + observerDelay}
	return writesResumed && isTimely && slices.ContainsFunc(rec.events, func(e run.Event) bool {
		return e.Type == run.LeaderChanged && e.Node != "" && aroundEnd.Contains(e.T)
	})
}

// A writeGapTracker tracks the longest time without an acknowledged write on one shard in a period.
type writeGapTracker struct {
	// longest is the longest gap so far. A gap lasts from a write's call to the next acknowledgement, or to the end of
	// the period.
	longest            run.Progress
	anyAttempt, anyAck bool
	firstAck           int64
}

func (t *writeGapTracker) addGap(gap opstats.Outage) {
	if gap.Length() > t.longest.End-t.longest.Start {
		t.longest = run.Progress{Start: gap.Start, End: gap.End, Tried: gap.Requests}
	}
}

func (t *writeGapTracker) noteAck(at int64) {
	if !t.anyAck || at < t.firstAck {
		t.anyAck, t.firstAck = true, at
	}
}

// writeGapsByShard returns the write gaps of each shard in a period. Only the writes that reached the store can show a
// hang, so a gap begins with a call.
func (rec *record) writeGapsByShard(period run.Span) []writeGapTracker {
	out := make([]writeGapTracker, rec.plan.Target.Shards())
	finders := make([]opstats.OutageFinder, len(out))
	for shard := range finders {
		finders[shard].Found = out[shard].addGap
	}

	for part := range rec.splitForSorting(period) {
		for o := range rec.opsDuring(part.Start, part.End) {
			shard := shardOf(&rec.plan.Target, o.Key)
			if part.Contains(o.Return) && isAcknowledgedWrite(o) {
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
func (rec *record) faultFreeSpans(faults []run.Fault) []run.Span {
	end := rec.loadEnd()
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
	for _, stall := range rec.interference().Only(interference.Nodes).Losses {
		busy = append(busy, stall.Span)
	}
	busy = append(busy, rec.unavailablePeriods(end)...)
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

// compareReplicas compares the digests that the nodes reported for their states.
func (rec *record) compareReplicas() run.Replicas {
	out := run.Replicas{Verdict: verdictOK, States: []run.Replica{}}
	var missing []string
	for _, r := range rec.testbed.replicas {
		if r.SHA256 == "" {
			missing = append(missing, r.node+": "+r.why)
			continue
		}
		out.States = append(out.States,
			run.Replica{Node: r.node, Shard: valueOrZero(r.Shard), Applied: int64(r.Applied), SHA256: r.SHA256})
	}
	sets := map[string]string{} // replica set by node name
	for _, n := range rec.nodes {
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
				shardText := rec.shardSuffix(a.Shard)
				if shardText != "" {
					shardText = " of" + shardText
				}
				out.Verdict = replicasDiverged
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
		out.Verdict = verdictUnknown
		out.Why = "state digest unavailable: " + strings.Join(missing, "; ")
	case compared < wanted:
		out.Verdict = verdictUnknown
		out.Why = "the nodes were at different applied log indexes when their digests were read"
	case len(out.States) == 0:
		out.Verdict = verdictUnknown // no digests were requested
	}
	return out
}

// shardSuffix returns " shard N" if the target has several shards, or else "".
func (rec *record) shardSuffix(shard int) string {
	if rec.plan.Target.Shards() == 1 {
		return ""
	}
	return fmt.Sprintf(" shard %d", shard)
}

// countOpsOverlappingFaults counts the operations that were in flight while each fault was active.
func (rec *record) countOpsOverlappingFaults(faults []run.Fault) {
	for i := range faults {
		f := &faults[i]
		if f.End == 0 && f.Start == 0 {
			continue
		}
		for o := range rec.opsDuring(f.Start, f.End) {
			if o.Call <= f.End && o.Return >= f.Start {
				f.Overlap++
				if o.Outcome == history.OK && o.Return <= f.End {
					f.Answered++
				}
			}
		}
		if f.Overlap == 0 && rec.wasToolActiveJustBefore(f) {
			f.Overlap = 1
		}
	}
}
