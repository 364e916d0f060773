// Package workload is the load generator: it sends operations to a target and records their outcomes.
//
// The operations are a pure function of a load and a seed ([Stream]). The load is open loop: operations are scheduled
// by the clock, whatever the target does, and latency counts from the scheduled time. That avoids coordinated omission:
// a stall shows in every operation that it delayed. The generator is a separate process in the clients' network
// namespace.
//
// It judges nothing and knows no faults.
package workload

import (
	"context"
	"net"
	"os/exec"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/internal/history"
	"brownout/internal/sys/access"
)

// A Client talks to one target system. Only the client knows whether an error
// means "certainly not" ([history.Fail]) or "perhaps" ([history.Unknown]).
//
// A Client is used by one goroutine at a time. After Unknown it must still be
// usable (it reconnects by itself). Do returns by ctx's deadline.
type Client interface {
	Do(ctx context.Context, req history.Request) history.Reply
	Close() error
}

// A Director is a client whose usual operation is one request and one reply on a socket.
type Director interface {
	// Direct returns nil if the client's protocol or routing rules that out.
	Direct() Direct
}

// Direct lets an event loop do a client's usual operations. No method blocks, and none runs during [Client.Do].
type Direct interface {
	// Prepare appends a request to b and returns its socket. The request is nil if the operation needs Do.
	Prepare(req history.Request, b []byte) (fd int, request []byte)
	// Parse returns the reply to the prepared request, if received is exactly one reply and a success.
	Parse(req history.Request, received []byte) (history.Reply, bool)
	// Resume makes the next Do continue the prepared request. Do does not send its first written bytes again.
	Resume(sent time.Time, written int, received []byte)
}

// A Pinner is a client that can be bound to a node.
type Pinner interface {
	// Pin sends all further operations to a node. They still follow its redirects.
	Pin(node string)
}

// A Sharder is a client that knows the shard of each key.
type Sharder interface {
	// ShardOf returns a number below [Cluster.Shards]. It is safe for concurrent use.
	ShardOf(key string) int
}

// An Endpoint is a node that clients can reach.
type Endpoint struct {
	Node string `json:"node"`
	Addr string `json:"addr"` // host:port in the client's namespace
}

// A Node describes a node to a client program.
type Node struct {
	Name    string `json:"name"`
	Group   string `json:"group"`
	Addr    string `json:"addr"`
	Role    string `json:"role"` // leader, follower, or "" if unknown
	Replica bool   `json:"replica"`
}

// ByClient is the routing in which a client program chooses the node.
const ByClient = "client"

// A Cluster tells a client how to reach the target.
type Cluster struct {
	Endpoints []Endpoint
	Shards    int               // each with a leader of its own; 0 means 1
	Prefer    string            // "leader", "any", "round_robin", "nearest", [ByClient] or a node's name
	Options   map[string]string // target-specific client options; see cluster.Speaker
	// Connect opens connections, for clients outside of the clients' namespace; nil for those in it.
	Connect func(ctx context.Context, network, addr string) (net.Conn, error)
	// Access has the login and TLS; nil for neither. Clients dial with Access.Dial(Connect).
	Access *access.Access
	// Start starts a client program in the clients' namespace, for a caller outside of it; nil for those in it.
	Start func(*exec.Cmd) error
	// LeaderOf asks a node for the leader where the clients' protocol cannot; nil where it can.
	LeaderOf LeaderOf
	// Nodes returns all nodes with their latest known roles; it may be nil.
	Nodes func() []Node
	// Final marks the clients of the final reads, which ignore settings that send reads to replicas.
	Final bool

	Workload string            // the workload's kind; "" for kv
	Settings map[string]string // and its settings

	follows bool // see [Cluster.FollowAddresses]
	Keys    int  // and its number of keys
}

// A LeaderOf returns the leader as one node reports it, or "" for none.
type LeaderOf func(ctx context.Context, node string) (leader string, err error)

// A Dialer makes clients.
type Dialer interface {
	Dial(ctx context.Context, to Cluster) (Client, error)
}

// Dialers returns the dialer of a client protocol, or an error if there is none.
type Dialers func(protocol string) (Dialer, error)

// A Costly dialer's clients are expensive, such as separate processes.
type Costly interface {
	// MostClients returns the limit on clients beyond those of the load; 0 for none.
	MostClients() int
}

// A Warmer is a client that connects before its first operation, so that no latency includes its start.
type Warmer interface {
	// Warm returns when the client is ready.
	Warm(ctx context.Context) error
}

// warmAtOnce bounds the clients that connect at the same time: a server's accept queue is short.
const warmAtOnce = 64

// warm waits until all of some clients are ready.
func warm(ctx context.Context, clients []Client) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(warmAtOnce)
	for _, c := range clients {
		if w, ok := c.(Warmer); ok {
			g.Go(func() error { return w.Warm(ctx) })
		}
	}
	return g.Wait()
}
