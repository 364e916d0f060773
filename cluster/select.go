package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"brownout/internal/run"
	"brownout/internal/selector"
)

// SelectorWords lists the terms that a node selector may contain, for error messages and documentation.
const SelectorWords = "n1 (or n1,n2), all, leader, follower, one follower, followers, all but leader (each with of shard 1), minority, majority, client, cache"

// Select resolves a selector against the nodes' current statuses. It returns distinct names in the statuses' order.
//
//	n3 | n1,n2        these nodes, whatever their role
//	proxy             all nodes of the [Group] or replica set with this name
//	all               every serving node
//	leader            the leader in the highest term or with the latest claim, or a random one of many
//	leaders           every leader of every replica set and shard
//	follower          a random follower; also "one follower"
//	followers         every node that reports being a follower
//	all but leader    every serving node but the leader, unresponsive ones included
//	minority          the largest random set of serving nodes that a quorum can lose
//	majority          a smallest random quorum
//	client            the load generator's network endpoint, which is not a node
//
// Roles and quorums refer to shard 0 of the first replica set, unless a shard, a set or a group qualifies them:
// "leader of shard 2", "minority of east", "follower of standby".
// Comma-separated terms are united. The same rng state and statuses give the same nodes.
func Select(words string, st []Status, rng *rand.Rand) ([]string, error) {
	return SelectParsed(selector.Parse(words), st, rng)
}

// SelectParsed is like [Select], for a selector that has already been parsed.
func SelectParsed(s selector.Selector, st []Status, rng *rand.Rand) ([]string, error) {
	var names []string
	for _, w := range s.Words {
		picked, err := selectTerm(w, st, rng)
		if err != nil {
			return nil, fmt.Errorf("select %q: %w", s.Text, err)
		}
		names = append(names, picked...)
	}
	order := func(name string) int {
		i := slices.IndexFunc(st, func(s Status) bool { return s.Node == name })
		if i < 0 {
			return len(st) // the client sorts last
		}
		return i
	}
	slices.SortStableFunc(names, func(a, b string) int { return order(a) - order(b) })
	return slices.Compact(names), nil
}

// selectTerm resolves one comma-separated term of a selector.
func selectTerm(w selector.Word, st []Status, rng *rand.Rand) ([]string, error) {
	if w.Of != "" && w.Shard >= 0 && w.Kind != selector.Role {
		return nil, fmt.Errorf("%s cannot take a shard; only roles can, as in leader of shard 1", w.Name)
	}
	nodes := layoutOf(st)
	if named := nodes.Named(w.Text); named != nil {
		return named.Names(), nil
	}
	replicas := nodes.Replicas().Names()
	scope := nodes.Scope(w).Names()
	name := w.Name
	// A term that selects by key is invalid here, because the plan has already resolved all such terms.
	if w.Of != "" && (scope == nil || w.Kind == selector.Unknown || w.Key != "") {
		name = ""
	}
	shard := max(w.Shard, 0)
	leading := map[string]bool{}
	for _, g := range ReplicaGroups(st) {
		if g.Shard == shard || (name == selector.Leaders && !strings.HasPrefix(w.Of, "shard ")) {
			for _, node := range g.Leaders() {
				leading[node] = true
			}
		}
	}
	st = slices.DeleteFunc(Shard(st, shard), func(s Status) bool { return !slices.Contains(scope, s.Node) })
	leaders := namesWhere(st, func(s Status) bool { return leading[s.Node] })
	followers := namesWhere(st, func(s Status) bool { return s.Err == nil && s.Role == RoleFollower && !leading[s.Node] })
	if name == selector.Follower && w.Nth > 0 {
		name = selector.AllButLeader // Count all of them, so that a node keeps its number while it is down or cut off.
	}
	switch name {
	case selector.All:
		return replicas, nil
	case selector.Leader, selector.Leaders:
		if leaders == nil {
			return nil, fmt.Errorf("no leader: %s", describeStatuses(st))
		}
		if name == selector.Leaders || len(leaders) == 1 { // a single leader must not consume a random number
			return leaders, nil
		}
		if rng == nil {
			return leaders[:1], nil
		}
		return randomSubset(leaders, 1, rng), nil
	case selector.AllButLeader:
		led := func(n selector.Member) bool { return leading[n.Name] }
		if len(st) == 0 || nodes.InSet(st[0].Set).Where(led) == nil {
			return nil, fmt.Errorf("no leader: %s", describeStatuses(st))
		}
		others := namesWhere(st, func(s Status) bool { return !leading[s.Node] })
		if w.Nth > len(others) {
			return nil, fmt.Errorf("no %s: %s", w.Text, describeStatuses(st))
		}
		if w.Nth > 0 {
			return others[w.Nth-1 : w.Nth], nil
		}
		return others, nil
	case selector.Follower, selector.OneFollower, selector.Followers:
		if len(followers) == 0 {
			return nil, fmt.Errorf("no follower: %s", describeStatuses(st))
		}
		if name == selector.Followers {
			return followers, nil
		}
		return randomSubset(followers, 1, rng), nil
	case selector.Minority:
		return randomSubset(scope, (len(scope)-1)/2, rng), nil
	case selector.Majority:
		return randomSubset(scope, min(len(scope)/2+1, len(scope)), rng), nil
	case selector.Client, selector.Cache:
		return []string{name}, nil
	}
	return nil, fmt.Errorf("%q is not a node (%s), a group or one of: %s", w.Text, strings.Join(replicas, " "),
		SelectorWords)
}

// namesWhere returns the names of the nodes whose status satisfies keep.
func namesWhere(st []Status, keep func(Status) bool) (names []string) {
	for _, s := range st {
		if keep(s) {
			names = append(names, s.Node)
		}
	}
	return names
}

// randomSubset returns a uniformly random subset of n names, in their original order. It uses only rng.Uint64, whose
// values are guaranteed to be stable across Go releases.
func randomSubset(names []string, n int, rng *rand.Rand) []string {
	left := slices.Clone(names)
	var chosen []string
	for range n {
		i := int(rng.Uint64() % uint64(len(left))) // with at most 25 names, the modulo bias is below 2^-59
		chosen = append(chosen, left[i])
		left = slices.Delete(left, i, i+1)
	}
	slices.SortFunc(chosen, func(a, b string) int { return slices.Index(names, a) - slices.Index(names, b) })
	return chosen
}

// describeStatuses summarizes the nodes' roles for an error message.
func describeStatuses(st []Status) string {
	if len(st) == 0 {
		return "there are no nodes"
	}
	words := make([]string, len(st))
	for i, s := range st {
		switch {
		case s.Err != nil:
			words[i] = fmt.Sprintf("%s did not respond (%v)", s.Node, s.Err)
		case s.Unmatched != "":
			words[i] = "on " + s.Node + " " + s.Unmatched
		case s.Role == "":
			words[i] = s.Node + " has no role"
		default:
			words[i] = fmt.Sprintf("%s is %s%s", s.Node, s.Role, run.TermNote(s.Term))
		}
	}
	return strings.Join(words, ", ")
}
