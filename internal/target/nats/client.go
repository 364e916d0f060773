package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"brownout/internal/history"
	"brownout/internal/target/client"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

// The name of the bucket, the name of the stream that holds it, and the subject prefix of its keys. They follow the
// conventions of the NATS client libraries.
const (
	bucketName = "brownout"
	streamName = "KV_" + bucketName
	keyPrefix  = "$KV." + bucketName + "."
)

// Subjects of JetStream API requests.
const (
	apiGet          = "$JS.API.STREAM.MSG.GET." + streamName
	apiDirectGet    = "$JS.API.DIRECT.GET." + streamName + "."
	apiStreamInfo   = "$JS.API.STREAM.INFO." + streamName
	apiCreateStream = "$JS.API.STREAM.CREATE." + streamName
)

// Names of message header fields.
const (
	headerExpectedSequence = "Nats-Expected-Last-Subject-Sequence"
	// The value of this field is DEL or PURGE if the message marks a deleted key.
	headerOperation = "KV-Operation"
)

// clientCount counts the clients and watches of this process, to give each a unique inbox.
var clientCount atomic.Int64

// NewDialer returns the dialer for the bucket. Any node forwards requests to the bucket's leader.
func NewDialer() *client.Dialer {
	return &client.Dialer{New: func(to workload.Cluster) (client.Caller, error) { return newCaller(to), nil }}
}

// A caller reads and writes the bucket.
type caller struct {
	*conn
	directReads bool // any replica may answer reads
	nodes       []workload.Endpoint
	watch       *watch // nil if no watch is open
	cursor      streamCursor

	hasDurableConsumer map[string]bool // hasDurableConsumer records, by key, the queues whose durable consumer is known to exist.
}

func newCaller(to workload.Cluster) *caller {
	inbox := "c" + strconv.FormatInt(clientCount.Add(1), 10)
	c := &caller{
		conn: newConn(inbox, to.Access, to.Connect), nodes: to.Endpoints,
		hasDurableConsumer: map[string]bool{},
	}
	c.directReads = to.Options[settingReads] == readsFromAnyReplica && !to.OutsideLoad
	return c
}

// Leaders implements [client.LeaderQuerier]. It requests the stream info, which any node forwards to the bucket's
// leader.
func (c *caller) Leaders(ctx context.Context, addr string, deadline time.Time) ([]string, error) {
	m, _, err := c.request(ctx, addr, deadline, apiStreamInfo, "", nil)
	if err != nil {
		return nil, err
	}
	if m.status == statusNoResponders {
		return nil, errNoLeader
	}
	var info struct {
		Error   *apiError `json:"error"`
		Cluster *struct {
			Leader string `json:"leader"`
		} `json:"cluster"`
	}
	switch err := json.Unmarshal(m.data, &info); {
	case err != nil:
		return nil, fmt.Errorf("stream info: %w", err)
	case info.Error != nil:
		return nil, info.Error
	case info.Cluster == nil:
		return nil, client.ErrNoRoles
	}
	if i := slices.IndexFunc(c.nodes, func(e workload.Endpoint) bool { return e.Node == info.Cluster.Leader }); i >= 0 {
		return []string{c.nodes[i].Addr}, nil
	}
	return nil, nil
}

// Supports implements [client.ExtendedCaller].
func (*caller) Supports(kind history.Kind) bool {
	return isWatchOp(kind) || kind == catalog.Publish || kind == catalog.Consume || kind.In(catalog.Queue)
}

// Call implements [client.Caller].
func (c *caller) Call(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	at := callParams{ctx, addr, deadline}
	switch {
	case isWatchOp(req.Kind):
		return c.callWatch(at, req)
	case req.Kind.In(catalog.Queue):
		return c.callQueue(at, req)
	case req.Kind == catalog.Consume:
		return c.consume(at, req)
	case req.Kind == catalog.Publish:
		offset, a, _ := c.publish(at, req.Key, "", req.Value)
		a.Reply.Data = catalog.Encode(catalog.Message{Offset: int64(offset)})
		return a
	case req.Kind == history.Get:
		e, failed := c.get(at, req.Key, c.directReads)
		if failed != nil {
			return *failed
		}
		return client.Attempt{Reply: history.Reply{Outcome: history.OK, Found: e.value}}
	case req.Kind == history.CAS || req.Kind == history.Append:
		return c.readModifyWrite(at, req)
	case req.Kind == history.Delete && req.Value == "":
		a, _ := c.put(at, req.Key, headerOperation+": DEL", "")
		return a
	}
	// A tombstone is written as an ordinary value, so that a read shows which delete it observed.
	a, _ := c.put(at, req.Key, "", req.Value)
	return a
}

// A callParams holds the context, the server address and the deadline of one call.
type callParams struct {
	ctx      context.Context
	addr     string
	deadline time.Time
}

// An entry is a key's value and revision.
type entry struct {
	value    *string // nil if the key is absent
	revision uint64  // 0 if the key was never written
}

// shows reports whether the entry has the value of a compare-and-swap, or the element of an append.
func (e entry) shows(req history.Request) bool {
	if e.value == nil {
		return false
	}
	if req.Kind == history.Append { // Each element begins with a plus sign.
		return strings.Contains(*e.value+"+", req.Value+"+")
	}
	return *e.value == req.Value
}

// readModifyWrite runs a compare-and-swap or an append. It reads the key and writes it on condition that its revision
// is unchanged, and retries after a concurrent write.
func (c *caller) readModifyWrite(at callParams, req history.Request) client.Attempt {
	for isRetry := false; ; isRetry = true {
		current, failed := c.get(at, req.Key, false)
		if failed != nil && !isRetry {
			failed.Result = client.NotApplied // Nothing has been written yet.
			return *failed
		}
		// A deposed leader can reject a write that the new leader applies. Writing again would apply it twice, and
		// the history would blame NATS for this client's retry. So retry only if a read does not show the write.
		if failed != nil {
			failed.Err = fmt.Errorf("NATS rejected the write, and the next read failed: %w", failed.Err)
			failed.Result = client.Refused
			return *failed
		}
		if isRetry && current.shows(req) {
			return client.Attempt{Result: client.Refused, Err: errRejectedButApplied}
		}
		value := req.Value
		if req.Kind == history.CAS && (current.value == nil || *current.value != req.Expect) {
			return client.Attempt{Reply: history.Reply{Outcome: history.OK, Found: current.value}}
		}
		if req.Kind == history.Append && current.value != nil {
			value = *current.value + value
		}
		a, conflict := c.put(at, req.Key, headerExpectedSequence+": "+strconv.FormatUint(current.revision, 10), value)
		if conflict && time.Until(at.deadline) > 0 && at.ctx.Err() == nil {
			continue
		}
		if a.Result == client.Answered && req.Kind == history.CAS {
			a.Reply.Found = current.value
			a.Reply.Swapped = true
		}
		return a
	}
}

// An apiError is an error in a JetStream API response.
type apiError struct {
	Code        int    `json:"code"`
	ErrCode     int    `json:"err_code"`
	Description string `json:"description"`
}

func (e *apiError) Error() string { return fmt.Sprintf("%s (%d)", e.Description, e.ErrCode) }

// get reads a key from the bucket's leader, or from any replica.
func (c *caller) get(at callParams, key string, direct bool) (e entry, failed *client.Attempt) {
	subject := apiDirectGet + keyPrefix + key
	body := []byte(nil)
	if !direct {
		subject = apiGet
		body = fmt.Appendf(nil, `{"last_by_subj":%q}`, keyPrefix+key)
	}
	m, sent, err := c.request(at.ctx, at.addr, at.deadline, subject, "", body)
	if err != nil {
		a := client.NoReplyAttempt(sent, err)
		return e, &a
	}
	if m.status == statusNoResponders {
		return e, &client.Attempt{Result: client.NotApplied, Err: errNoLeader}
	}
	if direct {
		switch value := string(m.data); {
		case m.status == 404 || m.headerField(headerOperation) != "":
			return e, nil
		case m.status != 0:
			return e, &client.Attempt{Result: client.NotApplied, Err: fmt.Errorf("direct get: status %d", m.status)}
		default:
			e.value = &value
			return e, nil
		}
	}
	var answer struct {
		Error   *apiError `json:"error"`
		Message *struct {
			Seq  uint64 `json:"seq"`
			Hdrs []byte `json:"hdrs"`
			Data []byte `json:"data"`
		} `json:"message"`
	}
	switch err := json.Unmarshal(m.data, &answer); {
	case err != nil:
		c.Drop(at.addr)
		return e, &client.Attempt{
			Result: client.OutcomeUnknown,
			Err:    fmt.Errorf("%w to get: %w", history.ErrUnreadable, err),
		}
	case answer.Error != nil && answer.Error.ErrCode == codeNoMessage:
		return e, nil
	case answer.Error != nil:
		return e, &client.Attempt{Result: client.NotApplied, Err: answer.Error} // A read has no effect, so a retry is safe.
	case answer.Message == nil:
		return e, &client.Attempt{
			Result: client.OutcomeUnknown,
			Err:    fmt.Errorf("%w to get: %.100q", history.ErrUnreadable, m.data),
		}
	}
	e.revision = answer.Message.Seq
	if (message{header: string(answer.Message.Hdrs)}).headerField(headerOperation) == "" {
		value := string(answer.Message.Data)
		e.value = &value
	}
	return e, nil
}

// put writes a key. conflict is true if the write was rejected because the key's revision is not the expected one.
func (c *caller) put(at callParams, key, header, value string) (a client.Attempt, conflict bool) {
	_, a, conflict = c.publish(at, key, header, value)
	return a, conflict
}

// publish is like put, but also returns the message's sequence number.
func (c *caller) publish(at callParams, key, header, value string) (seq uint64, a client.Attempt, conflict bool) {
	m, sent, err := c.request(at.ctx, at.addr, at.deadline, keyPrefix+key, header, []byte(value))
	if err != nil {
		return 0, client.NoReplyAttempt(sent, err), false
	}
	if m.status == statusNoResponders {
		return 0, client.Attempt{Result: client.NotApplied, Err: errNoLeader}, false
	}
	var ack struct {
		Error *apiError `json:"error"`
		Seq   uint64    `json:"seq"`
	}
	if err := json.Unmarshal(m.data, &ack); err != nil {
		return 0, client.Attempt{
			Result: client.OutcomeUnknown,
			Err:    fmt.Errorf("%w to put: %w", history.ErrUnreadable, err),
		}, false
	}
	if ack.Error != nil {
		result, conflict := classifyWriteError(ack.Error.ErrCode)
		return 0, client.Attempt{Result: result, Err: ack.Error}, conflict
	}
	if ack.Seq == 0 {
		err := fmt.Errorf("%w to put: %.100q", history.ErrUnreadable, m.data)
		return 0, client.Attempt{Result: client.OutcomeUnknown, Err: err}, false
	}
	return ack.Seq, client.Attempt{Reply: newWriteReply(ack.Seq)}, false
}

var (
	errNoLeader           = errors.New("the bucket has no leader")
	errRejectedButApplied = errors.New("NATS rejected the write for a wrong last sequence, but the next read showed it")
)
