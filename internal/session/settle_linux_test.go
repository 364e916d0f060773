package session

import (
	"testing"
	"time"
)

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
