// Package resp implements the client side of the Redis serialization protocol, version 2
// (https://redis.io/docs/latest/develop/reference/protocol-spec), which kvserver, Redis and Valkey use.
package resp

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"brownout/internal/history"
)

// Limits on the size of a reply.
const (
	maxBulkBytes     = 64 << 20
	maxArrayElements = 1 << 16
	maxNestingDepth  = 5 // the nesting depth of an XREAD reply
)

// A Reply is one RESP value.
type Reply struct {
	Kind byte // the type byte: '+' simple string, '-' error, ':' integer, '$' bulk string or '*' array
	Null bool
	Text string // the value of a simple string, an error or a bulk string
	N    int64  // the value of an integer
	List []Reply
}

// AppendCommand encodes a command as an array of bulk strings.
func AppendCommand(b []byte, args ...string) []byte {
	b = append(strconv.AppendInt(append(b, '*'), int64(len(args)), 10), "\r\n"...)
	for _, a := range args {
		b = append(strconv.AppendInt(append(b, '$'), int64(len(a)), 10), "\r\n"...)
		b = append(append(b, a...), "\r\n"...)
	}
	return b
}

// ErrProtocol means that the peer does not speak RESP.
var ErrProtocol = fmt.Errorf("%w: not the Redis protocol", history.ErrUnreadable)

// Read reads one reply. After an error the stream is unusable.
func Read(in *bufio.Reader) (Reply, error) { return read(in, 0) }

func read(in *bufio.Reader, depth int) (Reply, error) {
	if depth > maxNestingDepth {
		return Reply{}, fmt.Errorf("%w: nested too deep", ErrProtocol)
	}
	line, err := in.ReadSlice('\n')
	switch {
	case errors.Is(err, bufio.ErrBufferFull):
		return Reply{}, fmt.Errorf("%w: a line of more than %d bytes", ErrProtocol, len(line))
	case err == io.EOF && len(line) > 0:
		return Reply{}, io.ErrUnexpectedEOF
	case err != nil:
		return Reply{}, err
	case len(line) < 3 || line[len(line)-2] != '\r':
		return Reply{}, fmt.Errorf("%w: line %.20q", ErrProtocol, line)
	}
	r := Reply{Kind: line[0]}
	body := line[1 : len(line)-2]
	switch r.Kind {
	case '+', '-':
		r.Text = string(body)
		return r, nil
	case ':', '$', '*':
	default:
		return r, fmt.Errorf("%w: line %.20q", ErrProtocol, line)
	}
	if r.N, err = strconv.ParseInt(string(body), 10, 64); err != nil {
		return r, fmt.Errorf("%w: line %.20q", ErrProtocol, line)
	}
	if r.Kind == ':' {
		return r, nil
	}
	n := r.N
	r.N = 0
	if n == -1 {
		r.Null = true
		return r, nil
	}
	if n < 0 || n > maxBulkBytes || (r.Kind == '*' && n > maxArrayElements) {
		return r, fmt.Errorf("%w: length %d", ErrProtocol, n)
	}
	if r.Kind == '*' {
		for range n {
			e, err := read(in, depth+1)
			if err != nil {
				return r, asUnexpectedEOF(err)
			}
			r.List = append(r.List, e)
		}
		return r, nil
	}
	var bulk []byte
	if n+2 <= int64(in.Size()) {
		bulk, err = in.Peek(int(n) + 2)
		_, _ = in.Discard(len(bulk)) // Discard cannot fail, because the bytes are buffered.
	} else {
		bulk = make([]byte, n+2)
		_, err = io.ReadFull(in, bulk)
	}
	if err != nil {
		return r, asUnexpectedEOF(err)
	}
	if bulk[n] != '\r' || bulk[n+1] != '\n' {
		return r, fmt.Errorf("%w: a string longer than its length %d", ErrProtocol, n)
	}
	r.Text = string(bulk[:n])
	return r, nil
}

// asUnexpectedEOF converts io.EOF to io.ErrUnexpectedEOF, for a stream that ends in the middle of a reply.
func asUnexpectedEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// String formats a reply as redis-cli does.
func (r Reply) String() string {
	switch {
	case r.Null:
		return "(nil)"
	case r.Kind == '-':
		return "(error) " + r.Text
	case r.Kind == '+':
		return r.Text
	case r.Kind == ':':
		return fmt.Sprintf("(integer) %d", r.N)
	case r.Kind == '$':
		return strconv.Quote(r.Text)
	}
	lines := make([]string, 0, len(r.List))
	for i, e := range r.List {
		lines = append(lines, fmt.Sprintf("%d) %s", i+1, e))
	}
	if len(lines) == 0 {
		return "(empty array)"
	}
	return strings.Join(lines, "\n")
}

// ReadInto returns a function that reads one reply into each element of replies, in order.
func ReadInto(replies ...*Reply) func(*bufio.Reader) error {
	return func(in *bufio.Reader) (err error) {
		for i := 0; i < len(replies) && err == nil; i++ {
			*replies[i], err = Read(in)
		}
		return err
	}
}

// AppendRequest appends the command for an operation to b. cas holds the leading arguments of the server's
// compare-and-set command.
func AppendRequest(b []byte, req history.Request, cas ...string) []byte {
	switch req.Kind {
	case history.Put:
		return AppendCommand(b, "SET", req.Key, req.Value)
	case history.CAS:
		return AppendCommand(b, append(cas, req.Key, req.Expect, req.Value)...)
	case history.Append:
		return AppendCommand(b, "APPEND", req.Key, req.Value)
	case history.Delete:
		// Write the tombstone as an ordinary value, so that a read identifies the delete that it observed.
		if req.Value != "" {
			return AppendCommand(b, "SET", req.Key, req.Value)
		}
		return AppendCommand(b, "DEL", req.Key)
	}
	return AppendCommand(b, "GET", req.Key)
}

// ReadResult reads one reply and decodes it with [Decode].
func ReadResult(req history.Request, in *bufio.Reader) (history.Reply, error) {
	r, err := Read(in)
	if err != nil {
		return history.Reply{}, err
	}
	return Decode(req, r)
}

// Decode converts the reply r to the result of req. It returns an error if r is an error reply or has the wrong type
// for req.
func Decode(req history.Request, r Reply) (history.Reply, error) {
	rep := history.Reply{Outcome: history.OK}
	set := req.Kind == history.Put || (req.Kind == history.Delete && req.Value != "")
	switch {
	case r.Kind == '-':
		return rep, errors.New(r.Text)
	case req.Kind == history.Get && r.Kind == '$':
	case set && r.Kind == '+' && r.Text == "OK":
	case (req.Kind == history.Append || (req.Kind == history.Delete && !set)) && r.Kind == ':':
	case req.Kind == history.CAS && len(r.List) == 2 && r.List[0].Kind == ':' && r.List[1].Kind == '$':
		rep.Swapped = r.List[0].N == 1
		r = r.List[1]
	default:
		return rep, fmt.Errorf("%w: type %q for %s", history.ErrUnreadable, r.Kind, req.Kind)
	}
	if r.Kind == '$' && !r.Null {
		rep.Found = new(r.Text)
	}
	return rep, nil
}

// IsConnectionLimit reports whether r is the error with which a server closes a connection that exceeds maxclients.
func (r Reply) IsConnectionLimit() bool {
	return r.Kind == '-' && strings.HasPrefix(r.Text, "ERR max number of clients")
}
