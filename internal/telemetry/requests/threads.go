package requests

import (
	"bytes"
	"sort"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/tracepoint"
)

// A thread holds the scheduling timeline of a traced thread, and the request that it works on.
type thread struct {
	node     *node // nil for a waking thread that belongs to no node
	pid      uint32
	process  *process // never nil if the timeline has a known state
	name     string
	parent   *thread // the thread that forked this one; nil if the fork was not traced
	forkTime int64
	exited   bool
	spans    []span // the timeline; never empty, and each span lasts until the next begins

	// currentRequest is the request that the thread works on. It is set by a read, and lasts until the thread turns to
	// another socket or sleeps after the reply.
	currentRequest   *request
	lastServedSocket *socket // the accepted socket that the thread used last
	lastReply        int64   // when the thread last wrote to an accepted socket
	lastReadSocket   *socket // the socket that the thread read last; nil if it has slept since
	pendingCall      *call   // the thread's last outgoing call; nil once the thread reads or replies
	// lockFutex is the futex on which this thread last slept when a thread that served another request woke it. Such a
	// futex is taken to be a lock.
	lockFutex  uint32
	sleepCount int  // number of sleeps so far
	wokenOnCPU bool // the thread was woken while still on the CPU, so its next sleep may not be a real one

	hasWritten     bool // whether the thread has written to a socket
	usesEpoll      bool // whether the thread has slept in epoll
	isEventLoop    bool // whether the thread sleeps with requests unanswered, as an event loop does
	sharesRequests bool // whether the thread has worked on the same request as another thread
	connections    connectionUse

	pausesSummedUntil int64 // for a JVM's VM thread: the end of the last operation that was added to a sample
}

type threadState uint8

const (
	threadUnknown threadState = iota
	threadRunning
	threadRunnable
	threadThrottled
	threadAsleep
)

// A span is an interval of a thread's timeline with one scheduler state.
type span struct {
	from  int64
	futex uint32 // low 32 bits of the address of the futex that the thread sleeps on
	state threadState
	// waitKind is the kind of wait that the thread sleeps in.
	waitKind tracepoint.Wait
	onGIL    bool // the thread sleeps on CPython's global interpreter lock
	// wroteSocket and wokeGCWorker record what a running thread did during the span.
	wroteSocket, wokeGCWorker bool
	wakeup
}

// A wakeup describes what ended a sleep.
type wakeup struct {
	cause  wakeCause
	waker  *thread
	socket *socket
	// at is when the waker ended the wait. If the wait was retried after timeouts, that is the end of its last sleep.
	at int64
}

type wakeCause uint8

const (
	wokenByTimer        wakeCause = iota + 1
	wokenByThread                 // woken by the thread in wakeup.waker
	wokenByOtherRequest           // like wokenByThread, but the waker was serving another request
	wokenByReply                  // a reply arrived on wakeup.socket; the causes below also set that field
	wokenWithoutReply
	wokenByConnect
	wokenByRelayedMessage
	wokenByOwnClient   // data arrived from the client that the thread served last
	wokenByOtherClient // data arrived from another client
)

const (
	maxSpansPerThread = 1 << 16
	// maxRecheckTime is the longest time that a thread may run between two sleeps for them to count as one wait that is
	// retried after a timeout.
	maxRecheckTime = int64(500 * time.Microsecond)
)

func (t *thread) lastSpan() *span { return &t.spans[len(t.spans)-1] }

// spanIndexAt returns the index of the span at a time, or -1 if the timeline starts later.
func (t *thread) spanIndexAt(at int64) int {
	return sort.Search(len(t.spans), func(i int) bool { return t.spans[i].from > at }) - 1
}

// spanEnd returns the end time of span i, or never for the last span. i may be -1.
func (t *thread) spanEnd(i int) int64 {
	if i+1 < len(t.spans) {
		return t.spans[i+1].from
	}
	return never
}

// lastSleepIndexBefore returns the index of the last sleep before span i, or -1 if there is none among the 16 spans
// before it. It skips the sleeps that a language runtime imposes.
func (t *thread) lastSleepIndexBefore(i int) int {
	for j := i - 1; j >= max(i-16, 0) && t.spans[j].state != threadUnknown; j-- {
		if s := &t.spans[j]; s.state == threadAsleep && !s.isImposedByRuntime() {
			return j
		}
	}
	return -1
}

func (t *thread) enterState(s threadState, now int64) {
	if t.lastSpan().state != s {
		t.spans = append(t.spans, span{from: now, state: s})
	}
}

// trimSpans drops the spans that ended before a time, once they make up half of the timeline.
func (t *thread) trimSpans(before int64) {
	if old := max(t.spanIndexAt(before), len(t.spans)-maxSpansPerThread); old > 0 && old >= len(t.spans)/2 {
		t.spans = append(make([]span, 0, 2*(len(t.spans)-old)), t.spans[old:]...)
	}
}

// clearIfEnded drops the references held by a thread that ended before the given time, and reports whether it did so.
// Otherwise the references from each thread to its wakers would keep every thread in memory.
func (t *thread) clearIfEnded(before int64) bool {
	if t.lastSpan().from > before {
		return false
	}
	*t = thread{pid: t.pid, name: t.name, spans: []span{{}}}
	return true
}

// waitsForSocket reports whether the span is a sleep that data on a socket can end.
func (s *span) waitsForSocket() bool {
	return s.waitKind == tracepoint.InEpoll || s.waitKind == tracepoint.InPoll || s.waitKind == tracepoint.InReceive
}

// isImposedByRuntime reports whether the span is a wait for the GIL or at a JVM's safepoint. Such a wait can interrupt
// a thread anywhere, so it does not show what the program waits for.
func (s *span) isImposedByRuntime() bool { return s.onGIL || s.isAtSafepoint() }

// mayBeIdle reports whether t may be waiting for new work in a span.
func (t *thread) mayBeIdle(s *span) bool {
	return (s.waitsForSocket() && s.cause != wokenWithoutReply) ||
		(s.waitKind == tracepoint.InFutex && t.sharesRequests && !s.isImposedByRuntime())
}

func (tracker *Tracker) findOrAddThread(e *tracepoint.Event) *thread {
	t := tracker.threads[e.TID]
	if t == nil || t.exited || e.Kind == tracepoint.Forked {
		t = &thread{node: tracker.nodes[e.Group], pid: e.PID, spans: []span{{}}}
		t.process = tracker.processes.findOrAdd(e.PID)
		tracker.threads[e.TID] = t
	}
	return t
}

func (tracker *Tracker) handleThreadEvent(e *tracepoint.Event) {
	t := tracker.findOrAddThread(e)
	if e.Kind == tracepoint.Slept || e.Kind == tracepoint.Preempted || e.Kind == tracepoint.Exited {
		tracker.updateName(t, e)
	}
	ready := threadRunnable
	if e.Flags&tracepoint.CgroupThrottled != 0 {
		ready = threadThrottled
	}
	switch e.Kind {
	case tracepoint.Scheduled:
		if last := t.lastSpan(); last.state == threadAsleep && t.wokenOnCPU {
			*last = span{from: last.from, state: threadRunnable}
		}
		t.wokenOnCPU = false
		t.enterState(threadRunning, tracker.now)
	case tracepoint.Preempted:
		t.enterState(ready, tracker.now)
	case tracepoint.Slept:
		tracker.handleSleep(t, e)
	case tracepoint.Woken:
		// A thread whose state is unknown has been asleep since tracing was last resumed.
		if last := t.lastSpan(); last.state == threadUnknown && tracker.isTracing() {
			t.spans = append(t.spans,
				span{
					from: max(last.from, tracker.lastTracingWindow().Start), state: threadAsleep,
					waitKind: e.WaitKind,
				})
		}
		was := t.lastSpan().state
		t.wokenOnCPU = was == threadRunning
		if t.lastSpan().onGIL {
			tracker.recordGILWakeup(t, e)
		} else if was == threadAsleep {
			by := tracker.inferWakeup(t, e)
			by.at = tracker.now
			t.endSleep(by)
		}
		if waker := tracker.threads[e.Other]; waker != nil && hasAnyPrefix(t.name, gcWorkerPrefix) {
			waker.lastSpan().wokeGCWorker = true
		}
		if was == threadAsleep || was == threadUnknown {
			t.enterState(ready, tracker.now)
		}
	case tracepoint.Forked:
		t.parent = tracker.threads[e.Other]
		t.forkTime = tracker.now
		t.enterState(threadRunnable, tracker.now)
	case tracepoint.Exited:
		t.exited = true
		tracker.resetThread(t)
	case tracepoint.ThreadTraceEnded:
		tracker.resetThread(t)
	}
}

// updateName sets the name of t from an event. It drops a trailing number, so that the threads of a pool share a name.
func (tracker *Tracker) updateName(t *thread, e *tracepoint.Event) {
	name := e.Name()
	if stem := bytes.TrimRight(name, "0123456789"); bytes.HasSuffix(stem, []byte("-")) {
		name = stem[:len(stem)-1]
	}
	if t.name == string(name) {
		return
	}
	t.name = string(name)
	if e.TID == e.PID { // the main thread gets a new name when the process executes another program
		tracker.processes.forgetRuntime(e.PID)
	}
	if hasAnyPrefix(t.name, gcWorkerPrefix) {
		t.process.gcWorkers = append(t.process.gcWorkers, t)
	}
}

// resetThread marks a thread's state as unknown, because it has exited or its further events will be missed.
func (tracker *Tracker) resetThread(t *thread) {
	t.enterState(threadUnknown, tracker.now)
	t.releaseRequest(tracker.now)
	t.lastReadSocket = nil
	t.pendingCall = nil
}

func (tracker *Tracker) handleSleep(t *thread, e *tracepoint.Event) {
	s := span{from: tracker.now, state: threadAsleep, waitKind: e.WaitKind, futex: uint32(e.Arg)}
	if s.waitKind == tracepoint.InFutex {
		s.onGIL = t.process.isGIL(uint64(e.Arg))
		if r := t.currentRequest; !s.onGIL && (r == nil || !r.awaitsReply()) {
			t.connections.idlesOnFutex = true
		}
	}
	if c := t.pendingCall; c != nil && c.end == 0 && s.waitsForSocket() && s.waitKind != tracepoint.InEpoll {
		// The sleep counts as a wait for the call's reply, unless the thread may be an event loop that uses poll.
		if !t.isEventLoop || t.sharesRequests || c.socket.protocol == tracepoint.ProtocolUDP {
			s.wakeup = wakeup{cause: wokenWithoutReply, socket: c.socket}
		}
	}
	t.spans = append(t.spans, s)
	t.sleepCount++
	t.usesEpoll = t.usesEpoll || s.waitKind == tracepoint.InEpoll
	t.lastReadSocket = nil
	if r := t.currentRequest; r != nil &&
		((t.isEventLoop && t.mayBeIdle(&s)) || (!r.awaitsReply() && s.waitsForSocket())) {
		t.releaseRequest(tracker.now)
	}
}

// inferWakeup returns what woke t, as far as that is known before t reads a socket.
func (tracker *Tracker) inferWakeup(t *thread, e *tracepoint.Event) wakeup {
	waker := tracker.threads[e.Other]
	switch {
	case t.lastSpan().cause == wokenWithoutReply:
		return t.lastSpan().wakeup
	case e.Flags&tracepoint.WokenByTimer != 0:
		return wakeup{cause: wokenByTimer}
	case e.Data[0] != 0:
		return wakeup{
			cause: wokenByThread,
			waker: &thread{pid: uint32(e.Arg), name: string(e.Name()), spans: []span{{}}},
		}
	case waker == nil || t.lastSpan().waitKind == tracepoint.InReceive:
		return wakeup{}
	}
	r := waker.currentRequest
	serves := (r != nil && r != t.currentRequest && !r.socket.isStream()) ||
		(r == nil && !waker.isEventLoop && waker.lastServedSocket != nil && waker.lastServedSocket.missedEvents)
	// The waker is relaying acknowledgements if it never writes to a socket, and wakes a thread that is already working
	// on a request.
	acknowledges := !waker.hasWritten && waker.sharesRequests && t.currentRequest != nil &&
		t.currentRequest.awaitsReply()
	if s := waker.lastReadSocket; s != nil && (acknowledges || (!serves && (!s.accepted || !waker.isEventLoop))) {
		return wakeup{cause: wokenByRelayedMessage, socket: s}
	}
	if serves {
		return wakeup{cause: wokenByOtherRequest, waker: waker}
	}
	return wakeup{cause: wokenByThread, waker: waker}
}

// endSleep records what ended the current sleep. A wait with a timeout is a series of sleeps, so the last waker is
// recorded for all the sleeps of the series.
func (t *thread) endSleep(by wakeup) {
	last := t.lastSpan()
	last.wakeup = by
	if last.waitKind == tracepoint.InFutex && !t.isEventLoop {
		if by.cause == wokenByOtherRequest {
			t.lockFutex = last.futex
		} else if by.cause == wokenByTimer && t.lockFutex != 0 && isSameFutex(t.lockFutex, last.futex) {
			// treat it as a lock wait: the thread may find the lock free after its timeout, and so never have a waker
			last.cause = wokenByOtherRequest
		}
	}
	if (by.waker == nil && by.cause != wokenByRelayedMessage) || (t.isEventLoop && last.waitsForSocket()) {
		return
	}
	since := t.lastReply // do not merge sleeps from before the last reply with sleeps after it
	if t.currentRequest != nil {
		since = t.currentRequest.firstRead
	}
	for i := len(t.spans) - 1; ; {
		j := t.lastSleepIndexBefore(i)
		if j < 0 || t.spans[j].from < since || t.spans[i].from-t.spans[i-1].from > maxRecheckTime {
			return
		}
		s := &t.spans[j]
		timedOut := s.cause == wokenByTimer || (s.cause == wokenByOtherRequest && s.waker == nil)
		if timedOut && s.waitKind == last.waitKind && isSameFutex(s.futex, last.futex) {
			s.wakeup = by
		} else if s.waitKind == last.waitKind || s.waitKind != tracepoint.InFutex {
			// Any other sleep ends the series. A futex wait during a different kind of wait does not, because a
			// deadlock check between retries takes locks of its own.
			return
		}
		i = j
	}
}

// isSameFutex reports whether two futex addresses are equal or adjacent. glibc's condition variables alternate between
// two adjacent words.
func isSameFutex(a, b uint32) bool { return a-b+4 <= 8 }

// recordSocketWakeup records that an event on a socket ended the thread's last sleep, if the event came during that
// sleep.
func (t *thread) recordSocketWakeup(c wakeCause, s *socket, at int64) {
	i := t.lastSleepIndexBefore(len(t.spans))
	if i < 0 || !t.spans[i].waitsForSocket() || at < t.spans[i].from || at > t.spanEnd(i) {
		return
	}
	// A thread that is blocked in a call on one socket sleeps on while data arrives on its other sockets.
	if other := t.spans[i].socket; other == nil || other == s || t.spanEnd(i)-at < minMessageGap {
		t.spans[i].wakeup = wakeup{cause: c, socket: s}
	}
}

// switchToRequest makes r the request that t works on. r may be nil.
func (t *thread) switchToRequest(r *request, now int64) {
	otherWorkEnd := now
	if t.lastReply == now { // t has been preparing this reply since it last read or wrote for another request
		otherWorkEnd = t.connections.lastTime
	}
	if r != nil {
		t.recordConnectionUse(r.socket, now)
	}
	if t.currentRequest == r {
		return
	}
	t.leaveRequest(now)
	if r == nil || r.addedToSample || len(r.workIntervals) >= maxRecordsPerRequest {
		return
	}
	if n := len(r.workIntervals); n > 0 && r.workIntervals[n-1].thread != t {
		other := r.workIntervals[n-1].thread
		for _, both := range []*thread{t, other} {
			both.sharesRequests = true
			both.isEventLoop = true
		}
		if other.currentRequest == r {
			other.leaveRequest(now)
		}
	}
	t.currentRequest = r
	r.workIntervals = append(r.workIntervals, workInterval{run.Span{Start: now, End: never}, t, otherWorkEnd})
}

// leaveRequest ends t's work on its current request, because t has turned to other work. If the request is unanswered,
// the work is taken to have ended when t first waited for new work.
func (t *thread) leaveRequest(now int64) {
	if r := t.currentRequest; r != nil && r.awaitsReply() && !r.addedToSample {
		for i := max(t.spanIndexAt(r.workIntervals[len(r.workIntervals)-1].Start), 0); i < len(t.spans); i++ {
			if t.mayBeIdle(&t.spans[i]) {
				now = t.spans[i].from
				t.isEventLoop = true
				break
			}
		}
	}
	t.releaseRequest(now)
}

// releaseRequest ends the thread's work on its current request. At most one thread has a given request as its current
// request, so the request's last work interval belongs to this thread.
func (t *thread) releaseRequest(at int64) {
	if r := t.currentRequest; r != nil && !r.addedToSample {
		r.workIntervals[len(r.workIntervals)-1].End = at
	}
	t.currentRequest = nil
}
