package workload

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/internal/history"
	"brownout/internal/plan"
)

const (
	// spareTimeLimit is the time after which no further spare clients are connected.
	spareTimeLimit = 10 * time.Second
	// maxConcurrentStarts limits the client programs that start at the same time before the load.
	maxConcurrentStarts = 4
)

// connectSpares grows the pool before the load starts, to the size that the load needs at the given latency. Under a
// network delay, a request that first has to connect would take a multiple of that delay. connectSpares stops early if
// the store does not serve a new client.
func (p *pool) connectSpares(ctx context.Context, latency time.Duration) {
	read, canRead := p.harmlessRead()
	if !canRead && p.spec.Load.HTTP != nil {
		return // a connection without a request would block a simple HTTP server
	}

	limit, _ := p.maxSize()
	want := min(limit, int(p.spec.Rate*latency.Seconds()))
	for end := time.Now().Add(spareTimeLimit); p.size < want && time.Now().Before(end); {
		batch, err := p.connectExtras(ctx, min(p.size, want-p.size))
		connected := len(batch)
		if canRead {
			batch = p.keepServed(batch, read)
		}
		for _, c := range batch {
			p.setClient(p.size, c, p.newClientNumber())
			p.refusals.established[p.size] = canRead
			p.size++
		}

		if err != nil || len(batch) < connected {
			p.shrinkTo(max(p.spec.Load.Clients, withHeadroom(p.size)))
			return
		}
	}
}

// shrinkTo closes all but the first size clients. No load may be running.
func (p *pool) shrinkTo(size int) {
	closeAll(p.clients[size:])
	p.size = size
}

// harmlessRead returns a request without side effects, if the load has one.
func (p *pool) harmlessRead() (_ history.Request, ok bool) {
	if p.workload.FinalRead != nil {
		return p.workload.FinalRead("cal0"), true
	}
	for _, kind := range p.spec.Load.Kinds() {
		if p.spec.Load.HTTP != nil && p.isRead(history.Kind(kind)) {
			return p.calibrationRequest(plan.Row{Kind: kind, Key: keyName(0)}), true
		}
	}
	return history.Request{}, false
}

// keepServed sends a request with each client. It returns the clients that the store serves, and closes the others.
func (p *pool) keepServed(clients []Client, req history.Request) []Client {
	var sending sync.WaitGroup
	for i, c := range clients {
		sending.Go(func() {
			if p.mayBeRefusal(p.doWithTimeout(c, p.clock.Now(), req)) {
				closeAll(clients[i : i+1])
			}
		})
		p.pauseAfter(i)
	}
	sending.Wait()
	return withoutClosed(clients)
}

// connectExtras creates n extra clients and waits until they are ready. With an error, it returns fewer.
func (p *pool) connectExtras(ctx context.Context, n int) ([]Client, error) {
	var connecting errgroup.Group
	if p.clientsArePrograms() {
		connecting.SetLimit(maxConcurrentStarts)
	}

	clients := make([]Client, n)
	for i := range clients {
		connecting.Go(func() (err error) {
			if err = ctx.Err(); err == nil {
				clients[i], err = p.dialExtra(ctx, true)
			}
			return err
		})
		p.pauseAfter(i)
	}
	err := connecting.Wait()
	return withoutClosed(clients), err
}

// pauseAfter keeps a loop over clients at the pool's [connectPace]. i is the loop's index.
func (p *pool) pauseAfter(i int) {
	if pace := p.connectPace(); (i+1)%pace.batch == 0 {
		time.Sleep(pace.interval)
	}
}

func withoutClosed(clients []Client) []Client {
	return slices.DeleteFunc(clients, func(c Client) bool { return c == nil })
}
