package redis

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"sync"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target/client"
	"brownout/internal/target/inside"
	"brownout/internal/target/resp"
)

// A Probe queries the servers on nodes from within, on connections that it keeps. The zero value is ready for
// concurrent use.
type Probe struct {
	sentinels bool // the nodes have brownout's Sentinels, which have no login

	mu        sync.Mutex
	idle      map[string][]*client.Conns // by address; an entry exists once the address has replied
	clustered map[string]bool            // by node, once it is known
	layout    plan.Slots                 // set once
}

// ask sends commands to a port of a node at once and returns the replies.
func (a *Probe) ask(ctx context.Context, n *cluster.Node, port int, commands ...[]string) ([]resp.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, inside.Within)
	defer cancel()
	deadline, _ := ctx.Deadline()
	var question []byte
	answers := make([]resp.Reply, len(commands))
	into := []*resp.Reply{}
	for i, c := range commands {
		question = resp.AppendCommand(question, c...)
		into = append(into, &answers[i])
	}
	addr := n.Addr(port)
	conns, replied := a.take(n, port)
	_, err := conns.Ask(ctx, addr, deadline, question, resp.Into(into...))
	switch { // an error has closed the connection
	case err == nil:
		a.give(addr, conns)
	case answers[0].Kind == '-': // the server said why
		err = errors.New(answers[0].Text)
	case !replied && (a.sentinels || n.Access() != nil):
		err = explain(ctx, n.Access(), inside.Dialer(n), addr, err)
	}
	for _, r := range answers {
		err = cmp.Or(refusal(n.Access(), addr, r), err)
	}
	return answers, err
}

func (a *Probe) take(n *cluster.Node, port int) (conns *client.Conns, replied bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	free, replied := a.idle[n.Addr(port)]
	switch {
	case len(free) > 0:
		a.idle[n.Addr(port)] = free[:len(free)-1]
		return free[len(free)-1], true
	case a.sentinels && port == sentinelPort:
		return &client.Conns{Connect: n.Access().Dial(inside.Dialer(n))}, replied
	}
	return new(newConns(n.Access(), inside.Dialer(n))), replied
}

func (a *Probe) give(addr string, c *client.Conns) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.idle == nil {
		a.idle = map[string][]*client.Conns{}
	}
	a.idle[addr] = append(a.idle[addr], c)
}

// hangUp closes the idle connections to an address.
func (a *Probe) hangUp(addr string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range a.idle[addr] {
		c.Drop(addr)
	}
}

// Role queries any server that speaks the protocol. It returns "master", "replica of HOST", or "" if the server
// reports no role to this user. For a node of a Redis Cluster it returns clustered; see [Probe.ClusterStatus].
func (a *Probe) Role(ctx context.Context, n *cluster.Node, port int) (role string, clustered bool, err error) {
	a.mu.Lock()
	clustered, known := a.clustered[n.Name()]
	a.mu.Unlock()
	if clustered {
		return "", true, nil
	}
	if !n.Access().HasTLS() { // a new connection is cheap, and the server may accept few
		defer a.hangUp(n.Addr(port))
	}
	r, err := a.ask(ctx, n, port, []string{"ROLE"})
	switch l := r[0].List; {
	case r[0].Kind == '-':
		return "", false, nil
	case err != nil || len(l) < 2:
		return "", false, err
	case l[0].Text == "master":
		role = l[0].Text
	default:
		role = "replica of " + l[1].Text // the host may be called master or primary
	}
	if known {
		return role, false, nil
	}
	r, err = a.ask(ctx, n, port, []string{"INFO", "cluster"})
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return "", false, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.clustered == nil {
		a.clustered = map[string]bool{}
	}
	a.clustered[n.Name()] = strings.Contains(r[0].Text, "cluster_enabled:1")
	return role, a.clustered[n.Name()], nil
}
