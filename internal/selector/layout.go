package selector

import (
	"slices"
	"strings"
)

// Leadership is the number of leaders that a replica set has in each shard.
type Leadership string

// Values of [Leadership]. The zero value means [OneLeader].
const (
	NoLeader    Leadership = "none" // the nodes have no roles, or brownout cannot query them
	OneLeader   Leadership = "one"
	ManyLeaders Leadership = "many"
)

// A Member is a node that a cluster will have.
type Member struct {
	Name  string
	Group string
	// name of the node's replica set; "" if the node is not a replica, or if the only set has no name
	Set     string
	Leaders Leadership // how many leaders the node's replica set has
	Serves  bool       // whether the node is a replica of the store under test
	Job     bool       // whether the node runs once and exits before the load starts
	Spare   bool       // whether the node starts only when a member.add action adds it
	// Shorthand is set if the node's group is implied by target.nodes or target.downstream, instead of being declared
	// as a group in the scenario.
	Shorthand bool
}

// A Layout lists a cluster's nodes in start order, with spare nodes last. Package plan builds it.
type Layout []Member

// Where returns the nodes for which keep returns true.
func (l Layout) Where(keep func(Member) bool) (kept Layout) {
	for _, n := range l {
		if keep(n) {
			kept = append(kept, n)
		}
	}
	return kept
}

// Replicas returns the replicas that the cluster starts with.
func (l Layout) Replicas() Layout {
	return l.Where(func(n Member) bool { return n.Serves && !n.Spare })
}

// InGroup returns the nodes of a group.
func (l Layout) InGroup(name string) Layout {
	return l.Where(func(n Member) bool { return n.Group == name })
}

// InSet returns the nodes of a replica set.
func (l Layout) InSet(name string) Layout {
	return l.Where(func(n Member) bool { return n.Serves && n.Set == name })
}

// Find returns the node called name.
func (l Layout) Find(name string) (Member, bool) {
	i := slices.IndexFunc(l, func(n Member) bool { return n.Name == name })
	if i < 0 {
		return Member{}, false
	}
	return l[i], true
}

// Names returns the nodes' names.
func (l Layout) Names() []string { return l.distinctValues(func(n Member) string { return n.Name }) }

// Groups returns the names of the groups that the scenario declares.
func (l Layout) Groups() []string {
	return l.Where(func(n Member) bool { return !n.Shorthand }).distinctValues(func(n Member) string { return n.Group })
}

// Sets returns the names of the replica sets.
func (l Layout) Sets() []string {
	return l.Replicas().distinctValues(func(n Member) string { return n.Set })
}

// distinctValues returns the distinct values of a field of the nodes, in order of first appearance.
func (l Layout) distinctValues(field func(Member) string) (names []string) {
	for _, n := range l {
		if !slices.Contains(names, field(n)) {
			names = append(names, field(n))
		}
	}
	return names
}

// Example returns a node name to use in a hint. It is the name of replica i, counting from 0, or of another node if
// there are too few replicas.
func (l Layout) Example(i int) string {
	running := append(l.Replicas(), l.Where(func(n Member) bool { return !n.Serves && !n.Job })...)
	if len(running) == 0 {
		return "NODE"
	}
	return running[min(i, len(running)-1)].Name
}

// Hint lists the nodes for a message, as in "n1 to n3, cache".
func (l Layout) Hint() string {
	names := l.Where(Member.isNumbered).Names()
	if len(names) > 1 {
		names = []string{names[0] + " to " + names[len(names)-1]}
	}
	named := l.Where(func(n Member) bool { return !n.isNumbered() && !n.Job })
	return strings.Join(append(names, named.Names()...), ", ")
}

func (m Member) isNumbered() bool {
	_, ok := NodeNumber(m.Name)
	return ok
}

// Named returns the nodes that name refers to: a single node, a group or a replica set. A node or a group takes
// precedence over a replica set of the same name.
func (l Layout) Named(name string) Layout {
	if name == "" {
		return nil
	}
	if named := l.Where(func(n Member) bool { return n.Name == name || n.Group == name }); named != nil {
		return named
	}
	return l.InSet(name)
}

// Scope returns the replicas from which a term such as "leader" or "majority" selects. These are the replicas of the
// set or group that the term names after "of", and by default those of the first replica set. [Leaders] spans all sets.
func (l Layout) Scope(w Word) Layout {
	replicas := l.Where(func(n Member) bool { return n.Serves })
	switch {
	case w.hasGroupScope() && replicas.InSet(w.Of) != nil:
		return replicas.InSet(w.Of)
	case w.hasGroupScope():
		return replicas.InGroup(w.Of)
	case w.Name == Leaders || replicas == nil:
		return replicas
	}
	return replicas.InSet(replicas[0].Set)
}

// Candidates returns the nodes that a selector could pick at any time. A node that is not a replica can be selected
// only by its name or its group's name.
func (l Layout) Candidates(s Selector) Layout {
	var all Layout
	for _, w := range s.Words {
		switch named := l.Named(w.Text); {
		case named != nil:
			all = append(all, named...)
		case w.Text == All:
			all = append(all, l.Where(func(n Member) bool { return n.Serves })...)
		case w.Kind == Role || w.Kind == Random:
			all = append(all, l.Scope(w)...)
		}
	}
	return l.Where(func(n Member) bool { return slices.Contains(all, n) })
}

// HasLeader reports whether any of the nodes belongs to a replica set whose leader brownout can determine.
func (l Layout) HasLeader() bool {
	return slices.ContainsFunc(l, func(n Member) bool { return n.Serves && n.Leaders != NoLeader })
}
