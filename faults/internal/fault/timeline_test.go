package fault

import (
	"slices"
	"testing"
	"time"
)

func TestTimelineKeepsItsLatestChanges(t *testing.T) {
	const last = maxTimelineChanges
	at := func(second int) time.Time { return time.Unix(int64(second), 0) }
	var line Timeline[int]
	for i := range last + 1 {
		line.add(Change[int]{at(i), []int{i}})
	}

	if got := line.Since(at(last - 2)); !slices.Equal(got, []int{last - 2, last - 1, last}) {
		t.Errorf("Since = %v, want the request at that time and the two later ones", got)
	}
	if got := len(line.Changes); got != last/2+1 {
		t.Errorf("%d changes are kept", got)
	}
}
