package program

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"brownout/cluster"
)

// firstHealthy runs the health check of a container that others wait for at Docker's times, and returns why it has
// not passed yet. An earlier check could pass against the temporary server of a database's entrypoint.
//
// Once a node has been healthy, its check is polled, so that the schedule adds nothing to a recovery time.
func (t *Target) firstHealthy(ctx context.Context, n *cluster.Node) error {
	q := t.p.Ready
	if q.Health == nil || !q.Health.Awaited {
		return nil
	}
	if _, passed := t.wasHealthy.Load(n.Name()); passed {
		return nil
	}
	t.polls.mu.Lock()
	started := t.polls.of(n, readyProbe).created // the cluster polls such a node from its start on
	t.polls.mu.Unlock()
	if first := q.Health.Pause(0); time.Since(started) < first {
		return fmt.Errorf("as in Docker, its first health check runs %v after its start", first)
	}
	failed := func(s sample) bool { return s.err != nil }
	s := t.polls.run(ctx, n, readyProbe, q, func(s sample) time.Duration {
		if failed(s) {
			return q.Health.Pause(s.at.Sub(started))
		}
		return math.MaxInt64
	}, failed)
	if !failed(s) {
		t.wasHealthy.Store(n.Name(), true)
	} else if ctx.Err() == nil {
		asked := strings.Join(ExpandAll(q.Command, n), " ")
		t.polls.record(n, Answer{Probe: readyProbe, Asked: asked, Raw: string(s.out), Err: s.err})
	}
	return s.err
}
