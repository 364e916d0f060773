package requests

import (
	"sort"

	"brownout/internal/run"
	"brownout/internal/sys/tracepoint"
)

// A step is a part of a request's duration in which the request stays in one state.
type step = run.RequestStep

const (
	// The first exactSteps state changes of a request are computed exactly. The rest of its time is sampled at
	// sampledSteps points, which bounds the work for a request that waits while an event loop serves thousands of other
	// requests.
	exactSteps    = 32
	sampledSteps  = 32
	maxWakerChain = 16 // maximum length of a chain of threads waking each other that is followed
)

// waitNames maps each kind of sleep to the name of its system call in samples.
var waitNames = [tracepoint.InStoppedState + 1]string{
	tracepoint.InFutex: "futex", tracepoint.InLock: "lock", tracepoint.InEpoll: "epoll", tracepoint.InPoll: "poll",
	tracepoint.InSleep: "sleep", tracepoint.InChildWait: "child", tracepoint.InPipe: "pipe",
	tracepoint.InReceive: "socket",
}

// splitIntoSteps divides the time of a request between from and to into steps of one state each. The result is valid
// until the next call.
func (tracker *Tracker) splitIntoSteps(r *request, from, to int64) []step {
	tracker.steps = tracker.steps[:0]
	for i := 0; from < to; i++ {
		q := stateQuery{at: from, until: to}
		var ns int64
		if i < exactSteps {
			q.findState(r)
			ns = q.until - from
		} else {
			ns = max((to-from)/int64(exactSteps+sampledSteps-i), 1)
			q.at += ns * int64(i*618%1000) / 1000 // golden-ratio offsets avoid aliasing with a periodic loop
			q.findState(r)
		}
		if n := len(tracker.steps); n == 0 || tracker.steps[n-1].RequestWait != q.RequestWait {
			tracker.steps = append(tracker.steps, step{Start: from - tracker.runZero, RequestPart: q.RequestPart})
		}
		tracker.steps[len(tracker.steps)-1].NS += ns
		from += ns
	}
	return tracker.steps
}

// A stateQuery finds the state of a request at the time q.at. It also lowers q.until to a time up to which that state
// is certain to last.
type stateQuery struct {
	at, until    int64
	wakingSocket *socket // the socket whose data ended the sleep of the last thread in the wake-up chain
	loopIdle     bool    // whether that last thread is an event loop waiting for work, so its waker holds no lock
	run.RequestPart
}

// isBefore reports whether the query's time is before t. If so, it lowers q.until to t, since the state may change
// then.
func (q *stateQuery) isBefore(t int64) bool {
	if q.at < t {
		q.until = min(q.until, t)
	}
	return q.at < t
}

func (q *stateQuery) isWithin(w run.Span) bool { return !q.isBefore(w.Start) && q.isBefore(w.End) }

// findState sets the query's result to the state of r at the query's time.
func (q *stateQuery) findState(r *request) {
	if q.isBefore(r.firstRead) {
		q.State = run.StateUnread
		if r.inAcceptQueue {
			q.Why = run.WhyAccept
		}
		q.markBusyEventLoop(r.reader, r.firstRead)
		q.followWakers(r.reader, r.firstRead)
		if q.wakingSocket == r.socket { // the reading thread was idle, waiting for this very request
			q.RequestPart = run.RequestPart{RequestWait: run.RequestWait{State: q.State, Why: q.Why}}
		}
		return
	}
	unsent := q.isWithin(r.unsent)
	next := sort.Search(len(r.workIntervals), func(i int) bool { return r.workIntervals[i].End > q.at })
	var holder *thread
	own := &span{}
	if next < len(r.workIntervals) && q.isWithin(r.workIntervals[next].Span) && (r.end == 0 || q.isBefore(r.end)) {
		holder = r.workIntervals[next].thread
		own = q.currentSpanOf(holder)
	}
	busy := own.state == threadRunning || own.waitKind == tracepoint.InSleep || own.waitKind >= tracepoint.InFileIO
	c, following := q.findCalls(r)
	switch {
	case busy:
		q.State, q.Why = q.describeSpan(own)
	case c != nil:
		q.explainCall(c)
	case unsent:
		q.State = run.StateUnsent
		q.Why = r.unsentReason
	case holder != nil:
		q.explainInProgress(r, holder, own)
	case following != nil && (next == len(r.workIntervals) || following.start < r.workIntervals[next].Start):
		q.explainQueued(following.caller, following.start, following.start)
	case next < len(r.workIntervals):
		work := &r.workIntervals[next]
		q.explainQueued(work.thread, work.Start, work.otherWorkEnd)
	default:
		q.explainQueued(r.reader, never, never)
	}
}

// currentSpanOf returns the span of t's timeline at the query's time, or an empty span if the timeline starts later.
func (q *stateQuery) currentSpanOf(t *thread) *span {
	i := t.spanIndexAt(q.at)
	q.isBefore(t.spanEnd(i))
	if i < 0 {
		return &span{}
	}
	return &t.spans[i]
}

// findCalls returns the outgoing call that r was waiting for at the query's time, and r's next call. If several calls
// are in flight, r counts as waiting for the call that ends last.
func (q *stateQuery) findCalls(r *request) (during, following *call) {
	const parallel = 32
	next := sort.Search(len(r.calls), func(i int) bool { return r.calls[i].start > q.at })
	if next < len(r.calls) && q.isBefore(r.calls[next].start) && r.calls[next].parent == r {
		following = r.calls[next]
	}
	var latest int64
	for _, c := range r.calls[max(next-parallel, 0):next] {
		end := c.end
		if end == 0 {
			end = never
		}
		// A request that was answered before its call ended did not wait for the call. If the client gave up on the
		// request instead, the request did wait.
		awaited := (r.failed || end-minMessageGap <= r.finishTime()) &&
			(c.end != 0 || c.socket.protocol != tracepoint.ProtocolUDP)
		if c.parent == r && !c.lost && !c.socket.isStream() && awaited && q.isBefore(end) && end > latest {
			during = c
			latest = end
		}
	}
	return during, following
}

// explainCall sets the query's result for a request that waits for the call c.
func (q *stateQuery) explainCall(c *call) {
	q.State = run.StatePeer
	q.Peer = c.socket.peer
	switch {
	case q.isWithin(c.unsent):
		q.State = run.StateUnsent
		q.Why = c.unsentReason
	case c.isConnect:
		q.Why = run.WhyConnect
	case c.failed || c.end == 0:
		q.Why = run.WhyNoReply
	}
}

// explainInProgress sets the query's result for a time in which the thread t was working on r. s is the span of t at
// that time.
func (q *stateQuery) explainInProgress(r *request, t *thread, s *span) {
	if s.onGIL {
		q.State = run.StateBlocked
		q.Why = run.WhyThread
		q.explainGILWait(t.process)
		return
	}
	q.State, q.Why = q.describeSpan(s)
	if q.State != run.StateBlocked || !s.waitsForThread() {
		return
	}
	waker := s.waker
	q.followWakers(waker, s.at)
	if waker.forkTime < r.firstRead || waker.pid == t.pid || s.cause == wokenByOtherRequest {
		return
	}
	q.Why = run.WhyChild
	// A child process works for the request, so the child's state becomes the request's state.
	if q.WakerState != "" && q.WakerState != run.StateBlocked {
		q.RequestWait = run.RequestWait{State: q.WakerState, Why: q.WakerWhy, Peer: q.Peer, WakerName: q.WakerName}
		if q.State == run.StateCPU {
			q.Why = run.WhyChild
		}
	}
}

// explainQueued sets the query's result for a time in which no thread was working on the request. The thread t
// continues the request at the time resumed, and has other work until otherWorkEnd.
func (q *stateQuery) explainQueued(t *thread, resumed, otherWorkEnd int64) {
	q.State = run.StateQueued
	if q.isBefore(otherWorkEnd) {
		q.markBusyEventLoop(t, resumed)
	}
	q.followWakers(t, resumed)
	if q.WakerState == "" && q.Queue != run.QueueGIL {
		q.RequestPart = run.RequestPart{RequestWait: run.RequestWait{State: run.StateUnattributed}}
	}
}

// followWakers finds the cause of a wait by following which thread woke which, starting at t. It stores the state of
// the last thread in that chain in the query's result. t ended the wait at the time done.
func (q *stateQuery) followWakers(t *thread, done int64) {
	for range maxWakerChain {
		if t.parent != nil && q.isBefore(t.forkTime) {
			done = t.forkTime
			t = t.parent
			continue
		}
		s := q.currentSpanOf(t)
		if s.state == threadUnknown {
			return
		}
		if t.name == vmThreadName {
			q.nameSafepoint(t)
		}
		s, done = t.relevantSpan(t.spanIndexAt(q.at), done)
		if s.onGIL {
			q.explainGILWait(t.process)
			return
		}
		// the thread only polls, as the Go runtime's sysmon thread does
		if s.waitKind == tracepoint.InSleep && done-s.from < maxRecheckTime {
			q.WakerState = ""
			q.WakerWhy = ""
			return
		}
		q.loopIdle = t.isEventLoop && t.usesEpoll && t.mayBeIdle(s)
		q.WakerState, q.WakerWhy = q.describeSpan(s)
		q.wakingSocket = s.socket
		if q.WakerState != run.StateBlocked || !s.waitsForThread() {
			return
		}
		t = s.waker
		done = s.at
	}
}

// relevantSpan returns the span of t that explains why a request waited during span i, and the end of the returned
// span. The request's wait ends at done. The result is span i itself unless t is an event loop, or the span is a sleep
// that t resumes after a timeout. An event loop wakes up for many requests, and only its last wake-up before done was
// for this request, so short jobs before that wake-up did not delay the request.
func (t *thread) relevantSpan(i int, done int64) (*span, int64) {
	s := &t.spans[i]
	idle := func(s *span) bool {
		return s.waitKind == tracepoint.InEpoll || (s.waitKind == tracepoint.InFutex && t.mayBeIdle(s))
	}
	small := s.state == threadRunnable || (s.state == threadRunning && t.spanEnd(i)-s.from < minMessageGap)
	switch {
	case !t.isEventLoop:
	case done == never && t.mayBeIdle(s):
		return &span{state: threadAsleep, waitKind: s.waitKind}, never
	case done != never && t.usesEpoll && (idle(s) || small):
		if j := t.lastSleepIndexBefore(t.spanIndexAt(done) + 1); j > i && idle(&t.spans[j]) {
			i = j
		}
	}
	i = t.skipIdleTimeouts(i, done)
	s = &t.spans[i]
	if s.at > done && t.spanEnd(i) <= done {
		// The sleep timed out, and then t ended the request's wait. The recorded waker came later, for something else.
		s = &span{from: s.from, state: threadAsleep, waitKind: s.waitKind, wakeup: wakeup{cause: wokenByTimer}}
	}
	return s, t.spanEnd(i)
}

// skipIdleTimeouts returns the index of the last sleep of the wait that span i is part of. A helper thread often waits
// with a timeout, finds nothing to do, and waits again. Such a timeout did not delay a request whose wait t ended at
// the later time done; what ended the last sleep did. The result is i if that span is not a sleep that timed out.
func (t *thread) skipIdleTimeouts(i int, done int64) int {
	const maxTimeouts = 256
	for range maxTimeouts {
		s := &t.spans[i]
		if (s.cause != wokenByTimer && s.cause != wokenWithoutReply) || s.waitKind == tracepoint.InSleep {
			break
		}
		next := t.sleepAfterRecheck(i)
		if next < 0 || t.spanEnd(next) > done || t.spans[next].waitKind != s.waitKind ||
			!isSameFutex(t.spans[next].futex, s.futex) {
			break
		}
		i = next
	}
	return i
}

// sleepAfterRecheck returns the index of the next sleep after span i. It returns -1 if there is none, or if t did real
// work in between: if it wrote to a socket, or ran for longer than a check of a condition takes.
func (t *thread) sleepAfterRecheck(i int) int {
	var cpu int64
	for j := i + 1; j < min(i+16, len(t.spans)); j++ {
		s := &t.spans[j]
		if s.state == threadRunning {
			cpu += t.spanEnd(j) - s.from
		}
		switch {
		case s.state == threadUnknown || s.wroteSocket || cpu > maxRecheckTime:
			return -1
		case s.state == threadAsleep && !s.isImposedByRuntime():
			return j
		}
	}
	return -1
}

func (s *span) waitsForThread() bool { return s.waker != nil && s.waitKind < tracepoint.InReceive }

// describeSpan returns the request state and the reason that correspond to a thread's span, and stores the span's
// details in q.
func (q *stateQuery) describeSpan(s *span) (run.RequestState, string) {
	switch s.state {
	case threadUnknown:
		return run.StateUnattributed, ""
	case threadRunning:
		return run.StateCPU, ""
	case threadRunnable:
		return run.StateRunnable, ""
	case threadThrottled:
		return run.StateRunnable, run.WhyThrottled
	}
	switch s.waitKind {
	case tracepoint.InFileIO:
		return run.StateDisk, ""
	case tracepoint.InSync:
		return run.StateDisk, run.WhySync
	case tracepoint.InSend:
		return run.StateUnsent, run.WhyWindow
	case tracepoint.InMemoryStall:
		return run.StateBlocked, run.WhyMemory
	case tracepoint.InStoppedState:
		return run.StateBlocked, run.WhyStopped
	}
	if s.socket != nil {
		q.Peer = s.socket.peer
	}
	if s.cause >= wokenByReply && s.cause <= wokenByRelayedMessage {
		return run.StatePeer, causeNames[s.cause]
	}
	if q.loopIdle && s.waker != nil {
		return run.StateBlocked, ""
	}
	if q.Syscall == "" {
		q.Syscall = waitNames[s.waitKind]
	}
	if s.waker != nil && (q.WakerName == "" || s.waitKind == tracepoint.InChildWait) {
		q.WakerName = s.waker.name
		q.PID = int(s.waker.pid)
	}
	switch s.waitKind {
	case tracepoint.InSleep:
		return run.StateBlocked, run.WhyTimer
	case tracepoint.InChildWait:
		return run.StateBlocked, run.WhyChild
	}
	return run.StateBlocked, causeNames[s.cause]
}

// causeNames maps each cause of a wake-up to the reason that samples report for the wait.
var causeNames = [...]string{
	wokenByTimer: run.WhyTimer, wokenByThread: run.WhyThread, wokenByOtherRequest: run.WhyRequest,
	wokenWithoutReply: run.WhyNoReply,
	wokenByConnect:    run.WhyConnect, wokenByRelayedMessage: run.WhyRelayed, wokenByOwnClient: run.WhyClient,
	wokenByOtherClient: run.WhyMessage,
}
