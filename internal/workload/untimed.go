package workload

import (
	"context"
	"sync"
	"time"

	"brownout/internal/history"
	"brownout/internal/workload/catalog"
)

// The load's routing decides what is timed, but not what is checked. A key-value load is accompanied by untimed
// requests, which have their own clients and count in no metric. Acknowledged writes set them off, so there are none
// while the load is idle or only reads:
//
//   - canary.go writes keys that are never overwritten, at the times that canary_schedule.go chooses.
//   - replica_reads.go asks the followers for a key that was just written.
//   - leader_reads.go asks a new leader for the canaries, and the old leader for its successor's write.
//
// After the load, replica_compare.go reads the canaries and the load's keys from every replica.

// untimedShare is the share of the load's rate at which canaries are written, and at which the followers are read.
const untimedShare = 0.01

// untimedGracePeriod is how long the untimed requests in flight may still take when the load has ended.
const untimedGracePeriod = time.Second

// untimedRequests are the goroutines that send the untimed requests of one load.
type untimedRequests struct {
	sync.WaitGroup
	sending  context.Context // no request begins after this has ended
	awaiting context.Context // no reply is awaited after this has ended
}

func (p *pool) initUntimedRequests() {
	p.testKey = catalog.FirstKey
	p.canaries.schedule.due = make(chan struct{}, 1)
	p.canaries.failedOver = make(chan struct{}, 1)

	p.leaders.current = map[int]*tenure{}
	p.leaders.latest = map[nodeShard]*tenure{}
	if p.spec.Shards > 1 {
		p.leaders.sharder, _ = p.clients[0].(Sharder)
	}
}

// startUntimedRequests starts the untimed requests. The caller must call stop once no operation is in flight.
func (l *load) startUntimedRequests(ctx context.Context) (stop func()) {
	awaiting, stopAwaiting := context.WithCancel(ctx)
	sending, stopSending := context.WithCancel(awaiting)
	l.untimed.sending = sending
	l.untimed.awaiting = awaiting

	l.startReplicaReaders()
	if l.canaries.kind != "" {
		l.untimed.Go(l.writeCanaries)
	}

	return func() {
		stopSending()
		defer stopAwaiting()
		defer time.AfterFunc(untimedGracePeriod, stopAwaiting).Stop()
		l.untimed.Wait()
	}
}

// noteSuccess sets off the untimed requests that follow an operation of the load. It does not block.
func (l *load) noteSuccess(op *history.Op) {
	hasWritten := !op.Kind.IsRead() && (op.Kind != history.CAS || op.Swapped)
	if !hasWritten || l.isUntimedPaused.Load() {
		return
	}

	if l.spec.Load.Endpoints == "leader" {
		l.noteLeaderWrite(op)
	}
	l.canaries.schedule.noteLoadWrite(op, l.inFlight.Load() == 0)
	l.replicas.noteWrite(op)
}

// handleNotice passes the supervisor's notice to the audit and to the untimed requests.
func (p *pool) handleNotice(n AuditNotice) {
	p.audit.handleNotice(n)
	p.isUntimedPaused.Store(n.RequestFault)
	p.replicas.dueAt.Store(0) // so that the followers are read even during a short fault
	p.canaries.handleNotice(n)

	// A leader that is cut off acknowledges no write, but keeps some in its log. A canary among those shows whether the
	// node discards them later.
	if hasHitLeader := p.leaders.handleNotice(n); hasHitLeader && !n.RequestFault {
		wake(p.canaries.schedule.due)
	}
}

// untimedInterval returns the time between two rounds of untimed requests. The rate of a closed loop is 0.
func untimedInterval(requestsPerRound int, rate float64, shortest, longest time.Duration) time.Duration {
	seconds := min(float64(requestsPerRound)/(untimedShare*rate), longest.Seconds())
	return max(time.Duration(seconds*float64(time.Second)), shortest)
}

// checkOnline passes an operation of the history to the online checker, if there is one.
func (l *load) checkOnline(op *history.Op) {
	if l.watcher != nil {
		l.watcher.check(op, l.clock.Now)
	}
}

// wake sends to a channel with room for one signal, unless a signal is already waiting there.
func wake(signals chan struct{}) {
	select {
	case signals <- struct{}{}:
	default:
	}
}
