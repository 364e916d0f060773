package selector

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestNodeSelectorIsParsedIntoNodeNamesRolesAndShards(t *testing.T) {
	for _, tt := range []struct {
		in   string
		want []Word
	}{
		{"leader", []Word{{Text: "leader", Kind: Role, Name: Leader}}},
		{" one   follower ", []Word{{Text: "one follower", Kind: Role, Name: OneFollower}}},
		{"leader of  shard 1, n3", []Word{
			{Text: "leader of shard 1", Kind: Role, Name: Leader, Of: "shard 1", Shard: 1},
			{Text: "n3", Kind: Node, Name: "n3"},
		}},
		{"followers of key k7", []Word{{Text: "followers of key k7", Kind: Role, Name: Followers, Of: "key k7", Shard: -1, Key: "k7"}}},
		{"leader of kings", []Word{{Text: "leader of kings", Kind: Role, Name: Leader, Of: "kings", Shard: -1}}},
		{"minority of shard 1", []Word{{Text: "minority of shard 1", Name: Minority, Of: "shard 1", Shard: 1}}},
		{"majority,cache", []Word{{Text: "majority", Kind: Random, Name: Majority}, {Text: "cache", Kind: Fixed, Name: Cache}}},
		{"boss,", []Word{{Text: "boss", Name: "boss"}, {}}},
	} {
		if diff := cmp.Diff(Selector{tt.in, tt.want}, Parse(tt.in)); diff != "" {
			t.Errorf("Parse(%q):\n%s", tt.in, diff)
		}
	}
}

func TestNumberIsParsedFromNodeName(t *testing.T) {
	for in, want := range map[string]int{"n1": 1, "n25": 25, "n0": 0, "n": -1, "n01": -1, "n-1": -1, "n12345": -1, "m1": -1, "": -1} {
		got, ok := NodeNumber(in)
		if !ok {
			got = -1
		}
		if got != want {
			t.Errorf("Number(%q) = %d, want %d", in, got, want)
		}
	}
}

func newNumberedCluster(nodes, shards int, more ...Member) Cluster {
	var l Layout
	for i := range nodes {
		l = append(l, Member{Name: fmt.Sprint("n", i+1), Group: "store", Serves: true, Shorthand: true})
	}
	return Cluster{Nodes: append(l, more...), Shards: shards}
}

func TestCheckRejectsInvalidSelectorsWithHints(t *testing.T) {
	three := newNumberedCluster(3, 2)
	named := newNumberedCluster(0, 1, Member{Name: "web", Group: "web"},
		Member{Name: "db", Group: "db", Serves: true, Leaders: NoLeader})
	sets := newNumberedCluster(3, 1, Member{Name: "n4", Group: "far", Set: "west", Serves: true})
	for _, tt := range []struct {
		in   string
		c    Cluster
		want string // the expected error message and hint
	}{
		{"n1, leader of shard 1", three, ""},
		{"leader of key k7", three, ""},
		{"cache", newNumberedCluster(1, 1, Member{Name: Cache, Group: Cache}), ""},
		{"pool, n4, leader of store", newNumberedCluster(3, 1, Member{Name: "n4", Group: "pool"}), ""},
		{"cache", three, "there is no cache in this cluster — add one with target.downstream"},
		{"n4", three, "there is no n4: the cluster has 3 nodes — n1 to n3"},
		{"leeder", three, `unknown selector "leeder" — did you mean "leader"?`},
		{"client", three, "this field takes only nodes, and client is the load generator — name a node, such as n1; " +
			"only from, to, isolate and split of a network fault take client"},
		{"n1,", three, `"n1," names no node between its commas — `},
		{"n1, n1", three, `"n1, n1" names n1 twice — `},
		{"all, n1", three, `"all, n1": all includes every node already — `},
		{"leader of shard 2", three, "there is no shard 2: the cluster has 2 shards — shard 0 to shard 1"},
		{
			"leader of shard 1",
			newNumberedCluster(3, 1),
			"there is no shard 1: the cluster has 1 shard — add shards with target.config.shards; " +
				"for your own Redis Cluster, write target.shards",
		},
		{"leader of kings", three, `"kings" is neither a shard nor a key — write leader of shard 0, or leader of key k7`},
		{"minority", newNumberedCluster(2, 1), "minority matches no node in a cluster of 2 nodes — "},
		{"followers", newNumberedCluster(1, 1), "followers matches no node in a cluster of 1 node — "},
		{"n1", named, "there is no n1: the nodes have names — use web, db"},
		{"zzzz", named, `unknown selector "zzzz" — want web, db or one of all, majority`},
		{"leader", named, "leader: brownout cannot determine this program's leader — select nodes by name, such as db, or set target.leader"},
		{"leader of web", named, `"web" is not a shard, key or group of replicas — groups: db`},
		{"db | others", named, ""},
		{"leaders, west, majority of west, leader of far", sets, ""},
		{"follower of west", sets, "follower matches no node in a replica set or group of 1 node — "},

		{"minority | majority", three, ""},
		{"n1,client | others", three, ""},
		{"n1 | ", three, `split "n1 | ": group 2 is empty — `},
		{"n1 | n2, n1", three, `split "n1 | n2, n1": n1 is in group 1 and in group 2 — `},
		{"n1 | all", three, `split "n1 | all": all leaves no node for another group — `},
		{"others | n1", three, `others is valid only as the last side of a split — name the nodes, or write split: "n1 | others"`},
		{"leader, followers | others", three, `split "leader, followers | others" leaves no node for others in a cluster of 3 nodes — `},
	} {
		err := Parse(tt.in).Check(tt.c)
		if strings.Contains(tt.in, "|") {
			err = ParseSplit(tt.in).Check(tt.c)
		}
		got := ""
		if e, ok := err.(*Error); ok {
			got = e.Msg + " — " + e.Hint
		}
		if got != tt.want {
			t.Errorf("%q in %+v:\n got %s\nwant %s", tt.in, tt.c, got, tt.want)
		}
	}
	if err := ParseSplit("n1,n2").Check(three); err == nil || !strings.Contains(err.Error(), "has one group") {
		t.Errorf("a split of one group: %v", err)
	}
}

// Two selectors always select the same single node if [Selector.Sole] returns equal terms for them.
func TestSelectorsOfTheSameSingleNodeNormalizeToTheSameText(t *testing.T) {
	for _, tt := range []struct {
		in    string
		nodes int
		want  string
	}{
		{"n3", 3, "n3"},
		{"client", 3, "client"},
		{"leader", 3, "leader of shard 0"},
		{"leader of shard 1", 3, "leader of shard 1"},
		{"followers", 2, "follower of shard 0"},
		{"one follower", 2, "follower of shard 0"},
		{"one follower", 3, ""},
		{"leader of shard 1, n2", 3, ""},
		{"all", 1, ""},
		{"", 3, ""},
	} {
		if got := Parse(tt.in).Sole(tt.nodes).Text; got != tt.want {
			t.Errorf("Sole(%q) of %d nodes = %q, want %q", tt.in, tt.nodes, got, tt.want)
		}
	}
}

func TestMinimumNumberOfSelectedNodesIsComputedFromClusterSize(t *testing.T) {
	for in, want := range map[string]int{
		"n1,n2": 2, "leader": 1, "leader,n3": 1, "leader,followers": 5, "leader of shard 1,followers": 4,
		"minority": 2, "majority": 3, "all": 5, "client": 0, "cache": 0,
	} {
		if got := Parse(in).Least(5); got != want {
			t.Errorf("Least(%q) of 5 nodes = %d, want %d", in, got, want)
		}
	}
}

func TestKeysInSelectorAreReplacedWithTheirShards(t *testing.T) {
	for in, want := range map[string]string{
		"leader of key k7":                          "leader of shard 2",
		"n1, leader  of key k7 | others":            "n1, leader  of shard 2 | others",
		"leader of shard 1|followers of  key offer": "leader of shard 1|followers of shard 5",
		"": "",
	} {
		if got := ReplaceKeysWithShards(in, func(key string) int { return len(key) }); got != want {
			t.Errorf("InShards(%q) = %q, want %q", in, got, want)
		}
	}
}

// FuzzSelector checks that no input causes a panic and that white space is insignificant. A partition that is valid in
// a cluster must also be valid in normalized form, must contain only known terms, and must have no keys left after
// [ReplaceKeysWithShards].
func FuzzSelector(f *testing.F) {
	for _, s := range []string{"leader of shard 1, n3", "minority | majority", "n1,client | others", "leader of key k7", "one follower", ",|,"} {
		f.Add(s, 3, 2)
	}
	f.Fuzz(func(t *testing.T, text string, nodes, shards int) {
		in := newNumberedCluster(min(nodes, 25), shards)
		s := ParseSplit(text)
		var groups []string
		for _, g := range s.Groups {
			rest, _ := g.Without("")
			groups = append(groups, rest.Text)
			g.Sole(nodes)
			g.Least(nodes)
		}
		if s.Check(in) != nil {
			return
		}
		again := ParseSplit(strings.Join(groups, "|"))
		if diff := cmp.Diff(s.Words(), again.Words()); diff != "" || again.Check(in) != nil {
			t.Fatalf("%q became %q: %v\n%s", text, again.Text, again.Check(in), diff)
		}
		placed := ParseSplit(ReplaceKeysWithShards(text, func(string) int { return shards - 1 }))
		for i, w := range placed.Words() {
			if (w.Kind == Unknown && w.Text != "store") || w.Key != "" || w.Name != s.Words()[i].Name {
				t.Fatalf("%q became %q with %+v", text, placed.Text, w)
			}
		}
	})
}
