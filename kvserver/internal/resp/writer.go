package resp

import (
	"io"
	"strconv"
)

// flushThreshold is the number of buffered bytes at which a Writer sends its replies.
const flushThreshold = 64 << 10

// A Writer buffers replies and sends them together. It buffers at most flushThreshold bytes plus one value, and then
// blocks until it has sent them. After a write error it discards all replies; the connection's reader sees the failure
// too.
type Writer struct {
	w        io.Writer
	buf      []byte
	err      error
	UseRESP3 bool // whether the client has requested protocol version 3 instead of version 2
}

// NewWriter returns a Writer that starts in protocol version 2.
func NewWriter(w io.Writer) *Writer { return &Writer{w: w} }

// Flush sends the collected replies.
func (w *Writer) Flush() {
	if len(w.buf) > 0 && w.err == nil {
		_, w.err = w.w.Write(w.buf)
	}
	w.buf = w.buf[:0]
	if cap(w.buf) > 4*flushThreshold {
		w.buf = nil
	}
}

// endLine terminates a reply, or an element of one, and flushes the buffer if it is full.
func (w *Writer) endLine() {
	w.buf = append(w.buf, '\r', '\n')
	if len(w.buf) >= flushThreshold {
		w.Flush()
	}
}

// writeHeader writes a line that consists of a type byte and a number.
func (w *Writer) writeHeader(kind byte, n int64) {
	w.buf = strconv.AppendInt(append(w.buf, kind), n, 10)
	w.endLine()
}

// SimpleString writes a simple string, such as OK.
func (w *Writer) SimpleString(s string) {
	w.buf = append(append(w.buf, '+'), s...)
	w.endLine()
}

// Fail writes an error reply. It replaces line breaks with spaces, because s may quote the client's input.
func (w *Writer) Fail(s string) {
	w.buf = append(w.buf, '-')
	for i := range len(s) {
		c := s[i]
		if c == '\r' || c == '\n' {
			c = ' '
		}
		w.buf = append(w.buf, c)
	}
	w.endLine()
}

// Null writes the reply for a missing value.
func (w *Writer) Null() { w.writeNull('$') }

// NullArray writes the reply for a missing array.
func (w *Writer) NullArray() { w.writeNull('*') }

func (w *Writer) writeNull(kind byte) {
	if !w.UseRESP3 {
		w.writeHeader(kind, -1)
		return
	}
	w.buf = append(w.buf, '_')
	w.endLine()
}

// Map begins a map of n keys, each followed by its value. Protocol version 2 has no maps, so it gets an array of 2n
// elements.
func (w *Writer) Map(n int) {
	if w.UseRESP3 {
		w.writeHeader('%', int64(n))
	} else {
		w.Array(2 * n)
	}
}

// Set begins an unordered set of n elements. Protocol version 2 has no sets, so it gets an array.
func (w *Writer) Set(n int) {
	if w.UseRESP3 {
		w.writeHeader('~', int64(n))
	} else {
		w.Array(n)
	}
}

// Text writes a human-readable string: a verbatim string in protocol version 3, and a bulk string in version 2.
func (w *Writer) Text(s string) {
	if !w.UseRESP3 {
		w.Bulk(s)
		return
	}
	const mark = "txt:"
	w.writeHeader('=', int64(len(mark)+len(s)))
	w.buf = append(append(w.buf, mark...), s...)
	w.endLine()
}

// Number writes an integer reply.
func (w *Writer) Number(n int64) { w.writeHeader(':', n) }

// Array begins an array of n elements.
func (w *Writer) Array(n int) { w.writeHeader('*', int64(n)) }

// Bulk writes s as a bulk string, which is length-prefixed and may hold any bytes.
func (w *Writer) Bulk(s string) { writeBulk(w, s) }

// Bytes writes b as a bulk string.
func (w *Writer) Bytes(b []byte) { writeBulk(w, b) }

func writeBulk[T string | []byte](w *Writer, s T) {
	w.buf = strconv.AppendInt(append(w.buf, '$'), int64(len(s)), 10)
	w.buf = append(append(w.buf, '\r', '\n'), s...)
	w.endLine()
}
