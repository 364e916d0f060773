package transport

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"brownout/kvserver/internal/binfmt"
)

// These constants define the protocol between nodes. A connection starts with peerMagic and one byte with the number of
// groups, on which both nodes must agree. The node that dialed then sends requests, and the other node sends replies,
// not necessarily in order. Sizes below are in bytes:
//
//	frame    = size(4) id(4) kind(1) group(1) body; little endian; size counts from id on
//	reply    = a frame with the request's id and group, kind|replyBit, and body = error-text message
//	snapshot = the request's frame, followed by as many raw bytes as the request announces
//
// A message is encoded as its fields in order (see messageCoder.codeFields). Numbers are unsigned varints.
const (
	peerMagic       = "brk2"
	frameHeaderSize = 10
	maxFrameSize    = 1 << 30

	kindAppend     = 1
	kindVote       = 2
	kindPreVote    = 3
	kindTimeoutNow = 4
	kindSnapshot   = 5
	kindHandOver   = 6
	kindHealth     = 7
	replyBit       = 0x80
	firstReadSize  = 64 << 10 // initial allocation for a frame's body, which then grows as data arrives
)

var errMalformedMessage = errors.New("malformed message")

// newRequest returns an empty request of the given kind, or nil if the kind is unknown.
func newRequest(kind byte) any {
	switch kind {
	case kindAppend:
		return new(raft.AppendEntriesRequest)
	case kindVote:
		return new(raft.RequestVoteRequest)
	case kindPreVote:
		return new(raft.RequestPreVoteRequest)
	case kindTimeoutNow:
		return new(raft.TimeoutNowRequest)
	case kindSnapshot:
		return new(raft.InstallSnapshotRequest)
	case kindHandOver:
		return new(HandOverRequest)
	case kindHealth:
		return new(HealthRequest)
	}
	return nil
}

// A messageCoder encodes or decodes a message by visiting its fields, so that one list of fields serves both
// directions. Encoding does not modify the message, which may be shared. Decoded byte slices alias the frame.
type messageCoder struct {
	out        []byte
	in         binfmt.Reader
	isEncoding bool
}

// codeUvarint encodes or decodes *v as an unsigned varint.
func codeUvarint[T ~uint8 | ~int | ~int64 | ~uint64](c *messageCoder, v *T) {
	if c.isEncoding {
		c.out = binary.AppendUvarint(c.out, uint64(*v))
	} else {
		*v = T(c.in.Uvarint())
	}
}

// codeBytes encodes or decodes a length-prefixed byte slice. An empty slice decodes as nil.
func (c *messageCoder) codeBytes(v *[]byte) {
	if c.isEncoding {
		c.out = binfmt.AppendBytes(c.out, *v)
	} else {
		*v = c.in.Bytes()
		if len(*v) == 0 {
			*v = nil
		}
	}
}

func (c *messageCoder) codeBool(v *bool) {
	switch {
	case !c.isEncoding:
		*v = c.in.Byte() == 1
	case *v:
		c.out = append(c.out, 1)
	default:
		c.out = append(c.out, 0)
	}
}

func (c *messageCoder) codeHeader(h *raft.RPCHeader) {
	codeUvarint(c, &h.ProtocolVersion)
	c.codeBytes(&h.ID)
	c.codeBytes(&h.Addr)
}

// codeFields encodes or decodes the fields of m. It omits Leader, Candidate and Peers, which the Raft library keeps
// only for compatibility with its older versions.
func (c *messageCoder) codeFields(m any) {
	switch m := m.(type) {
	case *raft.AppendEntriesRequest:
		c.codeHeader(&m.RPCHeader)
		codeUvarint(c, &m.Term)
		codeUvarint(c, &m.PrevLogEntry)
		codeUvarint(c, &m.PrevLogTerm)
		codeUvarint(c, &m.LeaderCommitIndex)
		c.codeEntries(&m.Entries)
	case *raft.AppendEntriesResponse:
		c.codeHeader(&m.RPCHeader)
		codeUvarint(c, &m.Term)
		codeUvarint(c, &m.LastLog)
		c.codeBool(&m.Success)
		c.codeBool(&m.NoRetryBackoff)
	case *raft.RequestVoteRequest:
		c.codeHeader(&m.RPCHeader)
		codeUvarint(c, &m.Term)
		codeUvarint(c, &m.LastLogIndex)
		codeUvarint(c, &m.LastLogTerm)
		c.codeBool(&m.LeadershipTransfer)
	case *raft.RequestVoteResponse:
		c.codeHeader(&m.RPCHeader)
		codeUvarint(c, &m.Term)
		c.codeBool(&m.Granted)
	case *raft.RequestPreVoteRequest:
		c.codeHeader(&m.RPCHeader)
		codeUvarint(c, &m.Term)
		codeUvarint(c, &m.LastLogIndex)
		codeUvarint(c, &m.LastLogTerm)
	case *raft.RequestPreVoteResponse:
		c.codeHeader(&m.RPCHeader)
		codeUvarint(c, &m.Term)
		c.codeBool(&m.Granted)
	case *raft.TimeoutNowRequest:
		c.codeHeader(&m.RPCHeader)
	case *raft.TimeoutNowResponse:
		c.codeHeader(&m.RPCHeader)
	case *raft.InstallSnapshotRequest:
		c.codeHeader(&m.RPCHeader)
		codeUvarint(c, &m.SnapshotVersion)
		codeUvarint(c, &m.Term)
		codeUvarint(c, &m.LastLogIndex)
		codeUvarint(c, &m.LastLogTerm)
		c.codeBytes(&m.Configuration)
		codeUvarint(c, &m.ConfigurationIndex)
		codeUvarint(c, &m.Size)
	case *raft.InstallSnapshotResponse:
		c.codeHeader(&m.RPCHeader)
		codeUvarint(c, &m.Term)
		c.codeBool(&m.Success)
	case *HandOverRequest:
		c.codeHeader(&m.RPCHeader)
		codeUvarint(c, &m.Term)
		codeUvarint(c, &m.Pause)
	case *HealthRequest:
		codeUvarint(c, &m.Probe)
	case *Health:
		c.codeHealth(m)
	default:
		panic(fmt.Sprintf("transport: unknown message type %T", m))
	}
}

func (c *messageCoder) codeEntries(all *[]*raft.Log) {
	n := uint64(len(*all))
	codeUvarint(c, &n)
	if !c.isEncoding {
		if n > uint64(len(c.in.Rest)) { // each entry takes at least one byte, so the count is invalid
			c.in.Truncated = true
			return
		}
		logs := make([]raft.Log, n)
		*all = make([]*raft.Log, n)
		for i := range logs {
			(*all)[i] = &logs[i]
		}
	}
	for _, l := range *all {
		codeUvarint(c, &l.Index)
		codeUvarint(c, &l.Term)
		codeUvarint(c, &l.Type)
		c.codeTime(&l.AppendedAt)
		c.codeBytes(&l.Data)
		c.codeBytes(&l.Extensions)
	}
}

// codeTime encodes or decodes a time as Unix nanoseconds, with 0 for the zero time.
func (c *messageCoder) codeTime(t *time.Time) {
	var ns int64
	if c.isEncoding && !t.IsZero() {
		ns = t.UnixNano()
	}
	codeUvarint(c, &ns)
	if !c.isEncoding && ns != 0 {
		*t = time.Unix(0, ns)
	}
}

// appendFrame appends a frame with the header of f and the message m, which may be nil. text is the error text of a
// reply, and is ignored for a request.
func appendFrame(b []byte, f frame, text string, m any) []byte {
	start := len(b)
	b = append(b, 0, 0, 0, 0)
	b = binary.LittleEndian.AppendUint32(b, f.id)
	b = append(b, f.kind, f.group)
	if f.kind&replyBit != 0 {
		b = binfmt.AppendBytes(b, text)
	}
	if m != nil {
		c := messageCoder{out: b, isEncoding: true}
		c.codeFields(m)
		b = c.out
	}
	binary.LittleEndian.PutUint32(b[start:], uint32(len(b)-start-4))
	return b
}

// A frame is one message with its header parsed and its body still encoded.
type frame struct {
	id    uint32
	kind  byte
	group uint8
	body  []byte
}

// readFrame reads the next frame. The caller owns the returned body.
func readFrame(r io.Reader) (f frame, err error) {
	var head [frameHeaderSize]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return f, err
	}
	size := binary.LittleEndian.Uint32(head[:])
	if size < frameHeaderSize-4 || size > maxFrameSize {
		return f, errMalformedMessage
	}
	f.id = binary.LittleEndian.Uint32(head[4:])
	f.kind = head[8]
	f.group = head[9]
	for left := int(size) - (frameHeaderSize - 4); left > 0; {
		more := min(left, max(firstReadSize, len(f.body)))
		at := len(f.body)
		f.body = append(f.body, make([]byte, more)...)
		if _, err := io.ReadFull(r, f.body[at:]); err != nil {
			return f, err
		}
		left -= more
	}
	return f, nil
}

// decodeRequest decodes the frame's body as a request.
func (f frame) decodeRequest() (any, error) {
	m := newRequest(f.kind)
	if m == nil {
		return nil, fmt.Errorf("%w: kind %d", errMalformedMessage, f.kind)
	}
	return m, decodeMessage(f.body, m)
}

// decodeReply decodes the frame's body as a reply into m. It returns the peer's error text, if any.
func (f frame) decodeReply(m any) (text string, err error) {
	r := binfmt.Reader{Rest: f.body}
	text = string(r.Bytes())
	if r.Truncated {
		return "", errMalformedMessage
	}
	if len(r.Rest) == 0 && text != "" {
		return text, nil // the reply has an error and no message
	}
	return text, decodeMessage(r.Rest, m)
}

func decodeMessage(b []byte, m any) error {
	c := messageCoder{in: binfmt.Reader{Rest: b}}
	c.codeFields(m)
	if c.in.Truncated || len(c.in.Rest) > 0 {
		return fmt.Errorf("%w: %T of %d bytes", errMalformedMessage, m, len(b))
	}
	return nil
}

// isHeartbeat reports whether m is an AppendEntries request without entries, log position or commit index.
func isHeartbeat(m any) bool {
	a, ok := m.(*raft.AppendEntriesRequest)
	return ok && a.Term != 0 && len(a.Addr) > 0 && a.PrevLogEntry == 0 && a.PrevLogTerm == 0 && len(a.Entries) == 0 &&
		a.LeaderCommitIndex == 0
}
