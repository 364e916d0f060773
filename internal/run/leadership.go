package run

import (
	"cmp"
	"slices"
)

// Leadership is the record of who led, ordered by time. Package cluster writes it while it watches the nodes, and ranks
// the evidence in leaderOf. Everything that asks who led at some time of a run asks this record.
type Leadership []LeaderEvent

// A LeaderEvent is the leadership of one shard, from its time until the shard's next event.
type LeaderEvent struct {
	At           int64
	Node         string // "" if no node was seen to lead
	Shard        int
	Term         uint64
	Rivals       []string // the other nodes that claim to be the only leader
	AllLeaders   []string // all leaders, if the replica set has several
	IsOfRivals   bool     // only the rivals have changed
	IsReelection bool     // see [LeaderData.Reelected]
	IsOwnClaim   bool     // see [LeaderData.Claimed]
}

// NewLeaderEvent returns the content of a [LeaderChanged] or [RivalsChanged] event whose data is valid.
func NewLeaderEvent(e Event) LeaderEvent {
	data, _ := Unpack[LeaderData](e)
	event := LeaderEvent{At: e.T, Node: e.Node, Term: data.Term, IsReelection: data.Reelected, IsOwnClaim: data.Claimed}
	if data.Shard != nil {
		event.Shard = *data.Shard
	}

	if e.Type == RivalsChanged {
		event.Rivals = e.Nodes
		event.IsOfRivals = true
	} else {
		event.AllLeaders = e.Nodes
	}
	return event
}

// Leads reports whether a node is the leader, or one of several that the replica set allows.
func (e LeaderEvent) Leads(node string) bool {
	return node != "" && (e.Node == node || slices.Contains(e.AllLeaders, node))
}

// LeadershipOf returns the record in a run's events, without the outdated events of older runs.
func LeadershipOf(events []Event) (record Leadership) {
	for _, e := range events {
		if e.Type == LeaderChanged || e.Type == RivalsChanged {
			record = append(record, NewLeaderEvent(e))
		}
	}
	slices.SortStableFunc(record, func(a, b LeaderEvent) int { return cmp.Compare(a.At, b.At) })

	var tracker LeaderTracker
	return slices.DeleteFunc(record, func(event LeaderEvent) bool {
		isOutdated := tracker.IsOutdated(event)
		tracker.Observe(event)
		return isOutdated
	})
}

// SeenAt returns what was seen of a shard at a time. Its Node is "" while the leader is unknown, as in an election.
func (l Leadership) SeenAt(shard int, t int64) LeaderEvent {
	return l.latest(t, func(e LeaderEvent) bool { return e.Shard == shard })
}

// LeaderAt returns the last leader of a shard that was seen up to a time, or the zero value. A leader that is paused or
// slow misses probes, so it counts until another node leads.
func (l Leadership) LeaderAt(shard int, t int64) LeaderEvent {
	return l.latest(t, func(e LeaderEvent) bool { return e.Shard == shard && e.Node != "" })
}

func (l Leadership) latest(until int64, matches func(LeaderEvent) bool) LeaderEvent {
	after, _ := slices.BinarySearchFunc(l, until, func(e LeaderEvent, t int64) int {
		return cmp.Or(cmp.Compare(e.At, t), -1)
	})
	for _, e := range slices.Backward(l[:after]) {
		if matches(e) {
			return e
		}
	}
	return LeaderEvent{}
}

// Claims reports whether a node leads a shard at a time, or claims to although another node ranks higher.
func (l Leadership) Claims(node string, shard int, t int64) bool {
	return l.LeaderAt(shard, t).Leads(node) || slices.Contains(l.SeenAt(shard, t).Rivals, node)
}

// LeadersAt returns the result of [Leadership.LeaderAt] for each shard that has had a leader.
func (l Leadership) LeadersAt(t int64) (leaders []LeaderEvent) {
	lastShard := -1
	for _, e := range l {
		lastShard = max(lastShard, e.Shard)
	}

	for shard := range lastShard + 1 {
		if leader := l.LeaderAt(shard, t); leader.Node != "" {
			leaders = append(leaders, leader)
		}
	}
	return leaders
}

// LeadsAnyShard reports whether a node is among [Leadership.LeadersAt].
func (l Leadership) LeadsAnyShard(node string, t int64) bool {
	return slices.ContainsFunc(l.LeadersAt(t), func(e LeaderEvent) bool { return e.Leads(node) })
}

// Known returns the record without the times in which the leader was unknown.
func (l Leadership) Known() Leadership {
	return slices.DeleteFunc(slices.Clone(l), func(e LeaderEvent) bool { return e.Node == "" })
}

// Reigns returns what was seen of a shard at the start of s, and each change during s.
func (l Leadership) Reigns(shard int, s Span) (reigns Reigns) {
	for _, e := range l {
		if e.Shard != shard || e.At >= s.End {
			continue
		}
		if e.At <= s.Start {
			reigns = nil
		}
		reigns = append(reigns, Reign{Start: max(e.At, s.Start), Node: e.Node, Term: e.Term})
	}
	return slices.CompactFunc(reigns, func(a, b Reign) bool { return a.Node == b.Node && a.Term == b.Term })
}

// Elections returns the events with which a node began to lead, apart from each shard's first leader. An event occurs
// once for each such node.
func (l Leadership) Elections() (elections []LeaderEvent) {
	var tracker LeaderTracker
	for _, event := range l {
		if newLeaders, isFirst := tracker.Observe(event); !isFirst {
			elections = append(elections, slices.Repeat([]LeaderEvent{event}, newLeaders)...)
		}
	}
	return elections
}

// Successor returns the first event during s in which another node leads the shard of old.
func (l Leadership) Successor(old LeaderEvent, s Span) (successor LeaderEvent, isFound bool) {
	for _, e := range l {
		if e.Shard == old.Shard && e.Node != "" && e.Node != old.Node && s.Contains(e.At) {
			return e, true
		}
	}
	return LeaderEvent{}, false
}
