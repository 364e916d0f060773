package client

import (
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

// OptionForeign marks a server that speaks the protocol of another program. Clients send it
// operations only, and learn of its leader by [workload.Cluster.LeaderOf].
const OptionForeign = "foreign"

// A Dialer makes clients of one kind of target. Its zero value with New is ready for use.
type Dialer struct {
	New func(to workload.Cluster) (Caller, error)
	// Redirects reports whether followers serve no operation and name the leader instead; nil
	// for a target whose followers do serve.
	Redirects func(to workload.Cluster) bool

	// Most limits the clients of the final reads; 0 for no limit.
	Most int

	clients, leaderClients atomic.Int64
	mu                     sync.Mutex
	shared                 map[string]*shared // by the endpoints' addresses, while there are clients
}

// Dial implements [workload.Dialer]. It connects to no node, except to find the nearest one.
//
// A "leader" client sends only to a node that claims to lead or that a redirect names, and stays while the connection
// lasts and the node serves. An "any" client has a node of its own, and leaves it only for a moment when it does not
// reply. A client of a named node stays forever. Both try their node first even after a redirect, since it may have
// become the leader. A "round_robin" client moves on after each request.
func (d *Dialer) Dial(ctx context.Context, to workload.Cluster) (workload.Client, error) {
	if len(to.Endpoints) == 0 {
		return nil, errors.New("no endpoints")
	}
	shards := max(1, to.Shards)
	c := &Client{
		endpoints: to.Endpoints, leaders: make([]string, shards), suspects: make([]suspect, shards),
		shardOf: func(string) int { return 0 }, redirects: d.Redirects != nil && d.Redirects(to),
		recheck: to.LeaderOf != nil, roster: roster{nodes: to.Nodes, place: -1},
	}
	switch to.Prefer {
	case "leader", "":
		c.sticky = true
		c.lingers = d.leaderClients.Add(1)%2 == 0
	case plan.RouteAny, plan.RouteRoundRobin:
		c.rotates = to.Prefer == plan.RouteRoundRobin
		c.roster.place = int(d.clients.Add(1) - 1)
		c.home = c.roster.place % len(to.Endpoints)
	case "nearest":
	case workload.ByClient:
		c.driven = true
		to.LeaderOf = nil
	default:
		c.home = slices.IndexFunc(to.Endpoints, func(e workload.Endpoint) bool { return e.Node == to.Prefer })
		c.fixed = true
		if c.home < 0 {
			return nil, unknownNode(to.Prefer)
		}
	}
	var err error
	if c.call, err = d.New(to); err != nil {
		return nil, err
	}
	if s, ok := c.call.(Sharder); ok && shards > 1 {
		c.shardOf = func(key string) int { return s.ShardOf(key, shards) }
	}
	c.opener, _ = c.call.(Opener)
	c.direct.c = c
	c.direct.simple, _ = c.call.(Simple)
	_, asks := c.call.(Asker)
	c.shared, c.release = d.share(to, asks)
	c.discovery = c.shared.discovery
	if to.Prefer == "nearest" {
		c.shared.measure.Do(func() { c.shared.nearest = findNearest(ctx, to.Endpoints) })
		c.home = c.shared.nearest
	}
	return c, nil
}

// share returns the state that a cluster's clients have in common. The last release ends it.
func (d *Dialer) share(to workload.Cluster, asks bool) (s *shared, release func()) {
	id := fmt.Sprint(to.Endpoints)
	d.mu.Lock()
	defer d.mu.Unlock()
	s = d.shared[id]
	if s == nil {
		s = &shared{down: map[string]outage{}, opened: map[string]time.Time{}, askers: map[string][]Asker{}}
		switch {
		case len(to.Endpoints) == 1:
		case to.LeaderOf != nil:
			s.discovery = newDiscovery(to, askSupervisor(to))
		case asks && to.Options[OptionForeign] == "":
			s.discovery = newDiscovery(to, s.askBy(func() (Asker, error) {
				c, err := d.New(to)
				a, _ := c.(Asker)
				return a, err
			}))
		}
		if d.shared == nil {
			d.shared = map[string]*shared{}
		}
		d.shared[id] = s
	}
	s.users++
	return s, sync.OnceFunc(func() {
		d.mu.Lock()
		s.users--
		last := s.users == 0
		if last {
			delete(d.shared, id)
		}
		d.mu.Unlock()
		if last {
			s.close()
		}
	})
}

// MostClients implements [workload.Costly].
func (d *Dialer) MostClients() int { return d.Most }

// findNearest connects to all nodes and returns the one whose handshake was fastest.
func findNearest(ctx context.Context, endpoints []workload.Endpoint) int {
	best := 0
	least := time.Hour
	for range 3 {
		for i, e := range endpoints {
			began := time.Now()
			conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", e.Addr)
			if err != nil {
				continue
			}
			if took := time.Since(began); took < least {
				best = i
				least = took
			}
			conn.Close()
		}
	}
	return best
}
