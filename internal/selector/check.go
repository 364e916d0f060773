package selector

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/quantity"
)

// A Cluster describes the cluster that selectors are validated against.
type Cluster struct {
	Nodes  Layout
	Shards int
}

// Replicas returns the number of replicas that the cluster starts with.
func (c Cluster) Replicas() int { return len(c.Nodes.Replicas()) }

var groupNamePattern = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,62}$`)

// IsValidGroupName reports whether name is valid as the name of a node group. It must not be a node's name or another
// selector term. The exceptions are "cache" and "leaders": a group with such a name replaces that term.
func IsValidGroupName(name string) bool {
	return groupNamePattern.MatchString(name) && (parseWord(name).Kind == Unknown || name == Cache || name == Leaders)
}

// An Error describes an invalid selector. All errors of this package have this type.
type Error struct {
	Msg  string
	Hint string // a suggested correction; may be empty

	Suggestion nearest.Suggestion // the valid names, similar to the invalid one, that Hint proposes; may be empty
	// NeedsLeader is set if the selector names a role, but the cluster has no known leader.
	NeedsLeader bool
}

func (e *Error) Error() string { return e.Msg }

func errorf(format string, a ...any) *Error { return &Error{Msg: fmt.Sprintf(format, a...)} }

func (e *Error) withHint(format string, a ...any) *Error {
	e.Hint = fmt.Sprintf(format, a...)
	return e
}

// commonTerms lists the terms that are valid in every selector.
var commonTerms = []string{Leader, Follower, Followers, OneFollower, All, AllButLeader, Minority, Majority}

// Check validates a selector against a cluster. The terms [Client], [EveryPair] and [Others] are accepted only if
// extraTerms lists them.
func (s Selector) Check(in Cluster, extraTerms ...string) error {
	known := slices.Concat(commonTerms, extraTerms)
	seen := map[string]bool{}
	for _, w := range s.Words {
		switch {
		case w.Text == "":
			return errorf("%q names no node between its commas", s.Text)
		case seen[w.Text]:
			return errorf("%q names %s twice", s.Text, w.Text)
		}
		seen[w.Text] = true
		if err := w.check(in, known); err != nil {
			return err
		}
	}
	if len(seen) > 1 && (seen[All] || seen[EveryPair]) {
		return errorf("%q: all includes every node already", s.Text)
	}
	return nil
}

// check validates one term of a selector. known lists the built-in terms that are allowed.
func (w Word) check(in Cluster, known []string) error {
	switch {
	case in.Nodes.Named(w.Text) != nil:
		return nil
	case w.Kind == Node:
		return in.CheckNode(w.Name)
	case w.Text == Cache:
		return errorf("there is no cache in this cluster").withHint("add one with target.downstream")
	case w.Kind == Fixed && !slices.Contains(known, w.Name):
		return in.misplacedTermError(w.Name)
	case w.Kind == Unknown || (w.Name != Leaders && !slices.Contains(known, w.Name)):
		return in.unknownTermError(w, known)
	}
	if number, ok := strings.CutPrefix(w.Of, "shard "); ok {
		if err := in.CheckShard(number); err != nil {
			return err
		}
	}
	scope := in.Nodes.Scope(w)
	switch qualifiers := in.Nodes.Replicas().groupAndSetNames(); {
	case w.Kind == Fixed:
		scope = in.Nodes.Where(func(n Member) bool { return n.Serves || (!n.Job && !n.Shorthand) })
	case w.hasGroupScope() && scope == nil && qualifiers == nil:
		return errorf("%q is neither a shard nor a key", w.Of).withHint("write leader of shard 0, or leader of key k7")
	case w.hasGroupScope() && scope == nil:
		return errorf("%q is not a shard, key or group of replicas", w.Of).
			withHint("groups: %s", strings.Join(qualifiers, ", "))
	case w.Kind == Role && scope != nil && !scope.HasLeader():
		err := &Error{Msg: w.Text + ": brownout cannot determine this program's leader", NeedsLeader: true}
		return err.withHint("select nodes by name, such as %s, or set target.leader", scope.Example(0))
	case w.Kind == Role && w.hasGroupScope():
		// The leader of a group's nodes may be in another group of the same replica set.
		scope = in.Nodes.InSet(scope[0].Set)
	}
	if len(scope) < minClusterSize(w.Name) {
		among := "cluster"
		if len(scope) < in.Replicas() {
			among = "replica set or group"
		}
		return errorf("%s matches no node in a %s of %s", w.Name, among, quantity.Plural(len(scope.Replicas()), "node"))
	}
	if followers := len(scope) - 1; w.Nth > followers && !w.hasGroupScope() {
		return errorf("there is no %s: the cluster has %s", w.Text, quantity.Plural(followers, "follower")).
			withHint("write follower 1 to follower %d, or increase target.nodes", followers)
	}
	return nil
}

// misplacedTermError returns the error for [Client], [EveryPair] or [Others] in a field that does not take that term.
func (c Cluster) misplacedTermError(term string) error {
	switch term {
	case Client:
		return errorf("this field takes only nodes, and client is the load generator").
			withHint("name a node, such as %s; only from, to, isolate and split of a network fault take client",
				c.Nodes.Example(0))
	case EveryPair:
		return errorf("this field takes nodes, and every pair selects links").
			withHint("name nodes, such as %s; only from and to of a network fault take every pair", c.Nodes.Example(0))
	}
	return errorf("others is valid only as the last side of a split").
		withHint("name the nodes, or write split: \"%s | others\"", c.Nodes.Example(0))
}

// unknownTermError returns the error for an unrecognized selector term. Its hint suggests only terms that are valid in
// this cluster.
func (c Cluster) unknownTermError(w Word, known []string) error {
	terms := slices.DeleteFunc(slices.Clone(known), func(term string) bool {
		return parseWord(term).check(c, known) != nil
	})
	names := c.Nodes.Names()
	for _, label := range c.Nodes.groupAndSetNames() {
		if !slices.Contains(names, label) {
			terms = append(terms, label)
		}
	}

	similar := nearest.Suggestion{Wrong: w.Text, Replacements: equivalentsOf(w.Text, slices.Concat(terms, names))}
	hint := cmp.Or(similar.Hint(), fmt.Sprintf("want %s or one of %s", c.Nodes.Hint(), strings.Join(terms, ", ")))
	return &Error{Msg: fmt.Sprintf("unknown selector %q", w.Text), Hint: hint, Suggestion: similar}
}

// groupAndSetNames returns the names of the declared node groups and of the replica sets, sorted.
func (l Layout) groupAndSetNames() []string {
	all := slices.DeleteFunc(append(l.Groups(), l.Sets()...), func(name string) bool { return name == "" })
	return slices.Compact(slices.Sorted(slices.Values(all)))
}

// minClusterSize returns how many nodes a cluster must have for the term name to select at least one node.
func minClusterSize(name string) int {
	switch name {
	case Follower, Followers, OneFollower, AllButLeader, EveryPair, Others:
		return 2
	case Minority:
		return 3
	}
	return 1
}

// CheckNode returns an error if name is a numbered node name, such as n9, and the cluster has no such node.
func (c Cluster) CheckNode(name string) error {
	if _, numbered := NodeNumber(name); !numbered || c.Nodes.Named(name) != nil {
		return nil
	}
	numbered := c.Nodes.Where(Member.isNumbered)
	if numbered == nil {
		return errorf("there is no %s: the nodes have names", name).withHint("use %s", c.Nodes.Hint())
	}
	return errorf("there is no %s: the cluster has %s", name, quantity.Plural(len(numbered), "node")).withHint("%s",
		numbered.Hint())
}

// CheckShard returns an error if the cluster has no shard with this number.
func (c Cluster) CheckShard(number string) error {
	if i, err := strconv.Atoi(number); err == nil && i >= 0 && i < c.Shards {
		return nil
	}
	err := errorf("there is no shard %s: the cluster has %s", number, quantity.Plural(c.Shards, "shard"))
	if c.Shards > 1 {
		return err.withHint("shard 0 to shard %d", c.Shards-1)
	}
	return err.withHint("add shards with target.config.shards; for your own Redis Cluster, write target.shards")
}

// Check validates the sides of a network partition against a cluster.
func (s Split) Check(in Cluster) error {
	last := len(s.Groups) - 1
	if last < 1 {
		return errorf("split %q has one group", s.Text).
			withHint("separate two or more groups with |, as in %s | others", in.Nodes.Example(0))
	}
	replicas := in.Replicas()
	taken := minSelected(Split{Groups: s.Groups[:last]}.Words(), len(in.Nodes.Scope(Word{}).Replicas()))
	sidecars := in.Nodes.Where(func(n Member) bool { return !n.Serves && !n.Job && !n.Shorthand })
	if s.Groups[last].Is(Others) && taken >= replicas+len(sidecars) {
		return errorf("split %q leaves no node for others in a cluster of %s", s.Text,
			quantity.Plural(replicas, "node"))
	}
	seen := map[string]int{}
	for i, g := range s.Groups {
		if size, ok := g.Size(); ok && size > 0 {
			continue
		}
		extraTerms := []string{Client}
		if i == last {
			extraTerms = append(extraTerms, Others)
		}
		if g.Is("") {
			return errorf("split %q: group %d is empty", s.Text, i+1)
		}
		if err := g.Check(in, extraTerms...); err != nil {
			return err
		}
		for _, w := range g.Words {
			if w.Text == All {
				return errorf("split %q: all leaves no node for another group", s.Text)
			}
			if before, ok := seen[w.Text]; ok {
				return errorf("split %q: %s is in group %d and in group %d", s.Text, w.Text, before, i+1)
			}
			seen[w.Text] = i + 1
		}
	}
	return nil
}
