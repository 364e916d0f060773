package requests

import (
	"time"

	"brownout/internal/sys/tracepoint"
)

const (
	// maxStrayMessages is how many messages in a row may belong to no known call. A few do if tracing starts in the
	// middle of a call. More belong to a streaming call that began earlier.
	maxStrayMessages = 8
	// maxReplyBodyTime is how long the body of a reply may last before its call counts as a streaming call.
	maxReplyBodyTime = int64(time.Second)
)

// An http2State is the state of a connection that carries HTTP/2 without TLS. The kernel reports which reads and writes
// open and end a call, so such a connection can be timed while it has one call at a time.
type http2State struct {
	detected bool
	// replyBodySince is when the body of the latest call's reply began, or 0.
	replyBodySince   int64
	strayMessages    int
	lastStrayMessage int64
	// expectsLateWrite is set if the next write was made before the latest call arrived. The kernel reports a write
	// when it returns, and a quick client can have sent its next call by then.
	expectsLateWrite bool
}

// handleHTTP2 handles a read or write on a connection that carries HTTP/2 without TLS.
func (tracker *Tracker) handleHTTP2(s *socket, t *thread, e *tracepoint.Event) {
	if !s.http2.detected {
		s.http2.detected = true
		tracker.discardExchanges(s) // they were inferred without knowledge of the frames
	}
	frames := e.Frames
	if e.Kind == tracepoint.Wrote && s.http2.expectsLateWrite {
		s.http2.expectsLateWrite = false
		frames &^= tracepoint.FramesOfOtherCall
		if frames != e.Frames {
			return
		}
	}
	switch {
	case frames&(tracepoint.FramesOfMessage|tracepoint.FramesEndCall|tracepoint.FramesUnparsed) == 0:
		s.updateUnread(e)
	case s.multiplexed:
		tracker.handleMessage(s, t, e)
	case frames&tracepoint.FramesOfOtherCall != 0, frames&tracepoint.FramesUnparsed != 0 && s.hasOpenCall():
		s.multiplexed = true
		tracker.handleMessage(s, t, e)
	case s.isFromClient(e):
		tracker.handleClientFrames(s, t, e)
	default:
		tracker.handleServerFrames(s, t, e)
	}
}

// handleClientFrames handles frames that open, continue or cancel a call.
func (tracker *Tracker) handleClientFrames(s *socket, t *thread, e *tracepoint.Event) {
	if e.Frames&tracepoint.FramesEndCall != 0 && s.hasOpenCall() {
		x := s.latestExchange()
		x.end = tracker.now
		x.failed = true
	}
	switch {
	case e.Frames&tracepoint.FramesOpenCall != 0:
		if s.accepted && s.hasOpenCall() && e.Frames&tracepoint.FramesDuringWrite != 0 {
			s.request.end = max(min(e.Arg, tracker.now), s.request.lastRead)
			s.http2.expectsLateWrite = true
		}
		s.multiplexed = s.hasOpenCall()
		s.http2.replyBodySince = 0
		s.http2.strayMessages = 0
	case !s.hasOpenCall():
		s.skipStrayMessage(e, tracker.now)
		return
	case s.http2.replyBodySince != 0: // both sides take turns within one call
		s.multiplexed = true
	case s.accepted: // a further part of the request, however late it comes
		s.request.lastRead = tracker.now
	default:
		s.call.lastWrite = tracker.now
	}
	tracker.handleMessage(s, t, e)
}

// handleServerFrames handles a part of a reply. Only the last part ends the call.
func (tracker *Tracker) handleServerFrames(s *socket, t *thread, e *tracepoint.Event) {
	endsCall := e.Frames&tracepoint.FramesEndCall != 0
	if !s.hasOpenCall() && (!s.missedEvents || !endsCall) {
		s.skipStrayMessage(e, tracker.now)
		return
	}
	tracker.handleMessage(s, t, e)
	if endsCall {
		return
	}
	s.latestExchange().end = 0
	if e.Frames&tracepoint.FramesOfBody != 0 && s.http2.replyBodySince == 0 {
		s.http2.replyBodySince = tracker.now
	}
}

// discardExchanges leaves out of the samples those requests and calls of a socket that have not been added yet.
func (tracker *Tracker) discardExchanges(s *socket) {
	if s.exchangeCount == 0 {
		return
	}
	for _, r := range tracker.requests {
		if r.socket == s {
			r.countsInSamples = false
			r.lost = true
		}
	}
	for _, c := range tracker.calls {
		if c.socket == s && !c.isConnect {
			c.lost = true
		}
	}
}

// hasOpenCall reports whether the socket's latest request or call still waits for the end of its reply.
func (s *socket) hasOpenCall() bool {
	if s.accepted {
		return s.request != nil && s.request.awaitsReply()
	}
	return s.call != nil && s.call.awaitsReply() && !s.call.isConnect
}

// skipStrayMessage handles a read or write that belongs to no known call.
func (s *socket) skipStrayMessage(e *tracepoint.Event, now int64) {
	s.updateUnread(e)
	if now-s.http2.lastStrayMessage > minMessageGap {
		s.http2.strayMessages++
		s.http2.lastStrayMessage = now
	}
	s.multiplexed = s.http2.strayMessages > maxStrayMessages
}

// detectStreamingCall marks the socket as a stream if the reply to its HTTP/2 call goes on and on, as that of a
// subscription does.
func (s *socket) detectStreamingCall(now int64) {
	if since := s.http2.replyBodySince; since != 0 && now-since > maxReplyBodyTime && s.hasOpenCall() {
		s.multiplexed = true
	}
}
