package program

import "testing"

func TestRoleMayBeTheConstantOfAnEnum(t *testing.T) {
	for answer, want := range map[string]string{"StateLeader": "leader", "RAFT_ROLE_LEADER": "leader", "StateFollower": "follower"} {
		if role, _ := parseRole(answer, 0, []NodeInfo{{Name: "n1"}}); role != want {
			t.Errorf("%s is a %s, want %s", answer, role, want)
		}
	}
}

func TestChainedReplicaFollowsThePrimaryAtItsHead(t *testing.T) {
	upstreams := map[string]string{"n1": "n1", "n2": "n1", "n3": "n2", "n4": "n5", "n5": "n4", "n6": ""}
	for node, want := range map[string]string{"n1": "n1", "n3": "n1", "n4": "n4", "n6": "n6", "": ""} {
		if got := headOfChain(node, upstreams); got != want {
			t.Errorf("the head of %q is %q, want %q", node, got, want)
		}
	}
}
