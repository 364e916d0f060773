package scenariotest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"brownout/internal/history"
	"brownout/internal/target/program"
)

// A dialer connects to the node at addr.
type dialer func(ctx context.Context, addr string) (Client, error)

// A clientProgram adapts a registered Go [Client] to the protocol that brownout uses with external client programs: one
// line of JSON for each request and for each reply.
type clientProgram struct {
	dial    dialer
	clients map[string]Client // open clients, by node address
}

// A requestLine is one request of the client program protocol, with the node's address and the timeout.
type requestLine struct {
	Request
	Addr      string `json:"addr"`
	TimeoutMS int64  `json:"timeout_ms"`
}

// A replyLine is one reply of the client program protocol.
type replyLine struct {
	Outcome history.Outcome `json:"outcome"`
	Reply
	Leader string `json:"leader,omitempty"`
	Error  string `json:"error,omitempty"`
}

// errUnsupportedOperation means that the client does not implement an operation. It ends the client program, so that
// the run attributes the failure to the client and not to the store.
var errUnsupportedOperation = errors.New("add its method to the Go client, or remove it from workload.mix")

// serveClient reads JSON requests from in and writes a reply for each to out, until in ends.
func serveClient(dial dialer, in io.Reader, out io.Writer) error {
	p := clientProgram{dial: dial, clients: map[string]Client{}}
	replies := json.NewEncoder(out)
	for requests := json.NewDecoder(in); requests.More(); {
		var req requestLine
		if err := requests.Decode(&req); err != nil {
			return fmt.Errorf("read a request: %w", err)
		}
		reply, err := p.execute(req)
		if errors.Is(err, errUnsupportedOperation) {
			return err
		}
		line := toReplyLine(reply, err)
		if err := replies.Encode(line); err != nil {
			return fmt.Errorf("write the reply to %s: %w", req.Op, err)
		}
		if line.Outcome == history.Unknown {
			p.closeClient(req.Addr)
		}
	}
	return nil
}

// toReplyLine converts the results of a client method to a protocol reply with the matching outcome.
func toReplyLine(reply Reply, err error) replyLine {
	if err == nil {
		return replyLine{Outcome: history.OK, Reply: reply}
	}
	if r, ok := errors.AsType[*notAppliedError](err); ok {
		if r.aborted {
			return replyLine{Outcome: program.OutcomeAbort, Error: err.Error()}
		}
		return replyLine{Outcome: history.Fail, Leader: r.leader, Error: err.Error()}
	}
	return replyLine{Outcome: history.Unknown, Error: err.Error()}
}

// execute performs one request. It first connects to the node if there is no open client for the node's address.
func (p clientProgram) execute(req requestLine) (Reply, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(req.TimeoutMS)*time.Millisecond)
	defer cancel()
	if p.clients[req.Addr] == nil {
		c, err := p.dial(ctx, req.Addr)
		if err != nil {
			return Reply{}, NotApplied(err)
		}
		p.clients[req.Addr] = c
	}
	return dispatch(ctx, p.clients[req.Addr], req.Request)
}

func (p clientProgram) closeClient(addr string) {
	if c, ok := p.clients[addr].(io.Closer); ok {
		_ = c.Close() // the connection has already failed, so the error adds nothing
	}
	delete(p.clients, addr)
}

// dispatch calls the method of c for the request's operation.
func dispatch(ctx context.Context, c Client, req Request) (Reply, error) {
	if d, ok := c.(Doer); ok {
		return d.Do(ctx, req)
	}
	switch history.Kind(req.Op) {
	case history.Get:
		value, found, err := c.Get(ctx, req.Key)
		return Reply{Result: pointerIfFound(found, value)}, err
	case history.Put:
		return Reply{}, c.Put(ctx, req.Key, req.Value)
	case history.CAS:
		if s, ok := c.(Swapper); ok {
			previous, swapped, err := s.CAS(ctx, req.Key, req.Expect, req.Value)
			return Reply{Result: pointerIfFound(previous != "", previous), Swapped: swapped}, err
		}
	case history.Transact, history.Query:
		if t, ok := c.(Transactor); ok {
			return callTransactor(ctx, t, req)
		}
	case history.Enqueue, history.Dequeue, history.Ack, history.Nack:
		if q, ok := c.(Queuer); ok {
			return callQueuer(ctx, q, req)
		}
	case history.Append:
		if a, ok := c.(Appender); ok {
			return Reply{}, a.Append(ctx, req.Key, req.Value)
		}
	case history.Delete:
		// A delete request with a value means that the workload deletes by writing that value as a tombstone.
		if req.Value != "" {
			return Reply{}, c.Put(ctx, req.Key, req.Value)
		}
		if d, ok := c.(Deleter); ok {
			return Reply{}, d.Delete(ctx, req.Key)
		}
	}
	return Reply{}, fmt.Errorf("%T does not support %s: %w", c, req.Op, errUnsupportedOperation)
}

// pointerIfFound returns a pointer to value, or nil if found is false.
func pointerIfFound(found bool, value string) *string {
	if !found {
		return nil
	}
	return &value
}
