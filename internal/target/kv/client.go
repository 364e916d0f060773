package kv

import (
	"bufio"
	"context"
	"errors"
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
			local := to.Options[optionReads] == readsLocal
			return &caller{Conns: client.Conns{Connect: to.Connect}, to: to, localReads: local}, nil
		},
		Redirects: func(to workload.Cluster) bool { return to.Options[optionReads] != readsLocal },
	}
}

// optionReads is the client option that holds the nodes' read mode. readsLocal is the mode in which each node serves
// reads from its own state.
const (
	optionReads = "reads"
	readsLocal  = "local"
)

// Leaders implements [client.LeaderQuerier]. A node that does not know a shard's leader lists itself in CLUSTER SLOTS.
// When nodes serve reads locally, Leaders also sends CLUSTER INFO to rule out that case.
func (c *caller) Leaders(ctx context.Context, addr string, deadline time.Time) ([]string, error) {
	var before, list, after resp.Reply
	info := resp.AppendCommand(nil, "CLUSTER", "INFO")
	request := resp.AppendCommand(nil, "CLUSTER", "SLOTS")
	answers := []*resp.Reply{&list}
	if c.localReads {
		request = slices.Concat(info, request, info)
		answers = []*resp.Reply{&before, &list, &after}
	}
	_, err := c.RoundTrip(ctx, addr, deadline, request, resp.ReadInto(answers...))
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
	leaders := parseLeaders(list)
	for shard, named := range leaders {
		leaders[shard] = c.to.EndpointAt(named)
	}
	return leaders, nil
}

// parseLeaders returns each shard's leader address from a CLUSTER SLOTS reply. The reply has one entry per shard, which
// holds the first slot, the last slot and the nodes, with the leader first.
func parseLeaders(r resp.Reply) (out []string) {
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
	to         workload.Cluster
	localReads bool // each node serves reads from its own state
	requestBuf []byte
}

// Encode implements [client.DirectCaller].
func (c *caller) Encode(b []byte, addr string, req history.Request) (*client.Conn, []byte) {
	return c.To(addr), resp.AppendRequest(b, req, "CAS")
}

// Decode implements [client.DirectCaller].
func (*caller) Decode(req history.Request, in *bufio.Reader) (history.Reply, error) {
	return resp.ReadResult(req, in)
}

// Call implements [client.Caller].
func (c *caller) Call(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	c.requestBuf = resp.AppendRequest(c.requestBuf[:0], req, "CAS")
	var r resp.Reply
	sent, err := c.RoundTrip(ctx, addr, deadline, c.requestBuf, resp.ReadInto(&r))
	if err != nil {
		return client.NoReplyAttempt(sent, err)
	}
	rep, err := resp.Decode(req, r)
	if err == nil {
		return client.Attempt{Reply: rep}
	}
	if r.IsConnectionLimit() {
		c.Drop(addr)
		return client.ConnectionLimitAttempt(err)
	}
	a := client.Attempt{Result: classifyFailure(r), Err: err}
	// The reply belongs to another request, so all later replies on this connection would be mismatched too.
	if a.Result == client.OutcomeUnknown && r.Kind != '-' {
		c.Drop(addr)
	}
	// The reply has the form "MOVED slot host:port".
	if f := strings.Fields(r.Text); a.Result == client.Redirected && len(f) == 3 {
		a.To = c.to.EndpointAt(f[2])
	}
	return a
}

// classifyFailure returns the attempt result for a reply that is not a success. Package kvserver defines the error
// codes.
func classifyFailure(r resp.Reply) client.Result {
	if r.Kind != '-' {
		return client.OutcomeUnknown
	}
	switch word, _, _ := strings.Cut(r.Text, " "); word {
	case "MOVED":
		return client.Redirected
	case "UNAVAIL":
		return client.NotApplied
	case "ERR", "NOSESSION", "NOPROTO":
		return client.Refused
	}
	return client.OutcomeUnknown // This covers UNKNOWN and any unrecognized error code.
}

// ShardOf implements [client.Sharder].
func (*caller) ShardOf(key string, shards int) int { return slots.ShardOf(key, shards) }
