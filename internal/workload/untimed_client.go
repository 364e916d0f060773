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

// An untimedClient sends requests beside the load. It connects on demand. One goroutine uses it at a time.
type untimedClient struct {
	node    string // set if the client only reads, from this replica
	dialer  Dialer
	to      Cluster
	timeout time.Duration
	client  Client // nil while it is closed

	staleReads []string // of the canaries' test; see [FirstWrite.StaleReads]

	untimedLog
}

// An untimedLog is the place of one client's untimed requests in the history.
type untimedLog struct {
	log          *history.Log // nil until the client records a request
	clientNumber int
}

// newReplicaClients returns a client for each replica on a route. load is the cluster of the load's own clients.
func newReplicaClients(d Dialer, load Cluster, route Route, timeout time.Duration) (clients []*untimedClient) {
	for _, e := range route.Endpoints {
		to := load
		to.Endpoints, to.Options, to.Access = route.Endpoints, route.Options, route.Access
		to.Routing = e.Node
		to.ReadsOneReplica = true
		clients = append(clients, &untimedClient{node: e.Node, dialer: d, to: to, timeout: max(timeout, minFinalTimeout)})
	}
	return clients
}

// another returns a new client for the same node.
func (c *untimedClient) another() *untimedClient {
	return &untimedClient{node: c.node, dialer: c.dialer, to: c.to, timeout: c.timeout}
}

func (c *untimedClient) get(ctx context.Context, key string) history.Reply {
	return c.do(ctx, history.Request{Kind: history.Get, Key: key})
}

func (c *untimedClient) do(ctx context.Context, req history.Request) history.Reply {
	if err := c.open(ctx); err != nil {
		return history.Reply{Outcome: history.Fail, Node: c.node, Err: err}
	}

	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	return c.client.Do(ctx, req)
}

func (c *untimedClient) open(ctx context.Context) error {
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
func (c *untimedClient) hangUp() {
	if !startsPrograms(c.dialer) {
		c.close()
	}
}

func (c *untimedClient) close() {
	if c != nil && c.client != nil {
		_ = c.client.Close() // No request is in flight.
		c.client = nil
	}
}

func (c *untimedClient) isConnected() bool {
	checker, canCheck := c.client.(ConnectionChecker)
	return c.client != nil && (!canCheck || checker.IsConnected())
}

func (c *untimedClient) isMember() bool {
	if c.to.Nodes == nil {
		return true
	}
	members := c.to.Nodes()
	return len(members) == 0 || slices.ContainsFunc(members, func(n Node) bool { return n.Name == c.node })
}

// servesReads reports whether the replica answers a read. One that may only lag gets one timeout to catch up.
func (c *untimedClient) servesReads(ctx context.Context, key string) bool {
	lagging, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()

	var reply history.Reply
	retryUntilOK(lagging, func() bool {
		reply = c.get(ctx, key)
		return !errors.Is(reply.Err, history.ErrUnconfirmedAbsence)
	})
	return reply.Outcome == history.OK
}

// FindReadableReplicas returns the replicas on a route that answer a read themselves.
func FindReadableReplicas(ctx context.Context, d Dialer, load Cluster, route Route, timeout time.Duration) []string {
	clients := newReplicaClients(d, load, route, timeout)
	readable := findReadable(ctx, clients, catalog.FirstKey)
	for _, c := range clients {
		c.close()
	}
	return readable
}

func findReadable(ctx context.Context, clients []*untimedClient, key string) []string {
	nodes := make([]string, len(clients))
	var reads sync.WaitGroup
	for i, c := range clients {
		reads.Go(func() {
			defer c.hangUp()
			if c.isMember() && c.servesReads(ctx, key) {
				nodes[i] = c.node
			}
		})
	}
	reads.Wait()
	return slices.DeleteFunc(nodes, func(node string) bool { return node == "" })
}

// freeHTTPWorker hangs up between two requests to an HTTP server, which may have one worker for each connection.
func (p *pool) freeHTTPWorker(c *untimedClient) {
	if isHTTPAPI := p.spec.Load.RemovesKeys; isHTTPAPI {
		c.hangUp()
	}
}

// sendUntimed sends a request, and stores its times and its reply in op.
func (p *pool) sendUntimed(ctx context.Context, c *untimedClient, op *history.Op, req history.Request) history.Reply {
	op.Call = int64(p.clock.Now())
	op.Due = op.Call
	reply := c.do(ctx, req)
	op.Return = int64(p.clock.Now())
	p.applyReply(op, req, &reply, new(string))
	return reply
}

// readUntimed reads a key. The caller must record the read.
func (p *pool) readUntimed(ctx context.Context, c *untimedClient, key string) *history.Op {
	read := &history.Op{Key: key, Kind: history.Get, Phase: history.Background}
	p.extraReads.Add(1)
	p.sendUntimed(ctx, c, read, history.Request{Kind: history.Get, Key: key})
	return read
}

// recordRead adds an extra read to the history. The checks get it if it has an answer that the scenario makes a claim
// about.
func (p *pool) recordRead(to *untimedLog, read *history.Op, idBase int64, isClaimed bool) {
	hasAnswer := read.Outcome == history.OK || read.MayBeAbsent() || read.MayBeCorrupt()
	if !isClaimed || !hasAnswer {
		read.Phase = history.Unchecked
	}

	p.recordUntimed(to, read, idBase)
	if isDuringLoad := p.runningLoad.Load() != nil || read.Phase == history.Audit; isDuringLoad {
		p.checkOnline(read)
	}
}

// recordUntimed adds a request to the history. idBase tells the judge why it was sent.
func (p *pool) recordUntimed(to *untimedLog, op *history.Op, idBase int64) {
	if to.log == nil {
		to.log = p.rec.Log()
		to.clientNumber = p.newClientNumber()
	}

	op.ID = idBase + p.audit.readCount.Add(1)
	op.Client = to.clientNumber
	to.log.Add(op)
	if op.Outcome == history.Unknown {
		to.clientNumber = p.newClientNumber()
	}
}
