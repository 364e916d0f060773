package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// A statuslessTarget is a target that runs a shell command and reports no status.
type statuslessTarget string

func (s statuslessTarget) Command(*Node) Command {
	return Command{Argv: []string{"/bin/sh", "-c", string(s)}}
}

func (statuslessTarget) Status(context.Context, *Node) (Status, error) {
	return Status{}, errors.ErrUnsupported
}

func TestNodesOfSeveralGroupsGetSequentialNamesAndAddresses(t *testing.T) {
	nodes := NewNodes("/run", []Group{
		{Name: "config", Count: 1},
		{Name: "primary", Count: 1, Serves: true},
		{Name: "pool", Count: 1, Hostname: "bouncer"},
		{Name: "standby", Count: 2, Serves: true},
	})
	for i, want := range []string{
		"n1 of config at 10.77.0.1, peer 0 of 1",
		"n2 of primary at 10.77.0.2, peer 0 of 3",
		"bouncer of pool at 10.77.0.6, peer 0 of 1", // the client has 10.77.0.5
		"n3 of standby at 10.77.0.3, peer 1 of 3",
		"n4 of standby at 10.77.0.4, peer 2 of 3",
	} {
		n := nodes[i]
		got := fmt.Sprintf("%s of %s at %s, peer %d of %d", n.Name(), n.GroupName(), n.IP4(), n.Rank(), len(n.Peers()))
		if got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestInvalidNodeGroupsAreRejected(t *testing.T) {
	store := Group{Name: "store", Count: 20, Target: statuslessTarget(""), Serves: true}
	for want, cfg := range map[string]Config{
		`"store" is invalid`:  {Groups: []Group{store, store}},
		`"leader" is invalid`: {Groups: []Group{store, {Name: "leader"}}},
		`"n2" is invalid`:     {Groups: []Group{store, {Name: "pool", Count: 1, Hostname: "n2"}}},
		`"a-2" is used twice`: {Groups: []Group{store, {Name: "a", Count: 2, Hostname: "a"}, {Name: "a-2", Count: 1}}},
		"is no other group":   {Groups: []Group{store, {Name: "pool", Count: 1, After: []After{{Group: "db"}}}}},
		"more than 25 nodes":  {Groups: []Group{store, {Name: "pool", Count: 6}}},
		"none serves":         {Groups: []Group{{Name: "pool", Count: 1}}},
		"cannot be combined":  {Groups: []Group{store}, Nodes: 3},
	} {
		if _, err := cfg.withDefaults(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestSelectResolvesNodeGroups(t *testing.T) {
	st := []Status{
		{Node: "n1", Group: "primary", Role: RoleLeader, Leader: "n1"},
		{Node: "n2", Group: "standby", Role: RoleFollower, Leader: "n1"},
		{Node: "n3", Group: "standby", Role: RoleFollower, Leader: "n1"},
		{Node: "n4", Group: "pool", Auxiliary: true},
	}
	for words, want := range map[string]string{
		"standby": "n2 n3", "pool,primary": "n1 n4", "n4": "n4", "all": "n1 n2 n3", "all but leader": "n2 n3",
		"leader of primary": "n1", "followers of standby": "n2 n3",
		"leader of standby": "", "follower of primary": "", "leader of pool": "", "all of standby": "", "proxy": "",
	} {
		got, err := Select(words, st, nil)
		if strings.Join(got, " ") != want || (err != nil) != (want == "") {
			t.Errorf("%s: %v, %v; want %q", words, got, err, want)
		}
	}
	for seed := range uint64(20) {
		got, _ := Select("majority", st, rand.New(rand.NewPCG(seed, 0)))
		if len(got) != 2 || got[1] == "n4" {
			t.Fatalf("a majority of three replicas is %v", got)
		}
	}
}
