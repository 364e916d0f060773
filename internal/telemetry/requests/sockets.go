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
	ends     ends
	port     string
	peer     run.Endpoint
	other    *socket // the other end, if it is traced

	used    int64
	closed  bool
	unseen  bool    // events were missed, so a request may have been read unnoticed
	arrived int64   // arrival time of the unread data; 0 if there is none
	counts  bool    // the unread data arrived while tracing was on
	reader  *thread // the thread that read from the socket last
	turns   int
	odd     int // out-of-order score: rises when a message breaks the request-reply order, falls per exchange

	request *request // the latest request on the socket
	call    *call
}

// A connKey identifies a connection by its addresses.
type ends struct {
	local, remote netip.AddrPort
	netns         uint32 // set only for loopback addresses
}

// An exchange is a message and its reply. It holds the fields that requests and calls have in common.
type exchange struct {
	socket     *socket
	start, end int64 // end is 0 before the reply, and advances with each part of the reply
	counted    bool  // the exchange began while tracing was on, so it counts in samples
	failed     bool  // the connection closed without a reply
	// lost is set if the reply cannot be matched, because events were missed or messages were out of order.
	lost bool
	// unsent is the interval in which written data waited in the send queue.
	unsent    window
	unsentWhy string
}

// A request is an incoming exchange on an accepted socket.
type request struct {
	exchange
	reader         *thread
	read, lastRead int64
	reads          int // number of small reads whose data arrived separately
	sleeps         int // the reader's sleep count at lastRead
	early          bool
	// overlapped is set if the request seems to overlap with another message on its socket.
	overlapped bool
	// handedOff is set if a thread other than the reader wrote the reply.
	handedOff bool
	summed    bool // the request has been summed into a sample and no longer changes
	holds     []hold
	calls     []*call // calls made for the request, sorted by start time
}

// A hold is an interval in which a thread worked on a request, or slept while responsible for it.
type hold struct {
	window
	thread *thread
}

// A call is an outgoing exchange, or an attempt to connect.
type call struct {
	exchange
	connect bool
	written int64
	caller  *thread
	parent  *request
	callee  *request
}

// maxHoldsOrCalls bounds the number of holds, and of calls, that are recorded for one request.
const maxLinks = 1 << 13

func (x *exchange) waiting() bool { return x.end == 0 && !x.lost }

// recordWrite records whether a write left data in the send queue, and why.
func (x *exchange) wrote(flags tracepoint.Flags, now int64) {
	var why string
	switch {
	case flags&tracepoint.Nagle != 0:
		why = run.WhyNagle
	case flags&tracepoint.Cork != 0:
		why = run.WhyCork
	case flags&tracepoint.Window != 0:
		why = run.WhyWindow
	case flags&tracepoint.Congestion != 0:
		why = run.WhyCongestion
	default:
		x.drained(now)
		return
	}
	if x.unsentWhy == "" {
		x.unsent.from = now
	}
	x.unsent.to = never
	if x.unsentWhy != run.WhyWindow { // keep WhyWindow, because a slow reader's window opens briefly after each read
		x.unsentWhy = why
	}
}

// markDrained records that the send queue became empty at the given time.
func (x *exchange) drained(at int64) {
	if x.unsent.to == never {
		x.unsent.to = max(at, x.unsent.from)
	}
}

// finishTime returns when the last byte of the reply was sent, or never.
func (r *request) finish() int64 { return max(cmp.Or(r.end, never), r.unsent.to) }

// stream reports whether the socket carries a stream instead of requests and replies: more than about a quarter of its
// recent messages broke the request-reply order.
func (s *socket) stream() bool { return s.odd > 8 || !s.accepted && s.other != nil && s.other.odd > 8 }

func (s *socket) outOfTurn() { s.odd = min(s.odd+4, 64) }

func (s *socket) turn() {
	s.turns++
	s.odd = max(s.odd-1, 0)
}

// latest returns the socket's latest request or call, or nil.
func (s *socket) latest() *exchange {
	switch {
	case s.request != nil:
		return &s.request.exchange
	case s.call != nil:
		return &s.call.exchange
	}
	return nil
}

func (k *Tracker) onSocket(e *tracepoint.Event) {
	s := k.sockets[e.Socket]
	if s == nil {
		s = &socket{accepted: e.Flags&tracepoint.Accepted != 0}
		k.sockets[e.Socket] = s
	}
	s.used = k.now
	switch e.Kind {
	case tracepoint.Arrived:
		s.arrived = k.now
		s.counts = k.tracing()
	case tracepoint.Drained:
		if x := s.latest(); x != nil {
			x.drained(min(e.Arg, k.now))
		}
	case tracepoint.Connected:
		if c := s.call; c != nil && c.connect {
			c.end = k.now
		}
	case tracepoint.Closed:
		k.close(s)
	case tracepoint.SocketCut:
		k.cutSocket(s)
	default:
		k.onUse(k.describe(s, e), k.thread(e), e)
	}
}

// onUse handles a thread's system call on a socket.
func (k *Tracker) onUse(s *socket, t *thread, e *tracepoint.Event) {
	t.enter(running, k.now) // the thread may have been running since before tracing began
	switch e.Kind {
	case tracepoint.Connecting:
		k.startCall(s, t).connect = true
	case tracepoint.ReceivedNothing:
		// A thread that keeps polling for more data is not working on a reply to what it has read.
		if r := s.request; r != nil && t == r.reader && t.sleeps > r.sleeps && !t.shared {
			s.outOfTurn()
		}
	case tracepoint.Received:
		arrived := min(e.Arg, k.now)
		known := arrived > k.dropped
		if !known {
			arrived = k.now
		}
		if s.accepted {
			k.readRequest(s, t, arrived, known, e)
		} else {
			k.readReply(s, t, arrived)
		}
		s.arrived = 0
		s.reader = t
		s.unseen = false
		t.heard = s
	case tracepoint.Wrote:
		t.writes = true
		if e.Flags&tracepoint.Pending == 0 {
			s.arrived = 0 // the data was consumed by splice, which causes no event
		}
		if s.accepted {
			k.writeReply(s, t, e.Flags)
		} else {
			k.writeCall(s, t, e.Flags)
		}
	}
}

// identifySocket fills in a socket's addresses and peer from an event, and returns the socket. A UDP socket that
// switches to another peer is replaced by a new one.
func (k *Tracker) describe(s *socket, e *tracepoint.Event) *socket {
	if s.node != nil && e.LocalPort == s.ends.local.Port() && (e.Protocol != tracepoint.OverUDP || e.RemotePort == 0) {
		return s
	}
	s.node = k.nodes[e.Group]
	s.protocol = e.Protocol
	if e.Protocol == tracepoint.OverUnix {
		s.port = "unix:" + string(e.Name())
		s.peer.Addr = s.port
		if s.accepted {
			s.peer.Addr = "unix"
		}
		return s
	}
	local, remote := e.Ends()
	if s.ends.remote.IsValid() && s.ends.remote != remote {
		k.close(s)
		s = &socket{node: s.node, protocol: s.protocol, used: k.now}
		k.sockets[e.Socket] = s
	}
	s.ends = ends{local: local, remote: remote}
	if remote.Addr().IsLoopback() {
		s.ends.netns = e.NetNS
	}
	s.peer = run.Endpoint{Node: k.names[remote.Addr()], Addr: remote.String()}
	switch {
	case e.Protocol == tracepoint.OverUDP:
		s.peer.Addr = "udp:" + s.peer.Addr
		return s
	case s.accepted:
		s.port = strconv.Itoa(int(local.Port()))
		s.peer.Addr = remote.Addr().String()
	}
	k.ends[s.ends] = s
	if other := k.ends[ends{remote, local, s.ends.netns}]; other != nil && other.other == nil {
		s.other = other
		s.peer.Node = other.node.name
		other.other = s
		other.peer.Node = s.node.name
	}
	return s
}

func (k *Tracker) readRequest(s *socket, t *thread, arrived int64, known bool, e *tracepoint.Event) {
	switch {
	case s.stream() && s.other != nil && s.other.node != s.node:
		t.wokenBy(byRelay, s, arrived)
	case s == t.served && !t.shared:
		t.wokenBy(byClient, s, arrived)
	default:
		t.wokenBy(byMessage, s, arrived)
	}
	t.served = s
	t.awaits = nil
	r := s.request
	overlapped := r != nil && r.end-arrived > apart
	if r != nil && r.waiting() && known && arrived-r.lastRead > apart {
		// The previous message needed no reply, or was only the start of this one, or will be answered out of order.
		overlapped = true
		s.outOfTurn()
		r.counted = false
		r.lost = true
	}
	if r == nil || !r.waiting() {
		if r != nil {
			r.drained(k.now)
		}
		s.turn()
		// The kernel notes the arrival on a new socket only while tracing is on.
		counted := s.counts && s.arrived != 0 || s.arrived == 0 && known && (s.reader == nil || k.tracing())
		r = &request{
			exchange: exchange{socket: s, start: arrived, counted: counted},
			reader:   t, read: k.now, early: e.Flags&tracepoint.Early != 0, overlapped: overlapped,
		}
		s.request = r
		k.requests = append(k.requests, r)
	}
	const smallMessage = 512
	if s.arrived != 0 && e.Other < smallMessage {
		r.reads++
		if r.reads > 2 { // more reads than a header and a body would need
			r.overlapped = true
			s.outOfTurn()
		}
	}
	r.lastRead = k.now
	r.sleeps = t.sleeps
	t.take(r, k.now)
}

func (k *Tracker) writeReply(s *socket, t *thread, flags tracepoint.Flags) {
	r := s.request
	t.served = s
	t.replied = k.now
	t.awaits = nil
	if s.unseen {
		r = k.stalled(s, t)
	}
	if r == nil { // the write is a greeting, or the reply to a request from before tracing began
		return
	}
	if r.summed || !r.waiting() && t.current != r && r.unsentWhy == "" && k.now-r.end > apart {
		s.outOfTurn()
		return
	}
	if t.heard != nil && t.heard.call != nil && r.waiting() {
		r.adopt(t.heard.call)
	}
	t.take(r, k.now)
	r.handedOff = r.handedOff || t != r.reader
	r.end = k.now
	r.wrote(flags, k.now)
}

// inferStalledRequest returns a request for the reply that t writes, if the real request began while tracing was paused
// and has lasted long since. Otherwise it returns nil. A stall that stops all clients of a busy server nearly always
// begins during a pause.
func (k *Tracker) stalled(s *socket, t *thread) *request {
	s.unseen = false
	from := k.window().from
	if !k.tracing() || k.now-from < int64(Lag) {
		return nil
	}
	s.request = &request{exchange: exchange{socket: s, start: from, counted: true}, reader: t, read: from}
	k.requests = append(k.requests, s.request)
	if t.current == nil && !t.shared {
		t.take(s.request, from)
	}
	return s.request
}

// adoptCall assigns to r the call whose reply was read just before r was answered. The thread that made the call may
// have held no request then, or may have read several at once.
func (r *request) adopt(c *call) {
	if c.parent == r || c.start < r.read || c.socket.stream() {
		return
	}
	if n := len(r.calls); n > 0 && (c.parent != nil || r.calls[n-1].start > c.start) {
		return
	}
	if c.parent != nil && !c.parent.waiting() { // the call's current parent has already been answered with this reply
		return
	}
	c.parent = r
	r.calls = append(r.calls, c)
}

func (k *Tracker) startCall(s *socket, t *thread) *call {
	c := &call{exchange: exchange{socket: s, start: k.now, counted: k.tracing()}, caller: t}
	if r := t.current; r != nil && !r.summed && (r.waiting() || !t.shared) && len(r.calls) < maxLinks {
		c.parent = r
		r.calls = append(r.calls, c)
	}
	s.call = c
	t.awaits = c
	k.calls = append(k.calls, c)
	return c
}

// resumeCaller makes t continue with the request for which the call c was made.
func (t *thread) resume(c *call, now int64) {
	switch {
	case c.parent != nil && !c.parent.summed && !c.parent.lost && (c.caller == t || t.shared):
		t.take(c.parent, now)
	case t.shared:
		t.take(nil, now)
	}
}

func (k *Tracker) writeCall(s *socket, t *thread, flags tracepoint.Flags) {
	c := s.call
	switch {
	case c == nil:
	case c.connect:
		t.wokenBy(byConnect, s, c.end)
		if c.parent != nil && c.parent.waiting() {
			t.resume(c, k.now)
		}
	case c.waiting() && k.now-c.written > apart && (c.parent == nil || c.parent != t.current) && c.unsentWhy == "":
		s.outOfTurn()
		c.lost = true
	}
	if c == nil || c.connect || !c.waiting() {
		s.turn()
		c = k.startCall(s, t)
	}
	c.written = k.now
	c.wrote(flags, k.now)
}

func (k *Tracker) readReply(s *socket, t *thread, arrived int64) {
	t.wokenBy(byReply, s, arrived)
	t.awaits = nil
	c := s.call
	if c == nil {
		return
	}
	t.resume(c, k.now)
	switch {
	case c.connect: // the peer sent a greeting, which is not a reply
	case c.end != 0 && s.arrived == 0: // the thread read more of a reply that had already arrived
	case c.end != 0 && arrived-c.end > apart && (c.parent == nil || c.parent.summed):
		s.outOfTurn()
	default:
		c.end = max(arrived, c.start)
		c.drained(c.end)
		if s.other != nil && s.other.request != nil && s.other.request.finish() >= c.start-apart {
			c.callee = s.other.request
		}
	}
}

func (k *Tracker) close(s *socket) {
	s.closed = true
	x := s.latest()
	if x == nil {
		return
	}
	x.drained(k.now)
	if x.waiting() {
		x.end = k.now
		x.failed = s.accepted || s.arrived == 0
	}
}

// resetSocket discards a socket's current exchange, because further events of the socket will be missed.
func (k *Tracker) cutSocket(s *socket) {
	if x := s.latest(); x != nil && (x.waiting() || x.unsent.to == never) {
		x.lost = true
	}
	// a socket with few exchanges may be a subscriber, whose messages are not replies
	s.unseen = s.turns > 2 && !s.stream()
	s.request = nil
	s.call = nil
	s.arrived = 0
}
