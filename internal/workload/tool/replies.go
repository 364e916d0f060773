package tool

import (
	"bytes"
	"cmp"
	"slices"
)

const (
	longestHead = 16 << 10 // bytes buffered to find a message's size; beyond this, parsing has lost sync
	mostEarly   = 256      // segments that are kept while an earlier one is missing
)

// A replyReader finds the error replies in the bytes that a node sends on a connection. It steps through the messages
// by their lengths, so it finds an error that follows other messages and never mistakes a stored value for an error.
//
// While protocol is set, the byte with sequence number next either lies skip bytes before the start of a message, or
// continues the partial message in head.
type replyReader struct {
	known    func() protocol // creates the connection's protocol; nil until that is recognized
	protocol protocol        // nil after parsing has lost sync, until the next request
	fresh    bool            // the next byte starts a reply
	bodyless bool            // the request is an HTTP HEAD

	next  uint32
	skip  int
	head  []byte
	more  bool      // the latest message requires more messages to follow
	early []segment // segments that arrived early, sorted by sequence number
}

// startRequest prepares the reader for the reply to a request that begins with head. received is the sequence number of
// the node's next new byte, and acked that of the first byte that the client has not acknowledged.
func (r *replyReader) request(head []byte, received, acked uint32) {
	if r.known == nil {
		r.known = protocolOfRequest(head)
	}
	if r.protocol == nil || after(acked, r.next) { // if acked is past r.next, the capture missed a segment
		*r = replyReader{known: r.known, fresh: true, next: received}
	}
	r.bodyless = bytes.HasPrefix(head, []byte("HEAD "))
}

// incomplete reports whether the node certainly has more of its reply to send.
func (r *replyReader) incomplete() bool {
	if _, unsure := r.protocol.(mysql); unsure || r.protocol == nil { // MySQL may switch to TLS or compression
		return false
	}
	return r.more || r.skip > 0
}

// add processes a segment from the node, and returns the first error in the bytes that are now in order.
func (r *replyReader) add(s segment) (failure string) {
	if r.protocol == nil && !r.fresh {
		return ""
	}
	if after(s.seq, r.next) {
		r.keep(s)
		return ""
	}
	failure = r.inOrder(s)
	for len(r.early) > 0 && !after(r.early[0].seq, r.next) {
		failure = cmp.Or(failure, r.inOrder(r.early[0]))
		r.early = r.early[1:]
	}
	return failure
}

func (r *replyReader) keep(s segment) {
	if len(r.early) == mostEarly {
		*r = replyReader{known: r.known}
		return
	}
	s.head = bytes.Clone(s.head)
	i, _ := slices.BinarySearchFunc(r.early, s, func(a, b segment) int { return int(int32(a.seq - b.seq)) })
	r.early = slices.Insert(r.early, i, s)
}

// readInOrder reads the new bytes of a segment that starts at or before r.next.
func (r *replyReader) inOrder(s segment) string {
	old := int(r.next - s.seq)
	if old >= s.size {
		return ""
	}
	r.next = s.seq + uint32(s.size)
	data := s.head[min(old, len(s.head)):]
	if r.fresh {
		r.fresh = false
		if r.known == nil {
			r.known = protocolOfReply(data)
		}
		if r.known != nil {
			r.protocol = r.known()
		}
	}
	failure := r.walk(data)
	if len(s.head) < s.size {
		r.protocol = nil
	}
	return failure
}

func (r *replyReader) walk(data []byte) (failure string) {
	if len(r.head) > 0 {
		data = append(r.head, data...)
		r.head = nil
	}
	if h, ok := r.protocol.(*http1); ok {
		h.bodyless = r.bodyless
	}
	for r.protocol != nil {
		n := min(r.skip, len(data))
		r.skip -= n
		data = data[n:]
		if len(data) == 0 {
			break
		}
		m := r.protocol.read(data)
		failure = cmp.Or(failure, m.failure)
		switch {
		case m.size > 0:
			r.skip = m.size
			r.more = m.more
		case m.size == 0 && len(data) <= longestHead:
			r.head = bytes.Clone(data)
			return failure
		default:
			r.protocol = nil
		}
	}
	return failure
}
