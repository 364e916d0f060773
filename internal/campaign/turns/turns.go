// Package turns has the times of runs that play many faults in turn on one standing cluster:
// each begins when nothing is left of the one before, after a calm time to compare it with.
package turns

import (
	"strings"
	"time"
)

const (
	// Calm is the time without faults before each turn.
	Calm = 4200 * time.Millisecond
	// Stretch is the part of it that a turn is compared with, up to its start.
	Stretch = 4 * time.Second
)

// lasting are faults, or families of them, that leave something behind: backlogs, reclaimed
// pages, a large heap, a node that catches up.
var lasting = []string{"net.rate", "cpu.quota", "disk.", "gc.storm", "codec.switch", "memory.", "process.kill"}

// Settle returns how long after a fault of a kind nothing is left of it.
func Settle(kind string) time.Duration {
	for _, l := range lasting {
		if strings.HasPrefix(kind, l) {
			return 4 * time.Second
		}
	}
	return 2 * time.Second
}

// Next returns when a turn may begin after one that ends at end.
func Next(end time.Duration, kinds ...string) time.Duration {
	settle := time.Duration(0)
	for _, k := range kinds {
		settle = max(settle, Settle(k))
	}
	return end + settle + Calm
}
