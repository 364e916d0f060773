package program

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"brownout/cluster"
)

// checkInitialHealth runs a container's health check on Docker's schedule if other containers wait for it. It returns
// an error until the check has passed. Checking sooner could succeed against the temporary server that a database's
// entrypoint starts.
//
// Once a node has been healthy, its check is polled like any other probe, so that the schedule does not inflate
// recovery times.
func (t *Target) checkInitialHealth(ctx context.Context, n *cluster.Node) error {
	q := t.spec.Ready
	if q.Health == nil || !q.Health.Awaited {
		return nil
	}
	if _, passed := t.wasHealthy.Load(n.Name()); passed {
		return nil
	}
	t.prober.mu.Lock()
	// The time of the first probe approximates the node's start time, because the cluster polls such a node from its
	// start.
	started := t.prober.stateOf(n, readyProbe).firstProbedAt
	t.prober.mu.Unlock()
	if first := q.Health.Pause(0); time.Since(started) < first {
		return fmt.Errorf("as in Docker, its first health check runs %v after its start", first)
	}
	failed := func(s probeResult) bool { return s.err != nil }
	s := t.prober.run(ctx, n, readyProbe, q, func(s probeResult) time.Duration {
		if failed(s) {
			return q.Health.Pause(s.finishedAt.Sub(started))
		}
		return math.MaxInt64
	}, failed)
	if !failed(s) {
		t.wasHealthy.Store(n.Name(), true)
	} else if ctx.Err() == nil {
		asked := strings.Join(ExpandArgsForNode(q.Command, n), " ")
		t.prober.recordReport(n, ProbeReport{Probe: readyProbe, Request: asked, Response: string(s.out), Err: s.err})
	}
	return s.err
}
