package kv

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/target/client"
	"brownout/internal/target/resp"
	"brownout/internal/workload"
	"brownout/kvserver/slots"
)

// NewDialer returns the dialer for kvserver, whose nodes redirect clients to the leader of a key's shard.
func NewDialer() *client.Dialer {
	return &client.Dialer{
		New: func(to workload.Cluster) (client.Caller, error) {
			return &caller{Conns: client.Conns{Connect: to.Connect}, local: to.Options[optionReads] == readsLocal}, nil
		},
		Redirects: func(to workload.Cluster) bool { return to.Options[optionReads] != readsLocal },
		Shard:     func(key string, shards int) int { return slots.ShardOf(key, shards) },
	}
}

// How nodes answer reads, as clients are told, and that with which each answers by itself.
const (
	optionReads = "reads"
	readsLocal  = "local"
)

// Leaders implements [client.Asker]. In CLUSTER SLOTS a node stands in for a leader that it
// does not know. Where nodes answer reads by themselves, CLUSTER INFO must rule that out.
func (c *caller) Leaders(ctx context.Context, addr string, deadline time.Time) ([]string, error) {
	var before, list, after resp.Reply
	info := resp.AppendCommand(nil, "CLUSTER", "INFO")
	ask, answers := resp.AppendCommand(nil, "CLUSTER", "SLOTS"), []*resp.Reply{&list}
	if c.local {
		ask, answers = slices.Concat(info, ask, info), []*resp.Reply{&before, &list, &after}
	}
	_, err := c.Ask(ctx, addr, deadline, ask, func(in *bufio.Reader) (err error) {
		for _, a := range answers {
			if *a, err = resp.Read(in); err != nil {
				return err
			}
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case strings.HasPrefix(list.Text, "ERR unknown"):
		return nil, client.ErrNoRoles
	case list.Kind == '-':
		return nil, errors.New(list.Text)
	case strings.Contains(before.Text+after.Text, "cluster_state:fail"):
		return nil, errors.New("a shard has no leader")
	}
	return leadersOf(list), nil
}

// leadersOf reads an answer to CLUSTER SLOTS: a range for each shard, with its first slot, its last,
// and its nodes, the leader first.
func leadersOf(r resp.Reply) (out []string) {
	for _, shard := range r.List {
		if len(shard.List) < 3 || len(shard.List[2].List) < 2 {
			return nil
		}
		lead := shard.List[2].List
		out = append(out, net.JoinHostPort(lead[0].Text, strconv.FormatInt(lead[1].N, 10)))
	}
	return out
}

// A caller sends operations to kvserver's nodes.
type caller struct {
	client.Conns
	local bool // nodes answer reads by themselves
	out   []byte
}

// Call implements [client.Caller].
func (c *caller) Call(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	c.out = appendRequest(c.out[:0], req)
	var r resp.Reply
	sent, err := c.Ask(ctx, addr, deadline, c.out, func(in *bufio.Reader) (err error) {
		r, err = resp.Read(in)
		return err
	})
	switch {
	case err != nil && sent:
		return client.Attempt{Result: client.Maybe, Err: err, Broken: true}
	case err != nil:
		return client.Attempt{Result: client.Never, Err: err, Broken: true}
	}
	rep, err := decode(req, r)
	if err == nil {
		return client.Attempt{Reply: rep}
	}
	a := client.Attempt{Result: errorOf(r), Err: err}
	if a.Result == client.Maybe && r.Kind != '-' { // an answer to another question: those that follow would be, too
		c.Drop(addr)
	}
	if f := strings.Fields(r.Text); a.Result == client.Moved && len(f) == 3 { // MOVED slot host:port
		a.To = f[2]
	}
	return a
}

// appendRequest encodes an operation.
func appendRequest(b []byte, req history.Request) []byte {
	switch req.Kind {
	case history.Put:
		return resp.AppendCommand(b, "SET", req.Key, req.Value)
	case history.CAS:
		return resp.AppendCommand(b, "CAS", req.Key, req.Expect, req.Value)
	case history.Append:
		return resp.AppendCommand(b, "APPEND", req.Key, req.Value)
	case history.Delete:
		if req.Value != "" { // a tombstone is a value like others, so that reads can name the delete they saw
			return resp.AppendCommand(b, "SET", req.Key, req.Value)
		}
		return resp.AppendCommand(b, "DEL", req.Key)
	}
	return resp.AppendCommand(b, "GET", req.Key)
}

// decode turns an answer into what it says, or into an error if it is not an
// answer to that question.
func decode(req history.Request, r resp.Reply) (history.Reply, error) {
	rep := history.Reply{Outcome: history.OK}
	found := func(r resp.Reply) {
		if !r.Null {
			rep.Found = &r.Text
		}
	}
	switch {
	case r.Kind == '-':
		return rep, errors.New(r.Text)
	case req.Kind == history.Get && r.Kind == '$':
		found(r)
	case req.Kind == history.Put && r.Kind == '+' && r.Text == "OK":
	case req.Kind == history.Append && r.Kind == ':':
	case req.Kind == history.Delete && req.Value != "" && r.Kind == '+' && r.Text == "OK":
	case req.Kind == history.Delete && req.Value == "" && r.Kind == ':':
	case req.Kind == history.CAS && r.Kind == '*' && len(r.List) == 2 && r.List[0].Kind == ':' && r.List[1].Kind == '$':
		rep.Swapped = r.List[0].N == 1
		found(r.List[1])
	default:
		return rep, fmt.Errorf("unexpected reply of type %q to %s", r.Kind, req.Kind)
	}
	return rep, nil
}

// errorOf says what an answer that is none means for its operation; see
// package kvserver for the meaning of the words.
func errorOf(r resp.Reply) client.Result {
	if r.Kind != '-' {
		return client.Maybe
	}
	switch word, _, _ := strings.Cut(r.Text, " "); word {
	case "MOVED":
		return client.Moved
	case "UNAVAIL":
		return client.Never
	case "ERR", "NOSESSION", "NOPROTO":
		return client.Refused
	}
	return client.Maybe // UNKNOWN, and words that we do not know
}
