package experiment

import (
	"math"
	"slices"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/run/periods"
)

// TCP doubles its wait after each lost packet. So after a partition, a connection can stay silent for as long as its
// link was cut. That silence is the fault's effect, and not the store's.

// FindBackoff returns the period, from the last heal before a time, in which TCP was seen to back off on links that a
// shard's leader needs for a majority. The period is empty if there was none.
func FindBackoff(rec *record.Record, shard int, at int64) run.Span {
	var silent run.Site
	var possible run.Span
	for link, cuts := range cutsByLink(rec) {
		for _, cut := range record.MergeSpans(cuts) {
			if cut.End <= at && at-cut.End < cut.Length() {
				silent.Links = append(silent.Links, link)
				possible = run.Span{Start: max(possible.Start, cut.End), End: max(possible.End, cut.End+cut.Length())}
			}
		}
	}

	if silent.Links == nil || keepsMajority(rec, soleLeaderAt(rec, shard, at).Node, silent) {
		return run.Span{}
	}
	return run.Span{Start: possible.Start, End: lastUnrepairedLoss(rec, possible)}
}

// joinedCutGap is the longest time between two cuts of a link that count as one, as when a fault follows another.
const joinedCutGap = record.FaultTimeSlackNanos

// cutsByLink returns the periods in which faults dropped the packets between two nodes. A cut in either direction
// silences a connection, so each pair has one entry.
func cutsByLink(rec *record.Record) map[run.Link][]run.Span {
	cuts := map[run.Link][]run.Span{}
	for _, p := range periods.OfFaultsAndActions(rec.Index().SortedEvents, math.MaxInt64) {
		if !record.EffectsOfEvent(p.Began).Any(plan.DropsConnections) {
			continue
		}

		for _, l := range p.Began.Site().Links {
			pair := run.Link{From: min(l.From, l.To), To: max(l.From, l.To)}
			cuts[pair] = append(cuts[pair], run.Span{Start: p.Start - joinedCutGap, End: p.End})
		}
	}
	return cuts
}

// keepsMajority reports whether a leader reaches a majority without some links. For the leader "", any majority does.
func keepsMajority(rec *record.Record, leader string, without run.Site) bool {
	if leader == "" {
		return connectedMajority(rec.Nodes.Replicas().Names(), without) != nil
	}
	return slices.Contains(connectedMajority(ReplicaSetOf(rec, leader), without), leader)
}

// lastUnrepairedLoss returns the time until which a node has had lost segments for its peers ever since a period began.
// It stays within that period, and is its start without such samples.
func lastUnrepairedLoss(rec *record.Record, period run.Span) int64 {
	lostSegments := run.MetricName(run.TCPLostSegments, "peer")
	isRepaired := map[string]bool{}

	last := period.Start
	for sample, err := range run.Samples(rec.Fsys) {
		switch {
		case err != nil || sample.Source != run.TCPSource || !period.Contains(sample.T):
		case sample.Values[lostSegments] == 0:
			isRepaired[sample.Node] = true
		case !isRepaired[sample.Node]:
			last = max(last, sample.T)
		}
	}
	return last
}
