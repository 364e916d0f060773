package cluster

import (
	"cmp"
	"slices"
	"time"

	"brownout/internal/run"
)

// multipleLeadersGracePeriod is how long several nodes must claim to be the same shard's leader before an event reports
// it. It exceeds the maximum age of a cached reply to a leader query, because an old leader's cached claim can overlap
// with the next leader's claim.
const multipleLeadersGracePeriod = 4 * time.Second

// A leaderState is the last observed leadership of a replica group.
type leaderState struct {
	ReplicaGroup
	// leader is the name of the leader, or "" if there is none. In a group that allows many leaders, it stays the same
	// node for as long as that node leads.
	leader string
	term   uint64

	lastLeader     string // like leader, but kept while there is none
	lastTerm       uint64 // likewise
	hasSteppedDown bool   // since it last led, lastLeader has answered that it does not
	claimCount     int    // the [Status.ClaimCount] of lastLeader's latest claim

	elections *run.LeaderTracker // has observed all states so far; nil before the first
	// hasTermGoneBack is set for the first leader after the nodes have lost their terms, as with their disks.
	hasTermGoneBack bool

	contestedSince   time.Time // time since which several nodes have claimed to be the only leader; zero if they do not
	conflictReported bool      // set once an event has reported the current conflict between leaders
}

// next returns the state that follows s after the statuses in g were observed at the given time.
func (s leaderState) next(g ReplicaGroup, at time.Time) leaderState {
	now := leaderState{ReplicaGroup: g, elections: cmp.Or(s.elections, new(run.LeaderTracker))}
	now.leader, now.term = leaderOf(g.Statuses)
	now.hasTermGoneBack = now.isClaimed() && s.isForgottenIn(g.Statuses)
	if !g.allowsManyLeaders() && now.observe() {
		now.leader = ""
		now.term = 0
	}
	if g.allowsManyLeaders() && slices.Contains(g.Leaders(), s.leader) {
		now.leader = s.leader
	}

	now.lastLeader = cmp.Or(now.leader, s.lastLeader)
	now.lastTerm = cmp.Or(now.term, s.lastTerm)
	deniesLeading := func(s Status) bool {
		return s.Node == now.lastLeader && !s.RoleAssumed && deniesLeadership(g.Statuses, s.Node, 0)
	}
	now.hasSteppedDown = now.leader == "" && (s.hasSteppedDown || slices.ContainsFunc(g.Statuses, deniesLeading))

	if now.lastLeader == s.lastLeader {
		now.claimCount = s.claimCount
	}
	for _, status := range g.Statuses {
		if status.Node == now.leader && claimsLeadership(status) {
			now.claimCount = status.ClaimCount
		}
	}

	if g.Rivals() != nil {
		now.contestedSince = cmp.Or(s.contestedSince, at)
		now.conflictReported = at.Sub(now.contestedSince) > multipleLeadersGracePeriod
	}
	return now
}

// leaders is like [ReplicaGroup.Leaders], but ignores an outdated view.
func (s leaderState) leaders() []string {
	if s.leader == "" {
		return nil
	}
	return s.Leaders()
}

// isClaimed reports whether the leader itself claims to lead.
func (s leaderState) isClaimed() bool {
	return slices.ContainsFunc(s.Statuses, func(st Status) bool { return st.Node == s.leader && claimsLeadership(st) })
}

// isForgottenIn reports whether the last leader now reports a term below the one in which it led.
func (s leaderState) isForgottenIn(statuses []Status) bool {
	return slices.ContainsFunc(statuses, func(st Status) bool {
		return st.Node == s.lastLeader && st.Err == nil && 0 < st.Term && st.Term < s.lastTerm
	})
}

// observe records the leader, unless only nodes that lag have named it.
func (s leaderState) observe() (isOutdated bool) {
	event := run.LeaderEvent{Node: s.leader, Term: s.term, IsOwnClaim: s.isClaimed(), IsReelection: s.hasTermGoneBack}
	isOutdated = s.elections.IsOutdated(event)
	s.elections.Observe(event)
	return isOutdated
}

// isReelectionAfter reports whether an election took place that no higher term shows: the terms have gone back, or a
// leader without a term has stepped down or restarted, and now leads again.
func (s leaderState) isReelectionAfter(prev leaderState) bool {
	if s.hasTermGoneBack {
		return true
	}

	hasClaimedAgain := prev.claimCount != 0 && s.claimCount != prev.claimCount
	return s.term == 0 && (prev.hasSteppedDown || hasClaimedAgain) && s.leader == prev.lastLeader
}

// rivals returns the nodes that claim to be the only leader, and rank below it.
func (s leaderState) rivals() []string {
	if s.leader == "" {
		return nil
	}
	return slices.DeleteFunc(s.Rivals(), func(node string) bool { return node == s.leader })
}

// eventsAfter returns the events that record the changes since prev.
func (s leaderState) eventsAfter(prev leaderState, data run.LeaderData) (events []run.Event) {
	isSameTerm := s.leader == "" || (s.term == prev.term && !s.isReelectionAfter(prev))
	recordedRivals := prev.rivals()

	if !slices.Equal(s.leaders(), prev.leaders()) || !isSameTerm {
		change := data
		change.Reelected = s.isReelectionAfter(prev)
		e := run.Event{Type: run.LeaderChanged, Node: s.leader, Data: run.Pack(change)}
		if s.allowsManyLeaders() {
			e.Nodes = s.Leaders()
		}
		events = append(events, e)
		recordedRivals = nil
	}

	if !slices.Equal(s.rivals(), recordedRivals) {
		events = append(events, run.Event{Type: run.RivalsChanged, Node: s.leader, Nodes: s.rivals(), Data: run.Pack(data)})
	}
	return events
}

// recordLeaders derives each replica group's leader from st and stores it. It emits an event for each change.
func (c *Cluster) recordLeaders(st []Status) {
	var events []run.Event
	c.mu.Lock()
	shards := map[string]int{}
	for _, l := range c.leaders {
		shards[l.Set]++
	}
	groups := replicaGroups(st, shards)
	for _, g := range groups {
		i := c.leaderStateIndex(g.Set, g.Shard)
		if i < 0 { // entries are only appended, so the index that events report always means the same group
			i = len(c.leaders)
			c.leaders = append(c.leaders, leaderState{})
		}
		was := c.leaders[i]
		now := was.next(g, time.Now())
		c.leaders[i] = now
		if now.conflictReported && !was.conflictReported {
			events = append(events, run.Event{Type: run.Note, Text: "leader     " + g.Views() + g.In()})
		}

		d := run.LeaderData{Term: now.term, Claimed: now.isClaimed()}
		if len(groups) > 1 {
			d.Shard = &i
		}
		if g.Set != "" {
			d.Set = g.Name
		}
		events = append(events, now.eventsAfter(was, d)...)
	}
	c.mu.Unlock()
	for _, e := range events {
		c.emit(e)
	}
}

// RecordTakeover adds the evidence that successor has acknowledged a write while the leader was cut off or paused. That
// decides between two nodes that have never withdrawn their claims, and report no terms.
func (c *Cluster) RecordTakeover(leader, successor string) {
	old, isOldKnown := c.Node(leader)
	next, isNextKnown := c.Node(successor)
	if isOldKnown && isNextKnown {
		next.claim.supersede(&old.claim)
	}
}

// leaderStateIndex returns the position of a replica group in c.leaders, or -1. The caller holds c.mu.
func (c *Cluster) leaderStateIndex(set string, shard int) int {
	return slices.IndexFunc(c.leaders, func(l leaderState) bool { return l.Set == set && l.Shard == shard })
}

func (c *Cluster) leaderStateOf(set string, shard int) leaderState {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := c.leaderStateIndex(set, shard); i >= 0 {
		return c.leaders[i]
	}
	return leaderState{}
}

// Leaders returns each shard's leader ("" for none) as last seen by [Cluster.WaitReady] or [Cluster.Watch]. The shards
// of further replica sets follow those of the first. If a shard has many leaders, it returns one of them; see
// [Cluster.LeadersOf].
func (c *Cluster) Leaders() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	names := make([]string, max(1, len(c.leaders)))
	for i, l := range c.leaders {
		names[i] = l.leader
	}
	return names
}

// LeadersOf returns all leaders of a shard of a replica set, as last seen.
func (c *Cluster) LeadersOf(set string, shard int) []string {
	return c.leaderStateOf(set, shard).leaders()
}

// ContestedSince returns the time since which [Cluster.Watch] has seen several nodes claim to be a shard's only leader,
// or the zero time.
func (c *Cluster) ContestedSince(set string, shard int) time.Time {
	return c.leaderStateOf(set, shard).contestedSince
}

// Watched returns the nodes' most recently polled statuses for each shard, in the same order as [Cluster.Leaders]. The
// caller must not modify them.
func (c *Cluster) Watched() [][]Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	shards := make([][]Status, len(c.leaders))
	for i, l := range c.leaders {
		shards[i] = l.Statuses
	}
	return shards
}
