package workload

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
)

// An untimed request must not make a timed one wait, however slow the store is. So it needs a turn from the pacer, and
// a turn begins only when the store has acknowledged a write of the load:
//
//   - An open loop knows when its next request is due. It offers a turn if the gap until then is long enough.
//   - Without a gap, turns take at most untimedShare of the time that the store has spent on the load's requests.
//   - In a closed loop, a client gives up its own place for the turn, so the store's queue gets no longer.
//
// While the store acknowledges no write, there is no timing to protect; see [pacer.suspendIfStalled].

// untimedShare is the share of the load that the untimed requests add if they find no gap.
const untimedShare = 0.01

const (
	// minGap is shorter than a request. It spares the dispatcher the search for gaps at high rates.
	minGap = 100 * time.Microsecond
	// maxTurnFactor is how many typical latencies a turn costs at most, and how many the budget can save up.
	maxTurnFactor = 2

	// A load counts as stalled if no write was acknowledged for stallFactor typical latencies, within these limits.
	stallFactor   = 3
	minWriteStall = 10 * time.Millisecond
	maxWriteStall = 250 * time.Millisecond
)

// A pacer gives turns to the untimed requests of one load, in the order in which they ask.
type pacer struct {
	clock     clock.Clock
	inFlight  *atomic.Int64 // the load's requests
	isUnpaced bool          // see [Spec.Unpaced]

	// These are the times of an open loop's latest request and of its next one. They stay 0 in a closed loop.
	lastSentAt, nextDueAt atomic.Int64
	// isStarved is set while a node is short of CPU time or memory, which a request uses up even in a gap.
	isStarved *atomic.Bool

	queue     chan struct{} // its one place belongs to the request that has the turn, or gets the next one
	offers    chan offer
	suspended chan struct{} // wakes that request when isSuspended is set

	mu            sync.Mutex
	reads, writes recentLatencies
	budget        time.Duration
	lastWriteAt   time.Duration
	isSuspended   bool
	waiting       *recentLatencies // reads or writes, as the request that waits for an offer; nil if none waits
}

// An offer is the opportunity for a turn after a write of the load.
type offer struct {
	key, node string        // of that write
	ended     chan struct{} // closed when the turn ends; nil in an open loop
}

// A turn allows one untimed request, or one round of concurrent reads. Its owner must call end.
type turn struct {
	offer // zero if the load is stalled
	end   func()
	// decline ends a turn that was not used, at no cost.
	decline func()
}

func (l *load) newPacer() *pacer {
	return &pacer{
		clock:     l.clock,
		inFlight:  &l.inFlight,
		isUnpaced: l.spec.Unpaced,
		isStarved: &l.isStarved,
		queue:     make(chan struct{}, 1),
		offers:    make(chan offer),
		suspended: make(chan struct{}, 1),
	}
}

// noteSchedule records when an open loop has sent its latest request, and when the next one is due.
func (p *pacer) noteSchedule(lastSentAt, nextDueAt time.Duration) {
	p.lastSentAt.Store(int64(lastSentAt))
	p.nextDueAt.Store(int64(nextDueAt))
}

// noteSuccess records the latency of a timed request.
func (p *pacer) noteSuccess(op *history.Op) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.latenciesOf(op.Kind).add(op)
	if !op.Kind.IsRead() {
		p.lastWriteAt = time.Duration(op.Return)
		p.isSuspended = false
	}

	earned := time.Duration(untimedShare * float64(op.Return-op.Call))
	p.budget = min(p.budget+earned, maxTurnFactor*max(p.reads.typical(), p.writes.typical()))
}

func (p *pacer) latenciesOf(kind history.Kind) *recentLatencies {
	if kind.IsRead() {
		return &p.reads
	}
	return &p.writes
}

// offerTurn offers a turn after an acknowledged write, if there is room for it. With givesUpPlace, the caller is a
// client of a closed loop, and the call lasts as long as the turn.
func (p *pacer) offerTurn(write *history.Op, givesUpPlace bool) {
	if !p.hasRoom() {
		return
	}

	o := offer{key: write.Key, node: write.Node}
	if givesUpPlace && !p.isUnpaced {
		o.ended = make(chan struct{})
	}
	select {
	case p.offers <- o:
	default: // Another client was faster.
		return
	}

	if o.ended != nil {
		<-o.ended
	}
}

// hasRoom reports whether a request is waiting, and may be sent now.
func (p *pacer) hasRoom() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.waiting == nil {
		return false
	}
	return p.isUnpaced || p.budget >= p.waiting.typical() || p.isInGap(p.waiting)
}

// isInGap reports whether a request with these latencies would be out of the way when the load's next one is due.
func (p *pacer) isInGap(latencies *recentLatencies) bool {
	nextDueAt := time.Duration(p.nextDueAt.Load())
	lastSentAt := time.Duration(p.lastSentAt.Load())
	if nextDueAt-lastSentAt < minGap || p.isStarved.Load() {
		return false
	}

	now := p.clock.Now()
	isIdle := p.inFlight.Load() == 0
	if withMargin := latencies.latest() * 5 / 4; isIdle && now+withMargin <= nextDueAt {
		return true
	}

	// On a slow link, requests are always in flight, but hardly delay each other.
	holdUp := latencies.maxHoldUp()
	return holdUp <= now-lastSentAt && holdUp <= nextDueAt-now
}

// awaitTurn waits for a turn for a request of the given kind. ok is false if ctx ends first.
func (p *pacer) awaitTurn(ctx context.Context, kind history.Kind) (_ turn, ok bool) {
	select {
	case p.queue <- struct{}{}:
	case <-ctx.Done():
		return turn{}, false
	}

	o, ok := p.awaitOffer(ctx, kind)
	if !ok {
		<-p.queue
		return turn{}, false
	}
	return p.beginTurn(o, kind), true
}

func (p *pacer) awaitOffer(ctx context.Context, kind history.Kind) (_ offer, ok bool) {
	defer p.stopWaiting()

	for ctx.Err() == nil {
		if isSuspended := p.startWaiting(kind); isSuspended {
			return offer{}, true
		}

		select {
		case <-ctx.Done():
		case <-p.suspended:
		case o := <-p.offers:
			// A gap may have passed before this goroutine got the processor.
			if o.ended != nil || p.hasRoom() {
				return o, true
			}
		}
	}
	return offer{}, false
}

func (p *pacer) startWaiting(kind history.Kind) (isSuspended bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.waiting = p.modelFor(kind)
	return p.isSuspended
}

func (p *pacer) stopWaiting() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = nil
}

// modelFor returns the latencies from which that of an untimed request is estimated. A load may have no reads.
func (p *pacer) modelFor(kind history.Kind) *recentLatencies {
	if p.reads.count == 0 {
		return &p.writes
	}
	return p.latenciesOf(kind)
}

// beginTurn returns the turn for an offer. It expires, because the node may never answer. Only a client of a closed
// loop waits for the end of a write, behind which its own would queue.
func (p *pacer) beginTurn(o offer, kind history.Kind) turn {
	p.mu.Lock()
	typical := p.modelFor(kind).typical()
	isInGap := p.budget < typical
	p.mu.Unlock()

	began := p.clock.Now()
	var once sync.Once
	finish := func(cost time.Duration) {
		once.Do(func() {
			p.charge(cost, isInGap)
			if o.ended != nil {
				close(o.ended)
			}
			<-p.queue
		})
	}

	t := turn{
		offer:   o,
		end:     func() { finish(min(max(p.clock.Now()-began, typical), maxTurnFactor*typical)) },
		decline: func() { finish(0) },
	}
	if kind.IsRead() || o.ended == nil {
		time.AfterFunc(maxTurnFactor*typical, t.end)
	}
	return t
}

// charge takes the cost of a turn from the budget. A turn in a gap makes no debt, so it only uses up the savings.
func (p *pacer) charge(cost time.Duration, isInGap bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if isInGap {
		cost = min(cost, max(p.budget, 0))
	}
	p.budget -= cost
}

// stallTime returns how long the store must acknowledge no write for the load to count as stalled.
func (p *pacer) stallTime() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return min(max(stallFactor*p.writes.typical(), minWriteStall), maxWriteStall)
}

// suspendIfStalled reports whether the load is stalled. If so, every request gets its turn at once, until the store
// acknowledges a write of the load.
func (p *pacer) suspendIfStalled() bool {
	stallTime := p.stallTime()
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.clock.Now()-p.lastWriteAt < stallTime {
		return false
	}
	p.isSuspended = true
	wake(p.suspended)
	return true
}

// suspend gives every request its turn at once, until the store acknowledges the next write of the load.
func (p *pacer) suspend() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.isSuspended = true
	wake(p.suspended)
}

func (p *pacer) isPacing() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.isSuspended
}
