package workload

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
)

const (
	// spareTimeLimit is the time after which no further spare clients are connected.
	spareTimeLimit = 10 * time.Second
	// maxConcurrentStarts limits the client programs that start at the same time before the load.
	maxConcurrentStarts = 4
	// evictionDelay is how long it takes a client to notice that the server has closed its idle connection.
	evictionDelay = 25 * time.Millisecond
)

// connectSpares grows the pool before the load starts, to the size that the load needs at the given latency. Under a
// network delay, a request that first has to connect would take a multiple of that delay. connectSpares stops early if
// the store does not serve a new client.
func (p *pool) connectSpares(ctx context.Context, latency time.Duration) {
	read, canRead := p.harmlessRead()
	if !canRead && p.spec.Load.HTTP != nil {
		return // a connection without a request would block a simple HTTP server
	}

	if c, ok := p.clients[p.size-1].(ConnectionChecker); ok && canRead && !c.IsConnected() {
		p.sendWithAll(ctx, read) // HTTP clients connect only for a request.
	}

	limit, _ := p.maxSize()
	want := min(limit, int(p.spec.Rate*latency.Seconds()))
	for end := time.Now().Add(spareTimeLimit); p.size < want && time.Now().Before(end); {
		batch, err := p.connectExtras(ctx, min(p.size, want-p.size))
		for _, c := range batch {
			p.setClient(p.size, c, p.newClientNumber())
			p.size++
		}

		if canRead {
			p.sendWithAll(ctx, read)
		}
		if !p.keepConnected(ctx, canRead) || err != nil {
			return
		}
	}
}

// sendWithAll sends a request with each client, and notes which of them the store serves.
func (p *pool) sendWithAll(ctx context.Context, req history.Request) {
	var sending sync.WaitGroup
	for slot, c := range p.clients[:p.size] {
		sending.Go(func() { p.refusals.established[slot] = !p.mayBeRefusal(p.doWithTimeout(c, p.clock.Now(), req)) })
		p.pauseAfter(ctx, slot)
	}
	sending.Wait()
}

// keepConnected reports whether the store holds a connection for every client. If not, it shrinks the pool. Some
// servers, such as nginx, admit a client beyond their limit by closing the connection of another. wereTested is set
// after [pool.sendWithAll].
func (p *pool) keepConnected(ctx context.Context, wereTested bool) bool {
	clock.Sleep(ctx, evictionDelay)
	base := p.spec.Load.Clients
	lost := 0
	for slot, c := range p.clients[:p.size] {
		checker, canCheck := c.(ConnectionChecker)
		wasRefused := wereTested && !p.refusals.established[slot]
		if wasRefused || (canCheck && !checker.IsConnected()) {
			lost++
			if slot >= base {
				closeAll(p.clients[slot : slot+1])
			}
		}
	}
	if lost == 0 {
		return true
	}

	// A few losses may be chance, and a server that keeps no connections open shows no limit.
	connected := p.size - lost
	foundLimit := lost > p.size/16 && connected > base
	withoutClosed(p.clients[:p.size])
	clear(p.refusals.established)
	p.shrinkTo(max(base, withHeadroom(connected)))
	if foundLimit {
		p.connectionLimit = p.size
	}
	return false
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
				clients[i], err = p.dialExtra(ctx, p.size+i, true)
			}
			return err
		})
		p.pauseAfter(ctx, i)
	}
	err := connecting.Wait()
	return withoutClosed(clients), err
}

// pauseAfter keeps a loop over clients at the pool's [connectPace]. i is the loop's index.
func (p *pool) pauseAfter(ctx context.Context, i int) {
	if pace := p.connectPace(); (i+1)%pace.batch == 0 {
		clock.Sleep(ctx, pace.interval)
	}
}

// withoutClosed moves the open clients to the front of the slice, and returns that part.
func withoutClosed(clients []Client) []Client {
	return slices.DeleteFunc(clients, func(c Client) bool { return c == nil })
}
