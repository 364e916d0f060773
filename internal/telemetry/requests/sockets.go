package requests

import (
	"cmp"
	"net/netip"
	"strconv"

	"brownout/internal/run"
	"brownout/internal/sys/tracepoint"
)

// A socket is the state of a traced socket. An accepted socket carries incoming requests, and any other carries
// outgoing calls.
type socket struct {
	node     *node
	protocol tracepoint.Protocol
	accepted bool
	key      connKey
	port     string
	peer     run.Endpoint
	otherEnd *socket // the other end of the connection, if that end is traced too

	lastUsed            int64
	closed              bool
	missedEvents        bool    // events were missed, so a request may have been read without a record
	unreadSince         int64   // arrival time of the unread data; 0 if there is none
	arrivedWhileTracing bool    // whether the unread data arrived while tracing was on
	reader              *thread // the thread that read from the socket last
	exchangeCount       int
	// outOfOrderScore rises when a message breaks the request-reply order, and falls with each exchange. A high score
	// marks the socket as a stream.
	outOfOrderScore int
	// multiplexed is set for good once the socket is known to carry HTTP/2 calls that cannot be told apart.
	multiplexed bool
	http2       http2State
	tls         tlsState

	request *request // the latest request on the socket
	call    *call
}

// A connKey identifies a connection by its addresses.
type connKey struct {
	local, remote netip.AddrPort
	netns         uint32 // the network namespace; set only for loopback addresses
}

// An exchange is a message and its reply. It holds the fields that requests and calls have in common.
type exchange struct {
	socket          *socket
	start, end      int64 // end is 0 before the reply, and advances with each part of the reply
	countsInSamples bool  // whether the exchange began while tracing was on, and so counts in samples
	failed          bool  // whether the connection closed without a reply
	// lost is set if the reply cannot be matched with its message, because events were missed or messages were out of
	// order.
	lost bool
	// unsent is the interval in which written data waited in the socket's send queue.
	unsent       run.Span
	unsentReason string
}

// A request is an exchange on an accepted socket: an incoming message and the node's reply.
type request struct {
	exchange
	reader              *thread
	goroutine           uint64 // the [tracepoint.Event.Goroutine] of the latest read
	firstRead, lastRead int64
	smallReadCount      int // number of small reads whose data arrived separately
	readerSleepCount    int // the reading thread's sleepCount at the time lastRead
	inAcceptQueue       bool
	// overlapped is set if the request seems to overlap with another message on its socket.
	overlapped bool
	// handedOff is set if a thread other than the reader wrote the reply.
	handedOff     bool
	addedToSample bool // whether the request has been added to a sample; it then no longer changes
	workIntervals []workInterval
	calls         []*call // calls made for the request, sorted by start time
}

// A workInterval is an interval in which a thread worked on a request, or slept while it was responsible for the
// request.
type workInterval struct {
	run.Span
	thread *thread
	// otherWorkEnd is the time up to which the thread is taken to have done other work before the interval.
	otherWorkEnd int64
}

// A call is an exchange that the node began on an outgoing socket, or an attempt to connect.
type call struct {
	exchange
	// isConnect is set if the call is an attempt to connect.
	isConnect bool
	lastWrite int64
	caller    *thread
	// parent is the request for which the call was made, if it is known.
	parent *request
	// callee is the request that the call caused at the peer, if the peer is traced.
	callee *request
}

// maxRecordsPerRequest bounds the number of work intervals, and of calls, that are recorded for one request.
const maxRecordsPerRequest = 1 << 13

func (e *exchange) awaitsReply() bool { return e.end == 0 && !e.lost }

// recordWrite records whether a write left data in the send queue, and why.
func (e *exchange) recordWrite(flags tracepoint.Flags, now int64) {
	var why string
	switch {
	case flags&tracepoint.HeldByNagle != 0:
		why = run.WhyNagle
	case flags&tracepoint.HeldByCork != 0:
		why = run.WhyCork
	case flags&tracepoint.HeldByReceiveWindow != 0:
		why = run.WhyWindow
	case flags&tracepoint.HeldByCongestion != 0:
		why = run.WhyCongestion
	default:
		e.markDrained(now)
		return
	}
	if e.unsentReason == "" {
		e.unsent.Start = now
	}
	e.unsent.End = never
	if e.unsentReason != run.WhyWindow { // keep WhyWindow, because a slow reader's window opens briefly after each read
		e.unsentReason = why
	}
}

// markDrained records that the send queue became empty at the given time.
func (e *exchange) markDrained(at int64) {
	if e.unsent.End == never {
		e.unsent.End = max(at, e.unsent.Start)
	}
}

// finishTime returns when the last byte of the reply was sent, or never.
func (r *request) finishTime() int64 { return max(cmp.Or(r.end, never), r.unsent.End) }

// isStream reports whether the socket carries a stream instead of requests and replies.
func (s *socket) isStream() bool {
	return s.looksLikeStream() || (!s.accepted && s.otherEnd != nil && s.otherEnd.looksLikeStream())
}

// looksLikeStream reports whether this end of the connection has seen signs of a stream. Unless the protocol is known,
// the sign is that more than about a quarter of the recent messages broke the request-reply order.
func (s *socket) looksLikeStream() bool {
	return s.multiplexed || (!s.http2.detected && (s.outOfOrderScore > 8 || s.tls.suspectsHTTP2()))
}

// isFromClient reports whether a read or write carries data from the end that opened the connection.
func (s *socket) isFromClient(e *tracepoint.Event) bool {
	return s.accepted == (e.Kind == tracepoint.Received)
}

func (s *socket) countOutOfOrder() { s.outOfOrderScore = min(s.outOfOrderScore+4, 64) }

func (s *socket) countExchange() {
	s.exchangeCount++
	s.outOfOrderScore = max(s.outOfOrderScore-1, 0)
}

// latestExchange returns the socket's latest request or call, or nil.
func (s *socket) latestExchange() *exchange {
	switch {
	case s.request != nil:
		return &s.request.exchange
	case s.call != nil:
		return &s.call.exchange
	}
	return nil
}

func (tracker *Tracker) handleSocketEvent(e *tracepoint.Event) {
	s := tracker.sockets[e.Socket]
	if s == nil {
		s = &socket{accepted: e.Flags&tracepoint.Accepted != 0}
		tracker.sockets[e.Socket] = s
	}
	s.lastUsed = tracker.now
	switch e.Kind {
	case tracepoint.DataArrived:
		s.unreadSince = tracker.now
		s.arrivedWhileTracing = tracker.isTracing()
	case tracepoint.SendQueueDrained:
		if x := s.latestExchange(); x != nil {
			x.markDrained(min(e.Arg, tracker.now))
		}
	case tracepoint.Connected:
		if c := s.call; c != nil && c.isConnect {
			c.end = tracker.now
		}
	case tracepoint.Closed:
		tracker.closeSocket(s)
	case tracepoint.SocketTraceEnded:
		tracker.resetSocket(s)
	default:
		tracker.handleSocketSyscall(tracker.identifySocket(s, e), tracker.findOrAddThread(e), e)
	}
}

// handleSocketSyscall handles a thread's system call on a socket.
func (tracker *Tracker) handleSocketSyscall(s *socket, t *thread, e *tracepoint.Event) {
	t.enterState(threadRunning, tracker.now) // the thread may have been running since before tracing began
	switch e.Kind {
	case tracepoint.Connecting:
		tracker.startCall(s, t).isConnect = true
	case tracepoint.ReceivedNothing:
		// A thread that keeps polling for more data is not working on a reply to the data that it has read.
		if r := s.request; r != nil && t == r.reader && t.sleepCount > r.readerSleepCount && !t.isEventLoop {
			s.countOutOfOrder()
		}
	case tracepoint.Received, tracepoint.Wrote:
		if e.Frames != 0 {
			tracker.handleHTTP2(s, t, e)
			return
		}
		s.addRecords(e, tracker.now)
		tracker.handleMessage(s, t, e)
	}
}

// handleMessage handles a read or write that is all or part of a request, a call or a reply.
func (tracker *Tracker) handleMessage(s *socket, t *thread, e *tracepoint.Event) {
	if e.Kind == tracepoint.Wrote {
		t.hasWritten = true
		s.updateUnread(e)
		t.lastSpan().wroteSocket = true
		if s.accepted {
			tracker.writeReply(s, t, e.Flags)
		} else {
			tracker.writeCall(s, t, e.Flags)
		}
		return
	}
	arrived := min(e.Arg, tracker.now)
	known := arrived > tracker.lastDrop
	if !known {
		arrived = tracker.now
	}
	if s.accepted {
		tracker.readRequest(s, t, arrived, known, e)
	} else {
		tracker.readReply(s, t, arrived)
	}
	s.updateUnread(e)
	s.reader = t
	s.missedEvents = false
	t.lastReadSocket = s
}

// updateUnread records that a read or write has left the socket without unread data. Before a write, the data may have
// been consumed by splice, which causes no event.
func (s *socket) updateUnread(e *tracepoint.Event) {
	if e.Flags&tracepoint.HasUnreadData == 0 {
		s.unreadSince = 0
	}
}

// identifySocket fills in a socket's addresses and peer from an event, and returns the socket. If a UDP socket has
// switched to another peer, it returns a new socket that replaces the old one.
func (tracker *Tracker) identifySocket(s *socket, e *tracepoint.Event) *socket {
	if s.node != nil && e.LocalPort == s.key.local.Port() &&
		(e.Protocol != tracepoint.ProtocolUDP || e.RemotePort == 0) {
		return s
	}
	s.node = tracker.nodes[e.Group]
	s.protocol = e.Protocol
	if e.Protocol == tracepoint.ProtocolUnix {
		s.port = "unix:" + string(e.Name())
		s.peer.Addr = s.port
		if s.accepted {
			s.peer.Addr = "unix"
		}
		return s
	}
	local, remote := e.Ends()
	if s.key.remote.IsValid() && s.key.remote != remote {
		tracker.closeSocket(s)
		s = &socket{node: s.node, protocol: s.protocol, lastUsed: tracker.now}
		tracker.sockets[e.Socket] = s
	}
	s.key = connKey{local: local, remote: remote}
	if remote.Addr().IsLoopback() {
		s.key.netns = e.NetNS
	}
	s.peer = run.Endpoint{Node: tracker.nodeNamesByAddr[remote.Addr()], Addr: remote.String()}
	switch {
	case e.Protocol == tracepoint.ProtocolUDP:
		s.peer.Addr = "udp:" + s.peer.Addr
		return s
	case s.accepted:
		s.port = strconv.Itoa(int(local.Port()))
		s.peer.Addr = remote.Addr().String()
	}
	tracker.socketsByAddr[s.key] = s
	if other := tracker.socketsByAddr[connKey{remote, local, s.key.netns}]; other != nil && other.otherEnd == nil {
		s.otherEnd = other
		s.peer.Node = other.node.name
		other.otherEnd = s
		other.peer.Node = s.node.name
	}
	return s
}

// readRequest handles a read by thread t from the accepted socket s. It starts a new request or continues the current
// one. arrived is when the data arrived, and known reports whether that time is reliable.
func (tracker *Tracker) readRequest(s *socket, t *thread, arrived int64, known bool, e *tracepoint.Event) {
	switch {
	case s.isStream() && s.otherEnd != nil && s.otherEnd.node != s.node:
		t.recordSocketWakeup(wokenByRelayedMessage, s, arrived)
	case s == t.lastServedSocket && !t.isEventLoop:
		t.recordSocketWakeup(wokenByOwnClient, s, arrived)
	default:
		t.recordSocketWakeup(wokenByOtherClient, s, arrived)
	}
	t.lastServedSocket = s
	t.pendingCall = nil
	r := s.request
	overlapped := r != nil && r.end-arrived > minMessageGap
	if r != nil && r.awaitsReply() && known && arrived-r.lastRead > minMessageGap {
		// The previous message needed no reply, or was only the start of this message, or will be answered out of
		// order.
		overlapped = true
		s.countOutOfOrder()
		r.countsInSamples = false
		r.lost = true
	}
	if r == nil || !r.awaitsReply() {
		if r != nil {
			r.markDrained(tracker.now)
		}
		s.countExchange()
		// The kernel records the arrival of data on a new socket only while tracing is on.
		counted := (s.arrivedWhileTracing && s.unreadSince != 0) ||
			(s.unreadSince == 0 && known && (s.reader == nil || tracker.isTracing()))
		r = &request{
			exchange: exchange{socket: s, start: arrived, countsInSamples: counted},
			reader:   t, firstRead: tracker.now, inAcceptQueue: e.Flags&tracepoint.ArrivedBeforeAccept != 0,
			overlapped: overlapped,
		}
		s.request = r
		tracker.requests = append(tracker.requests, r)
	}
	const smallMessage = 512
	if s.unreadSince != 0 && e.Other < smallMessage {
		r.smallReadCount++
		if r.smallReadCount > 2 { // more reads than a header and a body would need
			r.overlapped = true
			s.countOutOfOrder()
		}
	}
	r.lastRead = tracker.now
	if !s.http2.detected { // the goroutine that reads HTTP/2 frames does not handle the request
		r.goroutine = e.Goroutine
	}
	r.readerSleepCount = t.sleepCount
	t.switchToRequest(r, tracker.now)
}

// writeReply handles a write by thread t to the accepted socket s, which is all or part of a reply.
func (tracker *Tracker) writeReply(s *socket, t *thread, flags tracepoint.Flags) {
	r := s.request
	t.lastServedSocket = s
	t.lastReply = tracker.now
	t.pendingCall = nil
	if s.missedEvents {
		r = tracker.inferStalledRequest(s, t)
	}
	if r == nil { // the write is a greeting, or the reply to a request from before tracing began
		return
	}
	if r.addedToSample || (!r.awaitsReply() && t.currentRequest != r && r.unsentReason == "" &&
		tracker.now-r.end > minMessageGap) {
		s.countOutOfOrder()
		if s.tls.detected && !s.isStream() { // the first write may have held only HTTP/2's headers or a control frame
			r.countsInSamples = false
		}
		return
	}
	if t.lastReadSocket != nil && t.lastReadSocket.call != nil && r.awaitsReply() {
		r.adoptCall(t.lastReadSocket.call)
	}
	t.switchToRequest(r, tracker.now)
	r.handedOff = r.handedOff || t != r.reader
	r.end = tracker.now
	r.recordWrite(flags, tracker.now)
}

// inferStalledRequest returns a record for the request that t is replying to, if that request began while tracing was
// paused and is slow. Otherwise it returns nil. This case matters because a stall that stops all clients
// of a busy server nearly always begins while tracing is paused.
func (tracker *Tracker) inferStalledRequest(s *socket, t *thread) *request {
	s.missedEvents = false
	from := tracker.lastTracingWindow().Start
	if !tracker.isTracing() || tracker.now-from < int64(FlushDelay) {
		return nil
	}
	s.request = &request{exchange: exchange{socket: s, start: from, countsInSamples: true}, reader: t, firstRead: from}
	tracker.requests = append(tracker.requests, s.request)
	if t.currentRequest == nil && !t.isEventLoop {
		t.switchToRequest(s.request, from)
	}
	return s.request
}

// adoptCall makes r the parent of the call c, whose reply was read just before r was answered. Until now, c may have
// had no parent or the wrong one: the thread that made the call may have had no current request, or may have read
// several requests at once.
func (r *request) adoptCall(c *call) {
	if c.parent == r || c.start < r.firstRead || c.socket.isStream() {
		return
	}
	if n := len(r.calls); n > 0 && (c.parent != nil || r.calls[n-1].start > c.start) {
		return
	}
	if c.parent != nil && !c.parent.awaitsReply() { // c's parent has already been answered, so c belongs to that parent
		return
	}
	c.parent = r
	r.calls = append(r.calls, c)
}

func (tracker *Tracker) startCall(s *socket, t *thread) *call {
	c := &call{exchange: exchange{socket: s, start: tracker.now, countsInSamples: tracker.isTracing()}, caller: t}
	if r := t.currentRequest; r != nil && !r.addedToSample && (r.awaitsReply() || !t.isEventLoop) &&
		len(r.calls) < maxRecordsPerRequest {
		c.parent = r
		r.calls = append(r.calls, c)
	}
	s.call = c
	t.pendingCall = c
	tracker.calls = append(tracker.calls, c)
	return c
}

// resumeParentRequest makes t continue with the request for which the call c was made.
func (t *thread) resumeParentRequest(c *call, now int64) {
	switch {
	case c.parent != nil && !c.parent.addedToSample && !c.parent.lost && (c.caller == t || t.isEventLoop):
		t.switchToRequest(c.parent, now)
	case t.isEventLoop:
		t.switchToRequest(nil, now)
	}
}

// writeCall handles a write by thread t to the outgoing socket s. It starts a new call or continues the current one.
func (tracker *Tracker) writeCall(s *socket, t *thread, flags tracepoint.Flags) {
	c := s.call
	switch {
	case c == nil:
	case c.isConnect:
		t.recordSocketWakeup(wokenByConnect, s, c.end)
		if c.parent != nil && c.parent.awaitsReply() {
			t.resumeParentRequest(c, tracker.now)
		}
	case c.awaitsReply() && tracker.now-c.lastWrite > minMessageGap &&
		(c.parent == nil || c.parent != t.currentRequest) &&
		c.unsentReason == "":
		s.countOutOfOrder()
		c.lost = true
	}
	if c == nil || c.isConnect || !c.awaitsReply() {
		s.countExchange()
		c = tracker.startCall(s, t)
	}
	c.lastWrite = tracker.now
	c.recordWrite(flags, tracker.now)
}

// readReply handles a read by thread t from the outgoing socket s, which is all or part of the reply to a call.
func (tracker *Tracker) readReply(s *socket, t *thread, arrived int64) {
	t.recordSocketWakeup(wokenByReply, s, arrived)
	t.pendingCall = nil
	c := s.call
	if c == nil {
		return
	}
	t.resumeParentRequest(c, tracker.now)
	switch {
	case c.isConnect: // the peer sent a greeting, which is not a reply
	case c.end != 0 && s.unreadSince == 0: // the thread read more of a reply that had already arrived
	case c.end != 0 && arrived-c.end > minMessageGap && (c.parent == nil || c.parent.addedToSample):
		s.countOutOfOrder()
		if s.tls.detected && !s.isStream() { // as in writeReply
			c.countsInSamples = false
		}
	default:
		c.end = max(arrived, c.start)
		c.markDrained(c.end)
		if s.otherEnd != nil && s.otherEnd.request != nil && s.otherEnd.request.finishTime() >= c.start-minMessageGap {
			c.callee = s.otherEnd.request
		}
	}
}

func (tracker *Tracker) closeSocket(s *socket) {
	s.closed = true
	x := s.latestExchange()
	if x == nil {
		return
	}
	x.markDrained(tracker.now)
	if x.awaitsReply() {
		x.end = tracker.now
		x.failed = s.accepted || s.unreadSince == 0
	}
}

// resetSocket discards a socket's current exchange, because further events of the socket will be missed.
func (tracker *Tracker) resetSocket(s *socket) {
	if x := s.latestExchange(); x != nil && (x.awaitsReply() || x.unsent.End == never) {
		x.lost = true
	}
	// Do not set the flag on a socket with few exchanges. Such a socket may belong to a subscriber, and messages to a
	// subscriber are not replies.
	s.missedEvents = s.exchangeCount > 2 && !s.isStream()
	s.request = nil
	s.call = nil
	s.unreadSince = 0
	s.http2 = http2State{detected: s.http2.detected}
}
