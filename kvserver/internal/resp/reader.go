// Package resp reads commands and writes replies in the Redis protocol, versions 2 and 3.
package resp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// MaxValue is the size of the largest value that the server stores.
const MaxValue = 8 << 20

// These constants limit a request, so that a client cannot make the server allocate memory for data that it has not
// sent. Redis has the same limits, some of them larger.
const (
	maxArgs = 1 << 20 // number of arguments of a command
	// bytes of one argument; above MaxValue, so that an oversized value gets an error reply instead of a disconnect
	maxBulk    = 2 * MaxValue
	MaxRequest = 4 * MaxValue // bytes of one command
	maxLine    = 64 << 10     // bytes of an inline command, or of a line that announces a length

	chunk    = 4 << 10    // initial size of a connection's read buffer
	maxChunk = 16 * chunk // size to which the read buffer grows if the client keeps filling it
	minRead  = 512        // the read buffer counts as full when fewer bytes than this are free
	maxSlots = 1024       // most argument slots that are allocated in advance
	noBulk   = -1         // value of Reader.bulkLen when the next line must announce a bulk string
)

// A protocolError reports malformed input from the client. The connection cannot be used afterwards.
type protocolError string

func (e protocolError) Error() string { return "Protocol error: " + string(e) }

// A Reader reads commands: arrays of bulk strings, or inline commands. The result of Next points into the reader's
// buffer and is valid until the next Fill, or permanently after Pin.
type Reader struct {
	r      io.Reader
	buf    []byte // the input that has been read and not yet discarded
	at     int    // offset in buf of the command being parsed
	size   int    // capacity of the next read buffer to be allocated
	slots  [][]byte
	pinned bool

	// The following fields describe the command being parsed. Their offsets are relative to start.
	pos   int    // offset of the first unparsed byte
	seen  int    // offset up to which the input has been searched for a newline
	left  int    // number of arguments still to be parsed; 0 between commands
	bulk  int    // length of the next argument, or noBulk
	spans []span // positions of the arguments parsed so far
}

type span struct{ from, to int }

func NewReader(r io.Reader) *Reader { return &Reader{r: r, size: chunk} }

// Pin keeps all commands returned so far valid after later calls of Fill.
func (r *Reader) Pin() { r.pinned = true }

// Fill reads the available input into the buffer. It reads at least one byte or returns an error.
func (r *Reader) Fill() error {
	tail := len(r.buf) - r.at
	switch mine := !r.pinned && cap(r.buf) <= maxChunk; {
	case tail == 0 && cap(r.buf) > maxChunk:
		r.buf = nil
		r.at = 0
	case mine && (tail == 0 || r.at > 0 && cap(r.buf)-len(r.buf) < minRead):
		r.buf = r.buf[:copy(r.buf, r.buf[r.at:])]
		r.at = 0
		r.slots = r.slots[:0]
	}
	if cap(r.buf)-len(r.buf) < minRead {
		// A command that does not fit gets twice the space that it has used so far, regardless of the length that it
		// announced.
		buf := make([]byte, tail, max(r.size, 2*tail))
		copy(buf, r.buf[r.at:])
		r.buf = buf
		r.at = 0
		r.slots = nil
		r.pinned = false
	}
	n, err := r.r.Read(r.buf[len(r.buf):cap(r.buf)])
	r.buf = r.buf[:len(r.buf)+n]
	if len(r.buf) == cap(r.buf) {
		r.size = min(2*r.size, maxChunk)
	}
	switch {
	case n > 0:
		return nil
	case err == nil:
		return io.ErrNoProgress
	}
	return err
}

// Next returns the next command, or nil if the buffer does not hold a complete command.
func (r *Reader) Next() ([][]byte, error) {
	for {
		rest := r.buf[r.at:]
		switch {
		case r.left > 0:
			done, err := r.arguments(rest)
			if !done || err != nil {
				return nil, err
			}
			return r.take(), nil
		case len(rest) == 0:
			return nil, nil
		}
		multi := rest[0] == '*'
		line, ok, err := r.line(rest, "too big inline request", "too big mbulk count string")
		if !ok || err != nil {
			return nil, err
		}
		if !multi {
			words, err := splitWords(line)
			r.done()
			if err != nil || len(words) > 0 {
				return words, err
			}
			continue
		}
		n, ok := ParseInt(line[1:])
		switch {
		case !ok || n > maxArgs:
			return nil, protocolError("invalid multibulk length")
		case n <= 0:
			r.done()
		default:
			r.left = int(n)
			r.bulk = noBulk
		}
	}
}

// parseArguments continues to parse the bulk strings of an array. done reports whether the array is complete.
func (r *Reader) arguments(rest []byte) (done bool, err error) {
	for r.left > 0 {
		if r.bulk == noBulk {
			line, ok, err := r.line(rest, "", "too big bulk count string")
			if !ok || err != nil {
				return false, err
			}
			if len(line) == 0 || line[0] != '$' {
				return false, protocolError(fmt.Sprintf("expected '$', got %s", firstOf(line)))
			}
			n, ok := ParseInt(line[1:])
			switch {
			case !ok || n < 0 || n > maxBulk:
				return false, protocolError("invalid bulk length")
			case r.pos+int(n) > MaxRequest:
				return false, protocolError("too big request")
			}
			r.bulk = int(n)
		}
		end := r.pos + r.bulk
		if len(rest) < end+2 {
			return false, nil
		}
		if rest[end] != '\r' || rest[end+1] != '\n' {
			return false, protocolError("invalid bulk line ending")
		}
		r.spans = append(r.spans, span{r.pos, end})
		r.pos = end + 2
		r.seen = end + 2
		r.bulk = noBulk
		r.left--
	}
	return true, nil
}

// takeCommand returns the arguments of the parsed command and advances past it.
func (r *Reader) take() [][]byte {
	n := len(r.spans)
	if cap(r.slots)-len(r.slots) < n {
		r.slots = make([][]byte, 0, max(n, min(2*cap(r.slots), maxSlots), 8))
	}
	first := len(r.slots)
	for _, s := range r.spans {
		r.slots = append(r.slots, r.buf[r.at+s.from:r.at+s.to:r.at+s.to])
	}
	if cap(r.spans) > maxSlots {
		r.spans = nil
	}
	r.done()
	return r.slots[first:len(r.slots):len(r.slots)]
}

// finishCommand advances past the current command and resets the parser's state.
func (r *Reader) done() {
	r.at += r.pos
	r.pos = 0
	r.seen = 0
	r.left = 0
	r.spans = r.spans[:0]
}

// readLine returns the line at r.pos and advances past it. ok is false if the line is incomplete. If the line exceeds
// maxLine, the error message is inlineMsg for an inline command and lengthMsg for a line that announces a length.
func (r *Reader) line(rest []byte, word, length string) (line []byte, ok bool, err error) {
	end := bytes.IndexByte(rest[max(r.pos, r.seen):], '\n')
	if end >= 0 {
		end += max(r.pos, r.seen)
	}
	if end < 0 && len(rest)-r.pos > maxLine || end-r.pos > maxLine {
		if word != "" && rest[r.pos] != '*' {
			length = word
		}
		return nil, false, protocolError(length)
	}
	if end < 0 {
		r.seen = len(rest)
		return nil, false, nil
	}
	line = bytes.TrimSuffix(rest[r.pos:end], []byte{'\r'})
	r.pos = end + 1
	r.seen = end + 1
	return line, true, nil
}

func firstOf(line []byte) string {
	if len(line) == 0 {
		return "end of line"
	}
	return fmt.Sprintf("'%c'", printable(line[0]))
}

func printable(c byte) byte {
	if c < ' ' || c > '~' {
		return '?'
	}
	return c
}

// ParseInt parses a decimal number as Redis writes it (util.c string2ll): without a plus sign, spaces or leading zeros.
// It accepts at most 18 digits.
func ParseInt(s []byte) (n int64, ok bool) {
	negative := len(s) > 0 && s[0] == '-'
	if negative {
		s = s[1:]
	}
	if len(s) == 0 || len(s) > 18 || s[0] == '0' && (len(s) > 1 || negative) {
		return 0, false
	}
	for _, c := range s {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = 10*n + int64(c-'0')
	}
	if negative {
		n = -n
	}
	return n, true
}

var errQuotes = protocolError("unbalanced quotes in request")

// splitWords splits an inline command into words, following the quoting rules of redis-cli (sds.c sdssplitargs).
func splitWords(line []byte) (words [][]byte, err error) {
	for {
		line = bytes.TrimLeft(line, " \t\v\f\r\x00")
		if len(line) == 0 {
			return words, nil
		}
		var word []byte
		if word, line, err = nextWord(line); err != nil {
			return nil, err
		}
		words = append(words, word)
	}
}

func nextWord(line []byte) (word, rest []byte, err error) {
	word = []byte{}
	for len(line) > 0 && !isSpace(line[0]) {
		switch c := line[0]; c {
		case '"', '\'':
			if word, line, err = quoted(word, line[1:], c); err != nil {
				return nil, nil, err
			}
			if len(line) > 0 && !isSpace(line[0]) {
				return nil, nil, errQuotes
			}
		default:
			word = append(word, c)
			line = line[1:]
		}
	}
	return word, line, nil
}

// appendQuoted appends the unescaped text of s up to the closing quote to word. rest is the text after that quote.
func quoted(word, s []byte, quote byte) (_, rest []byte, err error) {
	for len(s) > 0 {
		c := s[0]
		switch {
		case c == quote:
			return word, s[1:], nil
		case c != '\\' || len(s) < 2 || quote == '\'' && s[1] != '\'':
			word = append(word, c)
			s = s[1:]
		case quote == '"' && s[1] == 'x' && len(s) >= 4 && nibble(s[2]) >= 0 && nibble(s[3]) >= 0:
			word = append(word, byte(nibble(s[2])<<4|nibble(s[3])))
			s = s[4:]
		default:
			c := s[1]
			if i := bytes.IndexByte([]byte("nrtba"), c); quote == '"' && i >= 0 {
				c = "\n\r\t\b\a"[i]
			}
			word = append(word, c)
			s = s[2:]
		}
	}
	return nil, nil, errQuotes
}

func isSpace(c byte) bool { return c == ' ' || '\t' <= c && c <= '\r' || c == 0 }

// hexValue returns the value of a hexadecimal digit, or -1 if c is not one.
func nibble(c byte) int {
	switch {
	case '0' <= c && c <= '9':
		return int(c - '0')
	case 'a' <= c && c <= 'f':
		return int(c-'a') + 10
	case 'A' <= c && c <= 'F':
		return int(c-'A') + 10
	}
	return -1
}

// IsProtocolError reports whether err was caused by malformed input, and should therefore be sent to the client.
func IsProtocolError(err error) bool {
	var p protocolError
	return errors.As(err, &p)
}
