package cluster

import "testing"

func TestNodesThatDoNotNameTheirLeaderNeedExactlyOneNodeToClaimLeadership(t *testing.T) {
	leader := func(n string) Status { return Status{Node: n, Ready: true, Role: RoleLeader, Leader: n} }
	silent := Status{Node: "n3", Ready: true, Role: RoleFollower, RoleOnly: true}
	for name, tt := range map[string]struct {
		st   []Status
		want bool
	}{
		"one claim":        {[]Status{silent, leader("n1")}, true},
		"no claim":         {[]Status{silent, silent}, false},
		"two claims":       {[]Status{leader("n1"), leader("n2"), silent}, false},
		"no roles":         {[]Status{{Ready: true, RoleOnly: true}}, true},
		"must name leader": {[]Status{leader("n1"), {Ready: true, Role: RoleFollower}}, false},
	} {
		if got := allAgreeOnLeaders(tt.st); got != tt.want {
			t.Errorf("%s: agreed = %t", name, got)
		}
	}
}
