package nats

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/sys/access"
	"brownout/internal/target/client"
)

// A conn sends requests to servers with the NATS client protocol
// (https://docs.nats.io/reference/reference-protocols/nats-protocol). A request is a message that names an inbox, and
// the reply is a message to that inbox. The official client library is not used because it retries some requests
// automatically, which would hide the outcome of each attempt.
type conn struct {
	client.Conns
	access       *access.Access
	login        access.Login // the credentials to send: either those in access or those of the system account
	inbox        string       // the prefix of reply subjects, unique to this client
	requestCount int
	sendBuf      []byte
}

// A message is a NATS message received from a server.
type message struct {
	subject, replySubject string

	status int    // the status code in the header; 0 if there is none
	header string // the header fields, one per line
	data   []byte
}

// statusNoResponders is the status that a server returns when a subject has no subscriber.
const statusNoResponders = 503

// maxMessageBytes is the size in bytes of the largest message that the client reads.
const maxMessageBytes = 64 << 20

var errProtocol = fmt.Errorf("%w: not the NATS protocol", history.ErrUnreadable)

func newConn(inbox string, a *access.Access, connect access.DialFunc) *conn {
	c := &conn{inbox: "_INBOX." + inbox + ".", access: a, login: a.Login()}
	c.Connect = connect
	c.Handshake = c.handshake
	c.ReadUnsolicited = replyToPings
	return c
}

// replyToPings handles the PING and INFO lines that a server sends unsolicited, so that an idle client keeps its
// connection. It reports whether the connection is still usable.
func replyToPings(to *client.Conn) bool {
	// A short deadline is enough, because the data has already arrived.
	if to.SetDeadline(time.Now().Add(100*time.Millisecond)) != nil {
		return false
	}
	for more := true; more; more = to.In.Buffered() > 0 {
		line, err := to.In.ReadString('\n')
		if err == nil && strings.HasPrefix(line, "PING") {
			_, err = io.WriteString(to, "PONG\r\n")
		} else if !strings.HasPrefix(line, "INFO ") {
			return false
		}
		if err != nil {
			return false
		}
	}
	return true
}

// request sends a message and returns the reply. After an error, sent reports whether the server may have received any
// of the message.
func (c *conn) request(
	ctx context.Context, addr string, deadline time.Time, subject, header string, data []byte,
) (m message, sent bool, err error) {
	inbox := c.nextInbox()
	c.sendBuf = appendMessage(c.sendBuf[:0], subject, inbox, header, data)
	sent, err = c.RoundTrip(ctx, addr, deadline, c.sendBuf, func(in *bufio.Reader) (err error) {
		m, err = readReply(in, inbox)
		return err
	})
	return m, sent, err
}

func (c *conn) nextInbox() string {
	c.requestCount++
	return c.inbox + strconv.Itoa(c.requestCount)
}

const headerVersion = "NATS/1.0"

// appendMessage appends a PUB command to b, or an HPUB command if there are header fields.
func appendMessage(b []byte, subject, reply, header string, data []byte) []byte {
	if header == "" {
		b = fmt.Appendf(b, "PUB %s %s %d\r\n", subject, reply, len(data))
	} else {
		header = headerVersion + "\r\n" + header + "\r\n\r\n"
		b = fmt.Appendf(b, "HPUB %s %s %d %d\r\n%s", subject, reply, len(header), len(header)+len(data), header)
	}
	return append(append(b, data...), "\r\n"...)
}

// readReply returns the next message addressed to inbox, and skips all others.
func readReply(in *bufio.Reader, inbox string) (message, error) {
	for {
		if m, err := readNextMessage(in); err != nil || m.subject == inbox {
			return m, err
		}
	}
}

// readNextMessage returns the next MSG or HMSG message, and skips other protocol lines.
func readNextMessage(in *bufio.Reader) (message, error) {
	for {
		if err := client.AwaitMessage(in); err != nil {
			return message{}, err
		}
		line, err := in.ReadSlice('\n')
		if err != nil {
			return message{}, err
		}
		f := strings.Fields(string(line))
		switch {
		case len(f) == 0:
			return message{}, fmt.Errorf("%w: an empty line", errProtocol)
		case f[0] == "-ERR":
			return message{}, serverError("the server", strings.TrimSpace(string(line)))
		case f[0] != "MSG" && f[0] != "HMSG": // Skip lines such as INFO and PING. A PING is left unanswered here.
			continue
		}
		return readMessage(in, f)
	}
}

// readMessage reads the rest of a message. f holds the fields of its first line, which is "MSG subject sid [reply]
// size" or "HMSG subject sid [reply] header-size size".
func readMessage(in *bufio.Reader, f []string) (m message, err error) {
	sizes := []int{0, 0}
	count := map[string]int{"MSG": 1, "HMSG": 2}[f[0]]
	if len(f) < 3+count {
		return m, fmt.Errorf("%w: %.100q", errProtocol, f)
	}
	m.subject = f[1]
	if len(f) > 3+count {
		m.replySubject = f[3]
	}
	for i := range count {
		if sizes[2-count+i], err = strconv.Atoi(f[len(f)-count+i]); err != nil {
			return m, fmt.Errorf("%w: %.100q", errProtocol, f)
		}
	}
	header := sizes[0]
	all := sizes[1]
	if header < 0 || all < header || all > maxMessageBytes {
		return m, fmt.Errorf("%w: %.100q", errProtocol, f)
	}
	b := make([]byte, all+2)
	if _, err := io.ReadFull(in, b); err != nil {
		return m, err
	}
	if !bytes.HasSuffix(b, []byte("\r\n")) {
		return m, fmt.Errorf("%w: a message longer than %d bytes", errProtocol, all)
	}
	m.data = b[header:all]
	first, fields, _ := strings.Cut(string(b[:header]), "\r\n")
	m.header = fields
	if code := strings.Fields(strings.TrimPrefix(first, headerVersion)); len(code) > 0 {
		m.status, _ = strconv.Atoi(code[0])
	}
	return m, nil
}

// headerField returns the value of a header field, or "" if it is absent.
func (m message) headerField(name string) string {
	lines := strings.Split(m.header, "\r\n")
	i := slices.IndexFunc(lines, func(l string) bool { return strings.HasPrefix(l, name+":") })
	if i < 0 {
		return ""
	}
	return strings.TrimSpace(lines[i][len(name)+1:])
}
