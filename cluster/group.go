package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/sys/access"
)

// A Group is a set of nodes that run the same program. Its name can be used to select those nodes; see [Select].
type Group struct {
	Name   string
	Count  int
	Target Target
	// Serves is true if the group's nodes are replicas of the store under test. Clients, the selectors for roles and
	// quorums, and comparisons of replicas consider only these nodes. Other nodes, such as a proxy or a cache, are
	// called auxiliary.
	Serves bool
	// Hostname is the name of the group's node, or the prefix of NAME-1, NAME-2, ... if there are several. If it is
	// empty, nodes are numbered across all groups: n1, n2, ...
	Hostname string
	// Spares is the number of extra sandboxes for members that are added later. Their names continue the numbering of
	// the other nodes.
	Spares int

	// Set is the name of the replica set to which the group's replicas belong. Each replica set has its own members,
	// leaders, quorum and data.
	Set     string
	Leaders Leadership // how many leaders each shard of the replica set has; default [OneLeader]

	After []After // the groups that must start or be ready first; replaces the order of [Config.Groups]
	// Job marks a group whose nodes run to completion. Such a node is ready when it has exited with code 0; see
	// [Command.OneShot].
	Job          bool
	StartTimeout time.Duration // optional timeout from a node's start to its readiness; extends [Config.Ready]

	Restart *plan.Restart  // replaces the restart policy of the target's [Command]; optional
	Access  *access.Access // login and TLS for connections to its nodes; optional

	// Env returns further environment variables for each start of n's program, as NAME=VALUE. They replace the defaults
	// of the sandbox, but not the variables of the target's [Command]. It is optional.
	Env func(n *Node) []string
}

// An After delays a group's start until all nodes of another group are ready (the default), have started or
// have a leader. It applies only when the cluster starts, not when a node restarts.
type After = plan.After

// startDependencies returns the conditions for g's start. A group whose After field is empty waits for the start of
// each earlier group whose After field is also empty.
func startDependencies(groups []Group, g Group) (all []After) {
	if len(g.After) > 0 {
		return g.After
	}
	for _, earlier := range groups {
		if earlier.Name == g.Name {
			break
		}
		if len(earlier.After) == 0 {
			all = append(all, After{Group: earlier.Name, Until: plan.UntilStarted})
		}
	}
	return all
}

// CacheName is the name of the group, and of its only node, that [Config.Cache] adds.
const CacheName = plan.CacheGroup

// groupsFromShorthand returns the groups that the fields Nodes, Target and Cache of a [Config] stand for.
func groupsFromShorthand(nodes int, t Target, cache bool) []Group {
	groups := []Group{{Name: plan.StoreGroup, Count: nodes, Target: t, Serves: true}}
	if cache {
		groups = append(groups, Group{Name: CacheName, Count: 1, Target: t, Hostname: CacheName})
	}
	return groups
}

// validateGroups returns all errors in a cluster's groups.
func validateGroups(groups []Group) (errs []error) {
	owner := map[string]int{} // maps a group or host name to its group's index plus 1
	for i, g := range groups {
		for _, name := range slices.Compact([]string{g.Name, cmp.Or(g.Hostname, g.Name)}) {
			if !selector.IsValidGroupName(name) || owner[name] != 0 {
				errs = append(errs, fmt.Errorf("groups: name %q is invalid, reserved or used twice", name))
			}
			owner[name] = i + 1
		}
		if g.Count < 1 || g.Count > MaxNodes {
			errs = append(errs, fmt.Errorf("nodes: %d is not in 1..%d (group %s)", g.Count, MaxNodes, g.Name))
		}
		for _, after := range g.After {
			if !slices.ContainsFunc(groups, func(o Group) bool { return o.Name == after.Group && o.Name != g.Name }) {
				errs = append(errs, fmt.Errorf("after: %q is no other group (group %s)", after.Group, g.Name))
			}
		}
		if g.Spares != 0 && (g.Spares < 0 || g.Count+g.Spares > MaxNodes || !g.Serves) {
			errs = append(errs, fmt.Errorf("spares: the group %s cannot have %d", g.Name, g.Spares))
		}
		if g.Target == nil {
			errs = append(errs, fmt.Errorf("target: missing (group %s)", g.Name))
		}
	}
	for _, n := range planTargetOf(groups).Layout() {
		if owner[n.Name] != 0 && owner[n.Name] != owner[n.Group] {
			errs = append(errs, fmt.Errorf("groups: name %q is used twice", n.Name))
		}
	}
	if !slices.ContainsFunc(groups, func(g Group) bool { return g.Serves }) {
		errs = append(errs, errors.New("groups: none serves clients"))
	}
	if n := countNumberedNodes(groups); len(groups) > 1 && (n > MaxNodes || len(groups) > MaxNodes) {
		errs = append(errs, fmt.Errorf("groups: more than %d nodes in total", MaxNodes))
	}
	return errs
}

// planTargetOf returns a [plan.Target] with the groups' names and sizes.
func planTargetOf(groups []Group) (t plan.Target) {
	for _, g := range groups {
		t.Groups = append(t.Groups, plan.Group{Name: g.Name, Count: g.Count, Hostname: g.Hostname})
	}
	return t
}

// countNumberedNodes returns the number of nodes that are called n1, n2, ... That number is also the index of the
// clients' switch port.
func countNumberedNodes(groups []Group) (n int) {
	for _, g := range groups {
		if g.Hostname == "" {
			n += g.Count + g.Spares
		}
	}
	return n
}

// NewNodes returns the nodes of groups, in order, with names, addresses and paths but without sandboxes.
func NewNodes(dir string, groups []Group) (all []*Node) {
	t := planTargetOf(groups)
	layout := t.Layout()
	for i, g := range groups {
		for range g.Spares {
			layout = append(layout, t.Groups[i].Spare(layout))
		}
	}
	port := countNumberedNodes(groups)
	for _, at := range layout {
		g := groups[slices.IndexFunc(groups, func(g Group) bool { return g.Name == at.Group })]
		n := &Node{name: at.Name, group: g, dir: filepath.Join(dir, "nodes", at.Name)}
		n.instance = instanceOf(g.Target, slices.Index(layout.InGroup(g.Name), at))
		if number, ok := selector.NodeNumber(at.Name); ok {
			n.index = number - 1
		} else {
			port++
			n.index = port
		}
		if at.Spare {
			n.addedLater.Store(true)
			n.SetMembership(Spare)
		}
		all = append(all, n)
	}
	for _, n := range all {
		n.allNodes = all
	}
	return all
}

// All returns all nodes of n's cluster in order, including n and the nodes of other groups.
func (n *Node) All() []*Node { return n.allNodes }

// NewCache creates a cache node, as [Config.Cache] does, and adds it to the cluster of nodes that [NewNode] made. It
// returns the cache node.
func NewCache(dir string, nodes []*Node) *Node {
	cache := NewNodes(dir, groupsFromShorthand(len(nodes), nil, true))[len(nodes)]
	copy(cache.allNodes, nodes)
	for _, n := range nodes {
		n.allNodes = cache.allNodes
	}
	return cache
}

// Cache returns the node that [Config.Cache] adds, or nil.
func (n *Node) Cache() *Node {
	if c := n.Members(CacheName); len(c) > 0 {
		return c[0]
	}
	return nil
}
