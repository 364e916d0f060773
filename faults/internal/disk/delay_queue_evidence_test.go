package disk

import "testing"

func TestLongestLockQueueIgnoresASingleSighting(t *testing.T) {
	want := lockQueue{Sightings: 2, Queued: 8}
	nodes := []delayNode{
		{Queue: want}, {Queue: lockQueue{Sightings: 1, Queued: 30}}, {Queue: lockQueue{Sightings: 5, Queued: 7}},
	}
	if got := longestQueue(nodes); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
