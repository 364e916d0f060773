package workload

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/history"
)

// passProgressInterval is how often the preload and the final reads report their progress.
const passProgressInterval = 2 * time.Second

// A KeyProgress is the progress of the preload or of the final reads.
type KeyProgress struct {
	Phase   string        `json:"phase"`
	Done    int           `json:"done"`
	Keys    int           `json:"keys"`
	Elapsed time.Duration `json:"took_ns"`
}

// A keyPass sends one operation for each of many keys, outside the measured load. The preload and the final reads are
// such passes. Its clients send to the leader, regardless of the load's routing.
type keyPass struct {
	phase         string // the phase under which the history records the operations
	keys, clients int
	idleTimeout   time.Duration    // the pass ends if no key succeeds for this long
	notify        func(LoadUpdate) // receives progress updates; may be nil
	bypassProxy   bool             // the pass bypasses a proxy; see [Spec.Replicas]
	to            *Cluster         // if set, the clients send to this cluster instead of the leader
}

// A passClient is one of the clients of a [keyPass], with its own log in the history.
type passClient struct {
	Client
	pool         *pool
	log          *history.Log
	clientNumber int
}

// run calls do for each key's index. It returns the indexes for which do returned false or was never called.
func (k keyPass) run(
	ctx context.Context, p *pool, d Dialer, do func(ctx context.Context, c *passClient, n int) bool,
) (missed []int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if c, ok := d.(CostlyDialer); ok && c.MostClients() > 0 {
		k.clients = min(k.clients, c.MostClients())
	}
	to := p.spec.leaderCluster()
	if k.bypassProxy {
		to = p.spec.routedToReplicas().leaderCluster()
	}
	if k.to != nil {
		to = *k.to
	}
	var workers sync.WaitGroup
	var next, done atomic.Int64
	failed := make([][]int, min(k.keys, k.clients))
	for i := range failed {
		client, err := d.Dial(ctx, to)
		if err != nil {
			cancel()
			workers.Wait()
			return nil, fmt.Errorf("create client: %w", err)
		}
		c := &passClient{client, p, p.rec.Log(), p.newClientNumber()}
		workers.Go(func() {
			defer c.Close()
			_ = warmUp(ctx, []Client{client}) // if the client is not ready, its operations fail with the reason
			for n := int(next.Add(1)) - 1; n < k.keys; n = int(next.Add(1)) - 1 {
				if ctx.Err() != nil || !do(ctx, c, n) {
					failed[i] = append(failed[i], n)
				} else if done.Add(1) == int64(k.keys) {
					cancel() // all keys are done, but other clients may still be connecting
				}
			}
		})
	}
	var watcher sync.WaitGroup
	watcher.Go(func() { k.flushAndReport(ctx, p.rec, &done); cancel() })
	workers.Wait()
	cancel()
	watcher.Wait()
	return slices.Concat(failed...), p.rec.Flush()
}

// flushAndReport periodically flushes the recorded operations to disk and reports progress. It returns when ctx ends, a
// flush fails, or no key has succeeded for k.idleTimeout.
func (k keyPass) flushAndReport(ctx context.Context, rec *history.Recorder, done *atomic.Int64) {
	began := time.Now()
	advanced := began
	reported := began
	last := int64(0)
	for sleepUntil(ctx, time.Now().Add(min(flushInterval, k.idleTimeout))) == nil && rec.Flush() == nil {
		now := time.Now()
		if n := done.Load(); n > last {
			advanced = now
			last = n
		}
		if now.Sub(advanced) >= k.idleTimeout {
			return
		}
		if k.notify != nil && now.Sub(reported) >= passProgressInterval {
			k.notify(LoadUpdate{Keys: &KeyProgress{k.phase, int(last), k.keys, now.Sub(began)}})
			reported = now
		}
	}
}

func (c *passClient) doWithTimeout(ctx context.Context, timeout time.Duration, req history.Request) history.Reply {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return c.Do(ctx, req)
}

// record adds an operation to the history. After an unknown outcome the client gets a new client number, because that
// operation may still be running.
func (c *passClient) record(op *history.Op) {
	c.log.Add(op)
	if op.Outcome == history.Unknown {
		c.clientNumber = c.pool.newClientNumber()
	}
}

// retryUntilOK repeats try with a backoff until it succeeds or ctx ends, and reports whether it succeeded.
func retryUntilOK(ctx context.Context, try func() bool) bool {
	for pause := 5 * time.Millisecond; !try(); pause = min(2*pause, 200*time.Millisecond) {
		if sleepUntil(ctx, time.Now().Add(pause)) != nil {
			return false
		}
	}
	return true
}
