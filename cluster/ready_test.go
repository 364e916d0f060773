package cluster

import "testing"

// Some followers report their role but cannot name their leader. They agree if exactly one node claims to be the
// leader.
func TestSingleLeaderIsAcceptedWhenFollowersCannotNameTheirLeader(t *testing.T) {
	leader := func(n string) Status { return Status{Node: n, Ready: true, Role: RoleLeader, Leader: n} }
	silent := Status{Node: "n3", Ready: true, Role: RoleFollower, RoleOnly: true}
	for name, tt := range map[string]struct {
		st   []Status
		want bool
	}{
		"one node claims to lead":              {[]Status{silent, leader("n1")}, true},
		"no node claims to lead":               {[]Status{silent, silent}, false},
		"two nodes claim to lead":              {[]Status{leader("n1"), leader("n2"), silent}, false},
		"the target has no roles":              {[]Status{{Ready: true, RoleOnly: true}}, true},
		"an ordinary follower names no leader": {[]Status{leader("n1"), {Ready: true, Role: RoleFollower}}, false},
	} {
		if got := allAgreeOnLeaders(tt.st); got != tt.want {
			t.Errorf("%s: agreed = %t", name, got)
		}
	}
}
