package program

import "time"

// An acceptors decides from test writes which node leads a store whose followers refuse writes: the one that most
// recently began to accept them. The leader gets no further writes while the others refuse theirs, so the test writes
// add about one entry to the store's log for each election.
//
// It has an entry for each node that accepted its latest write.
type acceptors map[string]acceptance

// An acceptance is an unbroken series of accepted writes. Its times are those at which the writes were sent.
type acceptance struct{ first, latest time.Time }

// record applies the result of a write to a node.
func (a acceptors) record(node string, sentAt time.Time, isAccepted bool) {
	series, wasAccepting := a[node]
	switch {
	case !isAccepted:
		delete(a, node)
	case wasAccepting:
		a[node] = acceptance{series.first, sentAt}
	default:
		a[node] = acceptance{sentAt, sentAt}
	}
}

// leader returns the node that leads, or "" if no node accepts writes.
func (a acceptors) leader() (leader string) {
	for node, series := range a {
		if leader == "" || series.first.After(a[leader].first) {
			leader = node
		}
	}
	return leader
}

// needsWrite reports whether a node is to be tested again. The leader is, once another node has accepted a later write.
func (a acceptors) needsWrite(node string) bool {
	if node != a.leader() {
		return true
	}
	for other, series := range a {
		if other != node && series.latest.After(a[node].latest) {
			return true
		}
	}
	return false
}
