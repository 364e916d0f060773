package httpproxy

import (
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// A part is a frame of a stream, without what depends on the connection: stream id, compression and padding.
type part struct {
	kind    http2.FrameType
	flags   http2.Flags
	payload []byte
	fields  []hpack.HeaderField
}

// endStream has the same value for DATA and HEADERS.
const endStream = http2.FlagDataEndStream

func resetPart(code http2.ErrCode) part {
	return part{kind: http2.FrameRSTStream, payload: uint32Payload(uint32(code))}
}

func (p part) endsStream() bool {
	return (p.kind == http2.FrameData || p.kind == http2.FrameHeaders) && p.flags.Has(endStream)
}

// dataBytes returns the bytes that count for flow control.
func (p part) dataBytes() int64 {
	if p.kind != http2.FrameData {
		return 0
	}
	return int64(len(p.payload))
}

func (p part) memoryBytes() int {
	const overhead = 64
	n := overhead + len(p.payload)
	for _, f := range p.fields {
		n += int(f.Size())
	}
	return n
}

// A leg is a stream as one peer sees it.
type leg struct {
	peer       *http2Peer
	id         uint32 // 0 until the peer knows the stream
	queue      []part // what the peer has yet to get
	queuedData int64
	// window and credit are like those of an [http2Peer]. They leave out the initial window, which SETTINGS can change.
	window, credit int64

	receivedEnd, sentEnd, wasReset bool
}

func (l *leg) isClosed() bool { return l.wasReset || (l.receivedEnd && l.sentEnd) }

func (l *leg) enqueue(p part) {
	if !l.isClosed() {
		l.queue = append(l.queue, p)
		l.queuedData += p.dataBytes()
		l.peer.queuedBytes += p.memoryBytes()
	}
}

// dequeue removes the first part, or only the first maxData bytes of its DATA.
func (l *leg) dequeue(maxData int64) part {
	next := l.queue[0]
	if next.dataBytes() > maxData {
		l.queue[0].payload = next.payload[maxData:]
		next = part{kind: http2.FrameData, payload: next.payload[:maxData]}
		l.peer.queuedBytes -= len(next.payload)
	} else {
		l.queue[0] = part{}
		l.queue = l.queue[1:]
		l.peer.queuedBytes -= next.memoryBytes()
	}
	l.queuedData -= next.dataBytes()
	return next
}

// flush writes as much of the queue as the peer's windows allow. It empties the queue of a closed leg.
func (l *leg) flush() {
	for l.id != 0 && len(l.queue) > 0 && !l.isClosed() {
		streamWindow := l.window + int64(l.peer.settings.streamWindow)
		allowed := max(0, min(l.peer.window, streamWindow, defaultFrameSize))
		if allowed == 0 && l.queue[0].dataBytes() > 0 {
			return
		}

		next := l.dequeue(allowed)
		l.peer.writePart(l.id, next)
		l.window -= next.dataBytes()
		l.peer.window -= next.dataBytes()
		l.sentEnd = l.sentEnd || next.endsStream()
		l.wasReset = next.kind == http2.FrameRSTStream
	}

	if l.isClosed() {
		for len(l.queue) > 0 {
			l.dequeue(l.queuedData)
		}
		delete(l.peer.streams, l.id)
	}
}

// reset closes the leg at once. The peer gets RST_STREAM if it knows the stream.
func (l *leg) reset(code http2.ErrCode) {
	if l.id != 0 && !l.isClosed() {
		l.peer.writePart(l.id, resetPart(code))
	}
	l.wasReset = true
}

// raiseCredit lets the peer send as much as the stream's other leg accepts. DATA that the relay has discarded never
// used that leg's window, so the peer gets its credit back.
func (l *leg) raiseCredit(other *leg) {
	if l.id != 0 && !l.receivedEnd && !l.wasReset {
		target := other.window - other.queuedData
		if other.isClosed() {
			target = 0
		}
		l.peer.raiseCredit(l.id, &l.credit, target)
	}
}
