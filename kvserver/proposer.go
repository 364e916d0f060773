package kvserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"brownout/kvserver/stages"
)

// A call carries a batch of commands and their results between a client connection and the proposer or the
// readConfirmer. It completes when all commands have a result, and is then reused.
type call struct {
	ops     []op
	shards  []uint8 // the shard of each op
	results []result

	finished    atomic.Bool   // set when every op has its result
	notify      chan struct{} // signaled when finished is set
	readBatches uint          // counts batches of reads, to choose those whose lock times are sampled

	abandoned atomic.Bool // the client has closed its connection; see Config.DropAbandoned

	// mu guards the following fields. generation counts the uses of the call, so that a late result of an earlier use
	// is ignored.
	mu            sync.Mutex
	generation    uint64
	unansweredOps int
	times         stageTimes
}

// stageTimes holds the trace timestamps of the processing stages that the front end cannot observe itself (see
// [stages.Record]). The times are 0 if tracing is off.
type stageTimes struct {
	queued, proposed, locking, locked, answered int64
	index                                       uint64 // index of the log entry that holds the call's commands
}

func newCall(notify chan struct{}) *call { return &call{notify: notify} }

// begin prepares the call for n results, and returns the generation that its pendingOps must carry.
func (c *call) begin(n int) (gen uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.generation++
	c.unansweredOps = n
	clear(c.results[:n])
	return c.generation
}

// A pendingOp is a command that waits for its result. It refers to one op in one generation (use) of a call.
type pendingOp struct {
	call       *call
	generation uint64
	opIndex    int
	queuedAt   time.Time
}

// answer sets the command's result, unless it already has one.
func (o pendingOp) answer(r result) { o.answerWithTimes(r, stageTimes{}) }

// answerWithTimes is like answer, and also records the stage times of a command that was applied.
func (o pendingOp) answerWithTimes(r result, at stageTimes) {
	o.call.mu.Lock()
	defer o.call.mu.Unlock()
	if o.call.generation != o.generation || o.call.unansweredOps == 0 || o.call.results[o.opIndex].code != 0 {
		return
	}
	o.call.results[o.opIndex] = r
	at.queued = o.call.times.queued
	o.call.times = at
	o.call.unansweredOps--
	if o.call.unansweredOps == 0 {
		o.call.finished.Store(true)
		trySignal(o.call.notify)
	}
}

// A proposer batches the writes of all connections into Raft entries. The writes that queue up while one entry is in
// flight form the next entry. Only one entry is in flight, since more would make batches smaller and lower the
// throughput.
type proposer struct {
	raft          *raft.Raft
	cfg           Config
	redirectReply func() string // returns the MOVED or UNAVAIL reply of a node that is not the leader
	leaderTerm    func() (term uint64, ok bool)
	tracer        *stages.Recorder
	group         uint8 // the shard number, for trace records
	codec         *codecState
	wake          chan struct{}
	busy          chan struct{} // a semaphore that is held while an entry is in flight, or while writes are suspended
	uncommitted   uncommittedSets
	cacheWriter   *cacheWriter // writes to the downstream cache; nil if there is no cache

	mu          sync.Mutex
	closed      bool
	queue       []pendingOp
	queuedBytes int
	inflight    []pendingOp

	committedEntries, committedCommands atomic.Uint64
	commitLatency                       histogram
	shedCounts                          shedCounters
}

func newProposer(r *raft.Raft, cfg Config, codec *codecState, redirect func() string) *proposer {
	return &proposer{
		raft: r, cfg: cfg, codec: codec, redirectReply: redirect,
		wake: make(chan struct{}, 1), busy: make(chan struct{}, 1),
	}
}

// suspend waits for the entry in flight, then refuses writes until resume is called.
func (p *proposer) suspend(ctx context.Context) (resume func(), err error) {
	select {
	case p.busy <- struct{}{}:
		return func() { <-p.busy }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for the write in flight: %w", context.Cause(ctx))
	}
}

// submit queues all of c.ops or none. If it returns "", the call will be answered. Otherwise nothing was queued, and
// refused is the error reply.
func (p *proposer) submit(c *call) (errReply string) {
	size := 0
	for i := range c.ops {
		size += c.ops[i].size()
	}
	now := time.Now()
	p.mu.Lock()
	switch _, leads := p.leaderTerm(); { // checked under mu, so that failAfterResign sees every accepted write
	case !leads:
		p.mu.Unlock()
		return p.redirectReply()
	case p.closed:
		p.mu.Unlock()
		return replyShuttingDown
	case len(p.queue)+len(c.ops) > p.cfg.MaxQueue, p.queuedBytes+size > p.cfg.MaxQueueBytes && len(p.queue) > 0:
		p.mu.Unlock()
		return "UNAVAIL too many writes are waiting (max_queue, max_queue_bytes)"
	}
	if p.cfg.Bug == bugDirtyRead {
		p.uncommitted.recordSets(c.ops)
	}
	gen := c.begin(len(c.ops))
	c.times = stageTimes{queued: p.tracer.At(now)}
	for i := range c.ops {
		p.queue = append(p.queue, pendingOp{c, gen, i, now})
	}
	p.queuedBytes += size
	p.mu.Unlock()
	trySignal(p.wake)
	return ""
}

// run proposes queued writes until ctx ends. It returns only after Raft has returned the outcome of the entry in
// flight; server.stop answers the remaining writes.
func (p *proposer) run(ctx context.Context) {
	var entry []op
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
		}
		// Check ctx before takeBatch: a batch that was taken must be proposed, because the next takeBatch discards it.
		for ctx.Err() == nil {
			encoder := p.codec.active.Load()
			batch := p.takeBatch(&entry, encoder)
			if len(batch) == 0 {
				break
			}
			p.propose(batch, entry, encoder)
		}
	}
}

// takeBatch moves commands from the head of the queue to the batch in flight, up to the batch limits. It returns that
// batch and stores its ops in entry.
func (p *proposer) takeBatch(entry *[]op, encoder *entryEncoder) []pendingOp {
	clear(*entry)
	*entry = (*entry)[:0]
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.inflight)
	p.inflight = p.inflight[:0]
	p.shed(time.Now())
	bytes := 0
	batchBytes := 0
	n := 0
	for _, s := range p.queue {
		if len(p.inflight) >= p.cfg.MaxBatch || batchBytes >= p.cfg.MaxBatchBytes {
			break
		}
		weight := encoder.sizeEstimate(&s.call.ops[s.opIndex])
		if batchBytes+weight > p.cfg.MaxBatchBytes && len(p.inflight) > 0 {
			break
		}
		n++
		batchBytes += weight
		bytes += s.call.ops[s.opIndex].size()
		p.inflight = append(p.inflight, s)
		*entry = append(*entry, s.call.ops[s.opIndex])
	}
	rest := copy(p.queue, p.queue[n:])
	clear(p.queue[rest:])
	p.queue = p.queue[:rest]
	p.queuedBytes -= bytes
	return p.inflight
}

// propose encodes ops as one entry, waits for its outcome, and answers the batch.
func (p *proposer) propose(batch []pendingOp, ops []op, encoder *entryEncoder) {
	select {
	case p.busy <- struct{}{}:
		defer func() { <-p.busy }()
	default:
		p.refuse(batch, "UNAVAIL leadership is being transferred")
		return
	}
	start := time.Now()
	size := 8
	for i := range ops {
		size += encoder.sizeEstimate(&ops[i])
	}
	// Raft's log cache keeps the buffer, so it must not be reused here.
	entry, err := p.codec.encode(encoder, ops, size)
	if err != nil {
		p.refuse(batch, "ERR "+err.Error())
		return
	}
	encoded := p.tracer.Now()
	f := p.raft.Apply(entry, time.Duration(p.cfg.Timeout))
	end := p.injectProposalBugs(batch, ops, entry)
	err = f.Error()
	end()
	if err == nil {
		res := f.Response().([]result)
		p.commitLatency.record(time.Since(start))
		p.committedEntries.Add(1)
		p.committedCommands.Add(uint64(len(res)))
		at := stageTimes{proposed: p.tracer.At(start), answered: p.tracer.Now(), index: f.Index()}
		p.tracer.Note(&stages.Record{
			Kind: stages.Encode, Group: p.group, Peer: stages.NoPeer, N: uint32(len(entry)), A: f.Index(), B: f.Index(),
			T: [9]int64{stages.EncodeBegun: at.proposed, stages.EncodeDone: encoded},
		})
		if p.cacheWriter != nil {
			p.cacheWriter.enqueue(batch, ops, res, at)
			return
		}
		p.mu.Lock()
		for i, s := range batch {
			s.answerWithTimes(res[i], at)
		}
		p.mu.Unlock()
		return
	}
	p.refuse(batch, p.replyForApplyError(err))
}

func (p *proposer) refuse(batch []pendingOp, text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range batch {
		s.answer(errorResult(text))
	}
}

// replyForApplyError returns the reply to the commands of an entry for which [raft.Raft.Apply] failed with err. The
// outcome is unknown for every error except these two, which Raft v1.8.0 returns before it has touched the log:
//
//   - ErrEnqueueTimeout: in api.go ApplyLog, one select either sends the future to applyCh or times out. applyCh is
//     unbuffered (BatchApplyCh is false), so after the timeout Raft does not have the future.
//   - ErrNotLeader: raft.go answers a future from applyCh with it in runFollower, runCandidate, and leaderLoop while
//     the leader is removing itself. In all three, only that select case holds the future. The other uses of
//     ErrNotLeader answer futures of other kinds (verify, restore, configuration, transfer). A future that has reached
//     dispatchLogs, the one place that appends, is in leaderState.inflight and gets ErrLeadershipLost when runLeader
//     ends, never ErrNotLeader.
//
// After the other errors the entry may still be applied:
//
//   - ErrLeadershipLost (runLeader's cleanup): the entry is in this node's log and perhaps in others, so the next
//     leader may commit it.
//   - ErrAbortedByRestore (restoreUserSnapshot): the entry was in flight.
//   - ErrRaftShutdown: ApplyLog returns it before enqueuing the entry, but processLogs also returns it for an entry
//     that is already committed.
//   - Any other error comes from StoreLogs (dispatchLogs): the entry may be on disk, where a restart would find it.
func (p *proposer) replyForApplyError(err error) string {
	switch {
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return "UNAVAIL raft took no entry for " + p.cfg.Timeout.String()
	case errors.Is(err, raft.ErrNotLeader):
		return p.redirectReply()
	}
	return "UNKNOWN " + err.Error()
}

// failTimedOut answers the commands that have waited longer than Config.Timeout. Queued commands are withdrawn and
// certainly not executed; commands in flight have an unknown outcome.
func (p *proposer) failTimedOut(now time.Time) {
	limit := now.Add(-time.Duration(p.cfg.Timeout))
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.inflight {
		if s.queuedAt.Before(limit) {
			s.answer(errorResult("UNKNOWN no answer from a quorum within " + p.cfg.Timeout.String()))
		}
	}
	n := 0
	for ; n < len(p.queue) && p.queue[n].queuedAt.Before(limit); n++ {
		p.refuseQueuedWrite(p.queue[n],
			"UNAVAIL waited "+p.cfg.Timeout.String()+" behind other writes and was withdrawn")
	}
	p.queue = slices.Delete(p.queue, 0, n)
	p.shed(now)
}

// refuseQueuedWrite refuses a queued write. The caller holds mu and removes the write from the queue.
func (p *proposer) refuseQueuedWrite(s pendingOp, reply string) {
	p.queuedBytes -= s.call.ops[s.opIndex].size() // read the size before replying, because the call is reused after the reply
	s.answer(errorResult(reply))
}

// queueLength returns the number of queued commands.
func (p *proposer) queueLength() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue)
}

// shutdown refuses all queued and future writes.
func (p *proposer) shutdown() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.refuseQueue(replyShuttingDown)
}

// failAfterResign answers all writes of a leader that has resigned, without waiting for Raft.
func (p *proposer) failAfterResign() {
	redirect := p.redirectReply()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refuseQueue(redirect)
	for _, s := range p.inflight {
		s.answer(errorResult("UNKNOWN the leader stepped down before the write was committed"))
	}
}

// refuseQueue withdraws all queued writes. The caller holds mu.
func (p *proposer) refuseQueue(reply string) {
	for _, s := range p.queue {
		p.refuseQueuedWrite(s, reply)
	}
	p.queue = slices.Delete(p.queue, 0, len(p.queue))
}

// failInflight answers the writes that are still in flight with UNKNOWN. It is called after the grace period of a
// shutdown.
func (p *proposer) failInflight() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.inflight {
		s.answer(errorResult("UNKNOWN server shut down before a quorum answered"))
	}
}
