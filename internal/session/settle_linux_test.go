package session

import (
	"errors"
	"testing"
	"time"

	"brownout/cluster"
)

func TestUnresponsiveNodeHasNoAppliedIndex(t *testing.T) {
	st := []cluster.Status{{Node: "n1", Applied: 7}, {Node: "n2", Err: errors.New("silence")}}
	if got, want := formatAppliedIndexes(st), "n1 7, n2 does not answer"; got != want || haveSameAppliedIndex(st) {
		t.Errorf("%q, agreed %v; want %q", got, haveSameAppliedIndex(st), want)
	}
}

func TestNodeStartupTimeCountsTowardRecoveryTimeout(t *testing.T) {
	for _, tt := range []struct {
		name                     string
		limit, undisturbed, rest time.Duration
		counts                   bool
	}{
		{"a recent restart gets the whole wait", 15 * time.Second, 10 * time.Second, 0, false},
		{"an expired limit still leaves the minimum wait", 15 * time.Second, 30 * time.Second, minFinalWait, true},
		{"a longer start timeout is honoured", 2 * time.Minute, 30 * time.Second, 90 * time.Second, true},
	} {
		if rest, ok := remainingWait(tt.limit, tt.undisturbed); ok != tt.counts || (ok && rest != tt.rest) {
			t.Errorf("%s: got %v, %v; want %v, %v", tt.name, rest, ok, tt.rest, tt.counts)
		}
	}
}
