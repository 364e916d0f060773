package cpu

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"brownout/cluster"
	"brownout/internal/clock"
)

// freezerPollInterval is chosen not to align with the period of a quota.
const freezerPollInterval = 7 * time.Millisecond

// A freezeCounter counts the periods in which a node is seen frozen. The kernel counts no throttling for a quota that a
// freezer enforces.
type freezeCounter struct {
	node          *cluster.Node
	began         time.Time
	period        time.Duration
	frozenPeriods atomic.Uint64
}

// startFreezeCounter polls a node's freezers until ctx ends.
func startFreezeCounter(ctx context.Context, n *cluster.Node, period time.Duration) *freezeCounter {
	c := &freezeCounter{node: n, began: time.Now(), period: period}
	go func() {
		var firstUncounted uint64
		for clock.Sleep(ctx, freezerPollInterval) {
			if current := c.periods(); current >= firstUncounted && FrozenReason(n) != "" {
				c.frozenPeriods.Add(1)
				firstUncounted = current + 1
			}
		}
	}()
	return c
}

// read returns the node's counters, in which the frozen periods count as throttled.
func (c *freezeCounter) read() (cpuCounters, error) {
	counters, err := readCPUCounters(c.node)
	counters.periods = c.periods()
	counters.throttledPeriods = c.frozenPeriods.Load()
	return counters, err
}

// periods returns the number of periods that have ended.
func (c *freezeCounter) periods() uint64 { return uint64(time.Since(c.began) / c.period) }

// FrozenReason returns a message that names the cgroup freezer that has frozen a node, or "" if the node is not frozen.
func FrozenReason(n *cluster.Node) string {
	for _, v := range []int{2, 1} {
		f, err := n.Group().Freezer(v)
		if err != nil {
			continue
		}
		if is, _ := f.Frozen(); is {
			return fmt.Sprintf("still frozen by cgroup v%d", v)
		}
	}
	return ""
}
