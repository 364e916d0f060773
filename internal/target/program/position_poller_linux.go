package program

import (
	"cmp"
	"context"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/escape/secret"
	"brownout/internal/run"
)

// These constants pace the queries for a position, so that they take little of the node's time.
const (
	positionIntervalPerCost = 20
	minPositionInterval     = 25 * time.Millisecond
	maxPositionInterval     = 6400 * time.Millisecond
	// positionRetryInterval applies while a query has never succeeded. A server may log each failure.
	positionRetryInterval = 400 * time.Millisecond
)

// positionWait is how long a status waits for a query before it uses the previous reading. A slow query must not make
// its node look unresponsive.
const positionWait = 50 * time.Millisecond

// A positionQuery reads one node's position. It has its own timeout.
type positionQuery func(context.Context) (uint64, cluster.Replication, error)

// A positionPoller runs one query at a time for one process. The zero value is ready for concurrent use.
type positionPoller struct {
	mu          sync.Mutex
	done        chan struct{} // closed when the current query ends; nil if none is running
	cost        time.Duration // of the fastest query that succeeded; a fault may have slowed the others
	interval    time.Duration
	position    uint64
	replication cluster.Replication
}

// latest returns the latest reading, and starts a query if one is due. Queries are due at multiples of the interval,
// because only positions from the same moment can be compared. If fixedInterval is 0, the query's cost decides.
func (p *positionPoller) latest(
	ctx context.Context, query positionQuery, fixedInterval time.Duration,
) (uint64, cluster.Replication) {
	p.mu.Lock()
	dueAt := time.Now().Truncate(cmp.Or(fixedInterval, p.interval))
	if p.done == nil && p.replication.ReadAt.Before(dueAt) {
		p.done = make(chan struct{})
		go p.read(context.WithoutCancel(ctx), query)
	}
	done := p.done
	p.mu.Unlock()

	if done != nil {
		select {
		case <-done:
		case <-time.After(positionWait):
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.replication.ReadAt.IsZero() {
		return 0, cluster.Replication{Problem: "the query of its position has not finished"}
	}
	return p.position, p.replication
}

func (p *positionPoller) read(ctx context.Context, query positionQuery) {
	startedAt := time.Now()
	position, replication, err := query(ctx)
	took := time.Since(startedAt)

	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		p.cost = min(cmp.Or(p.cost, took), took)
		p.interval = positionInterval(p.cost)
	} else {
		position = 0
		replication = cluster.Replication{Problem: secret.MaskAndTruncate(run.FirstLine(run.ErrorSummary(err)), 200)}
		if p.cost == 0 {
			p.interval = max(positionInterval(took), positionRetryInterval)
		}
	}

	p.position = position
	p.replication = replication
	p.replication.ReadAt = startedAt
	close(p.done)
	p.done = nil
}

// positionInterval returns the time between two queries that take cost. Each interval divides the longer ones, so
// nodes with different costs are still read at the same moments.
func positionInterval(cost time.Duration) time.Duration {
	interval := minPositionInterval
	for interval < min(positionIntervalPerCost*cost, maxPositionInterval) {
		interval *= 2
	}
	return interval
}
