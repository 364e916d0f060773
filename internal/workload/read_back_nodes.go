package workload

import (
	"context"
	"slices"

	"brownout/internal/plan"
)

// This file decides which nodes a read-back asks.

// ReadBackCluster returns the [Cluster] for the read-backs from a server; see [plan.HTTPVerify.Server].
func (s Spec) ReadBackCluster(server string) Cluster {
	if route, ok := s.ReadBackRoutes[server]; ok {
		s.Endpoints = route.Endpoints
		s.Options = route.Options
		s.Access = route.Access
		s.Load.Endpoints = route.Routing
	}
	to := s.cluster(s.Load.Endpoints)
	to.OutsideLoad = true
	return to
}

// servingNodes returns the nodes of which one must have an effect. If the load's requests go to any node, the nodes need
// not share their data. The node "" stands for the one that the load's routing selects, such as the leader.
func servingNodes(to Cluster) []string {
	members := memberNodes(to)
	switch {
	case slices.Contains([]string{plan.RouteAny, plan.RouteRoundRobin, "nearest"}, to.Routing):
		return members
	case slices.Contains(members, to.Routing):
		return []string{to.Routing}
	}
	return []string{""}
}

// memberNodes returns the endpoints that belong to the cluster now.
func memberNodes(to Cluster) (names []string) {
	var members []Node
	if to.Nodes != nil {
		members = to.Nodes()
	}

	for _, e := range to.Endpoints {
		if members == nil || slices.ContainsFunc(members, func(n Node) bool { return n.Name == e.Node }) {
			names = append(names, e.Node)
		}
	}
	return names
}

// findCopies asks every replica for the test writes, to learn which replicas hold the data and serve it. Call it before
// the faults, which may erase a copy, and after them, because replication may be slow.
func (t *Preflight) findCopies(ctx context.Context) {
	for _, facts := range t.facts {
		verify := facts.found[0].verify
		nodes := memberNodes(t.ClusterOf(verify.Server()))
		namesOneNode := slices.Contains(nodes, verify.On)
		if len(nodes) == 1 || namesOneNode {
			continue
		}

		for _, node := range nodes {
			if facts.copies[node] < len(facts.found) {
				facts.copies[node] = max(facts.copies[node], t.countCopies(ctx, node, facts.found))
			}
		}
	}
}

// countCopies returns how many of the effects a node has. A node that finds anything has none.
func (t *Preflight) countCopies(ctx context.Context, node string, effects []*effect) (n int) {
	for _, e := range effects {
		state := stateOf(t.readFrom(ctx, node, e))
		if state == effectUnread {
			break
		}
		if state == effectPresent {
			n++
		}
	}

	if n > 0 && stateOf(t.readFrom(ctx, node, effects[0].control())) == effectPresent {
		return 0
	}
	return n
}

// assignLookups gives an effect a lookup on each serving node, and on each other replica that holds copies.
func (t *Preflight) assignLookups(e *effect) {
	facts := t.facts[e.verifyID()]
	to := t.ClusterOf(e.verify.Server())
	serving := servingNodes(to)
	for _, node := range serving {
		e.lookups = append(e.lookups, &lookup{effect: e, askedNode: node})
	}
	for _, node := range memberNodes(to) {
		if facts.copies[node] > 0 && !slices.Contains(serving, node) {
			e.lookups = append(e.lookups, &lookup{effect: e, askedNode: node, isCopy: true})
		}
	}

	lacksTestWrite := func(l *lookup) bool { return l.askedNode != "" && facts.copies[l.askedNode] < len(facts.found) }
	e.query.Nodes = len(e.lookups)
	e.query.Replicated = len(e.lookups) > 1 && !slices.ContainsFunc(e.lookups, lacksTestWrite)
	e.query.BypassCache = facts.bypassesCache
	e.query.Untested = facts.cachesAbsence
}
