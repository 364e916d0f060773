package resp

import (
	"io"
	"strconv"
)

// maxReplies is how much a connection's replies may grow before they are sent.
const maxReplies = 64 << 10

// A Writer collects replies and sends them together. It holds no
// more than maxReplies and one value: then it sends, and waits for the client
// to read. After an error it does nothing; the connection's reader sees the same.
type Writer struct {
	w        io.Writer
	buf      []byte
	err      error
	Version3 bool // the client has asked for version 3 of the protocol, else it gets version 2
}

// NewWriter returns a writer of protocol version 2.
func NewWriter(w io.Writer) *Writer { return &Writer{w: w} }

// Flush sends the collected replies.
func (w *Writer) Flush() {
	if len(w.buf) > 0 && w.err == nil {
		_, w.err = w.w.Write(w.buf)
	}
	w.buf = w.buf[:0]
	if cap(w.buf) > 4*maxReplies {
		w.buf = nil
	}
}

// end is called behind every reply and part of one.
func (w *Writer) end() {
	w.buf = append(w.buf, '\r', '\n')
	if len(w.buf) >= maxReplies {
		w.Flush()
	}
}

func (w *Writer) header(kind byte, n int64) {
	w.buf = strconv.AppendInt(append(w.buf, kind), n, 10)
	w.end()
}

func (w *Writer) Word(s string) {
	w.buf = append(append(w.buf, '+'), s...)
	w.end()
}

// Fail writes an error. One that quotes the client must not end the line.
func (w *Writer) Fail(s string) {
	w.buf = append(w.buf, '-')
	for i := range len(s) {
		c := s[i]
		if c == '\r' || c == '\n' {
			c = ' '
		}
		w.buf = append(w.buf, c)
	}
	w.end()
}

// Null is the answer where there is no value, NullArray where there is no list.
func (w *Writer) Null()      { w.nothing('$') }
func (w *Writer) NullArray() { w.nothing('*') }

func (w *Writer) nothing(kind byte) {
	if !w.Version3 {
		w.header(kind, -1)
		return
	}
	w.buf = append(w.buf, '_')
	w.end()
}

// Pairs begins a map of n keys, each followed by its value. Version 2 has no maps.
func (w *Writer) Pairs(n int) {
	if w.Version3 {
		w.header('%', int64(n))
	} else {
		w.Array(2 * n)
	}
}

// Set begins an unordered list. Version 2 has arrays only.
func (w *Writer) Set(n int) {
	if w.Version3 {
		w.header('~', int64(n))
	} else {
		w.Array(n)
	}
}

// Text is a string that people may read as it is, which version 3 marks.
func (w *Writer) Text(s string) {
	if !w.Version3 {
		w.Bulk(s)
		return
	}
	const mark = "txt:"
	w.header('=', int64(len(mark)+len(s)))
	w.buf = append(append(w.buf, mark...), s...)
	w.end()
}

func (w *Writer) Number(n int64) { w.header(':', n) }
func (w *Writer) Array(n int)    { w.header('*', int64(n)) }
func (w *Writer) Bulk(s string)  { writeBulk(w, s) }
func (w *Writer) Bytes(b []byte) { writeBulk(w, b) }

func writeBulk[T string | []byte](w *Writer, s T) {
	w.buf = strconv.AppendInt(append(w.buf, '$'), int64(len(s)), 10)
	w.buf = append(append(w.buf, '\r', '\n'), s...)
	w.end()
}
