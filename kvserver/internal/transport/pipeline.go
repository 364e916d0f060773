package transport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"brownout/kvserver/stages/stagefile"
)

// This file replicates entries in parallel with the leader's own disk write.
//
// The library writes a leader's entries to its log and then sends them, so the two fsyncs are sequential. The Raft
// thesis (Ongaro, 10.2.1) allows them to overlap: "the leader may ... write to its disk in parallel with replicating to
// the followers", as long as it counts itself only after its own write is done. So when Raft stores entries as a
// leader, they are first sent to every follower that has been sent all earlier entries ([Group.SendAhead]), and then
// stored. When the library later sends the same request, it gets the reply to the request that is already in flight.
// This is safe for three reasons:
//   - A request that is sent ahead is one that the leader of this term may send. Its entries have their final index and
//     term. It is sent only while this node leads that term, which the caller checks in Raft's main goroutine. Its
//     previous index, previous term and commit index are those of the log. A leader never has two different entries
//     with the same index and term: if its store fails, it steps down, and a restarted node must win a new term,
//     because terms and votes are durable before they count.
//   - The library's request differs from the one sent ahead only in a newer commit index, which followers learn from
//     the next message. A follower's reply states that it holds these entries durably in this term. That fact stays
//     true; the library only learns it later, as if the network had been slow.
//   - The leader still counts itself only after StoreLogs has returned, and the library counts followers only from the
//     replies that it gets after that. So no entry is committed, and no client gets a reply, earlier than it could with
//     a faster disk.
//
// One limit of the library remains: an entry that the followers have stored still waits for the leader's own disk.

// A pipeline may always have minPipelineDepth unanswered requests. It may have more while their entries are smaller than
// maxPipelineBytes, which bounds the memory that a slow follower costs.
const (
	minPipelineDepth = 4
	maxPipelineBytes = 8 << 20
)

// A pipeline sends entries to one follower without waiting for replies.
type pipeline struct {
	client          *peerClient
	group           *Group
	finishedFutures chan raft.AppendFuture

	mu sync.Mutex
	// inflightDecreased is signaled when a request finishes or the pipeline fails.
	inflightDecreased sync.Cond
	err               error
	inflight          int
	inflightBytes     int
	awaitedFutures    []*appendFuture // the futures that the Raft library waits for, in the order of its calls
	header            raft.RPCHeader
	term              uint64 // term of the library's latest request; 0 before the first
	lastSentIndex     uint64 // index of the last entry sent
	lastSentTerm      uint64 // term of the last entry sent
	// sentAhead holds the requests that were sent before the leader's own disk write, and that the Raft library has not
	// yet asked to send.
	sentAhead []*appendFuture
}

// An appendFuture is one request of a pipeline.
type appendFuture struct {
	pendingCall
	pipeline   *pipeline
	req        *raft.AppendEntriesRequest
	resp       raft.AppendEntriesResponse
	trace      stagefile.Record // the request's trace record; zero if the request has no entries
	size       int              // of the request's entries, in bytes
	finished   bool
	err        error
	finishedCh chan struct{}
}

var _ raft.AppendFuture = (*appendFuture)(nil)

func (f *appendFuture) Start() time.Time                      { return f.sentAt }
func (f *appendFuture) Request() *raft.AppendEntriesRequest   { return f.req }
func (f *appendFuture) Response() *raft.AppendEntriesResponse { return &f.resp }

// Error implements [raft.Future].
func (f *appendFuture) Error() error {
	<-f.finishedCh
	return f.err
}

func newPipeline(l *Group, n *peerClient) *pipeline {
	p := &pipeline{group: l, client: n}
	p.finishedFutures = make(chan raft.AppendFuture, 32*p.maxDepth())
	p.inflightDecreased.L = &p.mu
	l.pipelinesMu.Lock()
	l.pipelines[p] = struct{}{}
	l.pipelinesMu.Unlock()
	return p
}

// maxDepth leaves room for the requests without entries, which carry the commit index.
func (p *pipeline) maxDepth() int { return max(2*p.group.maxInFlight, minPipelineDepth) }

// isFull reports whether another request must wait. The caller holds mu.
func (p *pipeline) isFull() bool {
	return p.inflight >= p.maxDepth() || (p.inflight >= minPipelineDepth && p.inflightBytes >= maxPipelineBytes)
}

// Consumer implements [raft.AppendPipeline].
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.finishedFutures }

// Close implements [raft.AppendPipeline].
func (p *pipeline) Close() error {
	p.group.pipelinesMu.Lock()
	delete(p.group.pipelines, p)
	p.group.pipelinesMu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fail(raft.ErrPipelineShutdown)
	return nil
}

// fail marks the pipeline as broken and wakes blocked senders. The caller must hold p.mu.
func (p *pipeline) fail(err error) {
	if p.err == nil {
		p.err = err
	}
	p.inflightDecreased.Broadcast()
}

// AppendEntries implements [raft.AppendPipeline]. It ignores the response argument; the returned future holds the
// response.
func (p *pipeline) AppendEntries(
	req *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f := p.claimSentAhead(req); f != nil {
		p.awaitedFutures = append(p.awaitedFutures, f)
		p.deliverFinished()
		return f, nil
	}
	for p.isFull() && p.err == nil {
		p.inflightDecreased.Wait()
	}
	f, err := p.send(req)
	if err != nil {
		return nil, err
	}
	p.awaitedFutures = append(p.awaitedFutures, f)
	p.header = req.RPCHeader
	p.term = req.Term
	if end, endTerm := lastPosition(req); end >= p.lastSentIndex {
		p.lastSentIndex = end
		p.lastSentTerm = endTerm
	}
	return f, nil
}

// claimSentAhead looks for a request that sendAhead has already sent and whose reply also answers req. It returns nil
// if there is none. One request of the Raft library may cover several that were sent ahead, since a follower that has
// accepted the last of them has all earlier ones too. If the requests sent ahead do not match req, they are forgotten,
// and the follower skips the entries that it receives twice.
func (p *pipeline) claimSentAhead(req *raft.AppendEntriesRequest) *appendFuture {
	n := len(req.Entries)
	if n == 0 || len(p.sentAhead) == 0 {
		return nil
	}
	first, last := p.sentAhead[0].req, req.Entries[n-1]
	if first.Term == req.Term && first.PrevLogEntry == req.PrevLogEntry && first.PrevLogTerm == req.PrevLogTerm {
		for i, f := range p.sentAhead {
			if end := f.req.Entries[len(f.req.Entries)-1]; end.Index == last.Index && end.Term == last.Term {
				f.req = req
				p.sentAhead = p.sentAhead[i+1:]
				p.group.numSentAheadUsed.Add(uint64(i) + 1)
				return f
			}
		}
	}
	p.sentAhead = nil
	return nil
}

// send sends a request. The caller holds mu, so that requests keep their order.
func (p *pipeline) send(req *raft.AppendEntriesRequest) (*appendFuture, error) {
	if p.group.handOver.isMuted(req.Term) {
		p.fail(errLeadershipGivenUp)
	}
	if p.err != nil {
		return nil, p.err
	}
	f := &appendFuture{pipeline: p, req: req, size: entryBytes(req.Entries...), finishedCh: make(chan struct{})}
	f.pendingCall.resp = &f.resp
	f.done = f.finish
	if len(req.Entries) > 0 {
		f.trace = p.group.newSendRecord(p.client.addr, req)
	}
	if err := p.client.sendAppend(p.group.shard, req, &f.pendingCall); err != nil {
		p.fail(err)
		return nil, err
	}
	f.trace.T[stagefile.SendDone] = p.group.recorder.Now()
	p.inflight++
	p.inflightBytes += f.size
	return f, nil
}

// finish records the reply or the error, and completes the future.
func (f *appendFuture) finish(err error) {
	p := f.pipeline
	p.mu.Lock()
	defer p.mu.Unlock()
	f.finished = true
	f.err = err
	if err != nil {
		p.fail(err)
	} else if f.trace.Kind != 0 {
		f.trace.T[stagefile.SendAcked] = p.group.recorder.Now()
		p.group.recorder.Note(&f.trace)
	}
	close(f.finishedCh)
	p.inflight--
	p.inflightBytes -= f.size
	p.deliverFinished()
	p.inflightDecreased.Signal()
}

// deliverFinished passes finished requests to the Raft library, in the order of its calls. The caller holds mu.
func (p *pipeline) deliverFinished() {
	n := 0
	for n < len(p.awaitedFutures) && p.awaitedFutures[n].finished {
		select {
		case p.finishedFutures <- p.awaitedFutures[n]:
			n++
		default: // the channel is full, so the library has stopped reading from this pipeline
			p.fail(raft.ErrPipelineShutdown)
			return
		}
	}
	rest := copy(p.awaitedFutures, p.awaitedFutures[n:])
	clear(p.awaitedFutures[rest:])
	p.awaitedFutures = p.awaitedFutures[:rest]
}

// sendAhead sends entries before the Raft library asks to send them. It does nothing unless the pipeline is healthy and
// has capacity, the term is unchanged, and the follower has been sent all earlier entries.
func (p *pipeline) sendAhead(logs []*raft.Log, commit uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil || p.isFull() || p.term != logs[0].Term || p.lastSentIndex != logs[0].Index-1 {
		return
	}
	req := &raft.AppendEntriesRequest{
		RPCHeader: p.header, Term: p.term, PrevLogEntry: p.lastSentIndex, PrevLogTerm: p.lastSentTerm,
		Entries: logs, LeaderCommitIndex: commit,
	}
	f, err := p.send(req)
	if err != nil {
		return
	}
	last := logs[len(logs)-1]
	p.sentAhead = append(p.sentAhead, f)
	p.lastSentIndex = last.Index
	p.lastSentTerm = last.Term
	p.group.numSentAhead.Add(1)
}
