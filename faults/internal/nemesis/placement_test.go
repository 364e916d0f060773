package nemesis

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/seed"
	"brownout/internal/selector"
)

// fiveNodeStatuses returns the statuses of five nodes, of which n2 is the leader (term 7).
func fiveNodeStatuses() []cluster.Status {
	st := make([]cluster.Status, 5)
	for i := range st {
		st[i] = cluster.Status{Node: cluster.NodeName(i), Ready: true, Role: "follower", Leader: "n2", Term: 7}
	}
	st[1].Role = "leader"
	return st
}

func TestFaultSelectorsResolveToNodesAndLinks(t *testing.T) {
	for _, tt := range []struct {
		name string
		f    plan.Fault
		want string // the expected nodes or links in order, or "!" followed by a part of the expected error
	}{
		{"a node fault hits the selected node", plan.Fault{Kind: "disk.delay", On: "leader"}, "n2"},
		{"a delay has one direction", plan.Fault{Kind: "net.delay", From: "leader", To: "n1,n3"}, "n2>n1 n2>n3"},
		{"no link leads from a node to itself", plan.Fault{Kind: "net.delay", From: "n1,n2", To: "n1,n2"}, "n1>n2 n2>n1"},
		{"an omitted side means all nodes", plan.Fault{Kind: "net.delay", To: "leader"}, "n1>n2 n3>n2 n4>n2 n5>n2"},
		{"a partition cuts both directions", plan.Fault{Kind: "net.partition", From: "n1", To: "n2"}, "n1>n2 n2>n1"},
		{"a one_way partition cuts one direction", plan.Fault{Kind: "net.partition", From: "n1", To: "n2", Params: plan.Params{"one_way": true}}, "n1>n2"},
		{
			"client traffic from the leader",
			plan.Fault{Kind: "net.delay", From: "leader", Plane: "client"},
			"n2>client",
		},
		{
			"client traffic to the leader",
			plan.Fault{Kind: "net.delay", To: "leader", Plane: "client"},
			"client>n2",
		},
		{
			"peer and client traffic to the leader",
			plan.Fault{Kind: "net.delay", From: "n1", To: "leader", Plane: "both"},
			"n1>n2 n1>client client>n2",
		},
		{"the client can be named", plan.Fault{Kind: "net.partition", From: "client", To: "n1"}, "client>n1 n1>client"},
		{
			"a split cuts all links between its groups",
			plan.Fault{Kind: "net.partition", Split: "n1 | n2, n3"},
			"n1>n2 n1>n3 n2>n1 n3>n1",
		},
		{
			"a one-way split cuts only links from the first group",
			plan.Fault{Kind: "net.partition", Split: "n1 | n2,n3", Params: plan.Params{"one_way": true}},
			"n1>n2 n1>n3",
		},
		{
			"the client belongs to the last group",
			plan.Fault{Kind: "net.partition", Split: "n1 | n2", Plane: "both"},
			"n1>n2 n1>client n2>n1 client>n1",
		},
		{
			"the client belongs to the group that names it",
			plan.Fault{Kind: "net.partition", Split: "n1,client | n2", Plane: "client"},
			"client>n2 n2>client",
		},
		{
			"a node belongs to the first group that selects it",
			plan.Fault{Kind: "net.partition", Split: "leader | all", Params: plan.Params{"one_way": true}},
			"n2>n1 n2>n3 n2>n4 n2>n5",
		},
		{
			"isolation from all nodes and the client",
			plan.Fault{Kind: "net.partition", Plane: "both", Params: plan.Params{"isolate": "leader"}},
			"n2>n1 n2>n3 n2>n4 n2>n5 n2>client n1>n2 n3>n2 n4>n2 n5>n2 client>n2",
		},
		{
			"one-way isolation cuts only outgoing links",
			plan.Fault{Kind: "net.partition", Params: plan.Params{"isolate": "leader", "one_way": true}},
			"n2>n1 n2>n3 n2>n4 n2>n5",
		},
		{
			"a bridge keeps its links to all groups",
			plan.Fault{Kind: "net.partition", Split: "n1,n2 | others", Params: plan.Params{"bridge": "n3"}},
			"n1>n4 n1>n5 n2>n4 n2>n5 n4>n1 n4>n2 n5>n1 n5>n2",
		},
		{
			"all nodes can be isolated from the client",
			plan.Fault{Kind: "net.partition", Plane: "client", Params: plan.Params{"isolate": "all", "one_way": true}},
			"n1>client n2>client n3>client n4>client n5>client",
		},
		{"isolating all from peers is an error", plan.Fault{Kind: "net.partition", Params: plan.Params{"isolate": "all"}}, "!no node is left"},
		{
			"a bridge that leaves one node is an error",
			plan.Fault{Kind: "net.partition", Params: plan.Params{"bridge": "n1,n2,n3,n4"}},
			"!too few for two groups",
		},
		{"a split with one group is an error", plan.Fault{Kind: "net.partition", Split: "n1,n2"}, "!one group"},
		{"an empty group is an error", plan.Fault{Kind: "net.partition", Split: "all | n2"}, "!no node is left"},
		{"a disk fault on the client is an error", plan.Fault{Kind: "disk.delay", On: "client"}, "!not a node"},
		{"a link from a node to itself is an error", plan.Fault{Kind: "net.delay", From: "n1", To: "n1"}, "!matches no node"},
		{"an unknown kind is an error", plan.Fault{Kind: "net.magic"}, "!unknown kind"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			site, err := resolveSite(tt.f, fiveNodeStatuses(), seed.Stream(1, "test"))
			if want, ok := strings.CutPrefix(tt.want, "!"); ok {
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("resolve = %v, %v; want an error with %q", site.Names(), err, want)
				}
				return
			}
			if diff := cmp.Diff(strings.Fields(tt.want), site.Names()); err != nil || diff != "" {
				t.Errorf("%v\n%s", err, diff)
			}
		})
	}
}

func TestLinkBetweenRandomFollowersConnectsTwoDifferentNodes(t *testing.T) {
	for s := range uint64(40) {
		site, err := resolveSite(plan.Fault{Kind: "net.delay", From: "one follower", To: "one follower"}, fiveNodeStatuses()[:3],
			seed.Stream(s, "test"))
		if err != nil || len(site.Links) != 1 {
			t.Fatalf("seed %d: %v, %v; want one link", s, site.Names(), err)
		}
	}
}

func TestMinorityMajorityPartitionIncludesAllNodes(t *testing.T) {
	for s := range uint64(20) {
		site, err := resolveSite(plan.Fault{Kind: "net.partition", Split: "minority | majority", Params: plan.Params{"one_way": true}}, fiveNodeStatuses(), seed.Stream(s, "test"))
		if err != nil || len(site.Links) != 6 { // 2 minority nodes × 3 majority nodes
			t.Fatalf("seed %d: %v, %v; want 6 links", s, site.Names(), err)
		}
	}
}

// TestBridgeNodeReachesBothSidesOfAPartition checks that the bridge node keeps all its links, that the
// other nodes are split in half, and that the halves depend on the seed.
func TestBridgeNodeReachesBothSidesOfAPartition(t *testing.T) {
	seen := map[string]bool{}
	for s := range uint64(20) {
		f := plan.Fault{Kind: "net.partition", Params: plan.Params{"bridge": "leader"}}
		site, err := resolveSite(f, fiveNodeStatuses(), seed.Stream(s, "test"))
		if err != nil || len(site.Links) != 8 || site.Touches("n2") { // 2 × 2 nodes, in both directions
			t.Fatalf("seed %d: %v, %v; want 8 links without n2", s, site.Names(), err)
		}
		seen[strings.Join(site.Names(), " ")] = true
	}
	if len(seen) < 2 {
		t.Error("the halves are always the same")
	}
}

func TestSameSeedSelectsSameRandomNode(t *testing.T) {
	f := plan.Fault{Kind: "disk.delay", On: "one follower"}
	a, err := resolveSite(f, fiveNodeStatuses(), seed.Stream(7, "fault/f1"))
	if err != nil {
		t.Fatal(err)
	}
	b, _ := resolveSite(f, fiveNodeStatuses(), seed.Stream(7, "fault/f1"))
	if diff := cmp.Diff(a, b); diff != "" {
		t.Error(diff)
	}
}

// A partition depends on node roles only if its "isolate" or "bridge" parameter names a role.
func TestPartitionSelectedByRoleTracksRoleChanges(t *testing.T) {
	for name, tt := range map[string]struct {
		params plan.Params
		bound  bool
	}{
		"isolate leader":      {plan.Params{"isolate": "leader"}, true},
		"isolate n1":          {plan.Params{"isolate": "n1"}, false},
		"bridge one follower": {plan.Params{"bridge": "one follower"}, true},
	} {
		f := plan.Fault{ID: "f1", Kind: "net.partition", Params: tt.params}
		site, err := resolveSite(f, fiveNodeStatuses(), seed.Stream(1, "f1"))
		if err != nil {
			t.Fatal(err)
		}
		if got := dependsOnRoles(f); got != tt.bound {
			t.Errorf("%s is bound to roles: %v, want %v", name, got, tt.bound)
		}
		if got := roleHoldersOf(f, site, fiveNodeStatuses()) != nil; got != tt.bound {
			t.Errorf("%s has seats: %v, want %v", name, got, tt.bound)
		}
	}
}

func TestLeaderChangeIsReportedOnlyForALeaderOfALaterTerm(t *testing.T) {
	was := []roleHolder{{"n2", "leader", 0, 7}, {"n3", "follower", 0, 7}}
	for _, tt := range []struct {
		name   string
		change func([]cluster.Status)
		want   string
	}{
		{"nothing happened", func([]cluster.Status) {}, ""},
		{"an unreachable leader keeps its role", func(st []cluster.Status) { st[1].Err = errors.New("no answer") }, ""},
		{
			"another node leads in a later term", func(st []cluster.Status) { st[0].Role, st[0].Term = "leader", 8 },
			"n2 is no longer the leader: n1 is (term 8)",
		},
		{
			"the follower leads now", func(st []cluster.Status) { st[2].Role, st[2].Term = "leader", 9 },
			"n2 is no longer the leader: n3 is (term 9); n3 was follower and is now the leader (term 9)",
		},
		{"a stale leader of an earlier term is ignored", func(st []cluster.Status) { st[0].Role, st[0].Term = "leader", 6 }, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := fiveNodeStatuses()
			tt.change(st)
			if got := describeRoleChanges(was, st); got != tt.want {
				t.Errorf("moved = %q, want %q", got, tt.want)
			}
		})
	}
}

func TestLeaderChangeIsReportedOnlyForTheShardThatTheFaultTargets(t *testing.T) {
	shards := func() []cluster.Status {
		st := fiveNodeStatuses() // n2 leads shard 0 (term 7)
		for i := range st {
			st[i].Shards = []cluster.ShardStatus{{Role: st[i].Role, Leader: "n2", Term: 7}, {Role: "follower", Leader: "n4", Term: 3}}
		}
		st[3].Shards[1].Role = "leader"
		return st
	}
	f := plan.Fault{Kind: "disk.delay", On: "leader of shard 1"}
	site, err := resolveSite(f, shards(), seed.Stream(7, "fault/f1"))
	if err != nil || len(site.Nodes) != 1 || site.Nodes[0] != "n4" {
		t.Fatalf("site = %v, %v; want n4", site.Nodes, err)
	}
	was := roleHoldersOf(f, site, shards())
	if len(was) != 1 || was[0] != (roleHolder{"n4", "leader", 1, 3}) {
		t.Fatalf("seats = %v, want that of n4 in shard 1", was)
	}
	st := shards()
	st[4].Role, st[4].Term = "leader", 9
	st[4].Shards[0] = cluster.ShardStatus{Role: "leader", Leader: "n5", Term: 9}
	if got := describeRoleChanges(was, st); got != "" {
		t.Errorf("moved = %q after a change in another shard", got)
	}
	st[0].Shards[1] = cluster.ShardStatus{Role: "leader", Leader: "n1", Term: 4}
	if got, want := describeRoleChanges(was,
		st), "n4 is no longer the leader of shard 1: n1 is (term 4)"; got != want {
		t.Errorf("moved = %q, want %q", got, want)
	}
}

// This test checks, for pairs of faults, whether the second affects the measurement of the first.
func TestInterferenceBetweenConcurrentFaultsIsDetected(t *testing.T) {
	nodes := func(names ...string) fault.Site { return fault.Site{Nodes: names} }
	links := func(from, to string) fault.Site { return fault.Site{Links: []fault.Link{{From: from, To: to}}} }
	for _, tt := range []struct {
		name   string
		a      string
		at     fault.Site
		b      string
		bt     fault.Site
		expect bool
	}{
		{"two faults of one link", "net.delay", links("n1", "n2"), "net.rate", links("n1", "n2"), true},
		{"opposite directions of a link", "net.delay", links("n1", "n2"), "net.delay", links("n2", "n1"), false},
		{"a paused node does not affect network probes", "net.delay", links("n1", "n2"), "process.pause", nodes("n1"), false},
		{"two faults of one disk", "disk.delay", nodes("n1"), "disk.delay", nodes("n1"), true},
		{"faults of two different disks", "disk.delay", nodes("n1"), "disk.delay", nodes("n2"), false},
		{"a throttled node answers pings late", "gc.pause", nodes("n1"), "cpu.quota", nodes("n1"), true},
		{"a delay on the client link affects pings", "process.pause", nodes("n1"), "net.delay", links("client", "n1"), true},
		{"a delay on a peer link does not affect pings", "process.pause", nodes("n1"), "net.delay", links("n2", "n1"), false},
		{"a slow disk on any node affects lock probes", "lock.hold", nodes("n1"), "disk.delay", nodes("n2"), true},
		{"clock skew does not affect lock probes", "lock.hold", nodes("n1"), "clock.skew", nodes("n1"), false},
		{"a lock on another node does not affect pings", "process.pause", nodes("n1"), "lock.hold", nodes("n2"), false},
		{"a clock offset restarts a lock's replica", "lock.hold", nodes("n1"), "clock.offset", nodes("n2"), true},
		{"an OOM-killed callee does not listen", "http.delay", links("n1", "n2"), "memory.oom", nodes("n2"), true},
		{"an action ends the probed process", "cpu.quota", nodes("n1"), "node.restart", nodes("n1"), true},
		{"delayed calls are counted across a restart", "code.delay", nodes("n1"), "node.restart", nodes("n1"), false},
		{"a frozen node cannot be throttled", "cpu.quota", nodes("n1"), "process.pause", nodes("n1"), true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := meterIsAffectedBy(tt.a, tt.at, tt.b, tt.bt); got != tt.expect {
				t.Errorf("disturbs = %v, want %v", got, tt.expect)
			}
		})
	}
}

// TestSelectingAllNodePairsYieldsLinksInBothDirections checks that "every pair" includes both directions of each link.
func TestSelectingAllNodePairsYieldsLinksInBothDirections(t *testing.T) {
	st := []cluster.Status{{Node: "n1", Role: "leader"}, {Node: "n2", Role: "follower"}, {Node: "n3", Role: "follower"}}
	for plane, want := range map[string]int{PlanePeer: 6, PlaneClient: 6, PlaneBoth: 12} {
		for _, from := range []string{"", selector.EveryPair, " every  pair"} {
			site, err := resolveSite(plan.Fault{Kind: "net.delay", From: from, Plane: plane}, st,
				seed.Stream(1, "fault/f1"))
			if err != nil || len(site.Links) != want {
				t.Errorf("from %q, plane %s: %d links (%v), want %d", from, plane, len(site.Links), err, want)
			}
		}
	}
}

func TestNodeSelectorsAcceptNamesOfNodeGroups(t *testing.T) {
	st := []cluster.Status{
		{Node: "n1", Group: "store", Role: cluster.RoleFollower, Leader: "n2", Term: 3},
		{Node: "n2", Group: "store", Role: cluster.RoleLeader, Leader: "n2", Term: 3},
		{Node: "proxy1", Group: "proxy", Auxiliary: true},
	}
	for on, want := range map[string]struct {
		nodes string
		roles int
	}{"proxy": {"proxy1", 0}, "all": {"n1 n2", 0}, "leader of store": {"n2", 1}} {
		f := plan.Fault{Kind: "cpu.quota", On: on}
		site, err := resolveSite(f, st, seed.Stream(1, "fault"))
		if got := strings.Join(site.Nodes, " "); err != nil || got != want.nodes {
			t.Errorf("on: %s selects %q, %v; want %q", on, got, err, want.nodes)
		}
		if got := roleHoldersOf(f, site, st); len(got) != want.roles {
			t.Errorf("on: %s watches the roles %v, want %d", on, got, want.roles)
		}
	}
}

// Nodes that are not replicas, such as witnesses and spares, must also be cut off when a partition isolates a node or
// splits the whole cluster.
func TestPartitionAlsoCutsOffWitnessAndSpareNodes(t *testing.T) {
	st := []cluster.Status{
		{Node: "n1", Group: "store"},
		{Node: "n2", Group: "store"},
		{Node: "n3", Group: "store"},
		{Node: "witness", Group: "witness", Auxiliary: true},
		{Node: "n4", Auxiliary: true},
	}
	const cut = "net.partition"
	for _, tt := range []struct {
		f              plan.Fault
		witness, spare int // expected number of links that lead to each of these nodes
	}{
		{plan.Fault{Kind: cut, Params: plan.Params{"isolate": "n1"}}, 1, 1},
		{plan.Fault{Kind: cut, Params: plan.Params{"isolate": "witness"}}, 4, 1},
		{plan.Fault{Kind: cut, Params: plan.Params{"bridge": "n1"}}, 1, 1},
		{plan.Fault{Kind: cut, Split: "minority | majority"}, 1, 1},
		{plan.Fault{Kind: cut, Split: "n1 | n2,n3"}, 0, 0},
		{plan.Fault{Kind: cut, From: "n1"}, 1, 1},
		{plan.Fault{Kind: "net.delay", From: "every pair"}, 3, 0},
		{plan.Fault{Kind: "net.delay", From: "n1", To: "all"}, 0, 0},
	} {
		site, err := resolveSite(tt.f, st, seed.Stream(1, "fault"))
		to := map[string]int{}
		for _, l := range site.Links {
			to[l.To]++
		}
		if err != nil || to["witness"] != tt.witness || to["n4"] != tt.spare {
			t.Errorf("%s: %v, %v; want %d links to witness, %d to n4",
				describeSelectors(tt.f), site.Links, err, tt.witness, tt.spare)
		}
	}
}
