package workload

import (
	"context"
	"fmt"
	"time"
)

// startPauseFactor sets the pause between the starts of two client programs: the pause is this many times as long as
// the previous start took.
const startPauseFactor = 3

// poolLimit returns the number of clients to which the pool may grow. The pool does not grow in a closed loop. Nor does
// it grow with [Spec.SkipSomeOps], because such a run does not measure latency.
func (s Spec) poolLimit() int {
	if s.Load.Closed || s.SkipSomeOps {
		return s.Load.Clients
	}
	return s.Load.PoolSize()
}

// shardOf returns the index of the dispatcher's queue for a key's operations.
func (l *load) shardOf(key string) int {
	if l.sharder == nil {
		return 0
	}
	return l.sharder.ShardOf(key)
}

// growPool adds clients to the pool, one at a time, while operations wait for a client. It returns when ctx ends or the
// pool has reached limit. A client program gets work only after it has started, and a pause follows each start, so that
// the starts do not starve the nodes of CPU time.
func (l *load) growPool(ctx context.Context, limit int) {
	programs := l.clientsAreProcesses()
	for l.size < limit && ctx.Err() == nil {
		if !l.dispatcher.needsClient() {
			select {
			case <-ctx.Done():
				return
			case <-l.dispatcher.clientNeeded:
				continue
			}
		}
		began := time.Now()
		c, err := l.dialer.Dial(ctx, l.spec.cluster(l.spec.Load.Endpoints))
		if err != nil {
			warn(fmt.Errorf("add client %d: %w", l.size, err))
			return
		}
		if programs && warmUp(ctx, []Client{c}) != nil {
			_ = c.Close() // the load continues with the clients that it has
			return
		}
		slot := l.addClient(c, l.newClientNumber())
		if it, queued := l.dispatcher.add(slot, l.clock.Now()); queued {
			l.spawnWorker(job{slot, it})
		}
		if programs && sleepUntil(ctx, time.Now().Add(startPauseFactor*time.Since(began))) != nil {
			return
		}
	}
}

// addClient puts a client into the next slot of the pool.
func (p *pool) addClient(c Client, number int) (slot int) {
	slot = p.size
	p.size++
	p.clients[slot] = c
	p.logs[slot] = p.rec.Log()
	p.clientNumbers[slot] = number
	return slot
}
