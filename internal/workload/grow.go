package workload

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"brownout/internal/clock"
	"brownout/internal/run"
)

// A pool starts with plan.Load.Clients clients, which it keeps. The clients that it adds later are called extra.

const (
	// maxPrograms limits a growing pool of client programs, because each is a process with its own runtime.
	maxPrograms = 128
	// startPauseFactor sets the pause between the starts of two client programs: the pause is this many times as long
	// as the previous start took.
	startPauseFactor = 3
	// maxGrowthBatch limits the clients that a running load adds at the same instant.
	maxGrowthBatch = 32
	// maxReconnectingClients is the number of clients that may reconnect at once after an outage.
	maxReconnectingClients = 256
	// slowGrowthInterval is the pause after each new client while handshakes could slow the nodes, which would call
	// for still more clients.
	slowGrowthInterval = 10 * time.Millisecond
	// hostBoundWait is the rise of the wait for a client from which slow growth is reported as a limit of the host.
	hostBoundWait = 100 * time.Millisecond
)

// A connectPace spreads new connections over time, so that they overflow neither a listen backlog nor the CPUs.
type connectPace struct {
	batch    int
	interval time.Duration
}

func (p *pool) connectPace() connectPace {
	if p.clientsAreCostly() {
		return connectPace{batch: 1, interval: 10 * time.Millisecond}
	}
	return connectPace{batch: 4, interval: time.Millisecond}
}

// batchFor returns how many clients a running load adds at once, if the wait for a client has risen by the given time.
// A brief stall or a draining backlog thus opens few connections, and a lasting slowdown as many as it needs.
func (c connectPace) batchFor(rise time.Duration) int {
	return min(1+int(rise/c.interval), maxGrowthBatch)
}

// maxSize returns the number of clients to which the pool may grow, and the reason for that limit.
func (p *pool) maxSize() (int, run.ClientLimit) {
	l := p.spec.Load
	switch {
	case l.Closed || l.MaxClients == 0:
		return l.Clients, run.LimitFixedPool
	case p.connectionLimit > 0:
		return p.connectionLimit, run.LimitConnections
	case p.clientsArePrograms():
		return max(l.Clients, min(len(p.clients), maxPrograms)), run.LimitHost
	}
	return len(p.clients), run.LimitHost
}

// growPool adds clients to the pool while operations wait for one, until ctx ends.
func (l *load) growPool(ctx context.Context) {
	const none = time.Duration(math.MaxInt64)
	shortestWait := none // since the queue was last empty
	for ctx.Err() == nil {
		wait, needed := l.dispatcher.needsClient(l.clock.Now())
		if !needed {
			shortestWait = none
			select {
			case <-ctx.Done():
			case <-l.dispatcher.clientNeeded:
			}
			continue
		}

		shortestWait = min(shortestWait, wait)
		pause, err := l.addBatch(ctx, wait, wait-shortestWait)
		if err != nil && ctx.Err() == nil {
			warn(fmt.Errorf("add a client: %w", err))
			l.dispatcher.stopGrowth(l.clock.Now())
		}
		clock.Sleep(ctx, pause)
	}
}

// addBatch adds the next few clients, and returns the pause before the next batch. wait is the age of the oldest
// queued operation, and rise is how much that has grown.
func (l *load) addBatch(ctx context.Context, wait, rise time.Duration) (pause time.Duration, err error) {
	pace := l.connectPace()
	for range pace.batchFor(rise) {
		if _, needed := l.dispatcher.needsClient(l.clock.Now()); !needed || l.refusals.isDeciding() {
			break
		}

		began := time.Now()
		if err := l.addExtraClient(ctx); err != nil {
			return 0, err
		}
		if pause := l.pauseAfterNewClient(time.Since(began), wait); pause > 0 {
			if rise >= hostBoundWait {
				l.dispatcher.noteSlowGrowth()
			}
			return pause, nil
		}
	}
	return pace.interval, nil
}

// pauseAfterNewClient returns the pause that keeps new clients from overloading the nodes, or 0 if none is needed.
// startTime is how long the last client took to start, and wait is the age of the oldest queued operation.
func (l *load) pauseAfterNewClient(startTime, wait time.Duration) time.Duration {
	// A client for each operation of an old backlog would hit a recovering store with several times the rate.
	backlogIsOld := wait > l.spec.Load.Timeout/2

	switch {
	case l.clientsArePrograms():
		return startPauseFactor * startTime
	case backlogIsOld || globalScaler.isBusy.Load():
		return slowGrowthInterval
	}
	return 0
}

// addExtraClient adds one client and gives it the oldest queued operation. A built-in client connects as part of that
// operation, so a slow link does not slow the pool's growth. A client program gets work only after it has started.
func (l *load) addExtraClient(ctx context.Context) error {
	slot := l.dispatcher.takeVacantSlot()
	c, err := l.dialExtra(ctx, slot, l.clientsArePrograms())
	if err != nil {
		l.dispatcher.vacate(slot)
		return err
	}

	l.setClient(slot, c, l.newClientNumber())
	if it, queued := l.dispatcher.add(slot, l.clock.Now()); queued {
		l.spawnWorker(job{slot, it})
	}
	return nil
}

// dialExtra creates the extra client for a slot. If warm is set, it waits until the client is ready.
func (p *pool) dialExtra(ctx context.Context, slot int, warm bool) (Client, error) {
	to := p.spec.cluster(p.spec.Load.Endpoints)
	to.Extra = true
	to.KeepsSlowNodes = p.spec.keepsSlowNodes()
	to.DefersConnects = slot >= maxReconnectingClients
	c, err := p.dialer.Dial(ctx, to)
	if err != nil || !warm {
		return c, err
	}

	if err := warmUp(ctx, []Client{c}); err != nil {
		_ = c.Close() // the client has not written anything
		return nil, err
	}
	return c, nil
}

// setClient puts a client into a vacant slot of the pool.
func (p *pool) setClient(slot int, c Client, number int) {
	p.clients[slot] = c
	p.clientNumbers[slot] = number
	p.refusals.established[slot] = false
	p.audit.resetSlot(slot)
	if p.logs[slot] == nil {
		p.logs[slot] = p.rec.Log()
	}
}

// maintainPool closes the clients that the pool no longer wants, and starts the operations that retired clients have
// handed back. It runs on the dispatching goroutine, because the driver may be watching an idle client's sockets.
func (l *load) maintainPool(d driver, workers *sync.WaitGroup, now time.Duration) {
	for _, slot := range l.dispatcher.takeSurplus(now) {
		d.forget(slot)
		workers.Go(func() {
			_ = l.clients[slot].Close() // the client is discarded even if Close fails
			l.clients[slot] = nil
			l.dispatcher.vacate(slot)
		})
	}
	for j := range l.dispatcher.startableJobs(now) {
		d.start(j.slot, j.plannedOp)
	}
}

// closeAll closes clients concurrently, because each may wait for its server, and sets the entries to nil.
func closeAll(clients []Client) {
	var closing sync.WaitGroup
	for _, c := range clients {
		if c != nil {
			closing.Go(func() { _ = c.Close() }) // the client is discarded even if Close fails
		}
	}
	closing.Wait()
	clear(clients)
}
