package workload

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"brownout/internal/history"
	"brownout/internal/workload/catalog"
)

// ErrNoTestWrite marks the error of a replica that denies both a key and an earlier test write. It may refuse all reads
// that way, or only lag.
var ErrNoTestWrite = errors.New("the node also lacks an earlier test write, so its reply proves nothing")

// A replicaClient reads from one replica, whatever the load's routing. It connects on demand. One goroutine uses it at
// a time.
type replicaClient struct {
	node    string
	dialer  Dialer
	to      Cluster
	timeout time.Duration
	client  Client // nil while it is closed
}

// newReplicaClients returns a client for each replica on a route. load is the cluster of the load's own clients.
func newReplicaClients(d Dialer, load Cluster, route Route, timeout time.Duration) (clients []*replicaClient) {
	for _, e := range route.Endpoints {
		to := load
		to.Endpoints, to.Options, to.Access = route.Endpoints, route.Options, route.Access
		to.Routing = e.Node
		to.ReadsOneReplica = true
		clients = append(clients, &replicaClient{node: e.Node, dialer: d, to: to, timeout: max(timeout, minFinalTimeout)})
	}
	return clients
}

func (c *replicaClient) get(ctx context.Context, key string) history.Reply {
	if err := c.open(ctx); err != nil {
		return history.Reply{Outcome: history.Fail, Node: c.node, Err: err}
	}

	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	return c.client.Do(ctx, history.Request{Kind: history.Get, Key: key})
}

func (c *replicaClient) open(ctx context.Context) error {
	if c.client != nil {
		return nil
	}
	client, err := c.dialer.Dial(ctx, c.to)
	if err != nil {
		return err
	}

	c.client = client
	if startsPrograms(c.dialer) {
		return warmUp(ctx, []Client{client})
	}
	return nil
}

// hangUp frees the connection, which a server with few workers may need for the load. A client program is too expensive
// to start again.
func (c *replicaClient) hangUp() {
	if !startsPrograms(c.dialer) {
		c.close()
	}
}

func (c *replicaClient) close() {
	if c.client != nil {
		_ = c.client.Close() // The client has not written anything.
		c.client = nil
	}
}

func (c *replicaClient) isMember() bool {
	if c.to.Nodes == nil {
		return true
	}
	members := c.to.Nodes()
	return len(members) == 0 || slices.ContainsFunc(members, func(n Node) bool { return n.Name == c.node })
}

// servesReads reports whether the replica answers a read. One that may only lag gets one timeout to catch up.
func (c *replicaClient) servesReads(ctx context.Context) bool {
	lagging, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()

	var reply history.Reply
	retryUntilOK(lagging, func() bool {
		reply = c.get(ctx, catalog.FirstKey)
		return !errors.Is(reply.Err, ErrNoTestWrite)
	})
	return reply.Outcome == history.OK
}

// FindReadableReplicas returns the replicas on a route that answer a read themselves.
func FindReadableReplicas(ctx context.Context, d Dialer, load Cluster, route Route, timeout time.Duration) []string {
	clients := newReplicaClients(d, load, route, timeout)
	readable := findReadable(ctx, clients)
	for _, c := range clients {
		c.close()
	}
	return readable
}

func findReadable(ctx context.Context, clients []*replicaClient) []string {
	nodes := make([]string, len(clients))
	var reads sync.WaitGroup
	for i, c := range clients {
		reads.Go(func() {
			defer c.hangUp()
			if c.isMember() && c.servesReads(ctx) {
				nodes[i] = c.node
			}
		})
	}
	reads.Wait()
	return slices.DeleteFunc(nodes, func(node string) bool { return node == "" })
}
