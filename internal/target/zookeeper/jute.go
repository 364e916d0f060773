package zookeeper

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// ZooKeeper's messages are frames: their length in four bytes, then numbers in big endian, and
// strings and buffers that begin with their length, which is -1 for none.

// A frame is a message that is being written.
type frame struct {
	b     []byte
	start int // of this message in b, which may hold others before it
}

// newFrame begins a message behind what b holds.
func newFrame(b []byte) frame { return frame{b: append(b, 0, 0, 0, 0), start: len(b)} }

func (f *frame) int(v int32)  { f.b = binary.BigEndian.AppendUint32(f.b, uint32(v)) }
func (f *frame) long(v int64) { f.b = binary.BigEndian.AppendUint64(f.b, uint64(v)) }
func (f *frame) bool(v bool) {
	if v {
		f.b = append(f.b, 1)
		return
	}
	f.b = append(f.b, 0)
}

func (f *frame) string(s string) {
	f.int(int32(len(s)))
	f.b = append(f.b, s...)
}

// data writes a buffer; nil is none.
func (f *frame) data(s *string) {
	if s == nil {
		f.int(-1)
		return
	}
	f.string(*s)
}

// end fills in the length and returns all that b holds.
func (f *frame) end() []byte {
	binary.BigEndian.PutUint32(f.b[f.start:], uint32(len(f.b)-f.start-4))
	return f.b
}

// longestFrame is more than any answer that a client of ours asks for.
const longestFrame = 16 << 20

// errShort is an answer that ends too early.
var errShort = errors.New("truncated message")

// A message is one that is being read. After an error, all that is read is 0.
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
	if n > longestFrame {
		return message{}, fmt.Errorf("message of %d bytes exceeds %d: the peer is not ZooKeeper", n, longestFrame)
	}
	b := make([]byte, n)
	_, err := io.ReadFull(in, b)
	return message{b: b}, err
}

func (m *message) take(n int) []byte {
	if m.err != nil || n < 0 || n > len(m.b) {
		m.err = errShort
		return nil
	}
	b := m.b[:n]
	m.b = m.b[n:]
	return b
}

func (m *message) int() int32 {
	if b := m.take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

func (m *message) long() int64 {
	if b := m.take(8); b != nil {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

// data reads a buffer; nil if there is none.
func (m *message) data() *string {
	n := m.int()
	if n == -1 || m.err != nil {
		return nil
	}
	s := string(m.take(int(n)))
	return &s
}
