package nemesis

import (
	"context"
	"testing"

	"brownout/cluster"
)

func TestSlowNodeKeepsItsRecentRoleUnlessOthersReportAChange(t *testing.T) {
	follower := cluster.Status{Node: "n2", Role: cluster.RoleFollower, Leader: "n1"}
	elected := cluster.Status{Node: "n2", Role: cluster.RoleLeader, Leader: "n2"}
	recent := []cluster.Status{{Node: "n1", Role: cluster.RoleLeader, Leader: "n1"}, follower}

	for _, tt := range []struct {
		name                string
		ofLeader            error
		other               cluster.Status
		paused              []string
		isKnown, stillLeads bool
	}{
		{"slow", context.DeadlineExceeded, follower, nil, true, true},
		{"paused", context.DeadlineExceeded, follower, []string{"n1"}, true, false},
		{"down", cluster.ErrNotRunning, follower, nil, true, false},
		{"replaced", context.DeadlineExceeded, elected, nil, false, false},
	} {
		got, isKnown := fillSlowStatuses([]cluster.Status{{Node: "n1", Err: tt.ofLeader}, tt.other}, recent, tt.paused)
		if isKnown != tt.isKnown || (isKnown && got[0].Role == cluster.RoleLeader) != tt.stillLeads {
			t.Errorf("%s: %+v, %t", tt.name, got, isKnown)
		}
	}
}
