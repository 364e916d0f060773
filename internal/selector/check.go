package selector

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/nearest"
)

// A Cluster describes the cluster that selectors are validated against.
type Cluster struct {
	Nodes, Shards int      // numbers of serving nodes and of shards
	Auxiliary     int      // numbered nodes that do not serve
	Spares        int      // numbered nodes that the timeline adds
	Groups        []string // names of node groups
	Names         []string // nodes that have a name in place of a number
	Unnumbered    int      // serving nodes among them
	Cache         bool     // shorthand for a group called cache
}

var groupName = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,62}$`)

// ValidGroup reports whether name can name a node group: it must not be a node's name or another selector.
func ValidGroup(name string) bool {
	return groupName.MatchString(name) && (parseWord(name).Kind == Unknown || name == Cache)
}

// An Error describes an invalid selector. All errors of this package have this type.
type Error struct {
	Msg  string
	Hint string // what was probably meant; may be empty
}

func (e *Error) Error() string { return e.Msg }

func wrong(format string, a ...any) *Error { return &Error{Msg: fmt.Sprintf(format, a...)} }

func (e *Error) hint(format string, a ...any) *Error {
	e.Hint = fmt.Sprintf(format, a...)
	return e
}

// everywhere are the words that every selector takes.
var everywhere = []string{Leader, Follower, Followers, OneFollower, All, AllButLeader, Minority, Majority}

// Check validates a selector. [Client], [EveryPair] and [Others] are accepted only if listed in also.
func (s Selector) Check(in Cluster, also ...string) error {
	known := slices.Concat(everywhere, also, in.Groups, in.Names)
	if in.Cache {
		known = append(known, Cache)
	}
	seen := map[string]bool{}
	for _, w := range s.Words {
		switch {
		case w.Text == "":
			return wrong("%q names no node between its commas", s.Text)
		case seen[w.Text]:
			return wrong("%q names %s twice", s.Text, w.Text)
		}
		seen[w.Text] = true
		if err := w.check(in, known); err != nil {
			return err
		}
	}
	if len(seen) > 1 && (seen[All] || seen[EveryPair]) {
		return wrong("%q: all includes every node already", s.Text)
	}
	return nil
}

func (w Word) check(in Cluster, known []string) error {
	switch {
	case w.Kind == Node:
		return in.CheckNode(w.Name)
	case slices.Contains(in.Groups, w.Text) || slices.Contains(in.Names, w.Text):
		return nil
	case w.Text == Cache && !in.Cache:
		return wrong("there is no cache in this cluster").hint("add one with target.downstream")
	case w.Kind == Unknown || !slices.Contains(known, w.Name):
		hint := nearest.Hint(strings.ToLower(w.Text), append(known, "n1", "n2", "n3"))
		if hint == "" {
			hint = "want n1, n2, ... or one of " + strings.Join(known, ", ")
		}
		return &Error{fmt.Sprintf("unknown selector %q", w.Text), hint}
	}
	if number, ok := strings.CutPrefix(w.Of, "shard "); ok {
		if err := in.CheckShard(number); err != nil {
			return err
		}
	} else if w.Of != "" && w.Key == "" && !slices.Contains(in.Groups, w.Of) {
		if len(in.Groups) > 0 {
			return wrong("%q is not a shard, key or group", w.Of).hint("groups: %s", strings.Join(in.Groups, ", "))
		}
		return wrong("%q is neither a shard nor a key", w.Of).hint("write leader of shard 0, or leader of key k7")
	}
	if in.Nodes+in.Spares < needs(w.Name) {
		return wrong("%s matches no node in a cluster of %s", w.Name, count(in.Nodes, "node"))
	}
	return nil
}

// needs is how many nodes a cluster must have for a word to mean any.
func needs(name string) int {
	switch name {
	case Follower, Followers, OneFollower, AllButLeader, EveryPair, Others:
		return 2
	case Minority:
		return 3
	}
	return 1
}

// CheckNode returns an error if name has the form n9 and the cluster has no such node.
func (in Cluster) CheckNode(name string) error {
	last := in.Nodes + in.Auxiliary + in.Spares - in.Unnumbered
	if i, ok := Number(name); ok && (i < 1 || i > last) {
		if last == 0 {
			return wrong("there is no %s: the nodes have names", name).hint("use %s", strings.Join(in.Names, ", "))
		}
		return wrong("there is no %s: the cluster has %s", name, count(last, "node")).hint("n1 to n%d", last)
	}
	return nil
}

// CheckShard returns an error if the cluster has no shard with this number.
func (in Cluster) CheckShard(number string) error {
	if i, err := strconv.Atoi(number); err == nil && i >= 0 && i < in.Shards {
		return nil
	}
	err := wrong("there is no shard %s: the cluster has %s", number, count(in.Shards, "shard"))
	if in.Shards > 1 {
		return err.hint("shard 0 to shard %d", in.Shards-1)
	}
	return err.hint("add shards with target.config.shards")
}

// Check validates the sides of a split.
func (s Split) Check(in Cluster) error {
	last := len(s.Groups) - 1
	if last < 1 {
		return wrong("split %q has one group", s.Text).hint("separate two or more groups with |, as in n1 | n2,n3")
	}
	if s.Groups[last].Is(Others) && least(Split{Groups: s.Groups[:last]}.Words(), in.Nodes) >= in.Nodes {
		return wrong("split %q leaves no node for others in a cluster of %s", s.Text, count(in.Nodes, "node"))
	}
	seen := map[string]int{}
	for i, g := range s.Groups {
		also := []string{Client}
		if i == last {
			also = append(also, Others)
		}
		if g.Is("") {
			return wrong("split %q: group %d is empty", s.Text, i+1)
		}
		if err := g.Check(in, also...); err != nil {
			return err
		}
		for _, w := range g.Words {
			if w.Text == All {
				return wrong("split %q: all leaves no node for another group", s.Text)
			}
			if before, ok := seen[w.Text]; ok {
				return wrong("split %q: %s is in group %d and in group %d", s.Text, w.Text, before, i+1)
			}
			seen[w.Text] = i + 1
		}
	}
	return nil
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return strconv.Itoa(n) + " " + what + "s"
}
