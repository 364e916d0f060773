package session

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

func TestOverrunLiesBetweenTheReadingsAroundIt(t *testing.T) {
	var log overrunLog
	for at, count := range []uint64{0, 0, 3, 3, 4} {
		log.add(count, int64(at))
	}

	if want := []run.Span{{Start: 1, End: 2}, {Start: 3, End: 4}}; !slices.Equal(log.spans, want) {
		t.Errorf("overruns in %v, want %v", log.spans, want)
	}
}
