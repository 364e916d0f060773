package program

import (
	"context"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/escape/secret"
)

const (
	// positionQueryTimeout is longer than a status query may take, so that a slow server keeps its connection.
	positionQueryTimeout = 3 * time.Second
	// positionRetryInterval is the time from the start of a failed query to the next. A server may log each failure.
	positionRetryInterval = time.Second
)

// A positionQuery reads one node's position with the client's protocol.
type positionQuery func(context.Context) (uint64, cluster.Replication, error)

// positionQueries runs at most one query at a time for each node. The zero value is ready for concurrent use.
type positionQueries struct {
	mu     sync.Mutex
	latest map[string]*positionAttempt // by node name
}

// A positionAttempt is one run of a query. Its other fields are valid once done is closed.
type positionAttempt struct {
	done        chan struct{}
	position    uint64
	replication cluster.Replication
	retryAt     time.Time // zero if the query succeeded
}

// run returns the result of a node's query. It waits for only half of the time that ctx has left, so that the caller
// can still report the node's role.
func (q *positionQueries) run(ctx context.Context, node string, query positionQuery) (uint64, cluster.Replication) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}

	attempt := q.startOrJoin(context.WithoutCancel(ctx), node, query)
	select {
	case <-attempt.done:
		return attempt.position, attempt.replication
	case <-ctx.Done():
		return 0, cluster.Replication{Problem: "the query of its position has not finished"}
	}
}

func (q *positionQueries) startOrJoin(ctx context.Context, node string, query positionQuery) *positionAttempt {
	q.mu.Lock()
	defer q.mu.Unlock()
	if attempt := q.latest[node]; attempt != nil && attempt.isCurrent() {
		return attempt
	}

	if q.latest == nil {
		q.latest = map[string]*positionAttempt{}
	}
	attempt := &positionAttempt{done: make(chan struct{})}
	q.latest[node] = attempt
	go attempt.run(ctx, query)
	return attempt
}

// isCurrent reports whether the attempt is still running, or has failed too recently for another.
func (a *positionAttempt) isCurrent() bool {
	select {
	case <-a.done:
		return time.Now().Before(a.retryAt)
	default:
		return true
	}
}

func (a *positionAttempt) run(ctx context.Context, query positionQuery) {
	defer close(a.done)
	ctx, cancel := context.WithTimeout(ctx, positionQueryTimeout)
	defer cancel()

	began := time.Now()
	position, replication, err := query(ctx)
	if err != nil {
		a.replication.Problem = secret.MaskAndTruncate(err.Error(), 200)
		a.retryAt = began.Add(positionRetryInterval)
		return
	}
	a.position = position
	a.replication = replication
}
