package redis

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target/client"
	"brownout/internal/target/inside"
	"brownout/internal/target/resp"
)

// A Probe queries Redis servers from inside their nodes' network namespaces, and reuses its connections. The zero value
// is ready for concurrent use.
type Probe struct {
	hasSentinels bool // hasSentinels is true if brownout runs Sentinels on the nodes. The Sentinels require no login.

	latestInfo sync.Map // latestInfo holds the latest replicationInfo by node name.

	mu sync.Mutex
	// idle holds the idle connections by address. An entry exists once the address has replied.
	idle map[string][]*client.Conns
	// clustered records, by node name, whether a node is part of a Redis Cluster. A node has no entry until that is
	// known.
	clustered  map[string]bool
	slotRanges plan.Slots // the cluster's slot ranges; set once
}

// query sends pipelined commands to a port of a node and returns the replies.
func (p *Probe) query(ctx context.Context, n *cluster.Node, port int, commands ...[]string) ([]resp.Reply, error) {
	return p.queryWithin(ctx, inside.QueryTimeout, n, port, commands...)
}

func (p *Probe) queryWithin(
	ctx context.Context, timeout time.Duration, n *cluster.Node, port int, commands ...[]string,
) ([]resp.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	var request []byte
	answers := make([]resp.Reply, len(commands))
	into := []*resp.Reply{}
	for i, c := range commands {
		request = resp.AppendCommand(request, c...)
		into = append(into, &answers[i])
	}
	addr := n.Addr(port)
	conns, replied := p.takeConn(n, port)
	_, err := conns.RoundTrip(ctx, addr, deadline, request, resp.ReadInto(into...))
	switch { // After an error the connection is already closed, so it is not kept.
	case err == nil:
		p.putIdle(addr, conns)
	case answers[0].Kind == '-': // The server sent an error reply before the connection failed.
		err = errors.New(answers[0].Text)
	case !replied && (p.hasSentinels || n.Access() != nil):
		err = explainTLSMismatch(ctx, n.Access(), inside.Dialer(n), addr, err)
	}
	for _, r := range answers {
		err = cmp.Or(asAccessRefusal(n.Access(), addr, r), err)
	}
	return answers, err
}

// takeConn returns an idle or a new connection to a port of n. replied reports whether that address has ever replied.
func (p *Probe) takeConn(n *cluster.Node, port int) (conns *client.Conns, replied bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	free, replied := p.idle[n.Addr(port)]
	switch {
	case len(free) > 0:
		p.idle[n.Addr(port)] = free[:len(free)-1]
		return free[len(free)-1], true
	case p.hasSentinels && port == sentinelPort:
		return &client.Conns{Connect: n.Access().Dial(inside.Dialer(n))}, replied
	}
	return new(newAuthenticatedConns(n.Access(), inside.Dialer(n))), replied
}

func (p *Probe) putIdle(addr string, c *client.Conns) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle == nil {
		p.idle = map[string][]*client.Conns{}
	}
	p.idle[addr] = append(p.idle[addr], c)
}

// closeIdle closes the idle connections to an address.
func (p *Probe) closeIdle(addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.idle[addr] {
		c.Drop(addr)
	}
}

// Role queries the role of any server that speaks the Redis protocol. role is "master", "replica of HOST", or "" if the
// server reports no role to this user. If clustered is true, the node is part of a Redis Cluster; use
// [Probe.ClusterStatus] instead. If the server has no command ROLE, the error is [ErrNoSuchCommand].
func (p *Probe) Role(ctx context.Context, n *cluster.Node, port int) (role string, clustered bool, err error) {
	p.mu.Lock()
	clustered, known := p.clustered[n.Name()]
	p.mu.Unlock()
	if clustered {
		return "", true, nil
	}
	if !n.Access().HasTLS() { // Without TLS, reconnecting is cheap, and the server may allow only a few connections.
		defer p.closeIdle(n.Addr(port))
	}
	r, err := p.query(ctx, n, port, []string{"ROLE"})
	switch l := r[0].List; {
	case r[0].Kind == '-' && missingCommandPattern.MatchString(r[0].Text):
		return "", false, ErrNoSuchCommand
	case r[0].Kind == '-':
		return "", false, nil
	case err != nil || len(l) < 2:
		return "", false, err
	case l[0].Text == "master":
		role = l[0].Text
	default:
		// The prefix keeps a host named "master" or "primary" from being read as a role.
		role = "replica of " + l[1].Text
	}
	if known {
		return role, false, nil
	}
	r, err = p.query(ctx, n, port, []string{"INFO", "cluster"})
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return "", false, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.clustered == nil {
		p.clustered = map[string]bool{}
	}
	p.clustered[n.Name()] = strings.Contains(r[0].Text, "cluster_enabled:1")
	return role, p.clustered[n.Name()], nil
}
