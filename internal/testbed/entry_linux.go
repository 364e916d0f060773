package testbed

import (
	"cmp"
	"maps"
	"slices"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/target/httpload"
	"brownout/internal/target/redis"
	"brownout/internal/workload"
)

// A ClientTarget describes the endpoints to which the clients of a load connect, and the protocol and login that they
// use.
type ClientTarget struct {
	Endpoints []workload.Endpoint
	Replicas  bool   // set if the endpoints are those of all replicas, so that roles such as leader apply to them
	Routing   string // how clients choose an endpoint; see [workload.Cluster.Routing]
	Protocol  string // the client protocol; "" if brownout has no client for the nodes
	Options   map[string]string
	Access    *access.Access

	// Proxied is set if the endpoints are proxies, which hold no data.
	Proxied bool
	// DirectRoute is the direct route to the replicas behind the proxies. It is nil unless the replicas form one
	// replica set and speak the same protocol as the proxies.
	DirectRoute *workload.Route
}

// ResolveClientTarget resolves the scenario's workload.endpoints to the endpoints that clients use. A group's name
// selects the group's nodes, with [plan.RouteAny] routing, and the name of a node that is not a replica selects that
// node. Clients speak HTTP for an HTTP load, and otherwise the protocol of the first node.
func ResolveClientTarget(p *plan.Plan, c *cluster.Cluster) ClientTarget {
	e := ClientTarget{Routing: p.Load.Endpoints}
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
		// Include nodes that may become members later. Clients use only the nodes that [WorkloadNodes] currently lists.
		nodes = nodes[0].Replicas()
	}
	e.Endpoints = EndpointsOf(nodes)
	e.Protocol, e.Options = ClientProtocol(p.Target.Kind, nodes[0].Target())
	e.Access = nodes[0].Access()
	if e.Protocol == "" && p.Load.HTTP == nil { // a proxy speaks the protocol of the replicas
		e.Protocol, e.Options = ClientProtocol(p.Target.Kind, c.Target())
		e.Options = redis.OptionsForProxy(e.Options)
	}
	e.Proxied = !nodes[0].Serves()
	if e.Proxied && len(replicas) > 0 && len(p.Target.Layout().Sets()) == 1 {
		if protocol, options := ClientProtocol(p.Target.Kind, replicas[0].Target()); protocol == e.Protocol {
			e.DirectRoute = &workload.Route{
				Endpoints: EndpointsOf(replicas), Options: options,
				Access: replicas[0].Access(),
			}
		}
	}
	if h := p.Load.HTTP; h != nil {
		options := httpload.Options(*h)
		maps.Copy(options, e.Options)
		if len(p.Checks) > 0 {
			options[httpload.OptionAllFields] = "true"
		}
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

// ReadBackRoutes returns the routes to the other servers that the read-backs of an HTTP load ask; see
// [workload.Spec.ReadBackRoutes].
func ReadBackRoutes(p *plan.Plan, c *cluster.Cluster) map[string]workload.Route {
	if !p.Load.HTTP.ReadsBack() {
		return nil
	}
	routes := map[string]workload.Route{}
	for _, r := range p.Load.HTTP.Requests {
		for _, v := range r.Verify {
			if v.Server() == "" {
				continue
			}
			redirected := *p
			redirected.Load.HTTP = &plan.HTTPLoad{Port: v.Port, Requests: p.Load.HTTP.Requests}
			redirected.Load.Endpoints = cmp.Or(v.On, p.Load.Endpoints)
			if v.On == "" {
				redirected.Load.HTTP.Scheme = p.Load.HTTP.Scheme
			}
			e := ResolveClientTarget(&redirected, c)
			routes[v.Server()] = workload.Route{
				Endpoints: e.Endpoints, Options: e.Options, Access: e.Access, Routing: e.Routing,
			}
		}
	}
	return routes
}
