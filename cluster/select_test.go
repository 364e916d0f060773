package cluster

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"brownout/internal/seed"
)

// fiveNodeStatuses returns the statuses of five nodes whose leader is n2.
func fiveNodeStatuses() []Status {
	st := make([]Status, 5)
	for i := range st {
		st[i] = Status{Node: NodeName(i), Ready: true, Role: RoleFollower, Leader: "n2", Term: 7}
	}
	st[1].Role = RoleLeader
	return st
}

// threeShardStatuses returns the statuses of five nodes, of which n2, n3 and n4 each lead one shard.
func threeShardStatuses() []Status {
	st := fiveNodeStatuses()
	for i := range st {
		for shard := range 3 {
			one := ShardStatus{Role: RoleFollower, Leader: NodeName(1 + shard), Term: uint64(7 + shard)}
			if i == 1+shard {
				one.Role = RoleLeader
			}
			st[i].Shards = append(st[i].Shards, one)
		}
	}
	return st
}

// withStatus replaces the status of node i with s, keeping the node's name.
func withStatus(st []Status, i int, s Status) []Status {
	s.Node = st[i].Node
	st[i] = s
	return st
}

func TestSelectResolvesNodeNamesRolesAndShards(t *testing.T) {
	for _, tt := range []struct {
		name  string
		words string
		st    []Status
		want  string // the selected names, or "error: " and a part of the error message
	}{
		{"a node name selects that node", "n3", fiveNodeStatuses(), "n3"},
		{"a list is sorted in node order without duplicates", "n3, n1,n3", fiveNodeStatuses(), "n1 n3"},
		{"all selects every node", "all", fiveNodeStatuses(), "n1 n2 n3 n4 n5"},
		{"leader selects the node that claims to lead", "leader", fiveNodeStatuses(), "n2"},
		{"a leader claim in an older term is ignored", "leader", withStatus(fiveNodeStatuses(), 4, Status{Role: RoleLeader, Leader: "n5", Term: 6}), "n2"},
		{"a leader claim in a newer term wins", "leader", withStatus(fiveNodeStatuses(), 4, Status{Role: RoleLeader, Leader: "n5", Term: 8}), "n5"},
		{"an unresponsive leader is found through its followers", "leader", withStatus(fiveNodeStatuses(), 1, Status{Err: errors.New("timeout")}), "n2"},
		{
			"a leader that stepped down is not selected although others follow it", "leader",
			withStatus(fiveNodeStatuses(), 1, Status{Role: RoleFollower, Term: 7}), "error: no leader: ",
		},
		{"followers selects all followers", "followers", fiveNodeStatuses(), "n1 n3 n4 n5"},
		{"followers excludes a candidate", "followers", withStatus(fiveNodeStatuses(), 0, Status{Role: RoleCandidate, Term: 8}), "n3 n4 n5"},
		{"followers excludes an unresponsive node", "followers", withStatus(fiveNodeStatuses(), 0, Status{Err: errors.New("refused")}), "n3 n4 n5"},
		{"all but leader includes an unresponsive node", "all but leader", withStatus(fiveNodeStatuses(), 0, Status{Err: errors.New("refused")}), "n1 n3 n4 n5"},
		{"extra spaces are ignored", " all  but  leader ", fiveNodeStatuses(), "n1 n3 n4 n5"},
		{"a role and a node name select their union", "leader,n1", fiveNodeStatuses(), "n1 n2"},
		{"the client sorts after the nodes", "client,n5", fiveNodeStatuses(), "n5 client"},
		{"the minority of one node is empty", "minority", fiveNodeStatuses()[:1], ""},
		{"the majority of one node is that node", "majority", fiveNodeStatuses()[:1], "n1"},
		{"leader fails if there is none", "leader", []Status{{Node: "n1", Role: RoleCandidate, Term: 3}, {
			Node: "n2",
			Err:  errors.New("timeout"),
		}}, "error: no leader: n1 is candidate (term 3), n2 did not respond (timeout)"},
		{"follower fails if the target has no roles", "follower", []Status{{Node: "n1", Ready: true}}, "error: no follower: n1 has no role"},
		{"an unknown node name fails", "n6", fiveNodeStatuses(), `error: "n6" is not a node (n1 n2 n3 n4 n5), a group or one of: n1`},
		{"a shard's leader", "leader of shard 1", threeShardStatuses(), "n3"},
		{"a role refers to shard 0 by default", "leader", threeShardStatuses(), "n2"},
		{"leaders of several shards", "leader of  shard 2, leader of shard 0", threeShardStatuses(), "n2 n4"},
		{"a shard's followers", "followers of shard 2", threeShardStatuses(), "n1 n2 n3 n5"},
		{"all but a shard's leader", "all but leader of shard 1", threeShardStatuses(), "n1 n2 n4 n5"},
		{"shard 0 of a store without shards", "leader of shard 0", fiveNodeStatuses(), "n2"},
		{
			"an unknown shard fails", "leader of shard 3", threeShardStatuses(),
			"error: no leader: n1 did not respond (it has no shard 3)",
		},
		{"a shard cannot qualify a quorum", "minority of shard 1", threeShardStatuses(), "error: minority cannot take a shard"},
		{"an unknown term fails", "bosses", fiveNodeStatuses(), `error: "bosses" is not a node`},
		{"nothing", "", fiveNodeStatuses(), `error: "" is not a node`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := Select(tt.words, tt.st, seed.Stream(1, "select"))
			if part, ok := strings.CutPrefix(tt.want, "error: "); ok {
				if err == nil || !strings.Contains(err.Error(), part) {
					t.Fatalf("Select(%q) = %v, %v; want an error with %q", tt.words, got, err, part)
				}
				return
			}
			if err != nil || strings.Join(got, " ") != tt.want {
				t.Errorf("Select(%q) = %v, %v; want %s", tt.words, got, err, tt.want)
			}
		})
	}
}

func TestRandomNodeSelectionIsUniformAndRepeatable(t *testing.T) {
	for _, tt := range []struct {
		words string
		size  int
		from  []string
	}{
		{"one follower", 1, []string{"n1", "n3", "n4", "n5"}},
		{"follower", 1, []string{"n1", "n3", "n4", "n5"}},
		{"minority", 2, []string{"n1", "n2", "n3", "n4", "n5"}},
		{"majority", 3, []string{"n1", "n2", "n3", "n4", "n5"}},
	} {
		t.Run(tt.words, func(t *testing.T) {
			rng, again := seed.Stream(3, tt.words), seed.Stream(3, tt.words)
			count := map[string]int{}
			const rounds = 1000
			for range rounds {
				got, err := Select(tt.words, fiveNodeStatuses(), rng)
				if err != nil || len(got) != tt.size || !slices.IsSorted(got) ||
					len(slices.Compact(slices.Clone(got))) != tt.size {
					t.Fatalf("Select(%q) = %v, %v; want %d different nodes in order", tt.words, got, err, tt.size)
				}
				if same, _ := Select(tt.words, fiveNodeStatuses(), again); !slices.Equal(got, same) {
					t.Fatalf("the same stream drew %v and %v", got, same)
				}
				for _, n := range got {
					count[n]++
				}
			}
			want := float64(rounds*tt.size) / float64(len(tt.from))
			for _, n := range tt.from {
				// Allow five standard deviations of a binomial count.
				if d := float64(count[n]) - want; d*d > 25*want {
					t.Errorf("%s drawn %d times, want about %.0f", n, count[n], want)
				}
			}
			if len(count) != len(tt.from) {
				t.Errorf("drew %v, want only %v", count, tt.from)
			}
		})
	}
}

func TestAllNodesMustAgreeOnOneLeader(t *testing.T) {
	for _, tt := range []struct {
		name string
		st   []Status
		want bool
	}{
		{"all nodes follow one leader", fiveNodeStatuses(), true},
		{"one node is not ready", withStatus(fiveNodeStatuses(), 0, Status{Role: RoleFollower, Leader: "n2", Term: 7}), false},
		{"one node follows a different leader", withStatus(fiveNodeStatuses(), 0, Status{Ready: true, Role: RoleFollower, Leader: "n3", Term: 7}), false},
		{"all nodes follow one leader in each shard", threeShardStatuses(), true},
		{"one node follows a different leader in one shard", func() []Status {
			st := threeShardStatuses()
			st[0].Shards[2].Leader = "n1"
			return st
		}(), false},
		{"one node does not respond", withStatus(fiveNodeStatuses(), 4, Status{Err: errors.New("refused")}), false},
		{"no leader has been elected", []Status{{Node: "n1", Ready: true, Role: RoleFollower}}, false},
		{"the named leader still reports that it is a candidate", []Status{
			{Node: "n1", Ready: true, Role: RoleCandidate, Leader: "n1", Term: 2},
			{Node: "n2", Ready: true, Role: RoleFollower, Leader: "n1", Term: 2},
		}, false},
		{"ready nodes without roles agree", []Status{{Node: "n1", Ready: true}, {Node: "n2", Ready: true}}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := allAgreeOnLeaders(tt.st); got != tt.want {
				t.Errorf("agreed(%+v) = %v, want %v", tt.st, got, tt.want)
			}
		})
	}
}

func TestConfigReportsAllInvalidFieldsAtOnce(t *testing.T) {
	_, err := Config{ID: "A-b", Dir: "out", Nodes: 26, Disk: "ramdisk", Ready: -1}.withDefaults()
	for _, part := range []string{"id: ", "dir: ", "nodes: 26 is not in 1..25", "target: missing", "disk: ", "ready: "} {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("err = %v; want it to say %q", err, part)
		}
	}
}
