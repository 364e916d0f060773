package tool

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A protocol splits the bytes that a node sends into the messages of one wire protocol.
type protocol interface {
	// parseMessage describes the message at the start of b. b is not empty, and may end before or after the message
	// ends.
	parseMessage(b []byte) message
}

// A message describes one protocol message. A reply consists of one or more messages.
type message struct {
	size      int    // size in bytes; 0 if more input is needed, negative if the input is not of this protocol
	failure   string // the error text, if the message is an error
	needsMore bool   // more messages of the same reply must follow
}

var malformedMessage = message{size: -1}

// protocolOfRequest returns the constructor of the protocol that a client's first bytes belong to. It recognizes
// PostgreSQL's startup message and a Redis (RESP) command, and returns nil for anything else.
func protocolOfRequest(b []byte) func() protocol {
	switch {
	case len(b) > 8 && int(binary.BigEndian.Uint32(b)) == len(b) && hasPrefix(b[4:], "\x00\x03\x00"):
		return func() protocol { return postgres{} }
	case len(b) > 1 && b[0] == '*' && b[1] >= '1' && b[1] <= '9':
		return func() protocol { return resp{} }
	}
	return nil
}

// protocolOfReply returns the constructor of the protocol that the start of a reply or of a server's greeting belongs
// to. It returns nil if it recognizes no protocol.
func protocolOfReply(b []byte) func() protocol {
	switch {
	case hasPrefix(b, "HTTP/1."):
		return func() protocol { return &http1{} }
	case hasPrefix(b, "+OK\r", "+PONG\r", "-ERR ", "-LOADING ", "-READONLY ", "-NOAUTH ", "-DENIED "):
		// These are replies to RESP inline commands.
		return func() protocol { return resp{} }
	case hasPrefix(b, "STORED\r", "END\r", "VALUE ", "VA ", "HD\r", "EN\r"), hasPrefix(b, memcachedErrors...):
		return func() protocol { return memcachedText{} }
	case len(b) >= memcachedHeaderSize && b[0] == 0x81 && b[5] == 0 && b[6] == 0 && b[8] == 0:
		return func() protocol { return memcachedBinary{} }
	case len(b) > 8 && int(binary.LittleEndian.Uint32(b)) == len(b)-4 && (b[4] == 10 || b[4] == 0xff):
		return func() protocol { return mysql{} }
	case len(b) > 6 && hasPrefix(b, "E\x00\x00") && b[5] == 'S':
		return func() protocol { return postgres{} }
	}
	return nil
}

func hasPrefix(b []byte, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return len(b) >= len(p) && string(b[:len(p)]) == p })
}

func errorText(b []byte) string { return strings.ToValidUTF8(string(b[:min(len(b), 200)]), "") }

// firstLine returns the first line of b, and its size including the line ending. The size is 0 if the line is not
// complete.
func firstLine(b []byte) (line []byte, size int) {
	line, _, complete := bytes.Cut(b, []byte("\n"))
	if complete {
		size = len(line) + 1
	}
	return bytes.TrimSuffix(line, []byte("\r")), size
}

// withValue returns m with its size increased by the value that follows the message's first line, including the value's
// closing CRLF. length holds the value's size, as digits in the given base.
func (m message) withValue(length []byte, base int) message {
	n, err := strconv.ParseUint(string(length), base, 30)
	if err != nil {
		return malformedMessage
	}
	m.size += int(n) + 2
	return m
}

type postgres struct{}

func (postgres) parseMessage(b []byte) message {
	if len(b) < 5 {
		return message{}
	}
	length := binary.BigEndian.Uint32(b[1:])
	if length < 4 || length > 1<<30 || b[0] < '1' || b[0] > 'z' {
		return malformedMessage
	}
	// Rows, notices and the steps of a statement never end a reply, because ReadyForQuery follows them.
	m := message{size: 1 + int(length), needsMore: strings.IndexByte("12TDCN", b[0]) >= 0}
	if b[0] == 'E' {
		_, text, _ := bytes.Cut(b[5:min(len(b), m.size)], []byte("\x00M"))
		text, _, _ = bytes.Cut(text, []byte{0})
		m.failure = "PostgreSQL error: " + errorText(text)
	}
	return m
}

type mysql struct{}

func (mysql) parseMessage(b []byte) message {
	if len(b) < 5 || (b[4] == 0xff && len(b) < 8) {
		return message{}
	}
	if b[0] >= 20 && b[0] <= 23 && b[1] == 3 && b[2] == 3 { // a TLS record
		return malformedMessage
	}
	m := message{size: 4 + int(binary.LittleEndian.Uint32(b)&0xffffff)}
	if b[4] == 0xff && (b[7] == '#' || b[3] == 0) { // an error in place of the greeting has no SQL state
		m.failure = fmt.Sprint("MySQL error ", binary.LittleEndian.Uint16(b[5:]))
	}
	return m
}

// resp is the Redis protocol. It reads each element of an array as a message, so it also finds an error inside the
// reply to EXEC.
type resp struct{}

func (resp) parseMessage(b []byte) message {
	line, size := firstLine(b)
	m := message{size: size}
	switch b[0] {
	case '-':
		m.failure = errorText(line)
	case '!':
		m.failure = "RESP bulk error"
		fallthrough
	case '$', '=':
		if size > 0 && string(line) != "$-1" {
			return m.withValue(line[1:], 10)
		}
	case '+', ':', '*', '_', '#', ',', '(', '%', '~', '|', '>':
	default:
		return malformedMessage
	}
	return m
}

var memcachedErrors = []string{"SERVER_ERROR ", "CLIENT_ERROR ", "ERROR\r", "ERROR "}

type memcachedText struct{}

func (memcachedText) parseMessage(b []byte) message {
	line, size := firstLine(b)
	m := message{size: size}
	switch words := bytes.Fields(line); {
	case hasPrefix(b, memcachedErrors...):
		m.failure = errorText(line)
	case size == 0:
	case hasPrefix(b, "VALUE ") && len(words) > 3:
		return m.withValue(words[3], 10)
	case hasPrefix(b, "VA ") && len(words) > 1:
		return m.withValue(words[1], 10)
	}
	return m
}

const memcachedHeaderSize = 24

type memcachedBinary struct{}

func (memcachedBinary) parseMessage(b []byte) message {
	if b[0] != 0x81 {
		return malformedMessage
	}
	if len(b) < memcachedHeaderSize {
		return message{}
	}
	m := message{size: memcachedHeaderSize + int(binary.BigEndian.Uint32(b[8:]))}
	const ok, notFound, exists, notStored, authContinue = 0, 1, 2, 5, 0x21
	switch status := binary.BigEndian.Uint16(b[6:]); status {
	case ok, notFound, exists, notStored, authContinue:
	default:
		m.failure = fmt.Sprintf("memcached status %#x", status)
	}
	return m
}

// isErrorStatus reports whether an HTTP status is an error. 404, 409 and 412 are not, because a missing key and a
// failed compare-and-set are normal replies.
func isErrorStatus(status int) bool {
	return status >= 400 && status != 404 && status != 409 && status != 412
}

// http1 reads each line of a response's header, and each chunk of its body, as a message.
type http1 struct {
	isHeadRequest bool // the request was HEAD
	status        int  // 0 between responses
	contentLength int
	chunked       bool
	// inChunks is true while the parser is inside a chunked body.
	inChunks bool
}

func (h *http1) parseMessage(b []byte) message {
	line, size := firstLine(b)
	m := message{size: size, needsMore: true}
	switch {
	case h.status == 0:
		return h.parseStatusLine(line, m)
	case size == 0:
	case h.inChunks:
		length, _, _ := bytes.Cut(line, []byte(";"))
		if len(bytes.TrimLeft(length, "0")) > 0 {
			return m.withValue(length, 16)
		}
		*h = http1{status: h.status} // parse the trailer like a header without a body
	case len(line) > 0:
		h.parseHeaderLine(line)
	case h.status == 101: // Switching Protocols: the remaining bytes are not HTTP
		return malformedMessage
	case h.isHeadRequest || h.status < 200 || h.status == 204 || h.status == 304:
		m.needsMore = h.status < 200
		h.status = 0
	case h.chunked:
		h.inChunks = true
	default:
		h.status = 0
		return message{size: size + h.contentLength}
	}
	return m
}

func (h *http1) parseStatusLine(line []byte, m message) message {
	const prefix = "HTTP/1."
	if !hasPrefix(line, prefix[:min(len(line), len(prefix))]) || (len(line) < 12 && m.size > 0) {
		return malformedMessage
	}
	if len(line) < 12 {
		return m
	}
	status, _ := strconv.Atoi(string(line[9:12]))
	if isErrorStatus(status) {
		m.failure = errorText(line)
	}
	if m.size > 0 {
		*h = http1{isHeadRequest: h.isHeadRequest, status: status}
	}
	return m
}

func (h *http1) parseHeaderLine(line []byte) {
	name, value, _ := bytes.Cut(line, []byte(":"))
	switch {
	case bytes.EqualFold(name, []byte("content-length")):
		n, _ := strconv.ParseUint(string(bytes.TrimSpace(value)), 10, 30)
		h.contentLength = int(n)
	case bytes.EqualFold(name, []byte("transfer-encoding")):
		h.chunked = true
	}
}
