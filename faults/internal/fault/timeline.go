package fault

import (
	"slices"
	"time"
)

// A Timeline is the history of fault requests for one node or link. Meters use it to learn which faults were active
// while they took their samples.
type Timeline[V any] struct {
	Changes []Change[V] // the changes, oldest first; they do not overlap
}

// A Change is one update of the fault requests for a node or link.
type Change[V any] struct {
	Done time.Time // when the update ended
	// Asked holds the requests that are active after the update, oldest first.
	Asked []V
}

// maxTimelineChanges is the number of changes that a timeline keeps. That covers a few minutes of a fault whose
// intensity changes 40 times per second.
const maxTimelineChanges = 1 << 13

func (t *Timeline[V]) add(c Change[V]) {
	if len(t.Changes) == maxTimelineChanges {
		t.Changes = slices.Clone(t.Changes[maxTimelineChanges/2:])
	}
	t.Changes = append(t.Changes, c)
}

// clone returns a snapshot of t that later changes do not affect. It copies nothing, since add only appends.
func (t *Timeline[V]) clone() Timeline[V] { return Timeline[V]{slices.Clip(t.Changes)} }

// At returns the requests that were active at the given time. During an update, it returns the requests from before the
// update.
func (t Timeline[V]) At(when time.Time) []V {
	for _, c := range slices.Backward(t.Changes) {
		if !c.Done.After(when) {
			return c.Asked
		}
	}
	return nil
}

// Since returns the requests that have been active at any time since from. It may repeat them.
func (t Timeline[V]) Since(from time.Time) []V {
	all := slices.Clone(t.At(from))
	for _, c := range t.Changes {
		if c.Done.After(from) {
			all = append(all, c.Asked...)
		}
	}
	return all
}

// Latest returns the later of two times.
func Latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
