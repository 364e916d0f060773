package fault

import (
	"slices"
	"time"
)

// A Timeline is the history of fault requests for one node or link. Meters use it to learn which faults were active
// while they took their samples.
type Timeline[V any] struct {
	Changes    []Change[V] // the changes, oldest first; they do not overlap
	knownSince time.Time   // changes before this time were discarded; zero if none were
}

// A Change is one update of the fault requests for a node or link.
type Change[V any] struct {
	Begun, Done time.Time // when the update started and ended
	// Asked holds the requests that are active after the update, oldest first.
	Asked []V
}

// maxTimelineChanges is the number of changes that a timeline keeps. That covers a few minutes of a fault whose
// intensity changes 40 times per second.
const maxTimelineChanges = 1 << 13

func (t *Timeline[V]) add(c Change[V]) {
	if len(t.Changes) == maxTimelineChanges {
		t.Changes = slices.Clone(t.Changes[maxTimelineChanges/2:])
		t.knownSince = t.Changes[0].Done
	}
	t.Changes = append(t.Changes, c)
}

// clone returns a snapshot of t that later changes do not affect. It copies nothing, since add only appends.
func (t *Timeline[V]) clone() Timeline[V] { return Timeline[V]{slices.Clip(t.Changes), t.knownSince} }

// A StablePeriod is a time range in which the fault requests for a node or link did not change.
type StablePeriod[V any] struct {
	From, To time.Time
	Requests []V // the active requests, oldest first; empty if there was no fault
}

// Between splits the time from..to into ranges in which the requests did not change, oldest first. The ranges leave out
// the time of each update, during which the state is unknown.
func (t Timeline[V]) Between(from, to time.Time) (out []StablePeriod[V]) {
	current := StablePeriod[V]{From: Latest(from, t.knownSince)}
	add := func(end time.Time) {
		current.To = Earliest(end, to)
		if current.To.After(current.From) {
			out = append(out, current)
		}
	}
	for _, c := range t.Changes {
		if !c.Begun.Before(to) {
			break
		}
		add(c.Begun)
		current = StablePeriod[V]{From: Latest(c.Done, from), Requests: c.Asked}
	}
	add(to)
	return out
}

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

// MergeStablePeriods merges the histories a and b of two fault mechanisms on the same node or link. It intersects their
// time ranges, and combines the requests in each intersection.
func MergeStablePeriods[V any](a, b []StablePeriod[V]) (out []StablePeriod[V]) {
	for len(a) > 0 && len(b) > 0 {
		s := StablePeriod[V]{
			Latest(a[0].From, b[0].From), Earliest(a[0].To, b[0].To),
			slices.Concat(a[0].Requests, b[0].Requests),
		}
		if s.To.After(s.From) {
			out = append(out, s)
		}
		if a[0].To.Before(b[0].To) {
			a = a[1:]
		} else {
			b = b[1:]
		}
	}
	return out
}

// LongestStablePeriod returns the longest of the time ranges, or the first such range if there is a tie. ok is false if
// all is empty.
func LongestStablePeriod[V any](all []StablePeriod[V]) (s StablePeriod[V], ok bool) {
	for _, x := range all {
		if !ok || x.To.Sub(x.From) > s.To.Sub(s.From) {
			s = x
			ok = true
		}
	}
	return s, ok
}

// Latest returns the later of two times.
func Latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// Earliest returns the earlier of two times.
func Earliest(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
