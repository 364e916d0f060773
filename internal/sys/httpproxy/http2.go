package httpproxy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"golang.org/x/net/http2"
)

const (
	// maxUnsentBytes is how much may wait for one peer's socket before the relay stops reading from the other peer.
	maxUnsentBytes = 256 << 10
	// maxHeldBytes bounds all that the relay holds for a connection, which is mostly the bodies of delayed requests.
	maxHeldBytes = 256 << 20
)

// An http2Relay forwards the frames of one HTTP/2 connection. The peers negotiate with each other: SETTINGS, PING and
// GOAWAY pass unchanged. Because rules hold, discard and add frames, three things differ between the two sides:
//
//   - Header compression. The relay decodes each header, and encodes it again when it is sent.
//   - Stream ids. The callee's id of a request is never lower than the caller's, and equal until a delay reorders them.
//   - Flow control. A peer may send as much as the other one accepts. Held DATA does not count against the connection's
//     window, so it blocks no other request.
type http2Relay struct {
	*connection

	mu             sync.Mutex // guards all state of the relay; is never held during I/O
	caller, callee *http2Peer
	streams        map[*stream]bool
	blocked        []*stream // the streams that wait for a window, or for the callee's limit on streams
	lastPushID     uint32
	awaitsPingAck  bool    // the callee has not answered the caller's latest PING
	goAway         *goAway // the callee's latest GOAWAY, or nil
	callerGoAway   []byte  // the caller's GOAWAY frame, until the held requests have been sent
}

func newHTTP2Relay(c *connection, caller, callee *side) *http2Relay {
	r := &http2Relay{connection: c, streams: map[*stream]bool{}}
	r.caller = newHTTP2Peer(caller, &r.mu)
	r.callee = newHTTP2Peer(callee, &r.mu)
	r.caller.other = r.callee
	r.callee.other = r.caller
	return r
}

func (c *connection) serveHTTP2(caller, callee *side) {
	if _, err := io.CopyN(callee, caller, int64(len(http2.ClientPreface))); err != nil {
		c.relay(caller, callee)
		return
	}

	r := newHTTP2Relay(c, caller, callee)
	defer context.AfterFunc(c.ctx, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.settle()
	})()

	var wg sync.WaitGroup
	for _, p := range []*http2Peer{r.caller, r.callee} {
		wg.Go(func() { r.endInput(p, r.readFrom(p)) })
		wg.Go(func() { r.writeTo(p) })
	}
	wg.Wait()

	r.mu.Lock()
	defer r.mu.Unlock()
	for s := range r.streams {
		r.removeStream(s)
	}
}

// readFrom relays the frames of a peer, and returns why they ended.
func (r *http2Relay) readFrom(p *http2Peer) error {
	defer p.conn.markDrained()

	<-p.conn.spoke
	if first, _ := p.conn.in.Peek(frameHeaderSize); !mayBeSettingsFrame(first) { // such as an error in HTTP/1
		r.copyToEnd(p.other.conn, p.conn, p.conn)
		return io.EOF
	}

	frames := newFrameReader(p.conn)
	for {
		f, err := frames.read()
		if err != nil && p.conn.readErr != nil {
			return p.conn.readErr
		}
		if err == nil {
			err = r.receive(p, f)
		}
		if err != nil {
			r.fail(fmt.Errorf("relay HTTP/2: %w", err))
			return err
		}
		r.awaitCapacity(p.other)
	}
}

func (r *http2Relay) awaitCapacity(p *http2Peer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for p.out.Len() > maxUnsentBytes && r.ctx.Err() == nil {
		p.outChanged.Wait()
	}
}

// writeTo sends a peer its frames, and then the end of the connection.
func (r *http2Relay) writeTo(p *http2Peer) {
	r.mu.Lock()
	defer r.mu.Unlock()

	var buf []byte
	sentFIN := false
	for r.ctx.Err() == nil {
		switch {
		case p.greeted && p.out.Len() > 0:
			buf = p.takeOutput(buf)
			if !sentFIN {
				r.mu.Unlock()
				_, _ = p.conn.Write(buf) // the side records a failure
				r.mu.Lock()
			}
			r.settle()
		case p.ending == endsWithReset:
			r.reset()
		case p.ending == endsWithFIN && !sentFIN:
			p.conn.closeWrite()
			sentFIN = true
		case sentFIN && p.readErr != nil:
			return
		default:
			p.outChanged.Wait()
		}
	}
}

// receive handles one frame. After an error, the connection cannot continue.
func (r *http2Relay) receive(from *http2Peer, f frame) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.settle()

	if r.caller.queuedBytes+r.callee.queuedBytes+from.out.Len() > maxHeldBytes {
		return errors.New("a connection has more than 256 MiB of held frames")
	}
	if r.callee.lastID > math.MaxInt32-2*maxStreams && r.callee.lastID > r.caller.lastID {
		return errors.New("delays have used up the stream ids of a connection")
	}

	switch header := f.Header(); {
	case header.Type == http2.FramePriority, header.Type == http2.FramePriorityUpdate:
		return nil // these hints name streams that the callee may know by other ids
	case header.StreamID == 0:
		return r.relayConnectionFrame(from, f)
	default:
		return r.relayStreamFrame(from, f)
	}
}

func (r *http2Relay) relayConnectionFrame(from *http2Peer, f frame) error {
	switch typed := f.Frame.(type) {
	case *http2.SettingsFrame:
		return from.relaySettings(typed, f.raw)
	case *http2.WindowUpdateFrame:
		from.window += int64(typed.Increment)
	case *http2.PingFrame:
		r.relayPing(from, typed, f.raw)
	case *http2.GoAwayFrame:
		r.relayGoAway(from, typed, f.raw)
	default:
		from.other.out.Write(f.raw)
	}
	return nil
}

func (r *http2Relay) relayPing(from *http2Peer, f *http2.PingFrame, raw []byte) {
	if from == r.callee && f.IsAck() {
		r.awaitsPingAck = false
	}
	if from == r.caller && !f.IsAck() {
		// If rules hide all calls from a gRPC server, it would punish their keepalive with too_many_pings.
		if len(r.caller.streams) > 0 && len(r.callee.streams) == 0 {
			from.write(http2.FramePing, http2.FlagPingAck, 0, f.Data[:])
			return
		}
		r.awaitsPingAck = true
	}
	from.other.out.Write(raw)
}

func (r *http2Relay) relayStreamFrame(from *http2Peer, f frame) error {
	header := f.Header()
	switch typed := f.Frame.(type) {
	case *http2.DataFrame:
		from.credit -= int64(header.Length)
	case *http2.PushPromiseFrame:
		if from == r.caller {
			return errors.New("a caller has sent PUSH_PROMISE")
		}
		return r.relayPush(typed, f.fields)
	case *http2.HeadersFrame:
		if from == r.caller && header.StreamID > from.lastID {
			if err := r.startRequest(f); err != nil {
				return err
			}
		}
	}

	if s := from.streams[header.StreamID]; s != nil { // a frame may cross the end of its stream
		r.applyToStream(s, from, f)
		r.advance(s)
	}
	return nil
}

func (r *http2Relay) applyToStream(s *stream, from *http2Peer, f frame) {
	source := s.legOf(from)
	var p part
	switch typed := f.Frame.(type) {
	case *http2.WindowUpdateFrame:
		source.window += int64(typed.Increment)
		return
	case *http2.RSTStreamFrame:
		if from == r.caller {
			s.wait.end(!r.calleeHasFailed())
			r.cancelRequest(s, typed.ErrCode)
			return
		}
		source.wasReset = true
		p = resetPart(typed.ErrCode)
	case *http2.DataFrame:
		source.credit -= int64(typed.Length)
		p = part{kind: typed.Type, flags: typed.Flags & endStream, payload: bytes.Clone(typed.Data())}
	case *http2.HeadersFrame:
		p = part{kind: typed.Type, flags: typed.Flags & endStream, fields: f.fields}
	case *http2.UnknownFrame:
		p = part{kind: typed.Type, flags: typed.Flags, payload: bytes.Clone(typed.Payload())}
	default:
		return
	}

	source.receivedEnd = source.receivedEnd || p.endsStream()
	if from == r.caller {
		s.atCallee.enqueue(p)
	} else {
		r.relayReply(s, p)
	}
}

// settle sends all that can be sent after a change to the connection.
func (r *http2Relay) settle() {
	blocked := r.blocked
	r.blocked = nil
	for _, s := range blocked {
		s.isBlocked = false
		r.advance(s)
	}
	r.relayEndings()

	for _, p := range []*http2Peer{r.caller, r.callee} {
		if p.readErr == nil {
			p.raiseCredit(0, &p.credit, p.other.window)
		}
		p.outChanged.Broadcast()
	}
}
