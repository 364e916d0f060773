package workload

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/workload/catalog"
)

// The load's routing decides what is timed, but not what is checked. A key-value load is accompanied by untimed
// requests, which have their own clients and count in no metric. Acknowledged writes set them off, so there are none
// while the load is idle or only reads. pacer.go keeps them out of the way of the timed requests.
//
//   - canary.go writes keys that the load never overwrites, at the times that canary_schedule.go chooses.
//   - replica_reads.go asks the followers for a key that was just written.
//   - leader_reads.go asks a new leader for the canaries, and the old leader for its successor's write.
//   - audit_substitutes.go reads the keys whose values a crash or a failover may have lost.
//
// After the load, replica_compare.go reads the canaries and the load's keys from every replica.

// untimedGracePeriod is how long the untimed requests in flight may still take when the load has ended.
const untimedGracePeriod = time.Second

// untimedRequests are the goroutines that send the untimed requests of one load.
type untimedRequests struct {
	sync.WaitGroup
	sending  context.Context // no request waits for a turn after this has ended
	awaiting context.Context // no reply is awaited after this has ended
}

// untimedState is the part of a [pool] that belongs to the untimed requests.
type untimedState struct {
	replicas     replicaReaders
	leaders      leaderReaders
	canaries     canarySet
	canaryWriter canaryWriter
	testKey      string // a key that the load does not overwrite, for reads whose answer does not matter

	runningLoad     atomic.Pointer[load] // nil unless a load with untimed requests runs
	hasWritten      atomic.Bool          // the store has acknowledged a write of the load
	isUntimedPaused atomic.Bool          // see [AuditNotice.RequestFault]
	isStarved       atomic.Bool          // see [AuditNotice.Starved]
	extraReads      atomic.Int64         // counts the untimed reads, including the audit's
}

func (p *pool) initUntimedRequests() {
	p.testKey = catalog.FirstKey
	p.canaryWriter.schedule.due = make(chan struct{}, 1)
	p.replicas.due = make(chan struct{}, 1)

	p.leaders.current = map[int]*tenure{}
	p.leaders.latest = map[nodeShard]*tenure{}
	if p.spec.Shards > 1 {
		p.leaders.sharder, _ = p.clients[0].(Sharder)
	}
}

func (p *pool) hasCanaries() bool { return p.canaryWriter.kind != "" }

func (p *pool) readsNodes() bool { return p.replicas.all != nil && !p.spec.Load.NoExtraReads }

// startUntimedRequests starts the untimed requests. The caller must call stop once no operation is in flight.
func (l *load) startUntimedRequests(ctx context.Context) (stop func()) {
	hasSubstitutes := len(l.audit.auditedEpochs) > 0 && !l.audit.writesWait
	if !l.hasCanaries() && !l.readsNodes() && !hasSubstitutes {
		return func() {}
	}

	awaiting, stopAwaiting := context.WithCancel(ctx)
	sending, stopSending := context.WithCancel(awaiting)
	l.untimed.sending = sending
	l.untimed.awaiting = awaiting
	l.pacer = l.newPacer()
	l.runningLoad.Store(l)

	if l.readsNodes() {
		l.startReplicaReaders()
	}
	if l.hasCanaries() {
		l.untimed.Go(l.writeCanaries)
	}
	if hasSubstitutes {
		l.untimed.Go(l.readWantedKeys)
	}

	return func() {
		l.runningLoad.Store(nil)
		stopSending()
		defer stopAwaiting()
		defer time.AfterFunc(untimedGracePeriod, stopAwaiting).Stop()
		l.untimed.Wait()
	}
}

// noteOutcome sets off the untimed requests that follow an operation of the load. In a closed loop, it blocks while
// one of them has the client's place.
func (l *load) noteOutcome(op *history.Op) {
	if l.pacer == nil || op.Outcome != history.OK {
		return
	}

	l.pacer.noteSuccess(op)
	hasWritten := !op.Kind.IsRead() && (op.Kind != history.CAS || op.Swapped)
	if !hasWritten || l.isUntimedPaused.Load() {
		return
	}

	l.hasWritten.Store(true)
	if l.spec.Load.Endpoints == "leader" {
		l.noteLeaderWrite(op)
	}
	canChooseNode := l.spec.Load.Endpoints != RouteByClient
	if canChooseNode && l.canaryWriter.detour.noteLoadWrite(op, int64(l.pacer.stallTime())) {
		l.canaryWriter.abandonWrite()
		l.pacer.suspend() // The requests that wait for the old leader leave no gap.
		wake(l.canaryWriter.schedule.due)
	}
	l.canaryWriter.schedule.noteLoadWrite(op)
	l.replicas.noteWrite(op)
	l.pacer.offerTurn(op, l.spec.Load.Closed)
}

// handleNotice passes the supervisor's notice to the audit and to the untimed requests.
func (p *pool) handleNotice(n AuditNotice) {
	p.audit.handleNotice(n)
	p.isUntimedPaused.Store(n.RequestFault)
	p.isStarved.Store(n.Starved)
	p.replicas.handleNotice(n)
	p.canaryWriter.schedule.handleNotice(n)
	p.canaryWriter.detour.handleNotice(n)
	hasHitLeader := p.leaders.handleNotice(n)

	switch l := p.runningLoad.Load(); {
	case l == nil || n.RequestFault:
	case n.Failover:
		// The writer and the load's clients may all be waiting for the old leader, which can only be asked for a newer
		// write.
		p.canaryWriter.abandonWrite()
		if l.inFlight.Load() > 0 {
			l.writeCanaryIfStalled()
		}
	case hasHitLeader:
		// A leader that is cut off acknowledges no write, but keeps some in its log. A canary among those shows whether
		// the node discards them later.
		time.AfterFunc(2*l.pacer.stallTime(), l.writeCanaryIfStalled)
	}
}

// writeCanaryIfStalled makes a canary due without a write of the load, if the store has stopped acknowledging those.
func (l *load) writeCanaryIfStalled() {
	if l.hasWritten.Load() && l.pacer.suspendIfStalled() {
		wake(l.canaryWriter.schedule.due)
	}
}

// untimedInterval returns the time between two rounds of untimed requests. The rate of a closed loop is 0.
func untimedInterval(requestsPerRound int, rate float64, shortest, longest time.Duration) time.Duration {
	seconds := min(float64(requestsPerRound)/(untimedShare*rate), longest.Seconds())
	return max(time.Duration(seconds*float64(time.Second)), shortest)
}

// countExtraRequests returns the counts of the load that has just ended, or nil if it had no untimed requests.
func (l *load) countExtraRequests() *run.ExtraRequests {
	counts := run.ExtraRequests{
		Writes:       l.canaryWriter.writes,
		Reads:        int(l.extraReads.Load()),
		FailedWrites: l.canaryWriter.failedWrites,
	}
	if counts.Writes+counts.Reads == 0 {
		return nil
	}
	return &counts
}

// wake sends to a channel with room for one signal, unless a signal is already waiting there.
func wake(signals chan struct{}) {
	select {
	case signals <- struct{}{}:
	default:
	}
}
