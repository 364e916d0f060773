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
