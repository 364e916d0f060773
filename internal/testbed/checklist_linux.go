package testbed

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target/kvapi"
	"brownout/internal/testbed/replication"
	"brownout/internal/workload"
)

const (
	// declaredPositionTimeout is how long a replica gets to answer the scenario's position probe before the load.
	declaredPositionTimeout = 5 * time.Second
	// positionSettleTime is how long it gets otherwise. A position may depend on the previous reading of a peer.
	positionSettleTime   = 500 * time.Millisecond
	positionPollInterval = 30 * time.Millisecond
	stateHashTimeout     = 5 * time.Second
)

// ListReplicaChecks returns the checks that a cluster's replicas support now, and lists the replicas in positions.
// readable names the replicas that serve reads. The checks are complete even with the error [ErrNoPosition].
func ListReplicaChecks(
	ctx context.Context, p *plan.Plan, c *cluster.Cluster, positions *replication.Tracker, readable []string,
) (checks []run.ListedCheck, err error) {
	if len(c.Nodes()) < 2 {
		return nil, nil
	}

	var positioned []string
	if p.Target.ReportsPositions() {
		positioned, err = listPositions(ctx, c, positions, nodesWithPositionProbe(p.Target))
	}

	// If a single node serves reads, it is the leader, and may rightly refuse them once it has lost that role.
	checks = []run.ListedCheck{
		{Name: run.CheckCatchUp, Nodes: positioned},
		{Name: run.CheckReplicaReads, Nodes: readable},
		{Name: run.CheckStateHash, Nodes: nodesWithStateHash(ctx, c)},
	}
	return slices.DeleteFunc(checks, func(check run.ListedCheck) bool { return len(check.Nodes) < 2 }), err
}

func listPositions(
	ctx context.Context, c *cluster.Cluster, positions *replication.Tracker, declared []string,
) ([]string, error) {
	isKnown := func(s cluster.Status) bool { return s.Replication.Known }
	isUnread := func(s cluster.Status) bool { return s.Replication.Problem != "" && s.Replication.ReadAt.IsZero() }
	failsProbe := func(s cluster.Status) bool { return s.Replication.Problem != "" && slices.Contains(declared, s.Node) }

	began := time.Now()
	for tick := time.Tick(positionPollInterval); ; <-tick {
		statuses := c.Statuses(ctx)
		failing := slices.IndexFunc(statuses, failsProbe)
		worksNowhere := failing >= 0 && !slices.ContainsFunc(statuses, isKnown)

		var timeout time.Duration
		if worksNowhere {
			timeout = declaredPositionTimeout
		} else if len(new(replication.Tracker).List(statuses, declared, time.Now())) < len(statuses) {
			timeout = positionSettleTime
		}
		if time.Since(began) < timeout && ctx.Err() == nil {
			continue
		}

		nodes := positions.List(statuses, declared, time.Now())
		if worksNowhere && !slices.ContainsFunc(statuses, isUnread) {
			return nodes, fmt.Errorf("%w: %s", ErrNoPosition, statuses[failing].Replication.Problem)
		}
		return nodes, nil
	}
}

func nodesWithPositionProbe(target plan.Target) (nodes []string) {
	hasProbe := map[string]bool{}
	for _, g := range target.NodeGroups() {
		hasProbe[g.Name] = cmp.Or(target.Of(g).Program, &plan.Program{}).Position.HasProbe()
	}

	for _, n := range target.Layout() {
		if hasProbe[n.Group] {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}

func nodesWithStateHash(ctx context.Context, c *cluster.Cluster) (nodes []string) {
	ctx, cancel := context.WithTimeout(ctx, stateHashTimeout)
	defer cancel()

	for _, n := range c.Nodes() {
		store, ok := cluster.AsReplicated(n.Target())
		if !ok {
			continue
		}
		if _, err := store.Digests(ctx, n); err == nil {
			nodes = append(nodes, n.Name())
		}
	}
	return nodes
}

// ReplicaRoute returns the route on which each replica of a key-value load can be read, or nil if there is none. The
// replicas behind a proxy are known to hold the same keys only if they have a leader.
func ReplicaRoute(p *plan.Plan, c *cluster.Cluster, api *kvapi.Profile) *workload.Route {
	entry := ResolveClientTarget(p, c)
	isKeyValue := p.Load.Source().Keyed && p.Load.Kind == ""
	if !isKeyValue || entry.Routing == workload.RouteByClient {
		return nil
	}

	var route *workload.Route
	if first, _ := c.Node(entry.Endpoints[0].Node); !entry.Proxied {
		route = &workload.Route{
			Endpoints: EndpointsOf(first.Replicas()),
			Options:   api.AddTo(entry.Options),
			Access:    entry.Access,
		}
	} else if entry.DirectRoute != nil && c.Leaders()[0] != "" {
		route = api.AddToDirectRoute(entry.DirectRoute)
	}
	if route == nil || len(route.Endpoints) < 2 {
		return nil
	}
	return route
}
