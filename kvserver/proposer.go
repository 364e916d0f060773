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

// A call carries a batch of commands through the proposer or the readConfirmer. It completes as a whole and is reused.
type call struct {
	ops    []op
	shards []uint8 // the shard of each op
	res    []result

	finished atomic.Bool   // set when every op has its result
	notify   chan struct{} // signaled when finished is set
	turns    uint          // counts batches of reads, to choose those whose lock times are sampled

	abandoned atomic.Bool // the client has closed its connection; see Config.DropAbandoned

	// mu guards the following fields. gen counts the uses of the call, so that a late result of an earlier use is
	// ignored.
	mu   sync.Mutex
	gen  uint64
	left int
	at   passage
}

// stageTimes holds the times at which a call passed the stages that the front end cannot observe, for [stages.Record].
// The times are 0 if tracing is off.
type passage struct {
	queued, proposed, locking, locked, answered int64
	index                                       uint64 // index of the log entry that holds the call's commands
}

func newCall(notify chan struct{}) *call { return &call{notify: notify} }

// begin prepares the call for n results, and returns the generation that its pendingOps must carry.
func (c *call) begin(n int) (gen uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gen++
	c.left = n
	clear(c.res[:n])
	return c.gen
}

// A pendingOp is a command that waits for its result: op i of call c in generation gen, queued at time queuedAt.
type slot struct {
	c   *call
	gen uint64
	i   int
	at  time.Time
}

// answer sets the command's result, unless it already has one.
func (s slot) answer(r result) { s.pass(r, passage{}) }

// answerWithTimes is like answer, and also records the stage times of a command that was applied.
func (s slot) pass(r result, at passage) {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	if s.c.gen != s.gen || s.c.left == 0 || s.c.res[s.i].code != 0 {
		return
	}
	s.c.res[s.i] = r
	at.queued = s.c.at.queued
	s.c.at = at
	s.c.left--
	if s.c.left == 0 {
		s.c.finished.Store(true)
		nudge(s.c.notify)
	}
}

// A proposer batches the writes of all connections into Raft entries: writes that queue up during one entry form the
// next. Only one entry is in flight, since more make batches smaller and lower the throughput.
type proposer struct {
	raft     *raft.Raft
	limits   Config
	redirect func() string // returns the MOVED or UNAVAIL reply of a node that is not the leader
	leads    func() (term uint64, ok bool)
	notes    *stages.Recorder
	group    uint8 // the shard number, for trace records
	codec    *codecState
	wake     chan struct{}
	busy     chan struct{} // holds a token while an entry is in flight, or while writes are suspended
	dirty    dirtyState
	through  *through // the queue for the downstream cache; nil if there is no cache

	mu       sync.Mutex
	closed   bool
	queue    []slot
	bytes    int
	inflight []slot

	entries, commands atomic.Uint64
	commit            histogram
	dropped           shedding
}

func newProposer(r *raft.Raft, limits Config, codec *codecState, redirect func() string) *proposer {
	return &proposer{
		raft: r, limits: limits, codec: codec, redirect: redirect,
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
func (p *proposer) submit(c *call) (refused string) {
	size := 0
	for i := range c.ops {
		size += c.ops[i].size()
	}
	now := time.Now()
	p.mu.Lock()
	switch _, leads := p.leads(); { // checked under mu, so that failAfterResign sees every accepted write
	case !leads:
		p.mu.Unlock()
		return p.redirect()
	case p.closed:
		p.mu.Unlock()
		return shuttingDown
	case len(p.queue)+len(c.ops) > p.limits.MaxQueue, p.bytes+size > p.limits.MaxQueueBytes && len(p.queue) > 0:
		p.mu.Unlock()
		return "UNAVAIL too many writes are waiting (max_queue, max_queue_bytes)"
	}
	if p.limits.Bug == bugDirtyRead {
		p.dirty.note(c.ops)
	}
	gen := c.begin(len(c.ops))
	c.at = passage{queued: p.notes.At(now)}
	for i := range c.ops {
		p.queue = append(p.queue, slot{c, gen, i, now})
	}
	p.bytes += size
	p.mu.Unlock()
	nudge(p.wake)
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
			coding := p.codec.now.Load()
			batch := p.take(&entry, coding)
			if len(batch) == 0 {
				break
			}
			p.propose(batch, entry, coding)
		}
	}
}

// takeBatch moves commands from the head of the queue to the batch in flight, up to the batch limits. It returns that
// batch and stores its ops in entry.
func (p *proposer) take(entry *[]op, coding *coding) []slot {
	clear(*entry)
	*entry = (*entry)[:0]
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.inflight)
	p.inflight = p.inflight[:0]
	p.shed(time.Now())
	bytes := 0
	whole := 0
	n := 0
	for _, s := range p.queue {
		if len(p.inflight) >= p.limits.MaxBatch || whole >= p.limits.MaxBatchBytes {
			break
		}
		weight := coding.weight(&s.c.ops[s.i])
		if whole+weight > p.limits.MaxBatchBytes && len(p.inflight) > 0 {
			break
		}
		n++
		whole += weight
		bytes += s.c.ops[s.i].size()
		p.inflight = append(p.inflight, s)
		*entry = append(*entry, s.c.ops[s.i])
	}
	rest := copy(p.queue, p.queue[n:])
	clear(p.queue[rest:])
	p.queue = p.queue[:rest]
	p.bytes -= bytes
	return p.inflight
}

// propose encodes ops as one entry, waits for its outcome, and answers the batch.
func (p *proposer) propose(batch []slot, ops []op, coding *coding) {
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
		size += coding.weight(&ops[i])
	}
	// Raft's log cache keeps the buffer, so it must not be reused here.
	entry, err := p.codec.encode(coding, ops, size)
	if err != nil {
		p.refuse(batch, "ERR "+err.Error())
		return
	}
	encoded := p.notes.Now()
	f := p.raft.Apply(entry, time.Duration(p.limits.Timeout))
	end := p.proposed(batch, ops, entry)
	err = f.Error()
	end()
	if err == nil {
		res := f.Response().([]result)
		p.commit.record(time.Since(start))
		p.entries.Add(1)
		p.commands.Add(uint64(len(res)))
		at := passage{proposed: p.notes.At(start), answered: p.notes.Now(), index: f.Index()}
		p.notes.Note(&stages.Record{
			Kind: stages.Encode, Group: p.group, Peer: stages.NoPeer, N: uint32(len(entry)), A: f.Index(), B: f.Index(),
			T: [9]int64{stages.EncodeBegun: at.proposed, stages.EncodeDone: encoded},
		})
		if p.through != nil {
			p.through.deliver(batch, ops, res, at)
			return
		}
		p.mu.Lock()
		for i, s := range batch {
			s.pass(res[i], at)
		}
		p.mu.Unlock()
		return
	}
	p.refuse(batch, p.fate(err))
}

func (p *proposer) refuse(batch []slot, text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range batch {
		s.answer(failure(text))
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
func (p *proposer) fate(err error) string {
	switch {
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return "UNAVAIL raft took no entry for " + p.limits.Timeout.String()
	case errors.Is(err, raft.ErrNotLeader):
		return p.redirect()
	}
	return "UNKNOWN " + err.Error()
}

// expire answers the commands that have waited longer than Config.Timeout. Queued commands are withdrawn and certainly
// not executed; commands in flight have an unknown outcome.
func (p *proposer) expire(now time.Time) {
	limit := now.Add(-time.Duration(p.limits.Timeout))
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.inflight {
		if s.at.Before(limit) {
			s.answer(failure("UNKNOWN no answer from a quorum within " + p.limits.Timeout.String()))
		}
	}
	n := 0
	for ; n < len(p.queue) && p.queue[n].at.Before(limit); n++ {
		p.withdraw(p.queue[n], "UNAVAIL waited "+p.limits.Timeout.String()+" behind other writes and was withdrawn")
	}
	p.queue = slices.Delete(p.queue, 0, n)
	p.shed(now)
}

// withdraw refuses a queued write. The caller holds mu and removes the write from the queue.
func (p *proposer) withdraw(s slot, reply string) {
	p.bytes -= s.c.ops[s.i].size() // before the reply, after which the call is reused
	s.answer(failure(reply))
}

// queueLength returns the number of queued commands.
func (p *proposer) waiting() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue)
}

// shutdown refuses all queued and future writes.
func (p *proposer) shut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.refuseQueue(shuttingDown)
}

// release answers all writes of a leader that has resigned, without waiting for Raft.
func (p *proposer) release() {
	redirect := p.redirect()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refuseQueue(redirect)
	for _, s := range p.inflight {
		s.answer(failure("UNKNOWN the leader stepped down before the write was committed"))
	}
}

// refuseQueue withdraws all queued writes. The caller holds mu.
func (p *proposer) refuseQueue(reply string) {
	for _, s := range p.queue {
		p.withdraw(s, reply)
	}
	p.queue = slices.Delete(p.queue, 0, len(p.queue))
}

// abandon answers the writes that are still in flight after shutdown and the grace period with UNKNOWN.
func (p *proposer) abandon() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.inflight {
		s.answer(failure("UNKNOWN server shut down before a quorum answered"))
	}
}
