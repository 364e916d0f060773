package run

// A LeaderEvent is the content of a [LeaderChanged] event.
type LeaderEvent struct {
	At           int64
	Node         string // "" if no node was seen to lead
	Shard        int
	Term         uint64
	AllLeaders   []string // all leaders, if the replica set has several
	IsReelection bool     // see [LeaderData.Reelected]
}

// NewLeaderEvent returns the content of a [LeaderChanged] event whose data is valid.
func NewLeaderEvent(e Event) LeaderEvent {
	data, _ := Unpack[LeaderData](e)
	event := LeaderEvent{At: e.T, Node: e.Node, Term: data.Term, AllLeaders: e.Nodes, IsReelection: data.Reelected}
	if data.Shard != nil {
		event.Shard = *data.Shard
	}
	return event
}

// A LeaderTracker decides which events are elections. A leader stays until it steps down or another node leads, so one
// that only missed some probes is not a new leader when it answers again. The zero value is ready to use.
type LeaderTracker struct {
	latest map[int]LeaderEvent // by shard
	hasLed map[string]bool
}

// Observe returns how many nodes have begun to lead with the next event. isFirst is true for a shard's first leader.
func (t *LeaderTracker) Observe(event LeaderEvent) (newLeaders int, isFirst bool) {
	if t.latest == nil {
		t.latest = map[int]LeaderEvent{}
		t.hasLed = map[string]bool{}
	}

	// If there are several leaders at once, only the first time that a node leads counts.
	for _, node := range event.AllLeaders {
		if !t.hasLed[node] {
			newLeaders++
		}
		t.hasLed[node] = true
	}
	if event.Node == "" || event.AllLeaders != nil {
		return newLeaders, false
	}

	previous, hasPrevious := t.latest[event.Shard]
	t.latest[event.Shard] = event
	if event.Node == previous.Node && event.Term == previous.Term && !event.IsReelection {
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
