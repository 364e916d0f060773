package zookeeper

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// ZooKeeper's messages use the Jute encoding. A message starts with its length in four bytes. Numbers are big-endian.
// Strings and buffers start with their length, which is -1 for null.

// A frame is an outgoing message that is being encoded.
type frame struct {
	b     []byte
	start int // the offset of this message in b, which may hold earlier messages
}

// newFrame starts a message at the end of b.
func newFrame(b []byte) frame { return frame{b: append(b, 0, 0, 0, 0), start: len(b)} }

func (f *frame) writeInt(v int32)  { f.b = binary.BigEndian.AppendUint32(f.b, uint32(v)) }
func (f *frame) writeLong(v int64) { f.b = binary.BigEndian.AppendUint64(f.b, uint64(v)) }
func (f *frame) writeBool(v bool) {
	if v {
		f.b = append(f.b, 1)
		return
	}
	f.b = append(f.b, 0)
}

func (f *frame) writeString(s string) {
	f.writeInt(int32(len(s)))
	f.b = append(f.b, s...)
}

// writeBuffer appends a buffer, or a null buffer if s is nil.
func (f *frame) writeBuffer(s *string) {
	if s == nil {
		f.writeInt(-1)
		return
	}
	f.writeString(*s)
}

// finish fills in the message's length, and returns the whole buffer, including earlier messages.
func (f *frame) finish() []byte {
	binary.BigEndian.PutUint32(f.b[f.start:], uint32(len(f.b)-f.start-4))
	return f.b
}

// maxFrameBytes limits the size of an incoming message. It exceeds any reply that brownout's clients request.
const maxFrameBytes = 16 << 20

// errTruncated means that a message ended too early.
var errTruncated = errors.New("truncated message")

// A message is an incoming message that is being decoded. After an error, every read returns a zero value.
type message struct {
	b   []byte
	err error
}

func readMessage(in *bufio.Reader) (message, error) {
	var head [4]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return message{}, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > maxFrameBytes {
		return message{}, fmt.Errorf("message of %d bytes exceeds %d: the peer is not ZooKeeper", n, maxFrameBytes)
	}
	b := make([]byte, n)
	_, err := io.ReadFull(in, b)
	return message{b: b}, err
}

func (m *message) readBytes(n int) []byte {
	if m.err != nil || n < 0 || n > len(m.b) {
		m.err = errTruncated
		return nil
	}
	b := m.b[:n]
	m.b = m.b[n:]
	return b
}

func (m *message) readInt() int32 {
	if b := m.readBytes(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

func (m *message) readLong() int64 {
	if b := m.readBytes(8); b != nil {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

// readBuffer reads a buffer. It returns nil for a null buffer.
func (m *message) readBuffer() *string {
	n := m.readInt()
	if n == -1 || m.err != nil {
		return nil
	}
	s := string(m.readBytes(int(n)))
	return &s
}
