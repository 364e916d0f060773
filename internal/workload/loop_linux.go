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
	batch      = 32                     // operations that are planned, or recorded, at a time
	batchNeeds = 150 * time.Microsecond // an idle time in which a batch delays nothing
	// yieldEvery is how long the loop keeps the processor from other goroutines: the spool, the supervisor's calls.
	yieldEvery = 5 * time.Millisecond
	// After a reply that the loop could not handle, goroutines do this many of the client's operations.
	cooldown = 4
	// planBytes bounds the values that are padded in advance.
	planBytes = 4 << 10
)

// An eventLoop drives an open loop of [Direct] clients from the pacer's goroutine.
//
// Between two operations the nodes evict the generator from the CPU's caches, so an operation costs in proportion to
// the code that runs at its two wake-ups. The loop only writes a request at the first and parses a reply at the second.
// It plans and records operations in batches. Everything else, such as a redirect, a timeout or a reply in pieces,
// goes to a goroutine, which continues the attempt.
type eventLoop struct {
	caller
	poller  *epoll.Poller
	lanes   []lane // by client
	planned []item // from index taken
	taken   int
	flying  []flight  // in the order of their calls; some have ended
	active  int       // attempts in flight
	ended   []attempt // not yet recorded
	out, in []byte

	yielded, polled time.Duration // when last
	blind           bool          // events may have arrived since the last poll
}

// A lane is a client as the loop sees it.
type lane struct {
	direct  Direct // nil until its first operation
	watched []int  // its sockets in the poller; none while a goroutine has the client
	skip    int    // operations that go to a goroutine
	fd      int    // of the attempt in flight, or -1
	attempt attempt
}

type flight struct {
	slot int
	call time.Duration
}

// newDriver returns an event loop if the load's clients allow one.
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

// plan fills the batch of planned operations.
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

// start sends an operation, or has a goroutine do it.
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
		ln.direct = e.clients[slot].(Director).Direct() // all clients of a pool are alike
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

// resume has a goroutine continue the attempt in flight. written is a number of bytes, or all.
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

// all stands for the length of a request.
const all = math.MaxInt

// handle reads the replies that have arrived.
func (e *eventLoop) handle(events []epoll.Event) {
	e.blind = false
	// No request is sent until all events are handled, so each belongs to the attempt that is in flight.
	var freed []int
	for _, ev := range events {
		ln := &e.lanes[ev.ID]
		switch {
		case !slices.Contains(ln.watched, ev.FD): // an earlier event has ended the watch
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

// receive reports whether a client's attempt has succeeded.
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
	// A cas expects the latest value that any client has seen.
	e.ended = append(e.ended, ln.attempt)
	if len(e.ended) == batch || e.seen.values != nil {
		e.settle()
	}
	return true
}

// settle records the attempts that have ended.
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

// expire hands over the attempts whose timeout has passed, and returns the next timeout.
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

// sleep handles replies until a time. It keeps the processor while no goroutine has an operation.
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
