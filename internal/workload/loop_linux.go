package workload

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"brownout/internal/history"
	"brownout/internal/sys/epoll"
)

// Tuning of the event loop.
const (
	batchSize = 32 // number of operations that are planned or recorded at a time
	// batchIdleTime is the idle time that the loop needs to process a batch without delaying an operation.
	batchIdleTime = 150 * time.Microsecond
	// yieldInterval is how long the loop may keep the processor from other goroutines, such as those that flush the
	// spool and handle the supervisor's calls.
	yieldInterval = 5 * time.Millisecond
	// fallbackOps is how many further operations of a client run on worker goroutines after the loop could not handle
	// one of the client's replies.
	fallbackOps = 4
	// maxPrepaddedSize is the size in bytes of the largest value that is padded in advance.
	maxPrepaddedSize = 4 << 10
)

// An eventLoop drives an open loop of [Direct] clients from the goroutine that dispatches the operations.
//
// Each operation wakes the generator twice, to send the request and to read the reply. In between, the nodes evict the
// generator from the CPU's caches, so CPU use is proportional to the amount of code that runs at each wake-up. The loop
// therefore does nothing else at these wake-ups, and plans and records operations in batches. Any unusual case, such as
// a redirect, a timeout or a fragmented reply, goes to a goroutine, which continues the attempt.
type eventLoop struct {
	caller
	poller              *epoll.Poller
	loopClients         []*loopClient // indexed by client slot; nil until the client's first operation
	plannedOps          []plannedOp   // a batch of planned operations; the next one is at index nextIndex
	nextIndex           int
	sentAttempts        []sentAttempt // sent attempts in call order; some may have ended
	activeAttempts      int           // number of attempts in flight
	endedAttempts       []attempt     // attempts that have ended but are not recorded yet
	sendBuf, receiveBuf []byte

	lastYield, lastPoll time.Duration // when the loop last yielded and last polled
	needsPoll           bool          // events may have arrived since the last poll
}

// A loopClient is the event loop's state for one client.
type loopClient struct {
	direct          Direct
	watchedFDs      []int // the client's sockets in the poller; empty while a goroutine has the client
	fallbackOpsLeft int   // how many more of the client's operations a worker goroutine performs
	fd              int   // the socket of the attempt in flight, or -1
	attempt         attempt
}

// A sentAttempt identifies an attempt that the event loop has sent, so that the loop can enforce its timeout.
type sentAttempt struct {
	slot int
	call time.Duration
}

// newDriver returns an event loop if the load's clients support one, and a [goroutineDriver] otherwise.
func newDriver(l *load) driver {
	e := &eventLoop{
		caller: caller{load: l}, loopClients: make([]*loopClient, len(l.clients)), receiveBuf: make([]byte, 64<<10),
	}
	if d, ok := l.clients[0].(DirectProvider); !ok || d.Direct() == nil {
		return goroutineDriver{l}
	}
	var err error
	if e.poller, err = epoll.New(); err != nil {
		warn(fmt.Errorf("no event loop: %w", err))
		return goroutineDriver{l}
	}
	return e
}

// next returns the next planned operation, and plans a new batch when the current batch is used up.
func (e *eventLoop) next() plannedOp {
	if e.nextIndex == len(e.plannedOps) {
		e.planBatch()
	}
	e.nextIndex++
	return e.plannedOps[e.nextIndex-1]
}

// planBatch refills the batch of planned operations.
func (e *eventLoop) planBatch() {
	e.plannedOps = slices.Delete(e.plannedOps, 0, e.nextIndex)
	e.nextIndex = 0
	for len(e.plannedOps) < batchSize {
		it := goroutineDriver{e.load}.next()
		size, _ := history.ParseSizeSuffix(it.row.Value)
		if it.row.Value != "" && max(size, e.spec.Load.ValueSize) <= maxPrepaddedSize {
			it.paddedValue = e.spec.padding().PadForKind(history.Kind(it.row.Kind), it.row.Value)
		}
		e.plannedOps = append(e.plannedOps, it)
	}
}

// start sends an operation with the client in slot, or hands the operation over to a worker goroutine.
func (e *eventLoop) start(slot int, it plannedOp) {
	if e.needsPoll {
		e.handleEvents(e.poller.Poll()) // a node may have closed the connection
	}
	if e.loopClients[slot] == nil {
		direct := e.clients[slot].(DirectProvider).Direct() // all clients of a pool have the same type
		e.loopClients[slot] = &loopClient{direct: direct, fd: -1, attempt: attempt{slot: slot}}
	}
	lc := e.loopClients[slot]
	epoch := e.audit.epoch.Load()
	it.row.Key = e.keyToUse(history.Kind(it.row.Kind), it.row.Key)
	if lc.fallbackOpsLeft > 0 || globalScaler.multiProc.Load() || e.audit.mayNeedRead(slot, it.row) {
		lc.fallbackOpsLeft = max(lc.fallbackOpsLeft-1, 0)
		e.handOver(slot, it)
		return
	}
	a := &lc.attempt
	e.prepare(a, it)
	fd, request := lc.direct.Prepare(a.req, e.sendBuf[:0])
	if request == nil || !e.watchSocket(slot, fd) {
		e.handOver(slot, a.plannedOp)
		return
	}
	e.sendBuf = request
	e.begin(a)
	a.auditEpoch = epoch
	lc.fd = fd
	e.activeAttempts++
	e.sentAttempts = append(e.sentAttempts, sentAttempt{slot, a.call})
	if n := epoll.Send(fd, request); n < len(request) {
		e.resumeOnGoroutine(slot, n, nil)
	}
}

func (e *eventLoop) forget(slot int) {
	if lc := e.loopClients[slot]; lc != nil {
		e.unwatchSockets(lc)
		e.recordEnded()
		e.loopClients[slot] = nil
	}
}

// watchSocket adds a socket to the poller, and reports whether it is open and has nothing to read.
func (e *eventLoop) watchSocket(slot, fd int) bool {
	lc := e.loopClients[slot]
	if slices.Contains(lc.watchedFDs, fd) {
		return true
	}
	if !epoll.IsOpenAndIdle(fd) || e.poller.Add(fd, slot) != nil {
		return false
	}
	lc.watchedFDs = append(lc.watchedFDs, fd)
	return true
}

func (e *eventLoop) unwatchSockets(lc *loopClient) {
	for _, fd := range lc.watchedFDs {
		e.poller.Remove(fd)
	}
	lc.watchedFDs = lc.watchedFDs[:0]
}

// handOver passes a client and its operation to a worker goroutine. It first stops watching the client's sockets and
// records the ended attempts, because the goroutine may close the sockets and appends to the client's log.
func (e *eventLoop) handOver(slot int, it plannedOp) {
	e.unwatchSockets(e.loopClients[slot])
	e.recordEnded()
	e.assignToWorker(slot, it)
}

// resumeOnGoroutine hands the attempt in flight over to a goroutine, which continues it. written is the number of bytes
// already sent, or wholeRequest.
func (e *eventLoop) resumeOnGoroutine(slot, written int, received []byte) {
	lc := e.loopClients[slot]
	if written > 0 {
		lc.attempt.alreadySent = true
		lc.direct.Resume(e.clock.Time(lc.attempt.call), written, slices.Clone(received))
	}
	lc.fd = -1
	lc.fallbackOpsLeft = fallbackOps
	e.activeAttempts--
	e.handOver(slot, plannedOp{resumed: new(lc.attempt)})
}

// wholeRequest is a byte count that means that all of a request was sent.
const wholeRequest = math.MaxInt

// handleEvents reads the replies that have arrived.
func (e *eventLoop) handleEvents(events []epoll.Event) {
	e.needsPoll = false
	// No request is sent until all events are handled, so each event belongs to the attempt that is in flight.
	var freed []int
	for _, ev := range events {
		lc := e.loopClients[ev.ID]
		switch {
		case !slices.Contains(lc.watchedFDs, ev.FD): // an earlier event has removed the socket from the poller
		case lc.fd < 0:
			// The idle client's socket has an event. The client's next operation checks whether it is usable.
			e.unwatchSockets(lc)
		case ev.FD != lc.fd || ev.Closed:
			e.resumeOnGoroutine(ev.ID, wholeRequest, nil)
		case e.receive(ev.ID):
			freed = append(freed, ev.ID)
		}
	}
	for _, slot := range freed {
		if it, queued := e.dispatcher.release(slot, e.loopClients[slot].attempt.ret); queued {
			e.start(slot, it)
		}
	}
}

// receive reads a client's reply and reports whether the attempt succeeded. If not, a goroutine continues the attempt.
func (e *eventLoop) receive(slot int) bool {
	lc := e.loopClients[slot]
	received := e.receiveBuf[:epoll.Receive(lc.fd, e.receiveBuf)]
	rep, ok := lc.direct.Parse(lc.attempt.req, received)
	if !ok {
		e.resumeOnGoroutine(slot, wholeRequest, received)
		return false
	}
	e.end(&lc.attempt, rep)
	lc.fd = -1
	e.activeAttempts--
	// If the load has cas operations, record the attempt at once: a cas expects the latest value that any client has
	// seen.
	e.endedAttempts = append(e.endedAttempts, lc.attempt)
	if len(e.endedAttempts) == batchSize || e.lastSeen.values != nil {
		e.recordEnded()
	}
	return true
}

// recordEnded records the attempts that have ended.
func (e *eventLoop) recordEnded() {
	for i := range e.endedAttempts {
		a := &e.endedAttempts[i]
		e.countOperation(a)
		e.record(a)
	}
	globalScaler.loopOps.Add(int64(len(e.endedAttempts)))
	clear(e.endedAttempts)
	e.endedAttempts = e.endedAttempts[:0]
}

// handOverTimedOut hands the attempts that have timed out over to goroutines, and returns the time of the next timeout.
func (e *eventLoop) handOverTimedOut(now time.Duration) time.Duration {
	for ; len(e.sentAttempts) > 0; e.sentAttempts = e.sentAttempts[1:] {
		f := e.sentAttempts[0]
		if lc := e.loopClients[f.slot]; lc == nil || lc.fd < 0 || lc.attempt.call != f.call {
			continue
		}
		if at := f.call + e.spec.Load.Timeout; at > now {
			return at
		}
		e.resumeOnGoroutine(f.slot, wholeRequest, nil)
	}
	return math.MaxInt64
}

// sleep handles replies until the given time. If no worker goroutine is busy with an operation, it yields to the Go
// scheduler only once per yieldInterval.
func (e *eventLoop) sleep(ctx context.Context, until time.Duration) error {
	for {
		now := e.clock.Now()
		if now >= until && now-e.lastPoll < batchIdleTime {
			return ctx.Err()
		}
		wait := min(until, e.handOverTimedOut(now)) - now
		if len(e.endedAttempts) > 0 && ((now-e.endedAttempts[0].ret > yieldInterval && wait > batchIdleTime) || wait > yieldInterval) {
			e.recordEnded()
			if e.nextIndex >= batchSize/2 {
				e.planBatch()
			}
			continue
		}
		var err error
		var events []epoll.Event
		keepProcessor := e.dispatcher.busyClients.Load() == int64(e.activeAttempts) && now-e.lastYield < yieldInterval
		switch {
		case keepProcessor && (wait <= yieldInterval || e.activeAttempts > 0):
			events, err = e.poller.Wait(min(wait, yieldInterval))
		case e.activeAttempts > 0:
			events, err = e.poller.WaitYielding(wait)
			e.lastYield = e.clock.Now()
		default:
			e.needsPoll = true
			err = goroutineDriver{e.load}.sleep(ctx, until)
			e.lastYield = e.clock.Now()
			return err
		}
		if err != nil {
			warn(err)
			return err
		}
		e.lastPoll = e.clock.Now()
		e.handleEvents(events)
		if e.lastPoll >= until {
			return ctx.Err()
		}
	}
}

// stop hands the attempts in flight over to the goroutines.
func (e *eventLoop) stop() {
	e.handOverTimedOut(math.MaxInt64)
	e.recordEnded()
	e.poller.Close()
}
