package experiment

import (
	"cmp"
	"math"
	"slices"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// minLeaderOutage is the length from which a store is expected to replace its leader. A shorter outage counts only if
// the store does.
const minLeaderOutage = int64(500 * time.Millisecond)

// CountFailovers returns nil if no fault was an outage of a leader.
func CountFailovers(rec *record.Record, faults []run.Fault) *run.Failovers {
	counts := run.Failovers{AreNeeded: rec.Plan.NeedsFailover}
	for _, f := range faults {
		lost := leadersLostTo(rec, f)
		if lost == nil {
			continue
		}

		period := outageOf(rec, f).Span
		result := run.LeaderOutage{Fault: f.ID, Length: period.Length(), IsFailover: true}
		for _, leader := range lost {
			electedAt, isFailover := findFailover(rec, leader, period)
			result.IsFailover = result.IsFailover && isFailover
			result.ElectionTime = max(result.ElectionTime, electedAt-period.Start)
		}

		length := cmp.Or(int64(plan.Params(f.Requested).Duration("length")), period.Length())
		if result.IsFailover || length >= minLeaderOutage {
			counts.Add(result)
		}
	}

	if counts.Outages == 0 {
		return nil
	}
	return &counts
}

// findFailover reports whether a leader's successor was elected during an outage, and its cluster acknowledged a write
// without the old leader. If the run recorded no writes at all, the election must do.
func findFailover(rec *record.Record, old run.LeaderEvent, outage run.Span) (electedAt int64, isFailover bool) {
	successor, isElected := rec.Testbed.Leaders.Successor(old, outage)
	if !isElected {
		return 0, false
	}

	isWrite := func(o *history.Op) bool { return !o.Kind.IsRead() }
	if rec.FindOp(record.AllTime, isWrite) == nil {
		return successor.At, true
	}

	isWithoutOldLeader := func(o *history.Op) bool {
		// A reply that names no replica, as a proxy's, may come from the old leader until the successor leads.
		return o.Node != old.Node && (ReplicaSetOf(rec, o.Node) != nil || o.Call >= successor.At)
	}
	hasServed := hasWrite(rec, old, outage, isWithoutOldLeader)
	return successor.At, hasServed && !onlyResumes(rec, successor, old, outage.Start)
}

// onlyResumes reports whether the successor also led before old, and no other node has acknowledged a write since,
// until a time. The same node has then served all along.
func onlyResumes(rec *record.Record, successor, old run.LeaderEvent, until int64) bool {
	reigns := rec.Testbed.Leaders.Known().Reigns(old.Shard, run.Span{Start: math.MinInt64, End: until + 1})
	reigns = slices.CompactFunc(reigns, func(a, b run.Reign) bool { return a.Node == b.Node })
	if len(reigns) < 2 || reigns[len(reigns)-2].Node != successor.Node {
		return false
	}

	isOfOther := func(o *history.Op) bool { return o.Node != successor.Node }
	return !hasWrite(rec, old, run.Span{Start: reigns[len(reigns)-1].Start, End: until}, isOfOther)
}

// hasWrite reports whether a leader's group acknowledged a matching write that lies within a period.
func hasWrite(rec *record.Record, leader run.LeaderEvent, period run.Span, matches func(*history.Op) bool) bool {
	for _, ops := range []*history.Table{rec.MeasuredOps, rec.BackgroundOps} {
		for o := range ops.During(period.Start, period.End) {
			isWithin := period.Contains(o.Call) && period.Contains(o.Return)
			if isWithin && record.IsAcknowledgedWrite(o) && isInShardOf(rec, o, leader) && matches(o) {
				return true
			}
		}
	}
	return false
}

// isInShardOf reports whether a leader's group may have served a request.
func isInShardOf(rec *record.Record, o *history.Op, leader run.LeaderEvent) bool {
	if shards := rec.Plan.Target.Shards(); shards > 1 {
		return record.ShardOf(&rec.Plan.Target, o.Key) == leader.Shard%shards
	}

	set := ReplicaSetOf(rec, o.Node)
	return set == nil || slices.Contains(set, leader.Node)
}

// leadersLostTo returns the leader of each shard that a fault stopped or cut off from a majority.
func leadersLostTo(rec *record.Record, f run.Fault) (lost []run.LeaderEvent) {
	if f.End <= f.Start || !isOutage(rec, f) || plan.OnlyRestarts(f.Kind, f.Requested) {
		return nil
	}

	for shard := range rec.Testbed.NumShards {
		leader := soleLeaderAt(rec, shard, f.Start)
		majority := connectedMajority(ReplicaSetOf(rec, leader.Node), f.Site())
		if majority != nil && !slices.Contains(majority, leader.Node) {
			lost = append(lost, leader)
		}
	}
	return lost
}

// observerDelay is how late the run may notice a new leader.
const observerDelay = int64(time.Second)

// FollowerLostTo returns the follower that a fault stopped or cut off from all its peers, and the replicas that remain.
// It returns "" if the fault did anything else, or if the node may have led.
func FollowerLostTo(rec *record.Record, f run.Fault) (follower string, remaining []string) {
	if f.Bit != run.EffectVerified || !isOutage(rec, f) || rec.Testbed.NumShards != 1 {
		return "", nil
	}

	site := f.Site()
	replicas := ReplicaSetOf(rec, soleLeaderAt(rec, 0, f.Start).Node)
	remaining = connectedMajority(replicas, site)
	remains := func(node string) bool { return slices.Contains(remaining, node) }
	lost := slices.DeleteFunc(slices.Clone(replicas), remains)
	if remaining == nil || len(lost) != 1 || !isOnlyIsolationOf(site, lost[0], remaining) {
		return "", nil
	}

	around := run.Span{Start: f.Start, End: f.Start}.Widen(observerDelay)
	leadsAround := func(e run.LeaderEvent) bool { return e.Node == lost[0] && around.Contains(e.At) }
	if soleLeaderAt(rec, 0, around.Start).Node == lost[0] || slices.ContainsFunc(rec.Testbed.Leaders, leadsAround) {
		return "", nil
	}
	return lost[0], remaining
}

// isOnlyIsolationOf reports whether a site is a node, or links of that node that include all to and from its peers.
func isOnlyIsolationOf(site run.Site, node string, peers []string) bool {
	if site.Links == nil {
		return slices.Equal(site.Nodes, []string{node})
	}

	isElsewhere := func(l run.Link) bool { return !l.Touches(node) }
	keepsLink := func(peer string) bool {
		return !slices.Contains(site.Links, run.Link{From: node, To: peer}) ||
			!slices.Contains(site.Links, run.Link{From: peer, To: node})
	}
	return !slices.ContainsFunc(site.Links, isElsewhere) && !slices.ContainsFunc(peers, keepsLink)
}

// FindMissingFailover returns a finding if the timeline is meant to test failovers, and the run had none.
func FindMissingFailover(rec *record.Record, counts *run.Failovers) findings.Finding {
	if !rec.Plan.NeedsFailover || (counts != nil && counts.Completed > 0) {
		return findings.Finding{}
	}

	why := "no fault took the leader away from a majority that could replace it"
	if counts != nil {
		why = counts.String()
	}
	return findings.Finding{Reason: run.NoFailover, Why: why + ", so no failover was tested"}
}

// soleLeaderAt returns the leader of a shard that has only one at a time, or the zero value.
func soleLeaderAt(rec *record.Record, shard int, at int64) run.LeaderEvent {
	if leader := rec.Testbed.Leaders.LeaderAt(shard, at); leader.AllLeaders == nil {
		return leader
	}
	return run.LeaderEvent{}
}
