package factcheck

import (
	"regexp"
	"slices"
	"strings"
)

// leaderRules verify roles and elections. A role needs a sighting by the leader probe, and the node's own log must not
// contradict it.
var leaderRules = []rule{
	clause(`leader for {time}`, func(s *scope, age figure) bool {
		return s.isLeader() && s.wasSeen(s.node, s.at.minus(age))
	}),
	clause(`leader\b`, (*scope).isLeader),
	clause(`last known leader`, func(s *scope) bool { return s.wasLastSeen(s.node, s.at) }),
	clause(`former leader`, func(s *scope) bool {
		wasEarlier := func(e event) bool { return e.names(s.node) && e.At <= s.at.max }
		return slices.ContainsFunc(s.sightings(), wasEarlier) && !s.isLeader()
	}),
	clause(`follower of {name}`, func(s *scope, leader string) bool {
		return leader != s.node && s.wasLastSeen(leader, s.at) && !s.logsRole(s.node, s.at, "leader")
	}),
	clause(`{name} leads`, func(s *scope, leader string) bool { return s.wasLastSeen(leader, s.at) }),
	clause(`seen as the leader {time} later`, func(s *scope, delay figure) bool {
		return s.wasSeen(s.node, s.at.plus(delay))
	}),
	clause(`in term {n}`, (*scope).hasTerm),

	clause(`is seen as the leader again`, func(s *scope) bool {
		return s.wasSeen(s.node, s.at) && s.followsLeader(s.node)
	}),
	clause(`is seen as the (?:new )?leader`, func(s *scope) bool { return s.wasSeen(s.node, s.at) }),
	clause(`after ([a-z][\w-]*\d)\b`, (*scope).followsLeader),
	clause(`{name} led(?: shard \d+)?(?: \(term {n}\))?, as reported from {time}`,
		func(s *scope, node string, term int, since figure) bool {
			return s.wasSeen(node, since) && s.leader.Data.Term == term
		}),
	clause(`{name} led from the write to the read that missed it, without an outage or a restart`,
		(*scope).ledThroughout),
	clause(`{n} of {n} outages? of the leader ended in a failover`, (*scope).hasFailovers),
}

// sightings returns the events in which the probe saw a leader.
func (r *rawRun) sightings() []event {
	return filter(r.eventsOf("leader"), func(e event) bool { return e.Node != "" })
}

func (e event) names(node string) bool { return e.Node == node || slices.Contains(e.Nodes, node) }

// lastSightings returns the last sighting of each shard up to a time.
func (r *rawRun) lastSightings(until int64) map[int]event {
	byShard := map[int]event{}
	for _, e := range r.sightings() {
		if e.At <= until {
			byShard[e.Data.Shard] = e
		}
	}
	return byShard
}

// wasSeen reports whether the probe began to see a node lead at a time.
func (s *scope) wasSeen(node string, at figure) bool {
	s.leader = last(filter(s.sightings(), func(e event) bool { return e.names(node) && at.is(e.At) }))
	return s.leader.Node != ""
}

// wasLastSeen reports whether no other node had been seen to lead since this one.
func (s *scope) wasLastSeen(node string, at figure) bool {
	for _, until := range []int64{at.min, at.max} {
		for _, e := range s.lastSightings(until) {
			if e.names(node) {
				s.leader = e
				return true
			}
		}
	}
	return false
}

func (s *scope) isLeader() bool {
	isOnRecord := s.wasLastSeen(s.node, s.at) && !s.exits(s.node, s.leader.At, s.at.min)
	return isOnRecord && !s.logsRole(s.node, s.at, "follower")
}

// hasTerm checks the term of the leader that was named last. A new leader may first report the term before its own.
func (s *scope) hasTerm(term int) bool {
	later := filter(s.eventsOf("leader"), func(e event) bool {
		return e.At > s.leader.At && e.Data.Shard == s.leader.Data.Shard
	})
	return s.leader.Data.Term == term || (later != nil && later[0].Node == s.leader.Node && later[0].Data.Term == term)
}

// followsLeader reports whether a node led before the leader that was named last.
func (s *scope) followsLeader(previous string) bool {
	s.leader = s.lastSightings(s.leader.At - 1)[s.leader.Data.Shard]
	return s.leader.names(previous)
}

func (s *scope) ledThroughout(node string) bool {
	write := s.missedWrite()
	if !s.pick(func(o *op) bool { return s.misses(o, write) }) {
		return false
	}

	from, to := write.Return, s.op.Return
	isOther := func(e event) bool { return from < e.At && e.At < to && !e.names(node) }
	isOutage := func(f fault) bool { return f.Start < to && from < f.End && s.isolates(f, node) }
	hasOutage := s.exits(node, from, to) || slices.ContainsFunc(s.faults(), isOutage)
	return s.wasLastSeen(node, figure{from, from}) && !slices.ContainsFunc(s.sightings(), isOther) && !hasOutage
}

// claimsSince reports whether a node may have taken itself for the leader at a time, and since when.
func (r *rawRun) claimsSince(node string, at int64) (since int64, claims bool) {
	const probeLag = 300 * millisecond
	seen := last(filter(r.sightings(), func(e event) bool { return e.names(node) && e.At <= at+probeLag }))
	if role := r.loggedRole(node, at); role != "" {
		return seen.At, role == "leader"
	}
	return seen.At, seen.Node != "" && !r.exits(node, seen.At, at)
}

// hasFailovers counts the faults that took a leader away from a majority. One ended in a failover if another node was
// seen to lead, and a write was sent and acknowledged without the old leader before it was back. A short outage may be
// left out.
func (s *scope) hasFailovers(failovers, outages int) bool {
	const short = 600 * millisecond
	var numOutages, numLong, numFailovers int

	for _, f := range s.faults() {
		isolated := filter(s.nodes(), func(node string) bool { return s.isolates(f, node) })
		lost := filter(isolated, func(node string) bool { return s.wasLastSeen(node, figure{f.Start, f.Start}) })
		if leavesMajority := 2*len(isolated) < len(s.nodes()); lost == nil || !leavesMajority {
			continue
		}

		for _, e := range slices.Backward(s.eventsOf("node.started")) {
			if slices.Contains(f.Site, e.Node) && f.Start <= e.At && e.At <= f.End {
				f.End = e.At
				break
			}
		}

		isSuccessor := func(e event) bool { return f.Start <= e.At && e.At <= f.End && !slices.Contains(lost, e.Node) }
		isServed := func(o *op) bool {
			isWritten := o.Outcome == "ok" && o.Kind != "get" && !slices.Contains(lost, o.Node)
			return isWritten && f.Start <= o.Call && o.Return <= f.End
		}
		hasFailedOver := slices.ContainsFunc(s.sightings(), isSuccessor) && slices.ContainsFunc(s.history, isServed)

		numOutages++
		if hasFailedOver {
			numFailovers++
		}
		if hasFailedOver || f.End-f.Start > short {
			numLong++
		}
	}
	return failovers == numFailovers && numLong <= outages && outages <= numOutages
}

// roleLine matches the lines with which hashicorp/raft and etcd-io/raft change their role.
var roleLine = regexp.MustCompile(`raft: entering (leader|follower|candidate) state|became (\w+) at term`)

// loggedRole returns "leader" or "follower" by a node's own log, or "" if the log does not tell.
func (r *rawRun) loggedRole(node string, at int64) (role string) {
	for _, line := range r.log("nodes/" + node + "/stderr.log") {
		if !strings.Contains(line, " state") && !strings.Contains(line, "became ") {
			continue
		}

		match := roleLine.FindStringSubmatch(line)
		if logged, isDated := r.timeOfLine(line); match != nil && isDated && logged <= at {
			role = "follower"
			if match[1]+match[2] == "leader" && !r.exits(node, logged, at) {
				role = "leader"
			}
		}
	}
	return role
}

// logsRole reports whether a node's log has it in one role from well before a time until well after it.
func (r *rawRun) logsRole(node string, at figure, role string) bool {
	const margin = 50 * millisecond
	hasShards := r.hasEvent("leader", func(e event) bool { return e.Data.Shard > 0 })
	return !hasShards && r.loggedRole(node, at.min-margin) == role && r.loggedRole(node, at.max+margin) == role
}
