// Package traffic decides from the links that carried data whether replicas form a cluster.
//
// Two replicas are in contact if a path of such links joins them. The path may lead through other replicas, as between
// two Raft followers, or through a node such as a coordinator. It never leads through the clients.
package traffic

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// Remedy is the advice for replicas that exchanged no data.
const Remedy = "check in the nodes' logs that only one node founded the cluster, that each replica joined, and " +
	"that the load writes. If a node tried to join too early, give its group after: leader of GROUP; if it then " +
	"exited, write target.restart: on-failure. If groups are independent, give each a set; if several leaders are " +
	"intended, write target.leaders: many"

// A Graph is a cluster's nodes with the traffic between them.
type Graph struct {
	Target plan.Target
	Nodes  plan.Layout
	run.TrafficData
}

// IsIdle reports whether a link carried no data in either direction.
func (g Graph) IsIdle(l run.Link) bool {
	return !slices.Contains(g.SentTo[l.From], l.To) && !slices.Contains(g.SentTo[l.To], l.From)
}

// IsBetweenReplicas reports whether both ends of a link are replicas.
func (g Graph) IsBetweenReplicas(l run.Link) bool {
	from, _ := g.Nodes.Find(l.From)
	to, _ := g.Nodes.Find(l.To)
	return from.Serves && to.Serves
}

// Splits returns the replica sets whose replicas are not all in contact.
func (g Graph) Splits() (splits []Split) {
	for _, set := range g.Nodes.Sets() {
		var s Split
		replicas := g.Nodes.InSet(set).Where(g.needsContact)
		for _, n := range replicas {
			if s.partOf(n.Name) >= 0 {
				continue
			}
			s.HasLeader = n.Leaders == selector.OneLeader
			contacts := g.contactsOf(n)
			s.Parts = append(s.Parts, replicas.Where(func(o plan.Node) bool { return contacts[o.Name] }).Names())
		}

		if len(s.Parts) > 1 {
			splits = append(splits, s)
		}
	}
	return splits
}

// needsContact reports whether a replica of a working cluster must have had traffic. An arbiter or a delayed replica
// may have had none, and a member that an action adds may not have started.
func (g Graph) needsContact(replica plan.Node) bool {
	mayBeSilent := slices.ContainsFunc(g.Target.Groups, func(group plan.Group) bool {
		if group.Name != replica.Group || group.Program == nil {
			return false
		}
		position := group.Program.Position
		isArbiter := position.None && g.Target.ReportsPositions()
		return isArbiter || position.Delay > 0
	})
	return !mayBeSilent && !replica.Spare
}

// contactsOf returns a replica and all nodes that are in contact with it.
func (g Graph) contactsOf(replica plan.Node) map[string]bool {
	// A leader replicates its writes itself. Without one, a front end may write to each replica.
	relays := g.Nodes
	if replica.Leaders == selector.OneLeader {
		relays = relays.Where(func(n plan.Node) bool { return !g.isFrontEnd(n) })
	}
	// An observer may also be a tool that copies data between replicas. Only their positions can show that.
	if !g.Target.ReportsPositions() {
		relays = relays.Where(func(n plan.Node) bool { return !g.isObserver(n) })
	}

	contacts := map[string]bool{replica.Name: true}
	for queue := []string{replica.Name}; len(queue) > 0; queue = queue[1:] {
		for _, n := range relays {
			if !contacts[n.Name] && !g.IsIdle(run.Link{From: queue[0], To: n.Name}) {
				contacts[n.Name] = true
				queue = append(queue, n.Name)
			}
		}
	}
	return contacts
}

// isFrontEnd reports whether a node only passes the clients' requests on, as a load balancer does.
func (g Graph) isFrontEnd(n plan.Node) bool {
	isCalledByReplica := slices.ContainsFunc(g.Nodes.Replicas(), func(replica plan.Node) bool {
		return slices.Contains(g.ConnectedTo[replica.Name], n.Name)
	})
	return !n.Serves && !isCalledByReplica && slices.Contains(g.SentTo[selector.Client], n.Name)
}

// isObserver reports whether a node calls others but is never called, as a monitoring agent is.
func (g Graph) isObserver(n plan.Node) bool {
	for _, called := range g.ConnectedTo {
		if slices.Contains(called, n.Name) {
			return false
		}
	}
	return !n.Serves && len(g.ConnectedTo[n.Name]) > 0
}

// A Split is a replica set that consists of several parts without contact.
type Split struct {
	Parts     [][]string // the names of the replicas in each part
	HasLeader bool       // whether the set has exactly one leader, so that its replicas cannot be independent
}

// Separates reports whether the ends of a link are in different parts.
func (s Split) Separates(l run.Link) bool {
	from, to := s.partOf(l.From), s.partOf(l.To)
	return from >= 0 && to >= 0 && from != to
}

// partOf returns the index of a node's part, or -1.
func (s Split) partOf(node string) int {
	return slices.IndexFunc(s.Parts, func(part []string) bool { return slices.Contains(part, node) })
}

// String describes the split, as in "n3 exchanged no data with the replicas n1, n2".
func (s Split) String() string {
	all := slices.Concat(s.Parts...)
	largest := slices.MaxFunc(s.Parts, func(a, b []string) int { return len(a) - len(b) })
	if len(largest) == 1 {
		return fmt.Sprintf("the replicas %s exchanged no data", strings.Join(all, ", "))
	}

	others := slices.DeleteFunc(all, func(node string) bool { return slices.Contains(largest, node) })
	return fmt.Sprintf("%s exchanged no data with the replicas %s",
		strings.Join(others, ", "), strings.Join(largest, ", "))
}
