package testbed

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/sys/proc"
	systems "brownout/internal/target"
	"brownout/internal/workload"
)

// ClusterConfig returns the part of a cluster's configuration that the plan determines, with a target for each node
// group.
func ClusterConfig(p *plan.Plan) (cluster.Config, error) {
	groups, err := systems.NewGroups(p.Target, p.ScenarioDir())
	systems.PrepareWorkload(groups, p.Load.Kind)
	for i, g := range groups {
		if g.Serves && err == nil {
			groupTarget := p.Target.Of(p.Target.NodeGroups()[i])
			groupTarget.Downstream = p.Target.Downstream
			err = checkCapabilities(groupTarget, g.Target)
		}
	}
	if err == nil {
		err = checkHostResources(p.Target)
	}
	if err == nil {
		err = newOpenFileDemand(p).checkLimit(proc.FileLimit())
	}

	faults := p.WithComparedFaults().Faults
	return cluster.Config{
		Groups: groups, Setup: systems.SetupSteps(p.Target), Ready: p.Target.StartTimeout + p.Target.HealthAllowance(),
		Seed: p.Seed, MTU: p.Network.MTU, Congestion: p.Network.Congestion,
		Resources: p.Target.Resources, Place: true, Unplaced: sharedCPUReason(p),
		DNS: p.NeedsDNS(), NewAddresses: p.ChangesAddresses(),
		ProxyPorts: p.ProxyPorts(), ProxyAllPorts: p.RecordCalls,
		LayersOnDisk:  slices.ContainsFunc(faults, plan.Fault.ActsOnFiles),
		NoFsyncFilter: p.Target.Disk == plan.DiskFUSE,
		// In a series of outages, each failover needs the links that the previous outage has cut.
		LimitsBackoff: p.NeedsFailover,
	}, err
}

// sharedCPUReason returns the reason why the nodes of a plan must share all CPUs, or "" if they can be pinned.
func sharedCPUReason(p *plan.Plan) string {
	if p.Target.Placement == plan.PlacementOff {
		return "target.placement is off"
	}
	if p.Load.Turns != nil {
		return "the two clusters of a comparison share all CPUs"
	}
	for _, f := range p.WithComparedFaults().Faults {
		if f.Params.Has("cpus") || f.Kind == "neighbour.noisy" {
			return fmt.Sprintf("fault %s %s is defined on the host's CPUs", f.ID, f.Kind)
		}
	}
	return ""
}

// ClientProtocol returns the client protocol of a target and its options.
func ClientProtocol(kind string, t cluster.Target) (protocol string, options map[string]string) {
	if s, ok := t.(cluster.Speaker); ok {
		return s.Protocol()
	}
	return kind, nil
}

// checkCapabilities returns an error for each field of a scenario that needs a capability that the target lacks.
func checkCapabilities(t plan.Target, target cluster.Target) error {
	_, serves := target.(cluster.Server)
	_, configured := target.(cluster.Configured)
	_, sharded := target.(cluster.Sharded)
	_, caching := target.(cluster.Caching)
	var errs []error
	for _, f := range []struct {
		field, what string
		wanted, has bool
	}{
		{"workload", "a client port", true, serves},
		{"target.config", "settings", len(t.Config) > 0, configured},
		{"target.config.shards", "shards", t.Shards() > 1, sharded},
		{"target.downstream", "support for a downstream cache", t.Downstream != nil, caching},
	} {
		if f.wanted && !f.has {
			errs = append(errs, fmt.Errorf("%s: the target %s lacks %s", f.field, t.Kind, f.what))
		}
	}
	return errors.Join(errs...)
}

// NumShards returns a target's number of shards.
func NumShards(t cluster.Target) int {
	if s, ok := t.(cluster.Sharded); ok {
		return s.Shards()
	}
	return 1
}

// A leaderSource is a target that finds its leader on behalf of clients, because its client protocol has no way to ask
// a node for the leader.
type leaderSource interface {
	// HasRoles reports whether the store has a leader at all.
	HasRoles() bool
	// LeaderOf returns the node that n considers the leader, or "" if there is none.
	LeaderOf(ctx context.Context, n *cluster.Node) (string, error)
}

// NewLeaderLookup returns a function that looks up the leader on behalf of clients. It is nil if the clients can ask in
// their own protocol, or if the target has no leader.
func NewLeaderLookup(c *cluster.Cluster) workload.LeaderOf {
	source, ok := c.Target().(leaderSource)
	if !ok || !source.HasRoles() {
		return nil
	}
	return func(ctx context.Context, node string) (string, error) {
		if n, ok := c.Node(node); ok {
			if source, ok := n.Target().(leaderSource); ok {
				return source.LeaderOf(ctx, n)
			}
		}
		return "", fmt.Errorf("no node %q with roles", node)
	}
}

// EndpointsOf returns the client addresses of the given nodes.
func EndpointsOf(nodes []*cluster.Node) (all []workload.Endpoint) {
	for _, n := range nodes {
		all = append(all, workload.Endpoint{Node: n.Name(), Addr: cluster.ClientAddr(n.Target(), n)})
	}
	return all
}

// WorkloadNodes describes the store's members and the other nodes, such as proxies, for use by clients. The roles are
// those that were last observed.
func WorkloadNodes(c *cluster.Cluster) (all []workload.Node) {
	leaders := c.Leaders()
	for _, n := range c.Boxes() {
		if n.Serves() && !n.IsMember() {
			continue
		}
		node := workload.Node{
			Name: n.Name(), Group: n.GroupName(), Addr: cluster.ClientAddr(n.Target(), n), Replica: n.Serves(),
		}
		if slices.Contains(leaders, n.Name()) || slices.Contains(c.LeadersOf(n.Set(), 0), n.Name()) {
			node.Role = "leader"
		} else if n.Serves() && leaders[0] != "" {
			node.Role = "follower"
		}
		all = append(all, node)
	}
	return all
}
