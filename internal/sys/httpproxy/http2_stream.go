package httpproxy

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"brownout/internal/plan"
)

// maxStreams is the proxy's own limit on the concurrent requests of one connection.
const maxStreams = 1 << 16

// A stream is an HTTP/2 request and its reply.
type stream struct {
	atCaller, atCallee leg
	treatment          treatment
	timers             []*time.Timer
	wait               *openWait // nil unless the reply was dropped

	isDelayed   bool // the delay has not passed yet
	isBlocked   bool // the stream is in [http2Relay.blocked]
	isAbandoned bool // the caller has given up, but the callee may finish
	hasReply    bool // the callee has begun its final reply
}

func (s *stream) legOf(p *http2Peer) *leg {
	if p == s.atCaller.peer {
		return &s.atCaller
	}
	return &s.atCallee
}

// isHeld reports whether the callee has yet to learn of the request.
func (s *stream) isHeld() bool { return s.atCallee.id == 0 && !s.atCallee.wasReset }

func (s *stream) hasLostReply() bool { return s.hasReply && s.treatment.losesReply() }

// outlivesCaller reports whether the callee finishes the request even if a rule makes the caller give up.
func (s *stream) outlivesCaller() bool {
	isLate := s.treatment.delay > 0 && (!s.hasReply || s.isAbandoned)
	return (isLate || s.treatment.losesReply()) && !s.atCallee.isClosed()
}

func (r *http2Relay) addStream(callerID uint32) (*stream, error) {
	if len(r.streams) >= maxStreams {
		return nil, fmt.Errorf("a connection has more than %d streams", maxStreams)
	}
	s := &stream{atCaller: leg{peer: r.caller, id: callerID}, atCallee: leg{peer: r.callee}}
	r.streams[s] = true
	r.caller.streams[callerID] = s
	return s, nil
}

func (r *http2Relay) removeStream(s *stream) {
	for _, t := range s.timers {
		t.Stop()
	}
	s.wait.end(false)
	delete(r.streams, s)
}

// startRequest adds the stream that a caller's HEADERS frame opens.
func (r *http2Relay) startRequest(f frame) error {
	id := f.Header().StreamID
	if id%2 == 0 {
		return errors.New("a request has an even stream id")
	}
	s, err := r.addStream(id)
	if err != nil {
		return err
	}
	r.caller.lastID = id

	s.treatment = r.proxy.decide(r.connection, r.callOf(f))
	if s.treatment.delay > 0 {
		s.isDelayed = true
		r.schedule(s, s.treatment.delay, func() { s.isDelayed = false })
	}
	return nil
}

func (r *http2Relay) callOf(f frame) Call {
	path, query, _ := strings.Cut(f.field(":path"), "?")
	if decoded, err := url.PathUnescape(path); err == nil {
		path = decoded
	}

	call := r.newCall(GRPC)
	call.Path = path
	subtype, isGRPC := strings.CutPrefix(f.field("content-type"), "application/grpc")
	if !isGRPC || strings.HasPrefix(subtype, "-web") {
		call.Protocol = HTTP
		call.Method = f.field(":method")
		call.Query = query
	}
	return call
}

// schedule changes a stream after a time, unless the stream has ended by then.
func (r *http2Relay) schedule(s *stream, after time.Duration, change func()) {
	s.timers = append(s.timers, time.AfterFunc(after, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.streams[s] {
			change()
			r.advance(s)
			r.settle()
		}
	}))
}

// advance sends all that can be sent after a change to a stream.
func (r *http2Relay) advance(s *stream) {
	// After GOAWAY, a request that stayed behind would miss its last chance on this connection.
	isDue := !s.isDelayed || r.goAway != nil
	if s.isHeld() && isDue {
		r.dispatch(s)
	}
	if r.goAway.wouldBeMisread(s) {
		s.atCallee.wasReset = true
		s.atCaller.reset(http2.ErrCodeRefusedStream)
	}

	s.atCallee.flush()
	s.atCaller.flush()
	s.atCallee.raiseCredit(&s.atCaller)
	s.atCaller.raiseCredit(&s.atCallee)

	hasQueue := len(s.atCaller.queue)+len(s.atCallee.queue) > 0
	if hasQueue && isDue && !s.isBlocked {
		s.isBlocked = true
		r.blocked = append(r.blocked, s)
	}
	if s.atCaller.isClosed() && s.atCallee.isClosed() {
		r.removeStream(s)
	}
}

// dispatch fails a request, or opens its stream to the callee.
func (r *http2Relay) dispatch(s *stream) {
	if s.treatment.final.Action == Fail {
		r.replyWithError(s)
		return
	}

	if r.callee.isAtStreamLimit() && !s.isAbandoned {
		r.cancelOldestAbandoned()
	}
	if r.callee.isAtStreamLimit() && s.treatment.delay > 0 {
		return
	}

	// Stream ids must rise, so a request that others have overtaken gets a higher one.
	nextID := (r.callee.lastID + 1) | 1
	r.callee.lastID = max(s.atCaller.id, nextID)
	s.atCallee.id = r.callee.lastID
	r.callee.streams[s.atCallee.id] = s
}

// cancelOldestAbandoned closes a stream that counts against the callee's limit without the caller's knowledge.
func (r *http2Relay) cancelOldestAbandoned() {
	var oldest *stream
	for id, s := range r.callee.streams {
		if s.isAbandoned && (oldest == nil || id < oldest.atCallee.id) {
			oldest = s
		}
	}
	if oldest != nil {
		oldest.atCallee.reset(http2.ErrCodeCancel)
		r.advance(oldest)
	}
}

func (r *http2Relay) replyWithError(s *stream) {
	rule := s.treatment.final
	r.proxy.countHit(r.connection, rule.RuleID)

	isHead := frame{fields: s.atCallee.queue[0].fields}.field(":method") == "HEAD"
	header := part{kind: http2.FrameHeaders, fields: errorHeader(rule)}
	if rule.Protocol == GRPC || isHead {
		header.flags = endStream
		s.atCaller.enqueue(header)
	} else {
		s.atCaller.enqueue(header)
		s.atCaller.enqueue(part{kind: http2.FrameData, flags: endStream, payload: []byte(plan.InjectedMessage)})
	}

	s.atCaller.enqueue(resetPart(http2.ErrCodeNo)) // is sent only if the caller has not ended its request
	s.atCallee.wasReset = true
}

func errorHeader(rule Rule) []hpack.HeaderField {
	status := strconv.Itoa(rule.Status)
	marker := hpack.HeaderField{Name: strings.ToLower(plan.InjectedHeader), Value: "true"}
	if rule.Protocol == HTTP {
		return []hpack.HeaderField{
			{Name: ":status", Value: status},
			{Name: "content-type", Value: "text/plain"},
			marker,
		}
	}
	return []hpack.HeaderField{
		{Name: ":status", Value: "200"},
		{Name: "content-type", Value: "application/grpc"},
		{Name: "grpc-status", Value: status},
		{Name: "grpc-message", Value: plan.InjectedMessage},
		marker,
	}
}

// cancelRequest ends a stream on which the caller has given up.
func (r *http2Relay) cancelRequest(s *stream, code http2.ErrCode) {
	s.atCaller.wasReset = true
	if !s.outlivesCaller() {
		s.atCallee.reset(code)
		return
	}

	timeout := finishTimeout
	if s.isDelayed {
		timeout += s.treatment.delay
	}
	s.isAbandoned = true
	r.schedule(s, timeout, func() { s.atCallee.reset(code) })
}

// relayReply forwards or discards a part that the callee has sent.
func (r *http2Relay) relayReply(s *stream, p part) {
	isInterim := strings.HasPrefix(frame{fields: p.fields}.field(":status"), "1")
	if p.kind == http2.FrameHeaders && !isInterim && !s.hasReply {
		s.hasReply = true
		if s.treatment.losesReply() {
			r.loseReply(s)
		}
	}
	if !s.hasLostReply() {
		s.atCaller.enqueue(p)
		return
	}

	hasEnded := s.atCallee.receivedEnd || s.atCallee.wasReset
	if hasEnded && s.treatment.final.Action == ResetReply {
		r.caller.ending = endsWithReset
	}
}

// loseReply applies a stream's rule to the reply that has just begun.
func (r *http2Relay) loseReply(s *stream) {
	rule := s.treatment.final
	r.proxy.countHit(r.connection, rule.RuleID)

	if rule.Action == ResetReply {
		r.schedule(s, streamTime, func() { r.caller.ending = endsWithReset })
	} else if !s.isAbandoned {
		s.wait = r.proxy.startWait(r.connection, rule.RuleID)
	}
}

// relayPush forwards a PUSH_PROMISE, unless the caller gets no reply to the request that it belongs to.
func (r *http2Relay) relayPush(f *http2.PushPromiseFrame, fields []hpack.HeaderField) error {
	id := f.PromiseID
	if id%2 != 0 || id <= r.lastPushID {
		return errors.New("a pushed stream has an invalid id")
	}
	r.lastPushID = id

	request := r.callee.streams[f.StreamID]
	if request == nil || request.atCaller.isClosed() || request.treatment.losesReply() {
		r.callee.writePart(id, resetPart(http2.ErrCodeCancel))
		return nil
	}

	s, err := r.addStream(id)
	if err != nil {
		return err
	}
	s.atCaller.receivedEnd = true
	s.atCallee.sentEnd = true
	s.atCallee.id = id
	r.callee.streams[id] = s
	r.caller.writePart(request.atCaller.id, part{kind: f.Type, payload: uint32Payload(id), fields: fields})
	return nil
}
