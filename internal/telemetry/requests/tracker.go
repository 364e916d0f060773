// Package requests infers requests from the kernel's socket events, and explains their time with its scheduler events.
//
// A [Tracker] does no I/O. It keeps a timeline of each thread (threads.go) and the requests and calls of each socket
// (sockets.go, with http2.go and tls.go for HTTP/2). When a request has ended, it reads the timelines of the threads
// that the request waited for (explain.go), and adds the result to the node's sample (sums.go).
//
// Three kinds of waits get a name of their own: for a busy event loop (eventloop.go), for CPython's GIL (gil.go), and
// for a JVM's garbage collector (jvm.go).
package requests

import (
	"maps"
	"math"
	"net/netip"
	"slices"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/tracepoint"
)

const (
	never = math.MaxInt64

	// FlushDelay is how long after its end an interval can be turned into samples. By then, a reply is assumed to be
	// complete.
	FlushDelay = 100 * time.Millisecond
	// minMessageGap is the minimum time between two messages. Reads or writes that are closer together count as parts
	// of one message.
	minMessageGap = int64(time.Millisecond)

	// timelineRetention is how much of each thread's timeline is kept before the start of the oldest request. Requests
	// that are still in an accept queue need that history.
	timelineRetention = int64(5 * time.Second)
	// idleRetention is the time after which idle sockets and threads are dropped. It is needed because only TCP sockets
	// report every close.
	idleRetention = int64(time.Minute)
)

// A Tracker reconstructs the requests of nodes from kernel events. Only one goroutine may use it.
type Tracker struct {
	nodes           []*node // indexed by the group number in events
	nodeNamesByAddr map[netip.Addr]string
	runZero         int64

	threads        map[uint32]*thread
	processes      processTable
	removedThreads []*thread // removed threads whose timelines may still be needed
	sockets        map[uint64]*socket
	socketsByAddr  map[connKey]*socket // TCP sockets by their addresses

	requests []*request // requests that have not been added to a sample yet
	calls    []*call    // calls that have not been added to a sample yet

	now            int64 // time of the latest event; never decreases
	lastDrop       int64 // events before this time may be missing
	lastFlush      int64
	tracingWindows []run.Span // intervals since the last flush in which tracing was on; never empty
	steps          []step     // a buffer that splitIntoSteps reuses
}

// NewTracker returns a tracker whose first interval begins at start. names maps each known address to its node's name.
// Times in samples are relative to zero.
func NewTracker(nodes []string, names map[netip.Addr]string, zero, start int64) *Tracker {
	k := &Tracker{
		nodeNamesByAddr: names, runZero: zero, now: start, lastFlush: start,
		tracingWindows: []run.Span{{Start: start, End: start}},
		threads:        map[uint32]*thread{}, sockets: map[uint64]*socket{}, socketsByAddr: map[connKey]*socket{},
	}
	for _, name := range nodes {
		k.nodes = append(k.nodes, &node{name: name, intervalSums: newIntervalSums()})
	}
	return k
}

// Add processes the next event.
func (tracker *Tracker) Add(e *tracepoint.Event) {
	tracker.now = max(tracker.now, e.Time)
	switch {
	case e.Kind == tracepoint.Resumed:
		tracker.markTracingPaused()
		tracker.tracingWindows = append(tracker.tracingWindows, run.Span{Start: tracker.now, End: never})
	case e.Kind == tracepoint.Paused:
		tracker.markTracingPaused()
	case e.Kind == tracepoint.Dropped:
		tracker.lastDrop = tracker.now
		tracker.markTracingPaused()
		for _, t := range tracker.threads {
			tracker.resetThread(t)
		}
		for _, s := range tracker.sockets {
			tracker.resetSocket(s)
		}
	case e.Socket != 0:
		tracker.handleSocketEvent(e)
	default:
		tracker.handleThreadEvent(e)
	}
}

func (tracker *Tracker) lastTracingWindow() *run.Span {
	return &tracker.tracingWindows[len(tracker.tracingWindows)-1]
}

func (tracker *Tracker) markTracingPaused() {
	w := tracker.lastTracingWindow()
	w.End = min(w.End, tracker.now)
}

func (tracker *Tracker) isTracing() bool { return tracker.lastTracingWindow().End == never }

// tracedTime returns the time between from and to in which tracing was on.
func (tracker *Tracker) tracedTime(from, to int64) (ns int64) {
	for _, w := range tracker.tracingWindows {
		ns += max(min(w.End, to)-max(w.Start, from), 0)
	}
	return ns
}

// isTracingWindowShort reports whether the latest period of tracing has been so short that the nodes must be very busy.
func (tracker *Tracker) isTracingWindowShort(now int64) bool {
	w := tracker.lastTracingWindow()
	return min(w.End, now)-w.Start < int64(100*time.Millisecond)
}

// hasPendingExchange reports whether a recent request or call is unfinished, so that further events are needed.
func (tracker *Tracker) hasPendingExchange(now int64) bool {
	open := func(x *exchange) bool {
		unfinished := !x.lost && (x.end == 0 || x.unsent.End == never)
		return unfinished && x.countsInSamples && !x.socket.isStream() && now-x.start < timelineRetention
	}
	for _, s := range tracker.sockets {
		unread := !s.closed && s.arrivedWhileTracing && s.unreadSince != 0 && now-s.unreadSince < timelineRetention
		if x := s.latestExchange(); unread || (x != nil && open(x)) {
			return true
		}
	}
	return false
}

// IsServingRequest reports whether a thread is working on an unanswered request. known is false if the thread is not
// being traced, or if its process serves no requests or passes them between threads.
func (tracker *Tracker) IsServingRequest(tid int) (holds, known bool) {
	t := tracker.threads[uint32(tid)]
	if t == nil || t.lastSpan().state == threadUnknown {
		return false, false
	}
	r := t.currentRequest
	holds = r != nil && r.awaitsReply() && !r.socket.isStream()
	return holds, holds || (t.lastServedSocket != nil && !t.sharesRequests)
}

// RequestGoroutines returns the addresses of the goroutines that read the unanswered requests of a process, in
// ascending order. It leaves out streams and HTTP/2. The values come from a register, and have no meaning unless the
// process is a Go program.
func (tracker *Tracker) RequestGoroutines(pid int) []uint64 {
	var goroutines []uint64
	for _, r := range tracker.requests {
		if r.goroutine != 0 && int(r.reader.pid) == pid && r.awaitsReply() && !r.socket.isStream() {
			goroutines = append(goroutines, r.goroutine)
		}
	}
	slices.Sort(goroutines)
	return slices.Compact(goroutines)
}

// Flush returns each node's sample for the interval that ends at end. The caller should first add the events up to
// [FlushDelay] after end.
func (tracker *Tracker) Flush(end int64) []run.RequestSample {
	for _, s := range tracker.sockets {
		s.detectStreamingCall(end)
	}
	tracker.sumCalls(end)
	oldest := tracker.sumRequests(end)
	for tid, t := range tracker.threads {
		tracker.sumCPU(t, end)
		t.sumGCPauses(end)
		t.trimSpans(oldest - timelineRetention)
		if last := t.lastSpan(); last.state == threadUnknown && last.from <= end &&
			(t.exited || end-last.from > idleRetention) {
			delete(tracker.threads, tid)
			tracker.removedThreads = append(tracker.removedThreads, t)
		}
	}
	tracker.processes.trim(tracker.threads, oldest-timelineRetention)
	tracker.removedThreads = slices.DeleteFunc(tracker.removedThreads,
		func(t *thread) bool { return t.clearIfEnded(oldest - timelineRetention) })
	maps.DeleteFunc(tracker.sockets, func(_ uint64, s *socket) bool {
		s.closed = s.closed || end-s.lastUsed > idleRetention
		if !s.closed || s.lastUsed > end {
			return false
		}
		tracker.resetSocket(s)
		return true
	})
	maps.DeleteFunc(tracker.socketsByAddr, func(_ connKey, s *socket) bool { return s.closed && s.lastUsed <= end })
	samples := make([]run.RequestSample, len(tracker.nodes))
	for i, n := range tracker.nodes {
		samples[i] = tracker.buildSample(n, end)
		n.intervalSums = newIntervalSums()
	}
	for len(tracker.tracingWindows) > 1 && tracker.tracingWindows[0].End <= end {
		tracker.tracingWindows = tracker.tracingWindows[1:]
	}
	tracker.lastFlush = end
	return samples
}
