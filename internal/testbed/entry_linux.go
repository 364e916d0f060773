package testbed

import (
	"maps"
	"slices"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/target/httpload"
	"brownout/internal/target/redis"
	"brownout/internal/workload"
)

// An Entry describes where and how the clients of a load connect.
type Entry struct {
	Endpoints []workload.Endpoint
	Replicas  bool   // the endpoints are those of all serving nodes, so the cluster's roles apply to them
	Routing   string // how clients choose an endpoint; see [workload.Cluster.Prefer]
	Protocol  string // "" if brownout has no client for the nodes
	Options   map[string]string
	Access    *access.Access

	// Proxied is set if the endpoints hold no data. Behind is then the direct route to the replicas. It is nil unless
	// the replicas form one set and speak the same protocol as the endpoints.
	Proxied bool
	Behind  *workload.Route
}

// EntryOf resolves workload.endpoints. A group's name selects the group's nodes, with [plan.RouteAny] routing, and an
// auxiliary node's name selects that node. Clients speak HTTP for an HTTP load, and otherwise the protocol of the first
// node.
func EntryOf(p *plan.Plan, c *cluster.Cluster) Entry {
	e := Entry{Routing: p.Load.Endpoints}
	n, ok := c.Node(e.Routing)
	replicas := c.Nodes()
	if sets := p.Target.Layout().Sets(); len(sets) > 1 && e.Routing != cluster.ClientName {
		set := sets[0]
		if ok && n.Serves() {
			set = n.Set()
		}
		// Use only one replica set: another set holds different data, so a read from it would look like a lost write.
		replicas = slices.DeleteFunc(replicas, func(o *cluster.Node) bool { return o.Set() != set })
		if len(replicas) == 0 { // all nodes of the set are down
			replicas = slices.DeleteFunc(slices.Clone(c.Boxes()), func(o *cluster.Node) bool { return o.Set() != set })
		}
	}
	nodes := replicas
	switch members := c.Boxes()[0].Members(e.Routing); {
	case ok && !n.Serves():
		nodes = []*cluster.Node{n}
	case !ok && len(members) > 0:
		nodes = members
		e.Routing = plan.RouteAny
	}
	e.Replicas = slices.Equal(nodes, replicas)
	if e.Replicas && p.ChangesMembers() {
		nodes = nodes[0].Replicas() // include future members; clients use only the nodes that [Nodes] lists
	}
	e.Endpoints = EndpointsOf(nodes)
	e.Protocol, e.Options = Protocol(p.Target.Kind, nodes[0].Target())
	e.Access = nodes[0].Access()
	if e.Protocol == "" && p.Load.HTTP == nil { // a proxy speaks the protocol of the replicas
		e.Protocol, e.Options = Protocol(p.Target.Kind, c.Target())
		e.Options = redis.BehindProxy(e.Options)
	}
	e.Proxied = !nodes[0].Serves()
	if e.Proxied && len(replicas) > 0 && len(p.Target.Layout().Sets()) == 1 {
		if protocol, options := Protocol(p.Target.Kind, replicas[0].Target()); protocol == e.Protocol {
			e.Behind = &workload.Route{Endpoints: EndpointsOf(replicas), Options: options, Access: replicas[0].Access()}
		}
	}
	if h := p.Load.HTTP; h != nil {
		options := httpload.Options(*h)
		maps.Copy(options, e.Options)
		e.Protocol = httpload.Protocol
		e.Options = options
		for i, n := range nodes {
			if h.Port != 0 {
				e.Endpoints[i].Addr = n.Addr(h.Port)
			}
		}
	}
	return e
}
