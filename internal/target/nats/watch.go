package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/target/client"
	"brownout/internal/workload/catalog"
)

// A watch is an ordered consumer of the bucket, as in the NATS client libraries: ephemeral, with one replica in memory
// and no acknowledgements. Its messages arrive at most once, so a gap in their sequence numbers ends the watch.
type watch struct {
	conn          *conn
	startRevision int64
	events        chan catalog.Answer // receives each event; the final answer has Closed set
	closed        chan struct{}
}

const (
	watchHeartbeatInterval = 500 * time.Millisecond
	watchReadTimeout       = 4 * watchHeartbeatInterval // a watch ends if it receives nothing for this long
	watchInactiveTimeout   = 5 * time.Second            // the server removes an abandoned consumer after this long
	statusControl          = 100                        // the status of heartbeats and flow control
)

func isWatchOp(kind history.Kind) bool {
	return kind == catalog.Revision || kind == catalog.Watch || kind == catalog.Poll
}

// newWriteReply returns the reply to a successful write. The write's revision is its sequence number in the bucket's
// stream.
func newWriteReply(sequence uint64) history.Reply {
	return history.Reply{Outcome: history.OK, Data: catalog.Answer{Revision: int64(sequence)}.Data()}
}

// callWatch runs a Revision, Watch or Poll operation.
func (c *caller) callWatch(at callParams, req history.Request) client.Attempt {
	var a catalog.Answer
	var err error
	switch req.Kind {
	case catalog.Revision:
		a, err = c.queryBucketRevision(at)
	case catalog.Watch:
		// The bucket keeps only the latest value of a key, so a watch may skip earlier writes.
		a.Coalesces = true
		err = c.openWatch(at, catalog.QueryOf(req).From)
	default:
		a = c.pollWatch(at.ctx, time.Duration(catalog.QueryOf(req).WaitMS)*time.Millisecond)
	}
	if err != nil {
		return client.Attempt{Result: client.Refused, Err: err} // The watcher then tries another node.
	}
	return client.Attempt{Reply: history.Reply{Outcome: history.OK, Data: a.Data()}}
}

// callAPI sends a request to JetStream's API and decodes the response into result.
func (c *conn) callAPI(at callParams, subject string, body []byte, result any) error {
	m, _, err := c.request(at.ctx, at.addr, at.deadline, subject, "", body)
	if err != nil {
		return err
	}
	if m.status == statusNoResponders {
		return errNoLeader
	}
	var answer struct {
		Error *apiError `json:"error"`
	}
	if err := errors.Join(json.Unmarshal(m.data, &answer), json.Unmarshal(m.data, result)); err != nil {
		return fmt.Errorf("%w: %w", history.ErrUnreadable, err)
	}
	if answer.Error != nil {
		return answer.Error
	}
	return nil
}

// queryBucketRevision returns the bucket's revision, which is the last sequence number of its stream. A partitioned
// leader may reply with an old revision.
func (c *caller) queryBucketRevision(at callParams) (catalog.Answer, error) {
	var info struct {
		State struct {
			Last int64 `json:"last_seq"`
		} `json:"state"`
	}
	err := c.callAPI(at, apiStreamInfo, nil, &info)
	return catalog.Answer{Revision: info.State.Last, Stale: true}, err
}

// openWatch replaces the client's watch. It subscribes on a connection of its own before it creates the consumer.
func (c *caller) openWatch(at callParams, from int64) error {
	c.closeWatch()
	name := "w" + strconv.FormatInt(clientCount.Add(1), 10)
	w := &watch{startRevision: from, events: make(chan catalog.Answer), closed: make(chan struct{})}
	w.conn = newConn(name, c.access, c.Connect)
	subject := "_INBOX." + name // A consumer delivers only to a subscription without wildcards.
	err := w.conn.Open(at.ctx, at.addr, at.deadline)
	if err == nil {
		_, err = io.WriteString(w.conn.To(at.addr), "SUB "+subject+" 2\r\n")
	}
	if err == nil {
		_, err = c.createConsumer(at, from, map[string]any{
			"deliver_subject": subject, "max_deliver": 1, "flow_control": true,
			"idle_heartbeat": watchHeartbeatInterval, "inactive_threshold": watchInactiveTimeout,
		})
	}
	if err != nil {
		_ = w.conn.Close() // Ignore an error of Close, because the setup error is more informative.
		return err
	}
	c.watch = w
	go w.receive(w.conn.To(at.addr))
	return nil
}

func (c *caller) closeWatch() {
	if w := c.watch; w != nil {
		close(w.closed)
		_ = w.conn.Close() // Closing the connection makes the receive goroutine return.
		c.watch = nil
	}
}

// Close implements [client.Caller].
func (c *caller) Close() error {
	c.closeWatch()
	return c.conn.Close()
}

// IsOpen implements [client.Opener]. The watch's own connection counts as open, because a poll needs no other
// connection.
func (c *caller) IsOpen(addr string) bool {
	return (c.watch != nil && c.watch.conn.To(addr) != nil) || c.conn.IsOpen(addr)
}

func (c *caller) pollWatch(ctx context.Context, wait time.Duration) (a catalog.Answer) {
	if c.watch == nil {
		return catalog.Answer{Closed: "the watch has ended"}
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	case a = <-c.watch.events:
	}
	if a.Closed != "" {
		c.closeWatch()
	}
	return a
}

func (w *watch) receive(conn *client.Conn) {
	var delivered int64
	for {
		var a catalog.Answer
		if e, err := nextEvent(conn, &delivered); err != nil {
			a.Closed = err.Error()
		} else if e.Revision >= w.startRevision {
			a.Events = []catalog.Entry{e}
		} else {
			// Skip older events. If w.startRevision is beyond the stream's end, NATS starts the consumer at the end.
			continue
		}
		select {
		case w.events <- a:
		case <-w.closed:
			return
		}
		if a.Closed != "" {
			return
		}
	}
}

// nextEvent returns the consumer's next message as an event, and answers pings and flow control while it waits.
// delivered counts the consumer's messages.
func nextEvent(conn *client.Conn, delivered *int64) (e catalog.Entry, err error) {
	for {
		if err := conn.SetDeadline(time.Now().Add(watchReadTimeout)); err != nil {
			return e, err
		}
		line, err := conn.In.ReadString('\n')
		if err != nil {
			return e, err
		}
		var m message
		switch f := strings.Fields(line); {
		case len(f) == 0 || f[0] == "-ERR":
			return e, fmt.Errorf("%w: %.100q", errProtocol, line)
		case f[0] == "PING":
			_, err = io.WriteString(conn, "PONG\r\n")
		case f[0] == "MSG" || f[0] == "HMSG":
			if m, err = readMessage(conn.In, f); err != nil {
				return e, err
			}
			if m.status == 0 {
				return decodeEvent(m, delivered)
			}
			err = replyToControlMessage(conn, m, *delivered)
		}
		if err != nil {
			return e, err
		}
	}
}

var errMessagesDropped = errors.New("messages of the consumer were dropped on the way")

// decodeEvent converts a consumer's message to an event and increments delivered. It returns errMessagesDropped if the
// consumer's sequence number has a gap.
func decodeEvent(m message, delivered *int64) (e catalog.Entry, err error) {
	_, revision, number := m.parseDeliveryInfo()
	if revision == 0 {
		return e, fmt.Errorf("%w: the reply subject %.100q", errProtocol, m.replySubject)
	}
	*delivered++
	if number != *delivered {
		return e, errMessagesDropped
	}
	key := strings.TrimPrefix(m.subject, keyPrefix)
	return catalog.Entry{
		Key: key, Value: string(m.data), Revision: revision,
		Deleted: m.headerField(headerOperation) != "",
	}, nil
}

// replyToControlMessage replies to a heartbeat or flow-control message. It returns errMessagesDropped if the message
// shows that the consumer sent a different number of messages than were delivered.
func replyToControlMessage(conn io.Writer, m message, delivered int64) (err error) {
	if m.status != statusControl {
		return fmt.Errorf("the consumer ended with status %d", m.status)
	}
	if last := m.headerField("Nats-Last-Consumer"); last != "" && last != strconv.FormatInt(delivered, 10) {
		return errMessagesDropped
	}
	for _, subject := range []string{m.replySubject, m.headerField("Nats-Consumer-Stalled")} {
		if subject != "" && err == nil {
			_, err = fmt.Fprintf(conn, "PUB %s 0\r\n\r\n", subject)
		}
	}
	return err
}
