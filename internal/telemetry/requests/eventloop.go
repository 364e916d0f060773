package requests

import (
	"slices"

	"brownout/internal/run"
	"brownout/internal/sys/tracepoint"
)

// connectionUse records how a thread uses accepted connections. That distinguishes an event loop from a worker in a
// pool, and from a thread that serves one connection.
type connectionUse struct {
	last     *socket // the connection of the last request that the thread turned to
	lastTime int64   // when the thread last read or wrote for a request

	several      bool // the thread has served more than one connection
	interleaved  bool // the thread has returned to a connection after serving another one
	shared       bool // another thread has served one of the thread's connections
	idlesOnFutex bool // the thread has slept on a futex between requests, as a worker in a pool does
}

// eventLoopNames are the thread names of programs that are known to be event loops.
var eventLoopNames = []string{"node", "MainThread", "nginx", "redis-server", "valkey-server", "uvicorn"}

// recordConnectionUse records that t reads or writes for a request on the accepted socket s.
func (t *thread) recordConnectionUse(s *socket, now int64) {
	use := &t.connections
	if s.reader != nil && s.reader != t {
		use.shared = true
		s.reader.connections.shared = true
	}
	if use.last != nil && use.last != s {
		use.several = true
		use.interleaved = use.interleaved || s.reader == t
	}
	use.last = s
	use.lastTime = now
}

// isSoleEventLoop reports whether t is an event loop that serves its connections alone, so that no other thread can
// take over while t is busy. A saturated loop never sleeps in epoll, so other signs count too.
func (t *thread) isSoleEventLoop() bool {
	use := &t.connections
	if !use.several || use.shared || t.sharesRequests {
		return false
	}
	isLoop := t.usesEpoll || (use.interleaved && !use.idlesOnFutex) || slices.Contains(eventLoopNames, t.name)
	return isLoop && !t.process.runtime().IsGo
}

// markBusyEventLoop sets the query's queue if t is an event loop whose other work delays the request at the query's
// time. t turns to the request at the time resumed.
func (q *stateQuery) markBusyEventLoop(t *thread, resumed int64) {
	const maxSpans = 256 // bounds the search for a time at which the loop was idle
	i := t.spanIndexAt(q.at)
	if i < 0 || t.spans[i].state == threadUnknown || !t.isSoleEventLoop() {
		return
	}
	// A loop that polls its sockets does not sleep while one of them has unread data.
	pollsSockets := !t.usesEpoll && q.State != run.StateUnread
	isIdle := func(s *span) bool {
		return s.waitKind == tracepoint.InEpoll || (s.waitKind == tracepoint.InPoll && pollsSockets)
	}
	// If the loop ran out of work before it turned to the request, the request was waiting for something else.
	last := t.spanIndexAt(resumed)
	for j := last; j >= max(i, last-maxSpans); j-- {
		if isIdle(&t.spans[j]) {
			return
		}
	}
	// The loop is not busy while it waits for a CPU after being idle, or if it turns to the request at once.
	if j := t.lastSleepIndexBefore(i + 1); j >= 0 && isIdle(&t.spans[j]) {
		waitsForCPU := j == i-1 && t.spans[i].state != threadRunning
		if waitsForCPU || (i == last && i <= j+2 && resumed-t.spans[i].from < maxRecheckTime) {
			return
		}
	}
	q.Queue = run.QueueEventLoop
}
