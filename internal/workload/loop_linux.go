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
	batch      = 32                     // number of operations that are planned or recorded at a time
	batchNeeds = 150 * time.Microsecond // idle time that a batch needs in order to delay no operation
	// yieldInterval is how long the loop may keep the processor from other goroutines, such as those that flush the
	// spool and handle the supervisor's calls.
	yieldEvery = 5 * time.Millisecond
	// fallbackOps is how many of a client's operations go to worker goroutines after a reply that the loop could not
	// handle.
	cooldown = 4
	// maxPrepaddedSize is the size in bytes of the largest value that is padded in advance.
	planBytes = 4 << 10
)

// An eventLoop drives an open loop of [Direct] clients from the pacer's goroutine.
//
// Between two operations the nodes evict the generator from the CPU's caches, so the cost of an operation is
// proportional to the code that runs at its two wake-ups. The loop therefore only writes a request at the first wake-up
// and parses a reply at the second. It plans and records operations in batches. Any other case, such as a redirect, a
// timeout or a fragmented reply, goes to a goroutine, which continues the attempt.
type eventLoop struct {
	caller
	poller  *epoll.Poller
	lanes   []lane // indexed by client slot
	planned []item // planned operations; the next one is at index taken
	taken   int
	flying  []flight  // sent attempts in call order; some may have ended
	active  int       // number of attempts in flight
	ended   []attempt // attempts that have ended but are not recorded yet
	out, in []byte

	yielded, polled time.Duration // when the loop last yielded and last polled
	blind           bool          // events may have arrived since the last poll
}

// A loopClient is the event loop's state for one client.
type lane struct {
	direct  Direct // nil until the client's first operation
	watched []int  // the client's sockets in the poller; empty while a goroutine has the client
	skip    int    // how many more operations go to a goroutine
	fd      int    // the socket of the attempt in flight, or -1
	attempt attempt
}

// A sentAttempt identifies an attempt that the event loop has sent, so that the loop can enforce its timeout.
type flight struct {
	slot int
	call time.Duration
}

// newDriver returns an event loop if the load's clients support one, and a [goroutineDriver] otherwise.
func newDriver(l *load) driver {
	e := &eventLoop{caller: caller{load: l}, lanes: make([]lane, len(l.clients)), in: make([]byte, 64<<10)}
	if d, ok := l.clients[0].(Director); !ok || d.Direct() == nil {
		return goroutines{l}
	}
	for slot := range e.lanes {
		e.lanes[slot] = lane{fd: -1, attempt: attempt{slot: slot}}
	}
	var err error
	if e.poller, err = epoll.New(); err != nil {
		warn(fmt.Errorf("no event loop: %w", err))
		return goroutines{l}
	}
	return e
}

func (e *eventLoop) next() item {
	if e.taken == len(e.planned) {
		e.plan()
	}
	e.taken++
	return e.planned[e.taken-1]
}

// planBatch refills the batch of planned operations.
func (e *eventLoop) plan() {
	e.planned = slices.Delete(e.planned, 0, e.taken)
	e.taken = 0
	for len(e.planned) < batch {
		it := goroutines{e.load}.next()
		size, _ := history.SizeOf(it.row.Value)
		if it.row.Value != "" && max(size, e.spec.Load.ValueSize) <= planBytes {
			it.wire = e.spec.padding().OnWire(history.Kind(it.row.Kind), it.row.Value)
		}
		e.planned = append(e.planned, it)
	}
}

// start sends an operation, or hands it over to a goroutine.
func (e *eventLoop) start(slot int, it item) {
	if e.blind {
		e.handle(e.poller.Poll()) // a node may have closed the connection
	}
	ln := &e.lanes[slot]
	epoch := e.audit.epoch.Load()
	if ln.skip > 0 || processors.many.Load() || e.audit.suspects(slot, it.row) {
		ln.skip = max(ln.skip-1, 0)
		e.handOver(slot, it)
		return
	}
	if ln.direct == nil {
		ln.direct = e.clients[slot].(Director).Direct() // all clients of a pool have the same type
	}
	a := &ln.attempt
	e.prepare(a, it)
	fd, request := ln.direct.Prepare(a.req, e.out[:0])
	if request == nil || !e.watch(slot, fd) {
		e.handOver(slot, a.item)
		return
	}
	e.out = request
	e.begin(a)
	a.epoch = epoch
	ln.fd = fd
	e.active++
	e.flying = append(e.flying, flight{slot, a.call})
	if n := epoll.Send(fd, request); n < len(request) {
		e.resume(slot, n, nil)
	}
}

// watch adds a socket to the poller, and reports whether it is open and has nothing to read.
func (e *eventLoop) watch(slot, fd int) bool {
	ln := &e.lanes[slot]
	if slices.Contains(ln.watched, fd) {
		return true
	}
	if !epoll.Quiet(fd) || e.poller.Add(fd, slot) != nil {
		return false
	}
	ln.watched = append(ln.watched, fd)
	return true
}

func (e *eventLoop) unwatch(ln *lane) {
	for _, fd := range ln.watched {
		e.poller.Remove(fd)
	}
	ln.watched = ln.watched[:0]
}

// handOver gives a client to a goroutine, which may close the sockets and appends to the client's log.
func (e *eventLoop) handOver(slot int, it item) {
	e.unwatch(&e.lanes[slot])
	e.settle()
	e.assign(slot, it)
}

// resumeOnGoroutine hands the attempt in flight over to a goroutine, which continues it. written is the number of bytes
// already sent, or wholeRequest.
func (e *eventLoop) resume(slot, written int, received []byte) {
	ln := &e.lanes[slot]
	if written > 0 {
		ln.attempt.onWire = true
		ln.direct.Resume(e.clock.Time(ln.attempt.call), written, slices.Clone(received))
	}
	ln.fd = -1
	ln.skip = cooldown
	e.active--
	e.handOver(slot, item{begun: new(ln.attempt)})
}

// wholeRequest is a byte count that means that all of a request was sent.
const all = math.MaxInt

// handle reads the replies that have arrived.
func (e *eventLoop) handle(events []epoll.Event) {
	e.blind = false
	// No request is sent until all events are handled, so each event belongs to the attempt that is in flight.
	var freed []int
	for _, ev := range events {
		ln := &e.lanes[ev.ID]
		switch {
		case !slices.Contains(ln.watched, ev.FD): // an earlier event has removed the socket from the poller
		case ln.fd < 0:
			e.unwatch(ln) // the next operation inspects the socket
		case ev.FD != ln.fd || ev.Closed:
			e.resume(ev.ID, all, nil)
		case e.receive(ev.ID):
			freed = append(freed, ev.ID)
		}
	}
	for _, slot := range freed {
		if it, queued := e.queue.release(slot, e.lanes[slot].attempt.ret); queued {
			e.start(slot, it)
		}
	}
}

// receive reads a client's reply and reports whether the attempt succeeded. If not, a goroutine continues the attempt.
func (e *eventLoop) receive(slot int) bool {
	ln := &e.lanes[slot]
	received := e.in[:epoll.Receive(ln.fd, e.in)]
	rep, ok := ln.direct.Parse(ln.attempt.req, received)
	if !ok {
		e.resume(slot, all, received)
		return false
	}
	e.end(&ln.attempt, rep)
	ln.fd = -1
	e.active--
	// If the load has cas operations, record the attempt at once: a cas expects the latest value that any client has
	// seen.
	e.ended = append(e.ended, ln.attempt)
	if len(e.ended) == batch || e.seen.values != nil {
		e.settle()
	}
	return true
}

// recordEnded records the attempts that have ended.
func (e *eventLoop) settle() {
	for i := range e.ended {
		a := &e.ended[i]
		e.retry.earn()
		e.lateBy(a.item, a.call)
		e.record(a)
	}
	processors.looped.Add(int64(len(e.ended)))
	clear(e.ended)
	e.ended = e.ended[:0]
}

// expire hands the attempts that have timed out over to goroutines, and returns the time of the next timeout.
func (e *eventLoop) expire(now time.Duration) time.Duration {
	for ; len(e.flying) > 0; e.flying = e.flying[1:] {
		f := e.flying[0]
		if ln := &e.lanes[f.slot]; ln.fd < 0 || ln.attempt.call != f.call {
			continue
		}
		if at := f.call + e.spec.Load.Timeout; at > now {
			return at
		}
		e.resume(f.slot, all, nil)
	}
	return math.MaxInt64
}

// sleep handles replies until the given time. While no goroutine has an operation, it yields to the Go scheduler only
// every yieldInterval.
func (e *eventLoop) sleep(ctx context.Context, until time.Duration) error {
	for {
		now := e.clock.Now()
		if now >= until && now-e.polled < batchNeeds {
			return ctx.Err()
		}
		wait := min(until, e.expire(now)) - now
		if len(e.ended) > 0 && (now-e.ended[0].ret > yieldEvery && wait > batchNeeds || wait > yieldEvery) {
			e.settle()
			if e.taken >= batch/2 {
				e.plan()
			}
			continue
		}
		var err error
		var events []epoll.Event
		keep := e.queue.busy.Load() == int64(e.active) && e.readingAhead.Load() == 0 && now-e.yielded < yieldEvery
		switch {
		case keep && (wait <= yieldEvery || e.active > 0):
			events, err = e.poller.Wait(min(wait, yieldEvery))
		case e.active > 0:
			events, err = e.poller.Park(wait)
			e.yielded = e.clock.Now()
		default:
			e.blind = true
			err = goroutines{e.load}.sleep(ctx, until)
			e.yielded = e.clock.Now()
			return err
		}
		if err != nil {
			warn(err)
			return err
		}
		e.polled = e.clock.Now()
		e.handle(events)
		if e.polled >= until {
			return ctx.Err()
		}
	}
}

// stop hands the attempts in flight over to the goroutines.
func (e *eventLoop) stop() {
	e.expire(math.MaxInt64)
	e.settle()
	e.poller.Close()
}
