package wire

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestListOfLinkEmulatorStallsMergesOverlapsAndStaysBounded(t *testing.T) {
	l := &forwardingLoop{stats: Stats{Still: make([]Still, 0, 2)}}
	for _, s := range [][2]time.Duration{{10, 20}, {12, 21}, {30, 40}, {50, 60}} {
		l.recordStall(s[0], s[1])
	}
	// Overlapping stalls are merged, and the last stall is extended when the list is full.
	if d := cmp.Diff([]Still{{10, 21}, {30, 60}}, l.stats.Still); d != "" {
		t.Error(d)
	}
}
