package workload

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
)

// The load's routing decides what is timed, but not what is checked. So now and then, when a node has acknowledged a
// write, every other replica is asked for that key. These reads have their own clients, and count in no metric.

// The reads of all replicas together are this share of the load, within the limits on the time between two rounds.
const (
	replicaReadShare       = 0.01
	minReplicaReadInterval = 250 * time.Millisecond
	maxReplicaReadInterval = time.Second
)

// A ReplicaReadSpec configures the untimed reads of each replica.
type ReplicaReadSpec struct {
	Route Route `json:"route"`
	// InHistory makes a stale read a violation. Otherwise it is only counted.
	InHistory bool `json:"in_history,omitempty"`
}

// A replicaReader reads one replica, and counts its answers.
type replicaReader struct {
	*replicaClient
	counts       run.ReplicaReads
	keys         chan string // receives a key only while the reader is idle
	log          *history.Log
	clientNumber int
}

// replicaReaders decides when the replicas are read during the load. The zero value reads none.
type replicaReaders struct {
	all      []*replicaReader
	interval time.Duration
	dueAt    atomic.Int64 // when the next round may begin, on the run's clock
	isPaused atomic.Bool
}

// openReplicaReaders creates the readers, and returns the replicas that serve reads.
func (p *pool) openReplicaReaders(ctx context.Context) []string {
	spec := p.spec
	spec.Endpoints = spec.ReplicaReads.Route.Endpoints
	clients := newReplicaClients(p.dialer, spec.cluster(""), spec.ReplicaReads.Route, spec.Load.Timeout)
	for _, c := range clients {
		p.replicas.all = append(p.replicas.all, &replicaReader{
			replicaClient: c,
			counts:        run.ReplicaReads{Node: c.node},
			keys:          make(chan string),
			log:           p.rec.Log(),
			clientNumber:  p.newClientNumber(),
		})
	}

	p.replicas.interval = replicaReadInterval(len(clients)-1, spec.Rate)
	return findReadable(ctx, clients)
}

// replicaReadInterval returns the time between two rounds of reads. The rate of a closed loop is 0.
func replicaReadInterval(followers int, rate float64) time.Duration {
	seconds := min(float64(followers)/(replicaReadShare*rate), maxReplicaReadInterval.Seconds())
	return max(time.Duration(seconds*float64(time.Second)), minReplicaReadInterval)
}

// handleNotice lets the next write begin a round, so that the replicas are read even during a short fault.
func (r *replicaReaders) handleNotice(n AuditNotice) {
	r.isPaused.Store(n.RequestFault)
	r.dueAt.Store(0)
}

// noteSuccess begins a round if one is due and op is a write. It does not block.
func (r *replicaReaders) noteSuccess(op *history.Op) {
	dueAt := r.dueAt.Load()
	if r.all == nil || op.Return < dueAt || r.isPaused.Load() {
		return
	}
	hasWritten := !op.Kind.IsRead() && (op.Kind != history.CAS || op.Swapped)
	if !hasWritten || !r.dueAt.CompareAndSwap(dueAt, op.Return+int64(r.interval)) {
		return
	}

	for _, reader := range r.all {
		if reader.node == op.Node || !reader.isMember() {
			continue
		}
		select {
		case reader.keys <- op.Key:
		default: // The replica has not answered the previous read yet.
		}
	}
}

func (r *replicaReaders) close() {
	for _, reader := range r.all {
		reader.close()
	}
}

// startReplicaReaders runs the readers until ctx ends.
func (l *load) startReplicaReaders(ctx context.Context, running *sync.WaitGroup) {
	for _, reader := range l.replicas.all {
		running.Go(func() {
			defer reader.hangUp()
			for {
				select {
				case <-ctx.Done():
					return
				case key := <-reader.keys:
					l.readAfterWrite(ctx, reader, key)
				}
			}
		})
	}
}

func (l *load) readAfterWrite(ctx context.Context, r *replicaReader, key string) {
	inHistory := l.spec.ReplicaReads.InHistory
	op := l.readReplica(ctx, r, key, inHistory)
	if isHTTPAPI := l.spec.Load.RemovesKeys; isHTTPAPI {
		r.hangUp()
	}
	if op.Outcome != history.OK {
		return
	}

	r.counts.Answered++
	if l.audit.versions.isOutdated(op) {
		r.counts.Stale++
	}
	if inHistory && l.watcher != nil {
		l.watcher.check(op, l.clock.Now)
	}
}

// readReplica reads one key. A refusal is a correct answer, and is never added to the history.
func (p *pool) readReplica(ctx context.Context, r *replicaReader, key string, inHistory bool) *history.Op {
	op := &history.Op{Client: r.clientNumber, Key: key, Kind: history.Get, Phase: history.Background}
	op.Call = int64(p.clock.Now())
	reply := r.get(ctx, key)
	op.Due, op.Return = op.Call, int64(p.clock.Now())
	p.applyReply(op, history.Request{}, &reply, new(string))

	if inHistory && op.Outcome == history.OK {
		op.ID = history.AuditIDBase + p.audit.readCount.Add(1)
		r.log.Add(op)
	}
	return op
}
