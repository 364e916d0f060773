package httpproxy

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"maps"
	"slices"

	"golang.org/x/net/http2"
)

// A goAway is the callee's announcement that it handles no request with an id above lastID.
type goAway struct {
	lastID uint32
	code   http2.ErrCode
}

// wouldBeMisread reports whether the callee ignores a request that the caller, by its own id, takes for accepted. The
// opposite cannot happen, because the caller's id is never the higher one. g may be nil.
func (g *goAway) wouldBeMisread(s *stream) bool {
	return g != nil && !s.hasReply && s.atCaller.id <= g.lastID && g.lastID < s.atCallee.id
}

func (r *http2Relay) relayGoAway(from *http2Peer, f *http2.GoAwayFrame, raw []byte) {
	if from == r.caller {
		r.callerGoAway = bytes.Clone(raw)
		return
	}

	r.caller.out.Write(raw)
	r.goAway = &goAway{f.LastStreamID, f.ErrCode}
	byID := func(a, b *stream) int { return cmp.Compare(a.atCaller.id, b.atCaller.id) }
	for _, s := range slices.SortedFunc(maps.Keys(r.streams), byID) {
		r.advance(s)
	}
}

// calleeHasFailed reports whether the caller has been told that the connection cannot deliver its replies.
func (r *http2Relay) calleeHasFailed() bool {
	return r.caller.ending != staysOpen || (r.goAway != nil && r.goAway.code != http2.ErrCodeNo)
}

// endInput records why a peer sends no more frames.
func (r *http2Relay) endInput(p *http2Peer, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.settle()

	p.readErr = err
	if p == r.callee {
		return
	}

	// A keepalive that fails is no timeout of a call: with a healthy callee, the caller would still wait.
	gaveUp := isClosedByPeer(err) && !r.calleeHasFailed() && !r.awaitsPingAck
	// If the callee does not see the connection end yet, it must learn in another way that the other calls have.
	endsLater := r.anyStream((*stream).outlivesCaller)
	for _, s := range r.caller.streams {
		s.wait.end(gaveUp)
		if endsLater {
			r.cancelRequest(s, http2.ErrCodeCancel)
			r.advance(s)
		}
	}
}

// relayEndings passes on how each peer has ended the connection, once nothing must come first.
func (r *http2Relay) relayEndings() {
	if r.callerGoAway != nil && !r.anyStream((*stream).isHeld) {
		r.callee.out.Write(r.callerGoAway)
		r.callerGoAway = nil
	}

	callerEnded := r.caller.readErr != nil
	calleeEnded := r.callee.readErr != nil
	if callerEnded && (calleeEnded || !r.anyStream((*stream).outlivesCaller)) {
		r.caller.relayEnding()
	}
	if calleeEnded && (callerEnded || !r.awaitsOnlyDroppedReplies()) {
		r.callee.relayEnding()
	}
}

// relayEnding gives the other peer the FIN or the reset with which this peer has ended.
func (p *http2Peer) relayEnding() {
	to := p.other
	switch {
	case !errors.Is(p.readErr, io.EOF), p.conn.writeFailed.Load():
		to.ending = endsWithReset
	case to.queuedBytes == 0, to.readErr != nil:
		to.ending = max(to.ending, endsWithFIN)
	}
}

// awaitsOnlyDroppedReplies reports whether the callee has shut down gracefully, which it could do only because it took
// the dropped replies for delivered. Their caller keeps waiting.
func (r *http2Relay) awaitsOnlyDroppedReplies() (awaits bool) {
	if r.goAway == nil || r.calleeHasFailed() || r.goAway.lastID > r.callee.lastID {
		return false
	}
	for id, s := range r.caller.streams {
		if s.wait != nil {
			awaits = true
		} else if id <= r.goAway.lastID {
			return false
		}
	}
	return awaits
}

func (r *http2Relay) anyStream(matches func(*stream) bool) bool {
	for s := range r.streams {
		if matches(s) {
			return true
		}
	}
	return false
}
