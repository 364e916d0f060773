package experiment

import (
	"cmp"
	"slices"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// minLeaderOutage is the length from which a store is expected to replace its leader. A shorter outage counts only if
// the store does.
const minLeaderOutage = int64(500 * time.Millisecond)

// CountFailovers returns nil if no fault was an outage of a leader.
func CountFailovers(rec *record.Record, faults []run.Fault) *run.Failovers {
	counts := run.Failovers{AreNeeded: rec.Plan.NeedsFailover}
	elections := run.Elections(rec.Testbed.Leaders)

	for _, f := range faults {
		lost := leadersLostTo(rec, f)
		length := cmp.Or(int64(plan.Params(f.Requested).Duration("length")), f.End-f.Start)
		staysInOffice := func(leader run.LeaderEvent) bool {
			return !slices.ContainsFunc(elections, func(e run.LeaderEvent) bool {
				return e.Shard == leader.Shard && e.Node != leader.Node && f.Start <= e.At && e.At <= f.End
			})
		}

		isCompleted := !slices.ContainsFunc(lost, staysInOffice)
		if lost == nil || (!isCompleted && length < minLeaderOutage) {
			continue
		}
		counts.Outages++
		if isCompleted {
			counts.Completed++
		}
	}

	if counts.Outages == 0 {
		return nil
	}
	return &counts
}

// leadersLostTo returns the leader of each shard that a fault stopped or cut off from a majority.
func leadersLostTo(rec *record.Record, f run.Fault) (lost []run.LeaderEvent) {
	if f.End <= f.Start || !StopsOrCuts(record.EffectsOf(f)) {
		return nil
	}

	for shard := range rec.Testbed.NumShards {
		leader := leaderAt(rec, shard, f.Start)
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
	if f.Bit != run.EffectVerified || !StopsOrCuts(record.EffectsOf(f)) || rec.Testbed.NumShards != 1 {
		return "", nil
	}

	site := f.Site()
	replicas := ReplicaSetOf(rec, leaderAt(rec, 0, f.Start).Node)
	remaining = connectedMajority(replicas, site)
	remains := func(node string) bool { return slices.Contains(remaining, node) }
	lost := slices.DeleteFunc(slices.Clone(replicas), remains)
	if remaining == nil || len(lost) != 1 || !isOnlyIsolationOf(site, lost[0], remaining) {
		return "", nil
	}

	around := run.Span{Start: f.Start, End: f.Start}.Widen(observerDelay)
	leadsAround := func(e run.LeaderEvent) bool { return e.Node == lost[0] && around.Contains(e.At) }
	if leaderAt(rec, 0, around.Start).Node == lost[0] || slices.ContainsFunc(rec.Testbed.Leaders, leadsAround) {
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

// leaderAt returns the latest leader of a shard that has only one at a time, or the zero value.
func leaderAt(rec *record.Record, shard int, at int64) (leader run.LeaderEvent) {
	for _, e := range rec.Testbed.Leaders {
		if e.Shard == shard && e.Node != "" && e.AllLeaders == nil && e.At <= at {
			leader = e
		}
	}
	return leader
}

// FindMissingFailover returns a finding if the timeline is meant to test failovers, and the run had none.
func FindMissingFailover(rec *record.Record, counts *run.Failovers) findings.Finding {
	if !rec.Plan.NeedsFailover || counts == nil || counts.Completed > 0 {
		return findings.Finding{}
	}
	return findings.Finding{Reason: run.NoFailover, Why: counts.String() + ", so no election was tested"}
}
