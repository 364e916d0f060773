package cluster

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/run"
)

// replicaSetStatuses returns the statuses of a replica set. In nodes, a leader is written as NAME, and a follower as
// NAME>LEADER.
func replicaSetStatuses(set string, leaders Leadership, nodes ...string) (st []Status) {
	for _, n := range nodes {
		s := Status{Node: n, Leader: n, Role: RoleLeader, Ready: true, Set: set, Leaders: leaders}
		if name, leader, ok := strings.Cut(n, ">"); ok {
			s.Node = name
			s.Leader = leader
			s.Role = RoleFollower
		}
		st = append(st, s)
	}
	return st
}

func TestDisagreementAboutTheLeaderIsDetected(t *testing.T) {
	east := replicaSetStatuses("east", OneLeader, "a", "b>a")
	for _, tt := range []struct {
		name string
		st   []Status
		want string
	}{
		{"each set has its leader", slices.Concat(east, replicaSetStatuses("west", OneLeader, "c>d", "d")), ""},
		{"several leaders where many are allowed", replicaSetStatuses("", ManyLeaders, "a", "b", "c>b"), ""},
		{"many leaders are allowed but no node leads", replicaSetStatuses("", ManyLeaders, "a>b", "b>a"), "a follows b, b follows a"},
		{"three nodes claim to be the leader", replicaSetStatuses("", "", "a", "b", "c"), "a, b and c all claim to be the leader"},
		{
			"two nodes of the second set claim to be the leader", slices.Concat(east, replicaSetStatuses("west", OneLeader, "c", "d")),
			"c and d both claim to be the leader in west",
		},
	} {
		g, found := Disagreement(tt.st)
		if got := g.Views() + g.In(); got != tt.want || found != (tt.want != "") {
			t.Errorf("%s: %q, %t; want %q", tt.name, got, found, tt.want)
		}
	}
}

func TestSelectResolvesRolesAndQuorumsWithinOneReplicaSet(t *testing.T) {
	st := slices.Concat(replicaSetStatuses("east", OneLeader, "a>b", "b", "c>b"),
		replicaSetStatuses("west", ManyLeaders, "x", "y", "z>x"))
	for words, want := range map[string]string{ // want lists the distinct results over all seeds
		"leader": "b", "leaders": "bxy", "leader of west": "x y", "leaders of west": "xy", "followers": "ac",
		"all but leader of west": "z", "minority": "a b c", "majority of west": "xy xz yz", "west": "xyz",
		"all": "abcxyz",
	} {
		var results []string
		for seed := range uint64(50) {
			names, err := Select(words, st, rand.New(rand.NewPCG(seed, 0)))
			if err != nil {
				t.Fatal(err)
			}
			results = append(results, strings.Join(names, ""))
		}
		slices.Sort(results)
		if got := strings.Join(slices.Compact(results), " "); got != want {
			t.Errorf("%s selects %s, want %s", words, got, want)
		}
	}
}

func TestProgressMessagesAreEmittedOnlyDuringLongWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []string
		for _, length := range []time.Duration{2 * time.Second, 20 * time.Second} {
			w := StartWait(func(e run.Event) { got = append(got, e.Text) }, "n1")
			time.Sleep(length / 2)
			w.For("n2\nits log")
			time.Sleep(length / 2)
			w.End()
		}
		if want := []string{"waiting    3s for n1", "waiting    18s for n2"}; !slices.Equal(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	})
}
