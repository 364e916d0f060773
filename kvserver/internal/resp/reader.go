// Package resp reads commands and writes replies in the Redis protocol, versions 2 and 3.
package resp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// MaxValueBytes is the size in bytes of the largest value that the server stores.
const MaxValueBytes = 8 << 20

// These constants limit a request, so that a client cannot make the server allocate memory for data that it has not
// sent. Redis has the same limits, some of them larger.
const (
	maxArgs = 1 << 20 // maximum number of arguments of a command
	// maxBulkBytes is the maximum size of one argument. It is above [MaxValueBytes], so that an oversized value gets an
	// error reply instead of a disconnect.
	maxBulkBytes    = 2 * MaxValueBytes
	MaxRequestBytes = 4 * MaxValueBytes // maximum size of one command in bytes
	maxLineBytes    = 64 << 10          // maximum size of an inline command, or of a line that announces a length

	minBufSize          = 4 << 10         // initial size of a connection's read buffer
	maxBufSize          = 16 * minBufSize // size to which the read buffer grows if the client keeps filling it
	minReadBytes        = 512             // the read buffer counts as full when fewer bytes than this are free
	maxPreallocatedArgs = 1024            // maximum number of arguments for which space is allocated in advance
	bulkLenUnknown      = -1              // the value of Reader.bulkLen until the next argument's length has been read
)

// A protocolError reports malformed input from the client. The connection cannot be used afterwards.
type protocolError string

func (e protocolError) Error() string { return "Protocol error: " + string(e) }

// A Reader reads commands: arrays of bulk strings, or inline commands. The result of Next points into the reader's
// buffer and is valid until the next Fill, or permanently after Pin.
type Reader struct {
	r           io.Reader
	buf         []byte // the input that has been read and not yet discarded
	start       int    // offset in buf of the command being parsed
	nextBufSize int    // capacity of the next read buffer to be allocated
	// argsBuf is the backing array of the argument lists that Next returns.
	argsBuf [][]byte
	// pinned is set by Pin, and keeps Fill from reusing buf.
	pinned bool

	// The following fields describe the command being parsed. Their offsets are relative to start.
	pos      int    // offset of the first unparsed byte
	scanned  int    // offset up to which the input has been searched for a newline
	argsLeft int    // number of arguments still to be parsed; 0 between commands
	bulkLen  int    // length of the next argument, or bulkLenUnknown
	spans    []span // positions of the arguments parsed so far
}

// A span is the position of one argument in the input, from its first byte up to its end.
type span struct{ from, to int }

func NewReader(r io.Reader) *Reader { return &Reader{r: r, nextBufSize: minBufSize} }

// Pin keeps all commands returned so far valid after later calls of Fill.
func (r *Reader) Pin() { r.pinned = true }

// Fill reads the available input into the buffer. It reads at least one byte or returns an error.
func (r *Reader) Fill() error {
	tail := len(r.buf) - r.start
	switch reusable := !r.pinned && cap(r.buf) <= maxBufSize; {
	case tail == 0 && cap(r.buf) > maxBufSize:
		r.buf = nil
		r.start = 0
	case reusable && (tail == 0 || (r.start > 0 && cap(r.buf)-len(r.buf) < minReadBytes)):
		r.buf = r.buf[:copy(r.buf, r.buf[r.start:])]
		r.start = 0
		r.argsBuf = r.argsBuf[:0]
	}
	if cap(r.buf)-len(r.buf) < minReadBytes {
		// A command that does not fit gets twice the space that it has used so far, regardless of the length that it
		// announced.
		buf := make([]byte, tail, max(r.nextBufSize, 2*tail))
		copy(buf, r.buf[r.start:])
		r.buf = buf
		r.start = 0
		r.argsBuf = nil
		r.pinned = false
	}
	n, err := r.r.Read(r.buf[len(r.buf):cap(r.buf)])
	r.buf = r.buf[:len(r.buf)+n]
	if len(r.buf) == cap(r.buf) {
		r.nextBufSize = min(2*r.nextBufSize, maxBufSize)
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
		rest := r.buf[r.start:]
		switch {
		case r.argsLeft > 0:
			done, err := r.parseArguments(rest)
			if !done || err != nil {
				return nil, err
			}
			return r.takeCommand(), nil
		case len(rest) == 0:
			return nil, nil
		}
		multi := rest[0] == '*'
		line, ok, err := r.readLine(rest, "too big inline request", "too big mbulk count string")
		if !ok || err != nil {
			return nil, err
		}
		if !multi {
			words, err := splitWords(line)
			r.finishCommand()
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
			r.finishCommand()
		default:
			r.argsLeft = int(n)
			r.bulkLen = bulkLenUnknown
		}
	}
}

// parseArguments continues to parse the bulk strings of an array. done reports whether the array is complete.
func (r *Reader) parseArguments(rest []byte) (done bool, err error) {
	for r.argsLeft > 0 {
		if r.bulkLen == bulkLenUnknown {
			line, ok, err := r.readLine(rest, "", "too big bulk count string")
			if !ok || err != nil {
				return false, err
			}
			if len(line) == 0 || line[0] != '$' {
				return false, protocolError(fmt.Sprintf("expected '$', got %s", describeFirstByte(line)))
			}
			n, ok := ParseInt(line[1:])
			switch {
			case !ok || n < 0 || n > maxBulkBytes:
				return false, protocolError("invalid bulk length")
			case r.pos+int(n) > MaxRequestBytes:
				return false, protocolError("too big request")
			}
			r.bulkLen = int(n)
		}
		end := r.pos + r.bulkLen
		if len(rest) < end+2 {
			return false, nil
		}
		if rest[end] != '\r' || rest[end+1] != '\n' {
			return false, protocolError("invalid bulk line ending")
		}
		r.spans = append(r.spans, span{r.pos, end})
		r.pos = end + 2
		r.scanned = end + 2
		r.bulkLen = bulkLenUnknown
		r.argsLeft--
	}
	return true, nil
}

// takeCommand returns the arguments of the parsed command and advances past it.
func (r *Reader) takeCommand() [][]byte {
	n := len(r.spans)
	if cap(r.argsBuf)-len(r.argsBuf) < n {
		r.argsBuf = make([][]byte, 0, max(n, min(2*cap(r.argsBuf), maxPreallocatedArgs), 8))
	}
	first := len(r.argsBuf)
	for _, s := range r.spans {
		r.argsBuf = append(r.argsBuf, r.buf[r.start+s.from:r.start+s.to:r.start+s.to])
	}
	if cap(r.spans) > maxPreallocatedArgs {
		r.spans = nil
	}
	r.finishCommand()
	return r.argsBuf[first:len(r.argsBuf):len(r.argsBuf)]
}

// finishCommand advances past the current command and resets the parser's state.
func (r *Reader) finishCommand() {
	r.start += r.pos
	r.pos = 0
	r.scanned = 0
	r.argsLeft = 0
	r.spans = r.spans[:0]
}

// readLine returns the line at r.pos and advances past it. ok is false if the line is incomplete. If the line exceeds
// maxLineBytes, the error message is inlineMsg for an inline command and lengthMsg for a line that announces a length.
func (r *Reader) readLine(rest []byte, inlineMsg, lengthMsg string) (line []byte, ok bool, err error) {
	end := bytes.IndexByte(rest[max(r.pos, r.scanned):], '\n')
	if end >= 0 {
		end += max(r.pos, r.scanned)
	}
	if (end < 0 && len(rest)-r.pos > maxLineBytes) || end-r.pos > maxLineBytes {
		if inlineMsg != "" && rest[r.pos] != '*' {
			lengthMsg = inlineMsg
		}
		return nil, false, protocolError(lengthMsg)
	}
	if end < 0 {
		r.scanned = len(rest)
		return nil, false, nil
	}
	line = bytes.TrimSuffix(rest[r.pos:end], []byte{'\r'})
	r.pos = end + 1
	r.scanned = end + 1
	return line, true, nil
}

func describeFirstByte(line []byte) string {
	if len(line) == 0 {
		return "end of line"
	}
	return fmt.Sprintf("'%c'", printableByte(line[0]))
}

// printableByte returns c, or '?' if c is not printable ASCII.
func printableByte(c byte) byte {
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
	if len(s) == 0 || len(s) > 18 || (s[0] == '0' && (len(s) > 1 || negative)) {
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

var errUnbalancedQuotes = protocolError("unbalanced quotes in request")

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
			if word, line, err = appendQuoted(word, line[1:], c); err != nil {
				return nil, nil, err
			}
			if len(line) > 0 && !isSpace(line[0]) {
				return nil, nil, errUnbalancedQuotes
			}
		default:
			word = append(word, c)
			line = line[1:]
		}
	}
	return word, line, nil
}

// appendQuoted appends the unescaped text of s up to the closing quote to word. rest is the text after that quote.
func appendQuoted(word, s []byte, quote byte) (_, rest []byte, err error) {
	for len(s) > 0 {
		c := s[0]
		switch {
		case c == quote:
			return word, s[1:], nil
		case c != '\\' || len(s) < 2 || (quote == '\'' && s[1] != '\''):
			word = append(word, c)
			s = s[1:]
		case quote == '"' && s[1] == 'x' && len(s) >= 4 && hexValue(s[2]) >= 0 && hexValue(s[3]) >= 0:
			word = append(word, byte(hexValue(s[2])<<4|hexValue(s[3])))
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
	return nil, nil, errUnbalancedQuotes
}

func isSpace(c byte) bool { return c == ' ' || ('\t' <= c && c <= '\r') || c == 0 }

// hexValue returns the value of a hexadecimal digit, or -1 if c is not one.
func hexValue(c byte) int {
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
