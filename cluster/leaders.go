package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/internal/run"
	"brownout/internal/selector"
)

// Leadership specifies how many leaders each shard of a replica set has: none, one or many.
type Leadership = selector.Leadership

// Values of [Leadership]. The zero value means [OneLeader].
const (
	NoLeader    = selector.NoLeader
	OneLeader   = selector.OneLeader
	ManyLeaders = selector.ManyLeaders
)

// A ReplicaGroup holds the statuses of the nodes that replicate the same data: one shard of one replica set. Leaders,
// terms and log positions are comparable only within it.
type ReplicaGroup struct {
	Set      string
	Shard    int
	Name     string // "shard 1", "east" or "shard 1 of east"; "" if the cluster has only one group
	Statuses []Status
}

// ReplicaGroups splits the replicas' statuses by set, and each set by shard.
func ReplicaGroups(st []Status) []ReplicaGroup { return replicaGroups(st, nil) }

// replicaGroups is like [ReplicaGroups], but gives each set at least the number of shards in knownShards, because nodes
// that are down report no shards.
func replicaGroups(st []Status, knownShards map[string]int) (all []ReplicaGroup) {
	sets := layoutOf(st).Sets()
	for _, set := range sets {
		own := InSet(st, set)
		shards := max(Shards(own), knownShards[set])
		for shard := range shards {
			var name []string
			if shards > 1 {
				name = append(name, fmt.Sprint("shard ", shard))
			}
			if len(sets) > 1 {
				name = append(name, set)
			}
			all = append(all, ReplicaGroup{set, shard, strings.Join(name, " of "), Shard(own, shard)})
		}
	}
	return all
}

// InSet returns the statuses of one replica set.
func InSet(st []Status, set string) []Status {
	return slices.DeleteFunc(slices.Clone(st), func(s Status) bool { return s.Auxiliary || s.Set != set })
}

// layoutOf returns the name, group and replica set of each node in st, in the form that selectors use.
func layoutOf(st []Status) (nodes selector.Layout) {
	for _, s := range st {
		nodes = append(nodes, selector.Member{Name: s.Node, Group: s.Group, Set: s.Set, Serves: !s.Auxiliary})
	}
	return nodes
}

// In returns a phrase that names the group at the end of a message, such as " in shard 1". It returns "" if the group
// has no name.
func (g ReplicaGroup) In() string {
	if g.Name == "" {
		return ""
	}
	return " in " + g.Name
}

func (g ReplicaGroup) allowsManyLeaders() bool {
	return slices.ContainsFunc(g.Statuses, func(s Status) bool { return s.Leaders == ManyLeaders })
}

// Leaders returns the group's leader, or with [ManyLeaders] every node that claims to lead.
func (g ReplicaGroup) Leaders() []string {
	if g.allowsManyLeaders() {
		return namesWhere(g.Statuses, claimsLeadership)
	}
	if node, _ := leaderOf(g.Statuses); node != "" {
		return []string{node}
	}
	return nil
}

// Rivals returns the competing leaders: the nodes that claim leadership at the same time, in a group that should have
// only one leader. It returns nil if there is no such conflict.
func (g ReplicaGroup) Rivals() []string {
	if claims := namesWhere(g.Statuses, claimsLeadership); len(claims) > 1 && !g.allowsManyLeaders() {
		return claims
	}
	return nil
}

// Agreed reports whether the nodes are ready and the group has the expected leaders. Ready nodes without roles always
// agree.
func (g ReplicaGroup) Agreed() bool {
	named := map[string]bool{}
	for _, s := range g.Statuses {
		switch {
		case s.Err != nil || !s.Ready:
			return false
		case s.RoleOnly || g.allowsManyLeaders():
			if s.Role != "" && !slices.ContainsFunc(g.Statuses, claimsLeadership) {
				return false
			}
		case s.Role != "" && s.Leader == "":
			return false
		case deniesLeadership(g.Statuses, s.Leader, s.Term):
			return false // A node that wins while it answers can name itself, and still report its earlier role.
		default:
			named[s.Leader] = true
		}
	}
	return len(named) <= 1 && g.Rivals() == nil
}

// Views returns a message that lists the leader that each node reports, such as "n1 follows n2 in term 3".
func (g ReplicaGroup) Views() string {
	if rivals := g.Rivals(); rivals != nil {
		return run.DescribeCompetingLeaders(rivals)
	}
	differs := func(s Status) bool { return s.Unmatched == "" || s.Unmatched != g.Statuses[0].Unmatched }
	if len(g.Statuses) > 1 && !slices.ContainsFunc(g.Statuses, differs) {
		return "on every node, " + g.Statuses[0].Unmatched
	}

	var views []string
	for _, s := range g.Statuses {
		view := s.Node + " follows " + cmp.Or(s.Leader, "no node")
		switch {
		case s.Unmatched != "":
			view = "on " + s.Node + " " + s.Unmatched
		case s.RoleOnly:
			view = s.Node + " does not report that it leads"
		case s.Term > 0:
			view += fmt.Sprint(" in term ", s.Term)
		}
		views = append(views, view)
	}
	return strings.Join(views, ", ")
}

// Disagreement returns the first replica group for which [ReplicaGroup.Agreed] is false.
func Disagreement(st []Status) (_ ReplicaGroup, found bool) {
	for _, g := range ReplicaGroups(st) {
		if !g.Agreed() {
			return g, true
		}
	}
	return ReplicaGroup{}, false
}

func claimsLeadership(s Status) bool { return s.Err == nil && s.Role == RoleLeader }

// leaderOf ranks the evidence of who leads. Of the nodes that claim to lead, it returns the one in the highest term,
// then the one that most nodes name, and then the one whose claim is the latest. So a leader that was cut off or paused
// loses, even if it never learns of its successor.
//
// If no node claims to lead, it returns the leader that the nodes in the highest term name, unless that one denies it.
func leaderOf(st []Status) (node string, term uint64) {
	votesFor := func(claimant Status) int {
		return len(namesWhere(st, func(s Status) bool {
			return s.Err == nil && s.Node != claimant.Node && s.Leader == claimant.Node
		}))
	}
	claims := slices.DeleteFunc(slices.Clone(st), func(s Status) bool { return !claimsLeadership(s) })
	if len(claims) > 0 {
		best := slices.MaxFunc(claims, func(a, b Status) int {
			return cmp.Or(cmp.Compare(a.Term, b.Term), votesFor(a)-votesFor(b), a.ClaimedAfter.Compare(b.ClaimedAfter))
		})
		return best.Node, best.Term
	}

	for _, s := range st {
		if s.Err == nil && s.Leader != "" && (node == "" || s.Term > term) && !deniesLeadership(st, s.Leader, s.Term) {
			node = s.Leader
			term = s.Term
		}
	}
	return node, term
}

// deniesLeadership reports whether node reports a role other than leader in term or a later one. Such a node has
// stepped down, even if the others have not noticed yet.
func deniesLeadership(st []Status, node string, term uint64) bool {
	for _, s := range st {
		if s.Node == node {
			return s.Err == nil && s.Role != "" && s.Role != RoleLeader && s.Term >= term
		}
	}
	return false
}

// A claimAge tracks [Status.ClaimedAfter] of one node. A leader that misses some queries keeps the age of its claim.
type claimAge struct {
	mu    sync.Mutex
	life  int // the [Node.Lives] of the latest answer
	after time.Time
}

// observe applies the answer to a query that was sent at a time, and returns the node's [Status.ClaimedAfter].
func (a *claimAge) observe(st Status, life int, sentAt time.Time) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()

	denies := st.Role != RoleLeader && !st.RoleAssumed
	if (denies || life > a.life) && sentAt.After(a.after) {
		a.after = sentAt
	}
	a.life = max(a.life, life)
	return a.after
}

// supersede makes the claim just later than another, unless it is later already. A claim that follows both still wins.
func (a *claimAge) supersede(other *claimAge) {
	other.mu.Lock()
	earliest := other.after.Add(time.Nanosecond)
	other.mu.Unlock()

	a.mu.Lock()
	defer a.mu.Unlock()
	if a.after.Before(earliest) {
		a.after = earliest
	}
}
