package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/plan"
	"brownout/internal/workload"
)

// OptionThirdParty is the client option that marks a third-party server, which only speaks the protocol of a built-in
// target. Clients send such a server nothing but operations, and find its leader with [workload.Cluster.LeaderOf].
const OptionThirdParty = "foreign"

// A Dialer creates clients for one kind of target. Only the New field is required.
type Dialer struct {
	New func(to workload.Cluster) (Caller, error)
	// Redirects reports whether the cluster's followers redirect all operations to the leader. The field is nil if the
	// target's followers serve operations themselves.
	Redirects func(to workload.Cluster) bool
	// LeaderPollInterval is how often a [LeaderQuerier] asks each node while clients wait for a leader. On average,
	// half of it adds to a failover's downtime. The default is 25 ms, which suits expensive queries.
	LeaderPollInterval time.Duration

	// Most is the maximum number of clients that perform the final reads, or 0 for no limit.
	Most int
	// Programs is set if New starts a process.
	Programs bool

	// These count the clients created so far: those with "any" or "round_robin" routing, and those with "leader"
	// routing.
	distributedClientCount, leaderClientCount atomic.Int64
	mu                                        sync.Mutex
	// shared holds the state of each cluster that has open clients, keyed by the cluster's endpoints.
	shared map[string]*sharedState
}

// Dial implements [workload.Dialer]. It does not connect to any node, except to find the nearest one.
//
// to.Routing determines where the client sends requests:
//   - "leader": to a node that claims to lead or that a redirect names, for as long as the connection lasts and the
//     node serves requests.
//   - "any": to one assigned node. The client avoids that node briefly after it fails to reply.
//   - a node's name: to that node. The client never switches to another node.
//   - "round_robin": to the next node for each request.
//
// With "any" or a node's name, the client tries its own node first even after a redirect, because that node may have
// become the leader.
func (d *Dialer) Dial(ctx context.Context, to workload.Cluster) (workload.Client, error) {
	if len(to.Endpoints) == 0 {
		return nil, errors.New("no endpoints")
	}
	shards := max(1, to.Shards)
	c := &Client{
		endpoints: to.Endpoints, leaders: make([]string, shards), suspectLeaders: make([]suspectLeader, shards),
		shardOf: func(string) int { return 0 }, followersRedirect: d.Redirects != nil && d.Redirects(to),
		recheckRoles: to.LeaderOf != nil, membership: membership{nodes: to.Nodes, clientIndex: -1},
		isExtra: to.Extra, defersConnects: to.DefersConnects, keepsSlowNodes: to.KeepsSlowNodes,
		readsOneReplica: to.ReadsOneReplica, unknownErrors: UnknownErrorsOf(to.Options),
	}
	switch to.Routing {
	case "leader", "":
		c.followsLeader = true
		c.mayStayWithOldLeader = !to.OutsideLoad && d.leaderClientCount.Add(1)%2 == 0
	case plan.RouteAny, plan.RouteRoundRobin:
		c.roundRobin = to.Routing == plan.RouteRoundRobin
		c.membership.clientIndex = int(d.distributedClientCount.Add(1) - 1)
		c.homeIndex = c.membership.clientIndex % len(to.Endpoints)
	case "nearest":
	case workload.RouteByClient:
		c.callerRoutes = true
		to.LeaderOf = nil
	default:
		c.homeIndex = slices.IndexFunc(to.Endpoints, func(e workload.Endpoint) bool { return e.Node == to.Routing })
		c.pinned = true
		if c.homeIndex < 0 {
			return nil, unknownNodeError(to.Routing)
		}
	}
	var err error
	if c.caller, err = d.New(to); err != nil {
		return nil, err
	}
	if s, ok := c.caller.(Sharder); ok && shards > 1 {
		c.shardOf = func(key string) int { return s.ShardOf(key, shards) }
	}
	c.opener, _ = c.caller.(Opener)
	if c.readsOneReplica {
		c.releaseShared = func() {}
		return c, nil
	}

	c.direct.c = c
	c.direct.caller, _ = c.caller.(DirectCaller)
	_, canQueryLeader := c.caller.(LeaderQuerier)
	c.shared, c.releaseShared = d.acquireShared(to, canQueryLeader)
	c.discovery = c.shared.discovery
	if to.Routing == "nearest" {
		c.shared.nearestOnce.Do(func() { c.shared.nearestIndex = findNearest(ctx, to.Endpoints) })
		c.homeIndex = c.shared.nearestIndex
	}
	return c, nil
}

// acquireShared returns the state that a cluster's clients have in common, and creates it if necessary. The last call
// of release closes the state.
func (d *Dialer) acquireShared(to workload.Cluster, canQueryLeader bool) (s *sharedState, release func()) {
	id := fmt.Sprint(to.Endpoints)
	d.mu.Lock()
	defer d.mu.Unlock()
	s = d.shared[id]
	if s == nil {
		s = &sharedState{
			downNodes: map[string]outage{}, connectedAt: map[string]time.Time{},
			idleLeaderQueriers: map[string][]LeaderQuerier{},
		}
		switch {
		case len(to.Endpoints) == 1:
		case to.LeaderOf != nil:
			s.discovery = newLeaderDiscovery(to, newSupervisorLeaderQuery(to))
		case canQueryLeader && to.Options[OptionThirdParty] == "":
			s.discovery = newLeaderDiscovery(to, s.newPooledLeaderQuery(func() (LeaderQuerier, error) {
				c, err := d.New(to)
				a, _ := c.(LeaderQuerier)
				return a, err
			}))
			s.discovery.pollInterval = cmp.Or(d.LeaderPollInterval, queryInterval)
		}
		if d.shared == nil {
			d.shared = map[string]*sharedState{}
		}
		d.shared[id] = s
	}
	s.refCount++
	return s, sync.OnceFunc(func() {
		d.mu.Lock()
		s.refCount--
		last := s.refCount == 0
		if last {
			delete(d.shared, id)
		}
		d.mu.Unlock()
		if last {
			s.close()
		}
	})
}

// MostClients implements [workload.CostlyDialer]. It returns the maximum number of clients that perform the final
// reads.
func (d *Dialer) MostClients() int { return d.Most }

// StartsPrograms implements [workload.CostlyDialer].
func (d *Dialer) StartsPrograms() bool { return d.Programs }

// findNearest connects to every node and returns the index of the endpoint with the fastest TCP handshake.
func findNearest(ctx context.Context, endpoints []workload.Endpoint) int {
	best := 0
	fastest := time.Hour
	for range 3 {
		for i, e := range endpoints {
			began := time.Now()
			conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", e.Addr)
			if err != nil {
				continue
			}
			if took := time.Since(began); took < fastest {
				best = i
				fastest = took
			}
			conn.Close()
		}
	}
	return best
}
