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
	"brownout/kvserver/stages/stagefile"
)

// A proposer batches the writes of all connections into Raft entries. The writes that queue up until the [window] allows
// another entry form that entry.
//
// One goroutine proposes the entries, so the log has the order of the queue. Another answers them in that order, each
// after the state machine has applied it. An entry's outcome does not depend on those of the others in flight.
type proposer struct {
	raft          *raft.Raft
	cfg           Config
	redirectReply func() string // returns the MOVED or UNAVAIL reply of a node that is not the leader
	leaderTerm    func() (term uint64, ok bool)
	tracer        *stages.Recorder
	group         uint8 // the shard number, for trace records
	codec         *codecState
	linkDelay     func(atMost time.Duration) time.Duration // see [transport.Mux.LongestLinkDelay]
	wake          chan struct{}
	drained       chan struct{} // signaled when no entry is in flight any more
	suspension    chan struct{} // a semaphore that is held while writes are suspended
	uncommitted   uncommittedSets
	cacheWriter   *cacheWriter // writes to the downstream cache; nil if there is no cache

	mu          sync.Mutex
	closed      bool
	queue       []pendingOp
	queuedBytes int
	window      window
	inflight    []*proposal // oldest first
	isStoring   bool        // the newest entry has not reached the leader's own disk yet
	isSuspended bool

	committedEntries, committedCommands atomic.Uint64
	commitLatency                       histogram
	shedCounts                          shedCounters
}

// A proposal is a batch of writes in flight as one log entry.
type proposal struct {
	batch []pendingOp
	ops   []op
	size  int // an estimate of the encoded size

	takenAt  time.Time
	future   raft.ApplyFuture // nil if the entry could not be encoded
	trace    stagefile.Record
	stopBugs func()
}

var proposalPool = sync.Pool{New: func() any { return new(proposal) }}

func newProposer(r *raft.Raft, cfg Config, codec *codecState, redirect func() string) *proposer {
	return &proposer{
		raft:          r,
		cfg:           cfg,
		codec:         codec,
		redirectReply: redirect,
		wake:          make(chan struct{}, 1),
		drained:       make(chan struct{}, 1),
		suspension:    make(chan struct{}, 1),
		window:        window{limit: cfg.MaxInFlight},
	}
}

// suspend waits for the entries in flight, then refuses writes until resume is called.
func (p *proposer) suspend(ctx context.Context) (resume func(), err error) {
	select {
	case p.suspension <- struct{}{}:
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for another handover: %w", context.Cause(ctx))
	}
	resume = func() {
		p.setSuspended(false)
		<-p.suspension
	}

	p.setSuspended(true)
	for p.numInFlight() > 0 {
		select {
		case <-p.drained:
		case <-ctx.Done():
			resume()
			return nil, fmt.Errorf("wait for the writes in flight: %w", context.Cause(ctx))
		}
	}
	return resume, nil
}

func (p *proposer) setSuspended(isSuspended bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isSuspended = isSuspended
	trySignal(p.wake)
}

func (p *proposer) numInFlight() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.inflight)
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
	wasEmpty := len(p.queue) == 0
	gen := c.begin(len(c.ops))
	c.times = stageTimes{queued: p.tracer.At(now)}
	for i := range c.ops {
		p.queue = append(p.queue, pendingOp{c, gen, i, now})
	}
	p.queuedBytes += size
	p.mu.Unlock()
	if wasEmpty { // otherwise run already waits for the window
		trySignal(p.wake)
	}
	return ""
}

// run proposes queued writes until ctx ends. It returns only after Raft has returned the outcomes of the entries in
// flight; server.stop answers the remaining writes.
func (p *proposer) run(ctx context.Context) {
	proposed := make(chan *proposal, p.window.limit)
	var answerer sync.WaitGroup
	answerer.Go(func() {
		for entry := range proposed {
			p.answer(entry)
		}
	})
	defer answerer.Wait()
	defer close(proposed)

	var timer sendTimer
	for ctx.Err() == nil {
		encoder := p.codec.active.Load()
		entry, wait := p.takeBatch(encoder)
		if entry != nil {
			p.propose(entry, encoder)
			proposed <- entry
			continue
		}

		select {
		case <-ctx.Done():
		case <-p.wake:
		case <-timer.after(wait):
		}
	}
}

// onStored is called after each write to this node's log.
func (p *proposer) onStored() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.isStoring = false
	if len(p.queue) > 0 {
		trySignal(p.wake)
	}
}

// takeBatch returns the next entry. If there is none, wait is when to try again, or 0 to wait for p.wake.
func (p *proposer) takeBatch(encoder *entryEncoder) (entry *proposal, wait time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()

	switch {
	case len(p.queue) == 0:
		return nil, 0
	case p.window.isEmpty() && p.isSuspended:
		p.refuseQueue("UNAVAIL leadership is being transferred")
		return nil, 0
	case p.window.isEmpty():
	case p.isSuspended, p.isStoring, p.window.isFull(), p.hasMaxBytesInFlight():
		return nil, 0 // the writes stay in the queue, where they can still be shed or refused
	default:
		wait = p.window.waitTime(now, p.linkDelay(p.window.typicalLatency()))
		if wait > 0 {
			return nil, wait
		}
	}

	p.shed(now)
	if len(p.queue) == 0 {
		return nil, 0
	}
	entry = p.dequeue(encoder)
	entry.takenAt = now
	p.window.recordSend(now)
	p.inflight = append(p.inflight, entry)
	p.isStoring = true
	return entry, 0
}

// hasMaxBytesInFlight limits the commands that exceed Config.MaxBatchBytes by themselves. The caller holds mu.
func (p *proposer) hasMaxBytesInFlight() bool {
	size := 0
	for _, entry := range p.inflight {
		size += entry.size
	}
	return size >= p.window.limit*p.cfg.MaxBatchBytes
}

// dequeue removes commands from the head of the queue, up to the batch limits. The caller holds mu.
func (p *proposer) dequeue(encoder *entryEncoder) *proposal {
	entry := proposalPool.Get().(*proposal)
	for _, s := range p.queue {
		command := &s.call.ops[s.opIndex]
		size := encoder.sizeEstimate(command)
		isFull := len(entry.batch) >= p.cfg.MaxBatch || entry.size+size > p.cfg.MaxBatchBytes
		if isFull && len(entry.batch) > 0 {
			break
		}

		entry.batch = append(entry.batch, s)
		entry.ops = append(entry.ops, *command)
		entry.size += size
		p.queuedBytes -= command.size()
	}
	p.queue = slices.Delete(p.queue, 0, len(entry.batch))
	return entry
}

// propose encodes an entry, and passes it to Raft.
func (p *proposer) propose(entry *proposal, encoder *entryEncoder) {
	const headerBytes = 8

	// Raft's log cache keeps the buffer, so it must not be reused here.
	data, err := p.codec.encode(encoder, entry.ops, headerBytes+entry.size)
	if err != nil {
		entry.refuse("ERR " + err.Error())
		return
	}
	entry.trace = stagefile.Record{
		Kind:  stagefile.Encode,
		Group: p.group,
		Peer:  stagefile.NoPeer,
		N:     uint32(len(data)),
		T:     [9]int64{stagefile.EncodeBegun: p.tracer.At(entry.takenAt), stagefile.EncodeDone: p.tracer.Now()},
	}

	entry.future = p.raft.Apply(data, time.Duration(p.cfg.Timeout))
	entry.stopBugs = p.injectProposalBugs(entry.batch, entry.ops, data)
}

// answer waits for the outcome of the oldest entry in flight, and answers its writes.
func (p *proposer) answer(entry *proposal) {
	isApplied := false
	if entry.future != nil {
		err := entry.future.Error()
		entry.stopBugs()
		isApplied = err == nil
		if isApplied {
			p.answerApplied(entry)
		} else {
			entry.refuse(p.replyForApplyError(err))
		}
	}

	p.mu.Lock()
	p.inflight = slices.Delete(p.inflight, 0, 1)
	p.window.recordOutcome(entry.takenAt, time.Now(), isApplied)
	if p.isSuspended && p.window.isEmpty() {
		trySignal(p.drained)
	}
	if len(p.queue) > 0 {
		trySignal(p.wake)
	}
	p.mu.Unlock()

	clear(entry.batch)
	clear(entry.ops)
	*entry = proposal{batch: entry.batch[:0], ops: entry.ops[:0]}
	proposalPool.Put(entry)
}

func (p *proposer) answerApplied(entry *proposal) {
	results, index := entry.future.Response().([]result), entry.future.Index()
	p.commitLatency.record(time.Since(entry.takenAt))
	p.committedEntries.Add(1)
	p.committedCommands.Add(uint64(len(results)))

	at := stageTimes{proposed: p.tracer.At(entry.takenAt), answered: p.tracer.Now(), index: index}
	entry.trace.A, entry.trace.B = index, index
	p.tracer.Note(&entry.trace)

	if p.cacheWriter != nil {
		p.cacheWriter.enqueue(entry.batch, entry.ops, results, at)
		return
	}
	for i, s := range entry.batch {
		s.answerWithTimes(results[i], at)
	}
}

// refuse answers each write that has no answer yet with an error.
func (e *proposal) refuse(reply string) {
	for _, s := range e.batch {
		s.answer(errorResult(reply))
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
	for _, entry := range p.inflight {
		for _, s := range entry.batch {
			if s.queuedAt.Before(limit) {
				s.answer(errorResult("UNKNOWN no answer from a quorum within " + p.cfg.Timeout.String()))
			}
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
	for _, entry := range p.inflight {
		entry.refuse("UNKNOWN the leader stepped down before the write was committed")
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
	for _, entry := range p.inflight {
		entry.refuse("UNKNOWN server shut down before a quorum answered")
	}
}
