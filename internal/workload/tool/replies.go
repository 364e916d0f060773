package tool

import (
	"bytes"
	"cmp"
	"slices"
)

const (
	// maxMessageHead is the most bytes that are buffered to find a message's size. If they do not suffice, the reader
	// has lost track of the message boundaries.
	maxMessageHead = 16 << 10
	maxOutOfOrder  = 256 // maxOutOfOrder is the most segments that are kept while an earlier segment is missing.
)

// A replyReader finds the error replies in the bytes that a node sends on a connection. It steps through the messages
// by their lengths, so it finds an error that follows other messages and never mistakes a stored value for an error.
//
// nextSeq is the sequence number of the next byte to read. While protocol is set, the reader either skips bytesToSkip
// bytes from there to the next message, or continues the message in partialMessage.
type replyReader struct {
	newProtocol func() protocol // creates the connection's protocol; nil until that is recognized
	// protocol is nil from the moment the reader loses track of the message boundaries until the next request.
	protocol      protocol
	atReplyStart  bool // the next byte starts a reply
	isHeadRequest bool // the request is an HTTP HEAD

	nextSeq        uint32
	bytesToSkip    int
	partialMessage []byte
	needsMore      bool      // the latest message requires more messages to follow
	outOfOrder     []segment // segments that arrived early, sorted by sequence number
}

// startRequest prepares the reader for the reply to a request that begins with head. received is the sequence number of
// the next byte that the node will send. acked is the sequence number of the first byte that the client has not
// acknowledged.
func (r *replyReader) startRequest(head []byte, received, acked uint32) {
	if r.newProtocol == nil {
		r.newProtocol = protocolOfRequest(head)
	}
	if r.protocol == nil || seqAfter(acked, r.nextSeq) { // If acked is past r.nextSeq, the capture missed a segment.
		*r = replyReader{newProtocol: r.newProtocol, atReplyStart: true, nextSeq: received}
	}
	r.isHeadRequest = bytes.HasPrefix(head, []byte("HEAD "))
}

// isIncomplete reports whether the reply is certainly incomplete. It returns false if the reader cannot tell.
func (r *replyReader) isIncomplete() bool {
	// A MySQL connection may switch to TLS or compression, which hides the message boundaries.
	if _, isMySQL := r.protocol.(mysql); isMySQL || r.protocol == nil {
		return false
	}
	return r.needsMore || r.bytesToSkip > 0
}

// add processes a segment from the node, and returns the first error in the bytes that are now in order.
func (r *replyReader) add(s segment) (failure string) {
	if r.protocol == nil && !r.atReplyStart {
		return ""
	}
	if seqAfter(s.seq, r.nextSeq) {
		r.bufferOutOfOrder(s)
		return ""
	}
	failure = r.readInOrder(s)
	for len(r.outOfOrder) > 0 && !seqAfter(r.outOfOrder[0].seq, r.nextSeq) {
		failure = cmp.Or(failure, r.readInOrder(r.outOfOrder[0]))
		r.outOfOrder = r.outOfOrder[1:]
	}
	return failure
}

func (r *replyReader) bufferOutOfOrder(s segment) {
	if len(r.outOfOrder) == maxOutOfOrder {
		*r = replyReader{newProtocol: r.newProtocol}
		return
	}
	s.head = bytes.Clone(s.head)
	i, _ := slices.BinarySearchFunc(r.outOfOrder, s, func(a, b segment) int { return int(int32(a.seq - b.seq)) })
	r.outOfOrder = slices.Insert(r.outOfOrder, i, s)
}

// readInOrder reads the new bytes of a segment that starts at or before r.nextSeq, and returns the first error in them.
func (r *replyReader) readInOrder(s segment) string {
	old := int(r.nextSeq - s.seq)
	if old >= s.size {
		return ""
	}
	r.nextSeq = s.seq + uint32(s.size)
	data := s.head[min(old, len(s.head)):]
	if r.atReplyStart {
		r.atReplyStart = false
		if r.newProtocol == nil {
			r.newProtocol = protocolOfReply(data)
		}
		if r.newProtocol != nil {
			r.protocol = r.newProtocol()
		}
	}
	failure := r.scanMessages(data)
	if len(s.head) < s.size {
		r.protocol = nil
	}
	return failure
}

func (r *replyReader) scanMessages(data []byte) (failure string) {
	if len(r.partialMessage) > 0 {
		data = append(r.partialMessage, data...)
		r.partialMessage = nil
	}
	if h, ok := r.protocol.(*http1); ok {
		h.isHeadRequest = r.isHeadRequest
	}
	for r.protocol != nil {
		n := min(r.bytesToSkip, len(data))
		r.bytesToSkip -= n
		data = data[n:]
		if len(data) == 0 {
			break
		}
		m := r.protocol.parseMessage(data)
		failure = cmp.Or(failure, m.failure)
		switch {
		case m.size > 0:
			r.bytesToSkip = m.size
			r.needsMore = m.needsMore
		case m.size == 0 && len(data) <= maxMessageHead:
			r.partialMessage = bytes.Clone(data)
			return failure
		default:
			r.protocol = nil
		}
	}
	return failure
}
