package run

import (
	"maps"
)

// A LeaderTracker decides which events are elections. A leader stays until it steps down or another node leads, so one
// that only missed some probes is not a new leader when it answers again. Meanwhile, a node that lags may report an
// earlier leader, and a new leader may still report the term before its own. The zero value is ready to use.
type LeaderTracker struct {
	latest map[int]LeaderEvent // by shard
	hasLed map[string]bool
	// replaced has the leaders before the latest one, each with its term.
	replaced map[reign]bool
	// hasOldTerm is set for a shard whose latest leader has not yet reported a term above that of its predecessor.
	hasOldTerm map[int]bool
}

type reign struct {
	shard int
	node  string
	term  uint64
}

func (e LeaderEvent) reign() reign { return reign{e.Shard, e.Node, e.Term} }

// IsOutdated reports whether an event only repeats an earlier state of the cluster. A term goes back only if a node
// itself newly claims to lead in it, as after the loss of its disk.
func (t *LeaderTracker) IsOutdated(event LeaderEvent) bool {
	latest := t.latest[event.Shard]
	if event.Node == "" || event.Term == 0 || event.AllLeaders != nil || event.IsReelection {
		return false
	}

	isNewClaim := event.IsOwnClaim && event.Node != latest.Node
	return t.replaced[event.reign()] || (event.Term < latest.Term && !isNewClaim)
}

// Observe returns how many nodes have begun to lead with the next event. isFirst is true for a shard's first leader.
func (t *LeaderTracker) Observe(event LeaderEvent) (newLeaders int, isFirst bool) {
	if t.latest == nil {
		t.latest = map[int]LeaderEvent{}
		t.hasLed = map[string]bool{}
		t.replaced = map[reign]bool{}
		t.hasOldTerm = map[int]bool{}
	}

	// If there are several leaders at once, only the first time that a node leads counts.
	for _, node := range event.AllLeaders {
		if !t.hasLed[node] {
			newLeaders++
		}
		t.hasLed[node] = true
	}
	if event.Node == "" || event.AllLeaders != nil || t.IsOutdated(event) {
		return newLeaders, false
	}

	previous, hasPrevious := t.latest[event.Shard]
	t.latest[event.Shard] = event
	if event.reign() == previous.reign() && !event.IsReelection {
		return 0, false
	}

	t.replaced[previous.reign()] = true
	delete(t.replaced, event.reign())
	if event.Term < previous.Term { // The later terms may be used again.
		maps.DeleteFunc(t.replaced, func(r reign, _ bool) bool { return r.shard == event.Shard && r.term > event.Term })
	}

	hadOldTerm := t.hasOldTerm[event.Shard]
	t.hasOldTerm[event.Shard] = event.Term > 0 && event.Term <= previous.Term
	if hasLearnedItsTerm := hadOldTerm && event.Node == previous.Node && !event.IsReelection; hasLearnedItsTerm {
		return 0, false
	}
	return 1, !hasPrevious
}

// IsFailover observes the next event of any type, and reports whether a change of leaders may have lost writes with it.
func (t *LeaderTracker) IsFailover(e Event) bool {
	if e.Type != LeaderChanged {
		return false
	}

	newLeaders, _ := t.Observe(NewLeaderEvent(e))
	hasSeveralLeaders := len(e.Nodes) > 0 // Each of them may leave with writes that the others lack.
	return newLeaders > 0 || hasSeveralLeaders
}
