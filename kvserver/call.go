package kvserver

import (
	"sync"
	"sync/atomic"
	"time"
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
