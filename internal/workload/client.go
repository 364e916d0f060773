// Package workload is the load generator: it sends operations to a target and records their outcomes.
//
// The operations are a pure function of a load and a seed ([Stream]). The load is open loop: operations are scheduled
// by the clock, whatever the target does, and latency counts from the scheduled time. That avoids coordinated omission:
// a stall shows in every operation that it delayed. The generator is a separate process in the clients' network
// namespace.
//
// The package does not decide verdicts or inject faults.
//
// caller.go sends an operation and takes its times, package history stores them, and package opstats turns them into
// latency and throughput. retry.go has the backoff. A pool of clients grows while requests wait, and each shard has its
// own queue (dispatch.go). capacity.go adds clients until the throughput stops rising, for rates such as 50% of max.
// [plan.Schedule] gives the rates that the generator follows and the judge verifies.
//
// untimed.go lists the requests beside a key-value load. An HTTP load is read back in rounds (read_back.go), and only
// the last round, after a wait, can prove a loss.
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

// A Client sends requests to one target system. Only the client can determine whether a failed request certainly had no
// effect ([history.Fail]) or may have taken effect ([history.Unknown]).
//
// A Client is used by one goroutine at a time. After Unknown it must still be usable (it reconnects by itself). Do
// returns by ctx's deadline.
type Client interface {
	Do(ctx context.Context, req history.Request) history.Reply
	Close() error
}

// A DirectProvider is a client that can offer the [Direct] interface, because its typical operation is one request and
// one reply on a socket.
type DirectProvider interface {
	// Direct returns nil if the client's protocol or routing does not allow direct use of its socket.
	Direct() Direct
}

// Direct lets an event loop send a client's requests and read its replies directly on the socket. No method blocks, and
// none runs during [Client.Do].
type Direct interface {
	// Prepare appends the encoded request to b and returns it with the socket to send it on. The request is nil if the
	// operation must go through Do.
	Prepare(req history.Request, b []byte) (fd int, request []byte)
	// Parse returns the reply to the prepared request, if received is exactly one reply and a success.
	Parse(req history.Request, received []byte) (history.Reply, bool)
	// Resume makes the next Do continue the prepared request. written is the number of bytes that were already sent,
	// and received is what has already been read of the reply.
	Resume(sent time.Time, written int, received []byte)
}

// A ConnectionChecker is a client that knows whether it has a connection.
type ConnectionChecker interface {
	// IsConnected returns false if the client would have to connect for its next operation. It does not block.
	IsConnected() bool
}

// A Pinner is a client that can be bound to a node.
type Pinner interface {
	// Pin sends all further operations to the given node. The client still follows that node's redirects.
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

// A Node is the description of a cluster node that is passed to a user-supplied client program.
type Node struct {
	Name    string `json:"name"`
	Group   string `json:"group"`
	Addr    string `json:"addr"`
	Role    string `json:"role"` // leader, follower, or "" if unknown
	Replica bool   `json:"replica"`
}

// RouteByClient is the value of [Cluster.Routing] with which a user-supplied client program chooses the node itself.
const RouteByClient = "client"

// A Cluster tells a client how to reach the target.
type Cluster struct {
	Endpoints []Endpoint
	Shards    int // number of shards, each with its own leader; 0 means 1
	// Routing selects the nodes to use: "leader", "any", "round_robin", "nearest", [RouteByClient] or a node's name.
	Routing string
	Options map[string]string // target-specific client options; see cluster.Speaker
	// Connect opens connections for clients that run outside the clients' network namespace. It may be nil for clients
	// inside it.
	Connect func(ctx context.Context, network, addr string) (net.Conn, error)
	// Access holds the credentials and TLS settings, or is nil if there are none. Clients dial with
	// Access.Dial(Connect).
	Access *access.Access
	// Start starts a client program in the clients' network namespace. It is nil if the caller already runs in that
	// namespace.
	Start func(*exec.Cmd) error
	// LeaderOf asks a node for the leader. It is nil if the clients can ask through their own protocol.
	LeaderOf LeaderOf
	// Nodes returns all nodes with their latest known roles; it may be nil.
	Nodes func() []Node
	// OutsideLoad is set for clients outside the measured load, such as the clients that read the keys back at the end.
	// These clients ignore settings that send reads to replicas.
	OutsideLoad bool
	// ReadsOneReplica is set for a client that only reads, from the node that Routing names. It sends each request
	// once, follows no redirect, and leaves what the other clients know about the nodes unchanged.
	ReadsOneReplica bool
	// KnownToServe is set if that replica is known to serve reads now, so that "not found" is no refusal.
	KnownToServe bool
	// Extra is set for a client that the pool adds to its initial ones. Such a client does not retry after
	// [ErrConnectionLimit], and reports [ErrNoResponse].
	Extra bool
	// DefersConnects is set for the extra clients of a large pool, which return [ErrNotConnected] after an outage.
	DefersConnects bool
	// KeepsSlowNodes is set if a timeout is no reason to leave a node that can be reached.
	KeepsSlowNodes bool
	// Shared is the same for all clients of a load. It is nil for a client on its own, such as that of a probe.
	Shared *SharedState

	Workload string            // the workload's kind; "" for kv
	Settings map[string]string // the workload's settings

	followsAddresses bool // set by [Cluster.FollowAddresses]
	Keys             int  // the workload's number of keys
}

// A LeaderOf is a function that asks the given node which node is the leader. It returns "" if the node knows no
// leader. Its error matches [ErrNoResponse] if the node may only be slow.
type LeaderOf func(ctx context.Context, node string) (leader string, err error)

// A Dialer creates clients.
type Dialer interface {
	Dial(ctx context.Context, to Cluster) (Client, error)
}

// Dialers returns the dialer of a client protocol, or an error if there is none.
type Dialers func(protocol string) (Dialer, error)

// CostlyDialer is implemented by a [Dialer] whose clients are so expensive that their number must be limited, for
// example because each client is a separate process.
type CostlyDialer interface {
	// MostClients returns the maximum number of clients for the preload and the final reads, or 0 if there is no limit.
	MostClients() int
	// StartsPrograms reports whether Dial starts a process on this host.
	StartsPrograms() bool
}

// A Warmer is a client that can connect before its first operation, so that no latency includes its start-up.
type Warmer interface {
	// Warm returns when the client is ready.
	Warm(ctx context.Context) error
}

// maxConcurrentWarmUps limits how many clients connect at the same time, because a server's accept queue is short.
const maxConcurrentWarmUps = 64

// warmUp waits until all the given clients are ready.
func warmUp(ctx context.Context, clients []Client) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxConcurrentWarmUps)
	for _, c := range clients {
		if w, ok := c.(Warmer); ok {
			g.Go(func() error { return w.Warm(ctx) })
		}
	}
	return g.Wait()
}
