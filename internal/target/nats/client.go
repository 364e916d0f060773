package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"brownout/internal/history"
	"brownout/internal/target/client"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

// Names of the bucket, of the stream that holds it, and of the subjects of its keys, as NATS'
// own libraries choose them.
const (
	bucket = "brownout"
	stream = "KV_" + bucket
	keys   = "$KV." + bucket + "."
)

// Subjects of JetStream's own requests.
const (
	apiGet    = "$JS.API.STREAM.MSG.GET." + stream
	apiDirect = "$JS.API.DIRECT.GET." + stream + "."
	apiInfo   = "$JS.API.STREAM.INFO." + stream
	apiCreate = "$JS.API.STREAM.CREATE." + stream
)

// Fields of headers.
const (
	expected  = "Nats-Expected-Last-Subject-Sequence"
	operation = "KV-Operation" // DEL or PURGE of a key that was deleted
)

// clients counts those of this process: each has an inbox of its own.
var clients atomic.Int64

// NewDialer returns the dialer for the bucket. Any node forwards requests to the bucket's leader.
func NewDialer() *client.Dialer {
	return &client.Dialer{New: func(to workload.Cluster) (client.Caller, error) { return newCaller(to), nil }}
}

// A caller reads and writes the bucket.
type caller struct {
	*conn
	direct bool // any replica may answer reads
	nodes  []workload.Endpoint
	watch  *watch // nil if it has none
	cursor cursor

	durables map[string]bool // the queues whose consumer is known to exist
}

func newCaller(to workload.Cluster) *caller {
	inbox := "c" + strconv.FormatInt(clients.Add(1), 10)
	c := &caller{conn: newConn(inbox, to.Access, to.Connect), nodes: to.Endpoints, durables: map[string]bool{}}
	c.direct = to.Options[setReads] == fromAny && !to.Final
	return c
}

// Leaders implements [client.Asker]: the bucket's leader answers the question, through any node.
func (c *caller) Leaders(ctx context.Context, addr string, deadline time.Time) ([]string, error) {
	m, _, err := c.request(ctx, addr, deadline, apiInfo, "", nil)
	if err != nil {
		return nil, err
	}
	if m.status == noResponders {
		return nil, errNobody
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

// Supports implements [client.Extender].
func (*caller) Supports(kind history.Kind) bool {
	return isWatch(kind) || kind == catalog.Publish || kind == catalog.Consume || kind.In(catalog.Queue)
}

// Call implements [client.Caller].
func (c *caller) Call(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	at := place{ctx, addr, deadline}
	switch {
	case isWatch(req.Kind):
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
		e, failed := c.get(at, req.Key, c.direct)
		if failed != nil {
			return *failed
		}
		return client.Attempt{Reply: history.Reply{Outcome: history.OK, Found: e.value}}
	case req.Kind == history.CAS || req.Kind == history.Append:
		return c.update(at, req)
	case req.Kind == history.Delete && req.Value == "":
		a, _ := c.put(at, req.Key, operation+": DEL", "")
		return a
	}
	a, _ := c.put(at, req.Key, "", req.Value) // a tombstone is a value like others, so that reads can name the delete they saw
	return a
}

// A place is whom to ask, and until when.
type place struct {
	ctx      context.Context
	addr     string
	deadline time.Time
}

// An entry is what a key has.
type entry struct {
	value    *string // nil if it is absent
	revision uint64  // 0 if it never was there
}

// update changes a key if nobody else does meanwhile, and tries again if somebody does.
func (c *caller) update(at place, req history.Request) client.Attempt {
	for {
		was, failed := c.get(at, req.Key, false)
		if failed != nil {
			failed.Result = client.Never // nothing was written yet
			return *failed
		}
		value := req.Value
		if req.Kind == history.CAS && (was.value == nil || *was.value != req.Expect) {
			return client.Attempt{Reply: history.Reply{Outcome: history.OK, Found: was.value}}
		}
		if req.Kind == history.Append && was.value != nil {
			value = *was.value + value
		}
		a, changed := c.put(at, req.Key, expected+": "+strconv.FormatUint(was.revision, 10), value)
		if changed && time.Until(at.deadline) > 0 && at.ctx.Err() == nil {
			continue
		}
		if a.Result == client.Answered && req.Kind == history.CAS {
			a.Reply.Found = was.value
			a.Reply.Swapped = true
		}
		return a
	}
}

// An apiError is JetStream's own.
type apiError struct {
	Code        int    `json:"code"`
	ErrCode     int    `json:"err_code"`
	Description string `json:"description"`
}

func (e *apiError) Error() string { return fmt.Sprintf("%s (%d)", e.Description, e.ErrCode) }

// get reads a key from the bucket's leader, or from any replica.
func (c *caller) get(at place, key string, direct bool) (e entry, failed *client.Attempt) {
	subject := apiDirect + keys + key
	question := []byte(nil)
	if !direct {
		subject = apiGet
		question = fmt.Appendf(nil, `{"last_by_subj":%q}`, keys+key)
	}
	m, sent, err := c.request(at.ctx, at.addr, at.deadline, subject, "", question)
	if err != nil {
		a := client.NoReply(sent, err)
		return e, &a
	}
	if m.status == noResponders {
		return e, &client.Attempt{Result: client.Never, Err: errNobody}
	}
	if direct {
		switch value := string(m.data); {
		case m.status == 404 || m.field(operation) != "":
			return e, nil
		case m.status != 0:
			return e, &client.Attempt{Result: client.Never, Err: fmt.Errorf("direct get: status %d", m.status)}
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
		return e, &client.Attempt{Result: client.Maybe, Err: fmt.Errorf("%w to get: %w", history.ErrUnreadable, err)}
	case answer.Error != nil && answer.Error.ErrCode == noMessage:
		return e, nil
	case answer.Error != nil:
		return e, &client.Attempt{Result: client.Never, Err: answer.Error} // a read has no effect
	case answer.Message == nil:
		return e, &client.Attempt{Result: client.Maybe, Err: fmt.Errorf("%w to get: %.100q", history.ErrUnreadable, m.data)}
	}
	e.revision = answer.Message.Seq
	if (message{header: string(answer.Message.Hdrs)}).field(operation) == "" {
		value := string(answer.Message.Data)
		e.value = &value
	}
	return e, nil
}

// put writes a key. changed says that it was not written since its revision is not the expected one.
func (c *caller) put(at place, key, header, value string) (a client.Attempt, changed bool) {
	_, a, changed = c.publish(at, key, header, value)
	return a, changed
}

// publish is put that also returns the message's sequence number.
func (c *caller) publish(at place, key, header, value string) (seq uint64, a client.Attempt, changed bool) {
	m, sent, err := c.request(at.ctx, at.addr, at.deadline, keys+key, header, []byte(value))
	if err != nil {
		return 0, client.NoReply(sent, err), false
	}
	if m.status == noResponders {
		return 0, client.Attempt{Result: client.Never, Err: errNobody}, false
	}
	var ack struct {
		Error *apiError `json:"error"`
		Seq   uint64    `json:"seq"`
	}
	if err := json.Unmarshal(m.data, &ack); err != nil {
		return 0, client.Attempt{Result: client.Maybe, Err: fmt.Errorf("%w to put: %w", history.ErrUnreadable, err)}, false
	}
	if ack.Error != nil {
		result, changed := outcome(ack.Error.ErrCode)
		return 0, client.Attempt{Result: result, Err: ack.Error}, changed
	}
	if ack.Seq == 0 {
		err := fmt.Errorf("%w to put: %.100q", history.ErrUnreadable, m.data)
		return 0, client.Attempt{Result: client.Maybe, Err: err}, false
	}
	return ack.Seq, client.Attempt{Reply: written(ack.Seq)}, false
}

var errNobody = errors.New("the bucket has no leader")
