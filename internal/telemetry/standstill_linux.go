package telemetry

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"brownout/internal/clock"
	"brownout/internal/run"
	"brownout/internal/sys/beat"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
	"brownout/internal/telemetry/cost"
)

// Parameters of stall detection.
const (
	stallPollInterval = 50 * time.Millisecond // stalls much shorter than this affect hardly any request
	// pollIntervalPerNode lengthens the polling interval for large clusters, so that polling uses at most a few percent
	// of a CPU.
	pollIntervalPerNode     = time.Millisecond
	slowCheckIntervalRounds = 2  // quotas and routes are checked once in this many rounds
	listIntervalRounds      = 10 // processes are listed once in this many rounds, or sooner if one has exited
	// a polling round that is later than this is reported as a stall of the watcher itself
	maxPollLateness  = 100 * time.Millisecond
	minThrottledTime = 10 * time.Millisecond // throttled time between two checks above which a node counts as throttled
)

// A NodeToWatch is a node to watch for stalls.
type NodeToWatch struct {
	Name  string
	Group *cgroup.Group // cgroup of its processes
	PID   int           // any process in its network namespace
}

// A watchedNode is the state of one node that is watched for stalls.
type watchedNode struct {
	NodeToWatch
	pids          []int
	pidsStale     bool // whether a process in pids has exited, or pids is empty
	isDown        bool // whether the node has no process
	files         *proc.Reader
	throttledTime time.Duration // total throttled time at the last check
	initialRoutes int           // number of routes when watching began
	// slowCheckResult is the latest result of checkRoutesAndQuota.
	slowCheckResult run.StallKind
	stallKind       run.StallKind // kind of the current stall; "" if the node is running
	stallStart      time.Duration
	stops           stopDetector
}

// WatchStalls watches nodes until ctx ends, and reports each interval in which a node was stopped, frozen, throttled,
// unreachable or down. An empty node name means that the watcher itself stalled. It reads only the kernel's state, and
// does not determine the cause.
func WatchStalls(
	ctx context.Context, c clock.Clock, nodes []NodeToWatch, report func(node string, d run.StallData),
) error {
	all := make([]*watchedNode, len(nodes))
	for i, n := range nodes {
		all[i] = &watchedNode{NodeToWatch: n, files: proc.NewReader(), pidsStale: true}
		defer all[i].files.Close()
		all[i].initialRoutes = all[i].countRoutes()
		all[i].throttledTime, _ = n.Group.Throttling() // on a host without CPU quotas, the time stays 0
	}
	interval := max(stallPollInterval, time.Duration(len(nodes))*pollIntervalPerNode)
	tick := beat.New(interval, 0)
	defer tick.Stop()
	last := c.Now()
	for round := 0; ; round++ {
		now := c.Now()
		if now-last > interval+maxPollLateness {
			report("", run.StallData{
				Span: run.Span{Start: int64(last), End: int64(now)},
				Kind: run.SupervisorStalled,
			})
		}
		// A state change happened at some time between two polls, so assume the midpoint.
		midpoint := now - min(now-last, interval)/2
		cost.Probes.Do(func() {
			for _, n := range all {
				n.recordState(n.poll(round), midpoint, report)
			}
		})
		last = now
		select {
		case <-ctx.Done():
			for _, n := range all {
				n.recordState("", c.Now(), report)
			}
			return nil
		case <-tick.C:
		}
	}
}

// poll returns the node's kind of stall in the given round, or "" if the node is running.
func (n *watchedNode) poll(round int) run.StallKind {
	if round%slowCheckIntervalRounds == 0 {
		if n.pidsStale || round%listIntervalRounds == 0 {
			var err error
			n.pids, err = n.Group.PidsBy(n.files)
			n.pidsStale = len(n.pids) == 0
			n.isDown = n.pidsStale && err == nil
		}
		n.slowCheckResult = n.checkRoutesAndQuota()
	}
	return n.checkProcesses()
}

// recordState records that the node is in the given kind of stall from the given time on, or running if the kind is "".
// If this ends a previous stall, that stall is reported.
func (n *watchedNode) recordState(kind run.StallKind, at time.Duration, report func(string, run.StallData)) {
	if kind == n.stallKind {
		return
	}
	if n.stallKind != "" {
		report(n.Name, run.StallData{
			Span: run.Span{Start: int64(n.stallStart), End: int64(at)},
			Kind: n.stallKind,
		})
	}
	n.stallKind = kind
	n.stallStart = at
}

// checkProcesses checks whether the node is down, frozen or stopped. Otherwise it returns the last result of
// checkRoutesAndQuota.
func (n *watchedNode) checkProcesses() run.StallKind {
	if n.isDown {
		return run.NodeDown
	}
	if frozen, _ := n.Group.FrozenBy(n.files); frozen {
		return run.NodeFrozen
	}
	for _, pid := range n.pids {
		switch state, err := n.files.State(pid); {
		case err != nil:
			n.pidsStale = true
		case n.stops.isStopped(pid, state):
			return run.NodeStopped
		}
	}
	return n.slowCheckResult
}

// checkRoutesAndQuota makes the more expensive checks: whether the node is unreachable or throttled.
func (n *watchedNode) checkRoutesAndQuota() run.StallKind {
	if n.initialRoutes > 0 && n.countRoutes() < n.initialRoutes {
		return run.NodeUnreachable
	}
	if st, err := n.Group.ThrottlingBy(n.files); err == nil {
		more := st - n.throttledTime
		n.throttledTime = st
		// Throttling by the node's configured quota is normal, and does not count as a stall.
		if more > minThrottledTime && !n.Group.AtOwnQuota() {
			return run.NodeThrottled
		}
	}
	return ""
}

// countRoutes counts the IPv4 routes in the node's network namespace. The route to the other nodes disappears when the
// node loses its address or its link.
func (n *watchedNode) countRoutes() int {
	b, err := n.files.Read(fmt.Sprintf("/proc/%d/net/route", n.PID))
	if err != nil {
		return 0
	}
	return max(0, bytes.Count(b, []byte("\n"))-1)
}
